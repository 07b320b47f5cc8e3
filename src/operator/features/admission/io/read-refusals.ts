import type { EventsV1Event, V1Job, V1Pod } from '@kubernetes/client-node';
import { shortened } from '../../../../base/text/shortened.ts';
import { type ObservedVolume, resizeFailureIn } from '../../../core/observed/storage.ts';
import type { Observed, ObservedPod } from '../../../core/observed.ts';
import type { ApiVerbs } from '../../../kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../../kubernetes-client/resources.ts';

/** The timeout is short, because events only improve the messages in the status. */
const EVENTS_READ_MS = 3_000;
/** A refused pod, and a failure to provision, attach or mount, show only in these events. */
const failures: readonly string[] = [
  'FailedCreate',
  'ProvisioningFailed',
  'FailedAttachVolume',
  'FailedMount',
];
const successes: readonly string[] = [
  'SuccessfulCreate',
  'ProvisioningSucceeded',
  'SuccessfulAttachVolume',
  'Pulling',
  'Pulled',
];
const resizeResults: readonly string[] = [
  'VolumeResizeFailed',
  'VolumeResizeSuccessful',
  'FileSystemResizeRequired',
];
/** The reasons that kubelet gives for a container until the pod's volumes are mounted. */
const beforeMounts: readonly string[] = ['ContainerCreating', 'PodInitializing'];
const noteCharsMax = 1_024;

/** The object's events, oldest first. */
async function readEvents(client: ApiVerbs<'list'>, namespace: string, uid: string) {
  const fields = matching({ 'regarding.uid': uid });
  const limit = AbortSignal.timeout(EVENTS_READ_MS);
  const { items } = await client
    .list<EventsV1Event>(resources.event, namespace, { fields }, limit)
    .catch(() => ({ items: [] }));
  // The times of these events have whole seconds; their versions order them exactly.
  const version = ({ metadata }: EventsV1Event): number => Number(metadata?.resourceVersion);
  return items.toSorted((a, b) => version(a) - version(b));
}

/**
 * Why the controller of this object cannot create its pod or volume; undefined if no event says.
 */
async function readRefusal(
  client: ApiVerbs<'list'>,
  namespace: string,
  uid: string,
): Promise<string | undefined> {
  const { reason = '', note = '' } =
    (await readEvents(client, namespace, uid))
      .filter(({ reason = '' }) => failures.includes(reason) || successes.includes(reason))
      // A first mount often fails while kubelet fills its caches.
      .filter(
        (one) =>
          one.reason !== 'FailedMount' || (one.series?.count ?? one.deprecatedCount ?? 1) > 2,
      )
      .at(-1) ?? {};
  return failures.includes(reason) ? shortened(note, noteCharsMax) : undefined;
}

/**
 * Adds a resize error from the claim's events. The resizer writes no condition for an error that it
 * considers temporary, such as an exhausted quota on Google Cloud. Timeouts and conflicts cause the
 * same event, and are ignored.
 */
async function withResizeError(
  client: ApiVerbs<'list'>,
  namespace: string,
  volume: ObservedVolume,
) {
  if (!volume.isResizing || volume.resizeProblem) return volume;
  const { reason, note = '' } =
    (await readEvents(client, namespace, volume.id)).findLast((one) =>
      resizeResults.includes(one.reason ?? ''),
    ) ?? {};
  const resizeFailure = resizeFailureIn(note);
  if (reason !== 'VolumeResizeFailed' || resizeFailure === 'unclear') return volume;
  return { ...volume, resizeFailure, resizeProblem: shortened(note, noteCharsMax) };
}

/** Why a Job without an active pod gets no pod, or why its newest pod cannot mount its volumes. */
export async function podRefusalOf(
  client: ApiVerbs<'list'>,
  { metadata, status }: V1Job,
  pod?: V1Pod,
) {
  const reason = pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason ?? '';
  if (beforeMounts.includes(reason)) {
    return await readRefusal(client, metadata?.namespace ?? '', pod?.metadata?.uid ?? '');
  }
  if (status?.active || status?.succeeded) return undefined;
  return await readRefusal(client, metadata?.namespace ?? '', metadata?.uid ?? '');
}

/**
 * Adds the reasons why a workload (StatefulSet) has no pod, a claim has no volume or is not
 * expanded, or a mount fails.
 */
export async function withRefusals(
  client: ApiVerbs<'list'>,
  namespace: string,
  { workloads, volumes, pods }: Pick<Observed, 'workloads' | 'volumes' | 'pods'>,
): Promise<Pick<Observed, 'workloads' | 'volumes' | 'pods'>> {
  const explained = async <T extends object>(object: T, uid: string, isWaiting: boolean) => {
    const refusal = isWaiting ? await readRefusal(client, namespace, uid) : undefined;
    return refusal === undefined ? object : { ...object, refusal };
  };
  const hasPod = (name: string): boolean => pods.some(({ memberName }) => memberName === name);
  const mounting = async (one: ObservedPod): Promise<ObservedPod> => {
    const isMounting =
      one.container.state === 'waiting' && beforeMounts.includes(one.container.reason);
    const why = isMounting ? await readRefusal(client, namespace, one.uid) : undefined;
    return why === undefined ? one : { ...one, heldBy: why };
  };
  const [withPods, withClaims, withMounts] = await Promise.all([
    Promise.all(workloads.map((one) => explained(one, one.uid, !hasPod(one.memberName)))),
    Promise.all(
      volumes.map((one) =>
        one.state === 'pending'
          ? explained(one, one.id, true)
          : withResizeError(client, namespace, one),
      ),
    ),
    Promise.all(pods.map(mounting)),
  ]);
  return { workloads: withPods, volumes: withClaims, pods: withMounts };
}
