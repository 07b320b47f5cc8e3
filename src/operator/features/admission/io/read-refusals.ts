import type { EventsV1Event, V1Job } from '@kubernetes/client-node';
import type { Observed } from '../../../core/observed.ts';
import type { ApiVerbs } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';

/** Events only explain, so a pass does not wait long for them. */
const EVENTS_READ_MS = 3_000;
/** Kubernetes' controllers report a refused pod and a failed volume only by these events. */
const failures: readonly string[] = ['FailedCreate', 'ProvisioningFailed'];
const successes: readonly string[] = ['SuccessfulCreate', 'ProvisioningSucceeded'];
const noteCharsMax = 1_024;

/** Why the controller of this object cannot create its pod or volume; undefined if none says so. */
async function readRefusal(
  client: ApiVerbs<'list'>,
  namespace: string,
  uid: string,
): Promise<string | undefined> {
  const limit = AbortSignal.timeout(EVENTS_READ_MS);
  const { items } = await client
    .list<EventsV1Event>(resources.event, namespace, { fields: `regarding.uid=${uid}` }, limit)
    .catch(() => ({ items: [] }));
  // The times of these events have whole seconds; their versions order them exactly.
  const version = ({ metadata }: EventsV1Event): number => Number(metadata?.resourceVersion);
  const { reason = '', note = '' } =
    items
      .filter(({ reason = '' }) => failures.includes(reason) || successes.includes(reason))
      .toSorted((a, b) => version(a) - version(b))
      .at(-1) ?? {};
  return failures.includes(reason) ? note.slice(0, noteCharsMax) : undefined;
}

/** Why a Job that has no active pod gets none. */
export async function podRefusalOf(client: ApiVerbs<'list'>, { metadata, status }: V1Job) {
  if (status?.active || status?.succeeded) return undefined;
  return await readRefusal(client, metadata?.namespace ?? '', metadata?.uid ?? '');
}

/** Adds the refusals of workloads without a pod, and of claims without a volume. */
export async function withRefusals(
  client: ApiVerbs<'list'>,
  namespace: string,
  { workloads, volumes, instances }: Pick<Observed, 'workloads' | 'volumes' | 'instances'>,
): Promise<Pick<Observed, 'workloads' | 'volumes'>> {
  const explained = async <T extends object>(object: T, uid: string, isWaiting: boolean) => {
    const refusal = isWaiting ? await readRefusal(client, namespace, uid) : undefined;
    return refusal === undefined ? object : { ...object, refusal };
  };
  const hasPod = (name: string): boolean => instances.some(({ memberName }) => memberName === name);
  const [withPods, withClaims] = await Promise.all([
    Promise.all(workloads.map((one) => explained(one, one.uid, !hasPod(one.memberName)))),
    Promise.all(volumes.map((one) => explained(one, one.id, one.state === 'pending'))),
  ]);
  return { workloads: withPods, volumes: withClaims };
}
