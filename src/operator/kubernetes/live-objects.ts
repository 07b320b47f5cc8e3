import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { recordedMember } from '../core/identity.ts';
import { isInMemory } from '../core/state.ts';
import { readPod } from '../kubernetes-client/read-objects.ts';
import { type ObjectName, type Resource, resources } from '../kubernetes-client/resources.ts';
import {
  annotationKeys,
  belongsTo,
  labelKeys,
  memberLabels,
  selects,
} from '../resources/labels.ts';
import { claimName, dataVolumeName, maybeOrdinal, podName } from '../resources/names.ts';
import type { ObjectWriter, WriteCache } from './kubernetes-actions.ts';
import type { ClusterObjects } from './observe-kubernetes.ts';

type Missing = { readonly resource: Resource; readonly name: string; readonly member: string };

export type LiveObjectsOptions = {
  readonly client: Pick<ObjectWriter, 'get' | 'mergePatch'>;
  readonly cache: WriteCache;
  readonly mayAct: () => boolean;
  readonly onRelabelled: (message: string) => Promise<void>;
};

/**
 * Fetches by name the objects that a member should have but the caches lack. The caches watch by
 * label, and such a watch also reports DELETED when the label is removed; a member must not be
 * discarded because its volume only seems to be gone. Objects that still exist get their labels
 * back, since Services, budgets and StatefulSets select by them too.
 */
export async function findMissing(
  cluster: EtcdCluster,
  found: ClusterObjects,
  options: LiveObjectsOptions,
): Promise<void> {
  await Promise.all(missingOf(cluster, found).map((one) => find(cluster, found, one, options)));
}

/** The objects that members should have but the caches lack; normally empty. */
function missingOf(cluster: EtcdCluster, found: ClusterObjects): readonly Missing[] {
  const workloadOf = (member: string): string =>
    recordedMember(cluster, member)?.workloadName ?? member;
  // The workload is asked first, because a claim's name has a suffix after a restore, and the
  // status forgets a claim that is gone.
  const claimOf = (member: string): string =>
    found.statefulSets
      .find((one) => belongsTo(cluster, one) && memberOf(one).includes(member))
      ?.spec?.template.spec?.volumes?.find(({ name }) => name === dataVolumeName)
      ?.persistentVolumeClaim?.claimName ||
    recordedMember(cluster, member)?.volumeName ||
    claimName(member);
  const kinds = [
    { resource: resources.statefulSet, of: workloadOf, ours: found.statefulSets },
    {
      resource: resources.pod,
      of: (member: string) => podName(workloadOf(member)),
      ours: found.pods,
    },
    ...(isInMemory(cluster)
      ? []
      : [{ resource: resources.volumeClaim, of: claimOf, ours: found.volumeClaims }]),
  ].map(({ resource, of, ours }) => {
    const members = ours.filter((one) => belongsTo(cluster, one)).flatMap(memberOf);
    return { resource, of, members: new Set(members) };
  });
  const expected = new Set(kinds.flatMap(({ members }) => [...members]));
  for (const { name } of cluster.status?.members ?? []) expected.add(name);
  return [...expected]
    .filter(
      (member) => (recordedMember(cluster, member) ?? maybeOrdinal(cluster, member)) !== undefined,
    )
    .flatMap((member) =>
      kinds
        .filter(({ members }) => !members.has(member))
        .map(({ resource, of }) => ({ resource, name: of(member), member })),
    );
}

async function find(
  cluster: EtcdCluster,
  found: ClusterObjects,
  { resource, name, member }: Missing,
  { client, cache, mayAct, onRelabelled }: LiveObjectsOptions,
): Promise<void> {
  const at: ObjectName = { namespace: cluster.metadata.namespace, name };
  const live = await client.get(resource, at);
  if (live === undefined || live.metadata?.labels?.[labelKeys.retained] === 'true') return;
  const isInUse = resource === resources.volumeClaim && servesFrom(cluster, found, name);
  if (!isInUse && !isOurs(cluster, found, member, live)) return;
  const labels = memberLabels(cluster, member);
  if (selects(labels, live.metadata?.labels)) return cache.written(resource, live);
  if (!mayAct()) return;
  const uid = live.metadata?.uid;
  cache.written(resource, await client.mergePatch(resource, at, { metadata: { uid, labels } }));
  await onRelabelled(`restored the labels of ${resource.kind} ${name}`);
}

/**
 * Whether a ready member runs on the claim. A claim that a person has recreated has none of our
 * labels, but a member becomes ready only on its own data, so the claim must be ours.
 */
function servesFrom(cluster: EtcdCluster, { pods }: ClusterObjects, claim: string): boolean {
  return pods.some(
    (pod) =>
      belongsTo(cluster, pod) &&
      readPod(pod, false).isReady &&
      pod.spec?.volumes?.some((volume) => volume.persistentVolumeClaim?.claimName === claim),
  );
}

/** Recognises the cluster's objects by owner and annotations too, since labels may be gone. */
function isOurs(
  cluster: EtcdCluster,
  found: ClusterObjects,
  member: string,
  { metadata }: KubernetesObject,
): boolean {
  const { uid } = cluster.metadata;
  const workload = found.statefulSets.find((one) => memberOf(one).includes(member))?.metadata;
  const owners = (metadata?.ownerReferences ?? []).map((owner) => owner.uid);
  return (
    metadata?.labels?.[labelKeys.clusterUid] === uid ||
    metadata?.annotations?.[annotationKeys.initialClusterToken] === uid ||
    owners.includes(uid) ||
    (workload?.uid !== undefined && owners.includes(workload.uid)) ||
    (metadata?.uid !== undefined &&
      metadata.uid === workload?.annotations?.[annotationKeys.volumeId])
  );
}

function memberOf({ metadata }: KubernetesObject): readonly string[] {
  const isRetained = metadata?.labels?.[labelKeys.retained] === 'true';
  const member = metadata?.labels?.[labelKeys.member];
  return member === undefined || isRetained ? [] : [member];
}
