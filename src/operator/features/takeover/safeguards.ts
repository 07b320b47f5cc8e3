import type { KubernetesObject, V1Secret, V1StatefulSet } from '@kubernetes/client-node';
import * as z from 'zod';
import type { TakeoverStatus } from '../../api/cluster/takeover.ts';
import { clusterStatus, type EtcdCluster, type EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { oversizeReason } from '../../api/oversize.ts';
import { maybeJson } from '../../resources/json-text.ts';
import { clusterSelector, ownerReference } from '../../resources/labels.ts';
import { takeoverBounds } from './bounds.ts';
import { isTerminalPhase, takeoverOf } from './inherited-spec.ts';
import { isMarked, ownNames } from './names.ts';
import { change, type TakeoverAction } from './observed.ts';
import { isDeleted, type Progress } from './progress.ts';

/**
 * Two objects without an owner, which protect a takeover from the deletion of its EtcdCluster and
 * from the loss of its status. A takeover migrates an existing etcd StatefulSet to the operator.
 */

type Saved = { readonly clusterID: string; readonly takeover: TakeoverStatus | undefined };

const hexId = z.string().regex(/^[0-9a-f]{1,16}$/);
/**
 * The API server does not validate a Secret's content, so the saved record is checked here. These
 * fields are later used as numbers and as the lengths of lists.
 */
const soundRecord = z.object({
  clusterID: hexId,
  members: z
    .array(z.object({ id: hexId, peerUrl: z.string() }))
    .min(1)
    .max(takeoverBounds.replicas),
});

export function unownedObject(cluster: EtcdCluster, kind: string, name: string): KubernetesObject {
  const { namespace } = cluster.metadata;
  return {
    apiVersion: 'v1',
    kind,
    metadata: { namespace, name, labels: clusterSelector(cluster) },
  };
}

/**
 * A foreground deletion collects the children before any finalizer has run, but spares children
 * that have a second owner. This empty ConfigMap is that second owner. When the takeover ends, it
 * becomes a child of the EtcdCluster itself.
 */
export function reconcileAnchor({ cluster, phase, seen }: Progress): readonly TakeoverAction[] {
  const { anchor: object } = seen;
  const { safeguard: name } = ownNames(cluster);
  if (object === undefined) {
    const creation = { do: 'create', object: unownedObject(cluster, 'ConfigMap', name) } as const;
    return isTerminalPhase(phase) ? [] : [change(`creating ConfigMap ${name}`, creation)];
  }
  if (!isTerminalPhase(phase) || object.metadata?.ownerReferences?.length) return [];
  const patch = { metadata: { ownerReferences: [ownerReference(cluster)] } };
  return [change(`releasing ConfigMap ${name}`, { do: 'patch', object, patch })];
}

/**
 * Saves the takeover's record in a Secret, because backup tools drop a status. The record decides
 * what the members run and which Secrets are copied, so changing it must need the right to write
 * Secrets.
 */
export function savedRecord({ cluster, seen }: Progress): readonly TakeoverAction[] {
  const { record: object } = seen;
  const takeover = takeoverOf(cluster);
  const record = { clusterID: cluster.status?.clusterID ?? '', takeover };
  if (object ? versionOf(savedIn(object)) === versionOf(record) : isDeleted(seen.stored)) return [];
  const text = JSON.stringify({ ...record, takeover: { ...takeover, anchorUID: undefined } });
  const patch = { data: { status: Buffer.from(text).toString('base64') } };
  const { safeguard: name } = ownNames(cluster);
  const what = `saving the record in Secret ${name}`;
  if (object) return [change(what, { do: 'patch', object, patch })];
  const secret = { ...unownedObject(cluster, 'Secret', name), ...patch };
  return [change(what, { do: 'create', object: secret })];
}

function versionOf({ clusterID, takeover }: Partial<Saved>): string {
  return [clusterID, takeover?.phase, takeover?.since].join();
}

function savedIn({ data }: V1Secret): Partial<Saved> {
  return { ...(maybeJson(Buffer.from(data?.['status'] ?? '', 'base64').toString()) as Saved) };
}

/**
 * The cluster with its saved record. A chart that is installed again gets the same cluster id, so
 * the record counts only if the marked StatefulSet exists or, once that is gone, our volumes do.
 */
export function withSavedRecord(
  cluster: EtcdCluster,
  record: V1Secret,
  set: V1StatefulSet | undefined,
  hasVolumes: boolean,
): EtcdCluster {
  const { clusterID, takeover } = savedIn(record);
  const { source } = takeover ?? {};
  if (!clusterID || !takeover || !source || takeover.phase === 'GivenBack') return cluster;
  if (oversizeReason(takeover) || !soundRecord.safeParse({ ...source, clusterID }).success)
    return cluster;
  if (source.name !== cluster.spec.bootstrap?.adopt?.statefulSetRef.name) return cluster;
  if (set ? !isMarked(set) || takeover.phase === 'Finished' : !hasVolumes) return cluster;
  // A restored StatefulSet has a new UID, and so have its claims.
  const uid = set?.metadata?.uid ?? source.uid;
  const members = source.members.map(({ id, peerUrl }) => ({ id, peerUrl }));
  const restored = { ...takeover, whatNext: [], source: { ...source, uid, members } };
  const blank = clusterStatus.parse({}) as EtcdClusterStatus;
  return { ...cluster, status: { ...blank, clusterID, takeover: restored } };
}
