import type { KubernetesObject, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { readObject } from '../core/apply-objects.ts';
import { dialsTls } from '../core/client-tls.ts';
import type { Observed } from '../core/observed.ts';
import { isInMemory } from '../core/state.ts';
import {
  readKeptVolumes,
  readMemoryVolume,
  readPod,
  readReplacedVolumes,
  readVolume,
  readWorkload,
} from '../kubernetes-client/read-objects.ts';
import type { MemberTarget } from '../member-client/member-connections.ts';
import type { PlatformObserved } from '../platform.ts';
import {
  annotationKeys,
  belongsTo,
  isOwnedBy,
  type LabelledObjects,
  labelKeys,
} from '../resources/labels.ts';
import { containerName, maybeOrdinal, podName, ports } from '../resources/names.ts';
import { parseTlsText } from '../resources/tls-flags.ts';

export type ClusterObjects = LabelledObjects & {
  /**
   * All Nodes by name. Undefined if the operator may not read them; no node then counts as gone.
   */
  readonly nodes: Observed['nodes'];
};

export function observeObjects(
  cluster: EtcdCluster,
  found: ClusterObjects,
): Omit<PlatformObserved, 'foreignObjects'> {
  const pods = found.pods.filter((pod) => isMember(cluster, pod));
  const claims = found.volumeClaims.filter(
    (claim) => isMember(cluster, claim) && !isReplaced(claim),
  );
  const isMemory = isInMemory(cluster);
  return {
    objects: found.others.filter((one) => belongsTo(cluster, one)).map(readObject),
    workloads: found.statefulSets
      .filter((one) => isMember(cluster, one))
      .map((one) => ({
        ...readWorkload(one),
        ...(isRestartAsked(one, pods) && { isRestartAsked: true }),
      })),
    volumes: [...claims.map(readVolume), ...(isMemory ? pods.map(readMemoryVolume) : [])],
    pods: pods.map((pod) => readPod(pod, isNodeGone(pod, found.nodes))),
    nodes: found.nodes,
    takenNames: takenNames(cluster, found),
    replacedVolumes: readReplacedVolumes(found.volumeClaims),
    keptVolumes: readKeptVolumes(cluster, found.volumeClaims, [
      ...found.statefulSets,
      ...found.pods,
    ]),
  };
}

/**
 * `kubectl rollout restart` writes its time into the pod template. A recreated StatefulSet may also
 * have adopted an orphaned pod of another template.
 */
function isRestartAsked({ metadata, spec }: V1StatefulSet, pods: readonly V1Pod[]): boolean {
  const pod = pods.find((found) => found.metadata?.name === podName(metadata?.name ?? ''));
  if (pod === undefined || isLeaving(pod) || spec?.updateStrategy?.type !== 'OnDelete')
    return false;
  const differs = (key: string): boolean => {
    const wanted = spec.template.metadata?.annotations?.[key];
    return wanted !== undefined && wanted !== pod.metadata?.annotations?.[key];
  };
  const isOfOtherTemplate = isOwnedBy(pod, metadata?.uid) && differs(annotationKeys.templateHash);
  return differs('kubectl.kubernetes.io/restartedAt') || isOfOtherTemplate;
}

/** Leftovers of an earlier cluster of the same name, as `Kind name`. */
export type Leftovers = {
  /** Objects that Kubernetes is deleting, whose names will soon be free. */
  readonly leaving: readonly string[];
  /**
   * Objects left by `--cascade=orphan`. Their members may still serve, and they have the names that
   * the new cluster needs.
   */
  readonly orphaned: readonly string[];
  /** The UIDs of the orphans' clusters, for selecting them by label. */
  readonly orphansOf: readonly string[];
};

/** Ignores volumes without an owner, which were kept deliberately and block nothing. */
export function leftoversOf(cluster: EtcdCluster, found: ClusterObjects): Leftovers {
  const isEarlier = (object: KubernetesObject): boolean =>
    !belongsTo(cluster, object) && hasClusterLabel(cluster, object);
  const isOrphan = ({ metadata }: KubernetesObject): boolean =>
    metadata?.deletionTimestamp === undefined && (metadata?.ownerReferences ?? []).length === 0;
  const orphans = [...found.statefulSets, ...found.others].filter(
    (object) => isEarlier(object) && isOrphan(object),
  );
  const uids = new Set(orphans.map(({ metadata }) => metadata?.uid));
  // The pod of a trial restore has no label with the cluster's UID, and holds no member's name.
  const pods = found.pods.filter(({ metadata }) => metadata?.labels?.[labelKeys.member]);
  const all = [...found.statefulSets, ...pods, ...found.volumeClaims, ...found.others];
  const leaving = all.filter((object) => {
    if (!isEarlier(object) || isOrphan(object)) return false;
    // The pod of an orphaned StatefulSet stays with it.
    return !(object.metadata?.ownerReferences ?? []).some(({ uid }) => uids.has(uid));
  });
  return {
    leaving: leaving.map(titleOf),
    orphaned: orphans.map(titleOf),
    orphansOf: [
      ...new Set(orphans.map(({ metadata }) => metadata?.labels?.[labelKeys.clusterUid] ?? '')),
    ],
  };
}

function titleOf({ kind, metadata }: KubernetesObject): string {
  return `${kind ?? 'object'} ${metadata?.name ?? ''}`;
}

/**
 * Returns the pod and address at which to open each member's Failover.Observe stream. A member
 * keeps its last target until its next pod has an address, because the broken stream is the
 * evidence that a leader has died.
 */
export function memberTargets(
  cluster: EtcdCluster,
  found: ClusterObjects,
  before: readonly MemberTarget[],
): readonly MemberTarget[] {
  const targets = new Map<string, MemberTarget>();
  for (const { metadata } of found.statefulSets.filter((one) => isMember(cluster, one))) {
    const memberName = metadata?.labels?.[labelKeys.member] ?? '';
    const last = before.find((target) => target.memberName === memberName);
    if (last !== undefined) targets.set(memberName, { ...last, isRunning: false });
  }
  const pods = found.pods.filter((pod) => isMember(cluster, pod));
  // Sort terminating pods first, so that the pods that replace them win.
  pods.sort((a, b) => Number(isLeaving(b)) - Number(isLeaving(a)));
  for (const pod of pods) {
    const memberName = pod.metadata?.labels?.[labelKeys.member] ?? '';
    const endpoint = clientEndpoint(cluster, pod);
    if (endpoint === undefined) continue;
    const { uid: podUid, container } = readPod(pod, false);
    targets.set(memberName, {
      memberName,
      podUid,
      endpoint,
      isRunning: container.state === 'running',
    });
  }
  return [...targets.values()];
}

/**
 * Uses the pod's IP address. Its DNS name appears later, does not resolve outside the cluster, and
 * may point to a different pod. The port is the one named `client`, as for the Services.
 */
export function clientEndpoint(cluster: EtcdCluster, pod: V1Pod): string | undefined {
  const address = pod.status?.podIP;
  if (address === undefined || address === '') return undefined;
  const tls = parseTlsText(pod.metadata?.annotations?.[annotationKeys.tls]);
  const scheme = dialsTls(cluster, tls?.client) ? 'https' : 'http';
  const container = pod.spec?.containers.find(({ name }) => name === containerName);
  const port = container?.ports?.find(({ name }) => name === 'client')?.containerPort;
  return `${scheme}://${address.includes(':') ? `[${address}]` : address}:${port ?? ports.client}`;
}

function isMember(cluster: EtcdCluster, object: KubernetesObject): boolean {
  return belongsTo(cluster, object) && object.metadata?.labels?.[labelKeys.member] !== undefined;
}

/**
 * Whether a restore has replaced the claim's data. Such a claim blocks nothing, because the new
 * claim has another name.
 */
function isReplaced({ metadata }: KubernetesObject): boolean {
  return metadata?.labels?.[labelKeys.replaced] !== undefined;
}

function hasClusterLabel(cluster: EtcdCluster, object: KubernetesObject): boolean {
  return object.metadata?.labels?.[labelKeys.cluster] === cluster.metadata.name;
}

function isLeaving(pod: V1Pod): boolean {
  return pod.metadata?.deletionTimestamp !== undefined;
}

function isNodeGone(pod: V1Pod, nodes: Observed['nodes']): boolean {
  const nodeName = pod.spec?.nodeName ?? '';
  return nodes !== undefined && nodeName !== '' && !nodes.has(nodeName);
}

/** Member names whose workload or volume name is used by a foreign object. */
function takenNames(cluster: EtcdCluster, found: ClusterObjects): readonly string[] {
  const taken = new Set<string>();
  for (const object of [...found.statefulSets, ...found.volumeClaims]) {
    if (belongsTo(cluster, object) || isReplaced(object)) continue;
    const name = object.metadata?.name ?? '';
    const member = object.metadata?.labels?.[labelKeys.member] ?? '';
    for (const candidate of [name, member]) {
      if (maybeOrdinal(cluster, candidate) !== undefined) taken.add(candidate);
    }
  }
  return [...taken].sort();
}
