import {
  type KubernetesObject,
  type V1ContainerState,
  type V1ContainerStatus,
  type V1PersistentVolumeClaim,
  type V1Pod,
  type V1StatefulSet,
} from '@kubernetes/client-node';
import { maybeParseRefusal } from '../../base/reports/restore-refusal.ts';
import { quantityValue } from '../../base/text/quantity.ts';
import { shortened } from '../../base/text/shortened.ts';
import { clusterKind, type EtcdCluster } from '../api/etcd-cluster.ts';
import { omitUndefined } from '../api/schema.ts';
import { findingText } from '../core/observed/failover.ts';
import {
  type ReplacedVolume,
  readRestored,
  readRestoredProtections,
} from '../core/observed/restore.ts';
import { type KeptVolume, type ObservedVolume, resizeFailureIn } from '../core/observed/storage.ts';
import type { ObservedPod, ObservedWorkload } from '../core/observed.ts';
import { providedSize } from '../core/template/volume-growth.ts';
import { withClaimLocation } from '../resources/destination-access.ts';
import { restoreContainerName } from '../resources/founder-restore.ts';
import { annotationKeys, belongsTo, freshVolumeGate, labelKeys } from '../resources/labels.ts';
import {
  commandHash,
  parseInitialCluster,
  readTemplate,
} from '../resources/member-stateful-set.ts';
import { claimName, containerName, maybeOrdinal } from '../resources/names.ts';
import { parseTlsText } from '../resources/tls-flags.ts';

/** Converts Kubernetes objects into the types of core/observed.ts, which also fit `etcd-ts up`. */

export function readWorkload(statefulSet: V1StatefulSet): ObservedWorkload {
  const { metadata } = statefulSet;
  const annotations = metadata?.annotations ?? {};
  const state = annotations[annotationKeys.initialClusterState];
  const peerUrl = annotations[annotationKeys.peerUrl];
  const clientUrl = annotations[annotationKeys.clientUrl];
  return {
    memberName: metadata?.labels?.[labelKeys.member] ?? metadata?.name ?? '',
    name: metadata?.name ?? '',
    ...(peerUrl && clientUrl && { address: { peerUrl, clientUrl } }),
    ...omitUndefined({ template: readTemplate(metadata) }),
    uid: metadata?.uid ?? '',
    version: metadata?.resourceVersion,
    createdMs: toMs(metadata?.creationTimestamp),
    ordinal: Number(annotations[annotationKeys.ordinal] ?? 0),
    bootstrap: {
      initialCluster: parseInitialCluster(annotations[annotationKeys.initialCluster] ?? ''),
      initialClusterState: state === 'new' ? 'new' : 'existing',
      initialClusterToken: annotations[annotationKeys.initialClusterToken] ?? '',
    },
    templateHash: annotations[annotationKeys.templateHash] ?? '',
    ...readCommand(statefulSet),
    replicas: statefulSet.spec?.replicas ?? 1,
    revision: revisionOf(statefulSet),
    ...(statefulSet.spec?.updateStrategy?.type === 'RollingUpdate' && { isRolling: true }),
    volumeId: annotations[annotationKeys.volumeId] ?? '',
    volumeBytes: quantityValue(annotations[annotationKeys.volumeBytes] ?? ''),
    tls: readTls(statefulSet.spec?.template) ?? readTls(statefulSet),
    recovery: annotations[annotationKeys.recovery],
    restoreHash: annotations[annotationKeys.restoreHash],
    isBeingDeleted: metadata?.deletionTimestamp !== undefined,
  };
}

function readTls({ metadata }: KubernetesObject = {}) {
  return parseTlsText(metadata?.annotations?.[annotationKeys.tls]);
}

/** The StatefulSet's target revision, valid only once its controller has seen the last change. */
function revisionOf({ metadata, spec, status }: V1StatefulSet): string | undefined {
  if (spec?.updateStrategy?.type === 'OnDelete') return undefined;
  if (status?.observedGeneration !== metadata?.generation) return '';
  return status?.updateRevision;
}

/** The first release did not record a member's command, so such a member counts as unaltered. */
function readCommand({ metadata, spec }: V1StatefulSet) {
  const containers = spec?.template.spec?.containers ?? [];
  const found = containers.find(({ name }) => name === containerName);
  const image = metadata?.annotations?.[annotationKeys.image] ?? found?.image ?? '';
  const hash = metadata?.annotations?.[annotationKeys.commandHash];
  return { image, isAltered: hash !== undefined && hash !== commandHash(found) };
}

export function readVolume(claim: V1PersistentVolumeClaim): ObservedVolume {
  const labels = claim.metadata?.labels ?? {};
  const phase = claim.status?.phase;
  const keptUntilMs = Date.parse(claim.metadata?.annotations?.[annotationKeys.keptUntil] ?? '');
  const damage = claim.metadata?.annotations?.[annotationKeys.damage];
  const state = phase === 'Lost' ? 'lost' : phase === 'Bound' ? 'bound' : 'pending';
  const isDeleting = claim.metadata?.deletionTimestamp !== undefined;
  return {
    memberName: labels[labelKeys.member] ?? '',
    name: claim.metadata?.name ?? '',
    id: claim.metadata?.uid ?? '',
    state: isDeleting ? 'deleting' : state,
    isRetained: labels[labelKeys.retained] === 'true',
    ...(!Number.isNaN(keptUntilMs) && { keptUntilMs }),
    ...(damage && { damage: findingText(damage) }),
    selectedNode: claim.metadata?.annotations?.['volume.kubernetes.io/selected-node'],
    origin: claim.metadata?.annotations?.[annotationKeys.origin] ?? '',
    replaces: claim.metadata?.annotations?.[annotationKeys.replaces],
    isOwned: claim.metadata?.ownerReferences?.some(({ kind }) => kind === clusterKind) === true,
    sizeRequest: claim.spec?.resources?.requests?.['storage'] ?? '',
    className: claim.spec?.storageClassName ?? '',
    bytes: bytesThere(claim),
    capacityBytes: quantityValue(claim.status?.capacity?.['storage'] ?? ''),
    resizeProblem: resizeProblemOf(claim),
    resizeFailure: resizeFailureOf(claim),
    isResizing: isResizing(claim),
    attributesClassName: claim.spec?.volumeAttributesClassName ?? '',
    ...omitUndefined({ modification: modificationOf(claim) }),
    ...awaitedOf(claim),
    added: claim.metadata?.annotations?.[annotationKeys.added] ?? '',
    ...marksOf(claim),
    hasGrown: claim.metadata?.annotations?.[annotationKeys.grown] === 'true',
    refusedSize: readRefusedSize(claim.metadata?.annotations?.[annotationKeys.refusedSize]),
  };
}

function marksOf({ metadata }: V1PersistentVolumeClaim) {
  const { annotations = {} } = metadata ?? {};
  return {
    hasPeerTls: annotations[annotationKeys.peerTls] === 'true',
    protections: annotations[annotationKeys.protections] ?? '',
  };
}

/**
 * The classes that a claim waits for, if it has never had a volume. A claim that has a data source
 * or was adopted may be about to get data, so it is never reported as waiting.
 */
function awaitedOf({ metadata, spec, status }: V1PersistentVolumeClaim) {
  const { [annotationKeys.origin]: origin, [annotationKeys.defaultClass]: isDefault } =
    metadata?.annotations ?? {};
  const source = spec?.volumeName || spec?.dataSource || spec?.dataSourceRef || origin;
  if (status?.phase !== 'Pending' || source) return {};
  const className = isDefault ? undefined : spec?.storageClassName;
  const attributesClassName = metadata?.annotations?.[annotationKeys.attributesClass];
  return { awaits: { className, ...omitUndefined({ attributesClassName }) } };
}

function modificationOf({ spec, status }: V1PersistentVolumeClaim): string | undefined {
  const wanted = spec?.volumeAttributesClassName;
  if (!wanted || wanted === status?.currentVolumeAttributesClassName) return undefined;
  const { status: state = 'no driver has begun' } = status?.modifyVolumeStatus ?? {};
  const error = status?.conditions?.find(({ type }) => type === 'ModifyVolumeError')?.message;
  if (error) return `${state}: ${shortened(error, 300)}`;
  return state === 'Pending' ? 'Pending: check that the class exists' : state;
}

/**
 * The resizer's error stays in the claim after the disk has grown, until the file system has grown
 * too.
 */
function resizeErrorOf({ status }: V1PersistentVolumeClaim) {
  const state = status?.allocatedResourceStatuses?.['storage'] ?? '';
  const types = ['NodeResizeError', ...(state.startsWith('Node') ? [] : ['ControllerResizeError'])];
  return { state, error: status?.conditions?.find(({ type }) => types.includes(type)) };
}

function isResizing(claim: V1PersistentVolumeClaim): boolean {
  const { state } = resizeErrorOf(claim);
  // Before Kubernetes 1.32, only a condition shows this by default.
  if (state === '')
    return claim.status?.conditions?.some(({ type }) => type === 'Resizing') === true;
  return state === 'ControllerResizeInProgress';
}

function resizeProblemOf(claim: V1PersistentVolumeClaim): string {
  const { state, error } = resizeErrorOf(claim);
  if (error !== undefined) return error.message ?? error.reason ?? error.type;
  return state.endsWith('Infeasible') ? `its driver cannot expand it (${state})` : '';
}

function resizeFailureOf(claim: V1PersistentVolumeClaim): ObservedVolume['resizeFailure'] {
  const { state, error } = resizeErrorOf(claim);
  if (state === 'ControllerResizeInfeasible') return 'refused';
  if (error?.type !== 'ControllerResizeError') return undefined;
  return resizeFailureIn(error.message ?? '');
}

/** The smaller of request and capacity: a disk may be oversized, or still growing. */
function bytesThere({ spec, status }: V1PersistentVolumeClaim): number | undefined {
  const asked = quantityValue(spec?.resources?.requests?.['storage'] ?? '');
  const given = quantityValue(status?.capacity?.['storage'] ?? '');
  return asked === undefined || given === undefined ? asked : Math.min(asked, given);
}

/**
 * Returns the unowned claims left by an earlier cluster of the same name. Claims of its removed
 * members are stale and are skipped.
 */
export function readKeptVolumes(
  cluster: EtcdCluster,
  claims: readonly V1PersistentVolumeClaim[],
  users: readonly KubernetesObject[],
): readonly KeptVolume[] {
  return claims.flatMap((claim): KeptVolume[] => {
    const { labels = {}, ownerReferences = [], deletionTimestamp } = claim.metadata ?? {};
    const memberName = labels[labelKeys.member] ?? '';
    const clusterUid = labels[labelKeys.clusterUid] ?? '';
    if (belongsTo(cluster, claim) || clusterUid === '') return [];
    if (maybeOrdinal(cluster, memberName) === undefined) return [];
    if (claim.metadata?.name?.startsWith(claimName(memberName)) !== true) return [];
    if (deletionTimestamp !== undefined || labels[labelKeys.retained] === 'true') return [];
    if (ownerReferences.some(({ kind }) => kind === clusterKind)) return [];
    const isInUse = users.some(
      (one) => !belongsTo(cluster, one) && one.metadata?.labels?.[labelKeys.member] === memberName,
    );
    const { name = '', uid: id = '' } = claim.metadata ?? {};
    return [{ memberName, name, id, clusterUid, isInUse, ...marksOf(claim) }];
  });
}

/** Includes the claims of every EtcdCluster of this name, because their names are taken. */
export function readReplacedVolumes(
  claims: readonly V1PersistentVolumeClaim[],
): readonly ReplacedVolume[] {
  return claims.flatMap((claim): ReplacedVolume[] => {
    const { name = '', uid: id = '', namespace = '', labels = {} } = claim.metadata ?? {};
    const clusterId = labels[labelKeys.replaced];
    if (clusterId === undefined) return [];
    const removal = `kubectl delete pvc -n ${namespace} -l ${labelKeys.replaced}=${clusterId}`;
    const memberName = labels[labelKeys.member] ?? '';
    const sizeRequest = providedSize(readVolume(claim)) || undefined;
    return [{ memberName, name, id, clusterId, sizeRequest, removal }];
  });
}

function readRefusedSize(text: string | undefined): ObservedVolume['refusedSize'] {
  if (text === undefined) return undefined;
  const [size = '', ...why] = text.split(' ');
  return { size, why: why.join(' ') };
}

/** A tmpfs lives exactly as long as its pod, so the pod's UID is the disk's identity. */
export function readMemoryVolume(pod: V1Pod): ObservedVolume {
  return {
    memberName: pod.metadata?.labels?.[labelKeys.member] ?? '',
    name: pod.metadata?.name ?? '',
    id: pod.metadata?.uid ?? '',
    state: pod.metadata?.deletionTimestamp === undefined ? 'bound' : 'deleting',
    isRetained: false,
    origin: '',
    isOwned: undefined,
    sizeRequest: '',
    refusedSize: undefined,
  };
}

/** `isNodeGone`: the pod names a node and no Node object of that name exists. */
export function readPod(pod: V1Pod, isNodeGone: boolean, container = containerName): ObservedPod {
  const own = pod.status?.containerStatuses?.find(({ name }) => name === container);
  const before = pod.status?.initContainerStatuses?.find(
    ({ name }) => name === restoreContainerName,
  );
  const restored = before?.state?.terminated?.exitCode === 0 ? before.state.terminated : undefined;
  const result = restored && readRestored(restored.message);
  // Until the restore has finished, its init container represents the member.
  const status = before === undefined || restored !== undefined ? own : before;
  const ended = status?.state?.terminated ?? status?.lastState?.terminated;
  const refused = status === before ? maybeParseRefusal(ended?.message) : undefined;
  // A pod has no container statuses until it has a node.
  const isUnstarted = own ? own.state?.waiting && own.restartCount === 0 : !pod.spec?.nodeName;
  return {
    memberName: pod.metadata?.labels?.[labelKeys.member] ?? '',
    uid: pod.metadata?.uid ?? '',
    name: pod.metadata?.name ?? '',
    templateHash: pod.metadata?.annotations?.[annotationKeys.templateHash] ?? '',
    revision: pod.metadata?.labels?.['controller-revision-hash'] ?? '',
    ...omitUndefined({ tls: readTls(pod) }),
    isReady: isPodReady(pod),
    container: readContainer(pod, status?.state),
    message: status?.state?.waiting?.message ?? schedulingOf(pod)?.message ?? '',
    ...omitUndefined({ heldBy: holdingContainer(pod, container) }),
    createdMs: toMs(pod.metadata?.creationTimestamp),
    ...(isUnstarted && { waitingSinceMs: toMs(pod.metadata?.creationTimestamp) }),
    restartCount: status?.restartCount ?? 0,
    lastOutput: refused?.refusal ?? ended?.message ?? '',
    ...omitUndefined({ restoreRefusal: refused }),
    lastEnd: ended === undefined ? '' : `${ended.reason} (exit code ${ended.exitCode})`,
    ...(ended?.finishedAt && { endedMs: toMs(ended.finishedAt) }),
    ...(before && !restored && { restoringSinceMs: toMs(pod.metadata?.creationTimestamp) }),
    ...(result && {
      restored: withClaimLocation(result, pod),
      ...omitUndefined({ restoredProtections: readRestoredProtections(restored.message) }),
    }),
    isFounder: pod.metadata?.annotations?.[annotationKeys.initialClusterState] === 'new',
    refreshedMs: Number(pod.metadata?.annotations?.[annotationKeys.refreshed]) || 0,
    isGated: pod.spec?.schedulingGates?.some(({ name }) => name === freshVolumeGate) === true,
    isBeingDeleted: pod.metadata?.deletionTimestamp !== undefined,
    endsByMs: endsByMs(pod),
    nodeName: pod.spec?.nodeName ?? '',
    ...omitUndefined({ tolerations: pod.spec?.tolerations, nodeSelector: pod.spec?.nodeSelector }),
    ...omitUndefined({ memoryLimitBytes: memoryLimitOf(own) }),
    isNodeGone,
  };
}

/**
 * Kubelet reports the limit that it has applied, on clusters where pods can be resized in place.
 */
function memoryLimitOf(status: V1ContainerStatus | undefined): number | undefined {
  if (status?.resources === undefined) return undefined;
  const limit = status.resources.limits?.['memory'];
  return limit === undefined ? Infinity : quantityValue(limit);
}

/**
 * Names a sidecar or injected container that keeps the member from starting or from being ready.
 */
function holdingContainer({ status }: V1Pod, container: string): string | undefined {
  const { initContainerStatuses: first = [], containerStatuses: later = [] } = status ?? {};
  const own = later.find(({ name }) => name === container);
  const found = [...first, ...later].find(
    ({ ready, state }) => !ready && state?.terminated?.exitCode !== 0,
  );
  if (found === undefined || found === own || found.name === restoreContainerName) return undefined;
  const { reason, message } = found.state?.waiting ?? found.state?.terminated ?? {};
  const hasStarted = own?.state?.waiting?.reason !== 'PodInitializing';
  // Until the volumes are mounted, all containers of a pod wait, so none of them is the cause.
  if (reason === 'PodInitializing' || (hasStarted && own?.ready !== true)) return undefined;
  const why = [reason, message && shortened(message, 300)]
    .flatMap((part) => (part ? `: ${part}` : []))
    .join('');
  return `container ${found.name} is not ready${why}`;
}

function readContainer(pod: V1Pod, state?: V1ContainerState): ObservedPod['container'] {
  if (state?.running !== undefined) {
    return { state: 'running', startedMs: toMs(state.running.startedAt) };
  }
  if (state?.terminated !== undefined) {
    const { reason, exitCode } = state.terminated;
    return { state: 'terminated', reason: reason ?? '', exitCode };
  }
  const phase = pod.status?.phase;
  if (phase === 'Failed' || phase === 'Succeeded') {
    return { state: 'terminated', reason: pod.status?.reason ?? phase, exitCode: -1 };
  }
  const unscheduled = schedulingOf(pod);
  const reason = state?.waiting?.reason ?? unscheduled?.reason ?? phase ?? 'Pending';
  return { state: 'waiting', reason };
}

function schedulingOf(pod: V1Pod): { reason?: string; message?: string } | undefined {
  return pod.status?.conditions?.find(({ type }) => type === 'PodScheduled');
}

/** Kubernetes sets `deletionTimestamp` to the end of the grace period. */
function endsByMs({ metadata }: V1Pod): number | undefined {
  const time = metadata?.deletionTimestamp;
  return time === undefined ? undefined : toMs(time);
}

/** The client library returns dates, while raw JSON has strings. */
function toMs(time: Date | string | undefined): number {
  return time === undefined ? 0 : new Date(time).getTime();
}

export function isPodReady({ status }: V1Pod): boolean {
  return status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') === true;
}
