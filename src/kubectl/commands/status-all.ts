/** `kubectl etcd status -A`: one line for each cluster, from the EtcdClusters alone. */
import { durationText } from '../../base/page/format.ts';
import { alignColumns } from '../../base/text/table.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { clusterOf, type StoredObject } from '../cluster.ts';
import type { CommandContext } from '../command.ts';

export async function allClusters({ api }: CommandContext) {
  const { items } = await api.list<StoredObject>(resources.etcdCluster, '', '');
  return items.map(clusterOf).map(({ name, metadata, status }) => ({
    namespace: metadata.namespace,
    name,
    release: status.lastGoodTemplate?.release ?? releaseOf(status.lastGoodTemplate?.image ?? ''),
    phase: status.phase,
    ready: status.ready,
    lastBackup: status.backup?.lastSuccessful.time,
  }));
}

/** The image's tag, or the start of its digest. */
function releaseOf(image: string): string {
  const [, tag, digest] = /(?::([^:/@]+))?(?:@\w+:(\w{12})\w*)?$/.exec(image) ?? [];
  return tag ?? digest ?? '';
}

export function clusterLines(all: Awaited<ReturnType<typeof allClusters>>, nowMs: number) {
  if (all.length === 0) return ['No namespace has an EtcdCluster.'];
  const rows = all.map(({ namespace, name, release, phase, ready, lastBackup }) => {
    const age =
      lastBackup && `${durationText(nowMs - Date.parse(lastBackup)) || 'under a minute'} ago`;
    return [namespace, name, release || '-', phase || '-', ready || '-', age ?? 'none'];
  });
  return alignColumns([['NAMESPACE', 'NAME', 'RELEASE', 'PHASE', 'READY', 'LAST BACKUP'], ...rows]);
}
