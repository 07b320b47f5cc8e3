import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { hasRestoreSettings, withoutRestoreSuffix } from '../../resources/founder-restore.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { memberPodTemplate } from '../../resources/member-pod.ts';
import { memoized } from '../../resources/memoize.ts';
import { formedClusterId } from '../active-restore.ts';
import type { MemberTemplate, TlsState } from '../member-plan.ts';
import type { ObservedVolume } from '../observed/storage.ts';
import type { ObservedWorkload } from '../observed.ts';
import { type ClusterState, isInMemory } from '../state.ts';
import type { StepInput } from '../step.ts';
import { defaultRequestsOf } from './default-requests.ts';
import { currentImage, memberImage } from './image.ts';
import { hasOutgrownQuota } from './volume-quota.ts';

/** Decides which members are outdated, by the pods that their templates render to. */

type Wanted = Pick<ClusterState, 'template' | 'templateHash'>;

export function desiredTemplate(input: StepInput, tls: TlsState): MemberTemplate {
  const { cluster, observed, settings } = input;
  const restartedAt = lastRestart(input);
  const defaultRequests = defaultRequestsOf(input);
  const { etcdOptions, podTemplate, storageSpec } = cluster.spec;
  // A cluster whose workloads (StatefulSets) are all gone comes back with the image that it had.
  const last =
    formedClusterId(cluster) === '' ? undefined : cluster.status?.lastGoodTemplate?.image;
  const present = currentImage(observed.workloads) ?? last;
  return {
    image: memberImage(cluster, settings.defaultImage, present),
    etcdOptions,
    podTemplate,
    ...(isInMemory(cluster) && { memorySize: storageSpec.volumeSizeRequest }),
    ...(!(cluster.spec.fastFailover.enabled && settings.fastFailover) && { fastFailover: false }),
    ...(tls.stages && { tls: tls.stages }),
    ...(hasAssignedIds(input) && { assignedUserIds: true }),
    ...(defaultRequests && { defaultRequests }),
    ...(restartedAt && { restartedAt }),
  };
}

/** Removing the annotation restarts nothing, because the members then keep their recorded value. */
function lastRestart({ cluster, observed }: StepInput): string | undefined {
  const recorded = observed.workloads.flatMap(({ template }) => template?.restartedAt ?? []);
  return cluster.metadata.annotations[annotationKeys.restartedAt] || recorded.sort().at(-1);
}

/**
 * Whether Kubernetes assigns the user IDs, as OpenShift does. A cluster that has run keeps its
 * setting, because its files belong to those IDs.
 */
function hasAssignedIds({ cluster, observed: { workloads }, settings }: StepInput): boolean {
  const hasRun =
    formedClusterId(cluster) !== '' ||
    workloads.some(({ bootstrap }) => bootstrap.initialClusterState === 'existing');
  if (!hasRun) return settings.assignedUserIds === true;
  return (
    cluster.status?.assignedUserIds ?? workloads.some(({ template }) => template?.assignedUserIds)
  );
}

/** Hashes the pod that this template renders for a placeholder member. */
export const templateHash = memoized(
  ({ metadata: { namespace, name, uid }, spec }: EtcdCluster, template: MemberTemplate) =>
    JSON.stringify([namespace, name, uid, spec, template]),
  renderedHash,
);

function renderedHash(cluster: EtcdCluster, template: MemberTemplate): string {
  const nobody = { name: '', workloadName: '', peerUrl: '', clientUrl: '', volumeId: '' };
  const bootstrap = {
    initialCluster: [],
    initialClusterState: 'existing',
    initialClusterToken: '',
  } as const;
  const plan = { ...template, ...nobody, ordinal: 0, bootstrap, templateHash: '' };
  return contentHash(memberPodTemplate(cluster, plan));
}

/**
 * Whether the workload has the wanted template. This operator renders both templates, so an
 * operator upgrade that changes the rendering restarts no member. Such a change reaches a member at
 * its next restart.
 */
export function hasTemplate(
  cluster: EtcdCluster,
  wanted: Wanted,
  workload: ObservedWorkload,
): boolean {
  const hash = withoutRestoreSuffix(workload.templateHash);
  if (hash === wanted.templateHash) return true;
  return (
    workload.template !== undefined &&
    templateHash(cluster, workload.template) === wanted.templateHash
  );
}

export function isUpdated(
  cluster: EtcdCluster,
  wanted: Wanted,
  workload: ObservedWorkload,
  volume: ObservedVolume | undefined,
): boolean {
  if (workload.isAltered || workload.isRestartAsked || hasRestoreSettings(workload.templateHash))
    return false;
  return hasTemplate(cluster, wanted, workload) && !hasOutgrownQuota(cluster, workload, volume);
}
