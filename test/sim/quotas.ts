/** Quotas come and go, and each member's counters must equal a fresh scan of its store. */
import { isDeepStrictEqual } from 'node:util';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { readRevisionMarks } from '../../src/etcd/state/mvcc/compaction.ts';
import { PrefixCount } from '../../src/etcd/state/mvcc/prefix-usage.ts';
import type { Cluster, Node } from './cluster.ts';

export const quotaFile = '/quotas.json';

/** With fewer versions, a prefix has too few marks for any to be merged. */
const exactVersionsMax = 64;

export async function keepCounting(cluster: Cluster, until: { readonly isRunning: boolean }) {
  const { world, plan } = cluster;
  const placed = new Set<Node>();
  while (until.isRunning) {
    for (const node of cluster.nodes) {
      if (!placed.has(node) || world.chance(0.05)) declare(cluster, node, 0.8);
      placed.add(node);
      checkCounts(cluster, node);
    }
    await world.sleep(world.between(0, 0.3) * plan.electionMs);
  }
}

/** Members may have different files, and must still have the same keys. */
function declare({ world }: Cluster, { volume }: Node, share: number): void {
  const quotas = [
    { prefix: 'a', size: 1, mode: 'Warn' },
    { prefix: 'b', size: world.pick([1, 300, '1Gi']) },
  ].filter(() => world.chance(share));
  volume.files.place(quotaFile, utf8Bytes(JSON.stringify({ quotas })));
}

/** At rest, every member must have counted. Returns what is still lacking. */
export function checkAllCounts(cluster: Cluster): string | undefined {
  for (const node of cluster.nodes) {
    declare(cluster, node, 1);
    if (checkCounts(cluster, node) < 2) return `${node.name} has not counted its prefixes`;
  }
  return undefined;
}

/** Returns the number of prefixes that could be compared. */
function checkCounts({ world, oracle }: Cluster, node: Node): number {
  const { name, life, snapshotsLoaded } = node;
  if (node.isUnchecked || node.hasFinding) return 0;
  if (life?.state === undefined || life.rpcs === undefined || life.member?.isStopping) return 0;
  const { store, backend } = life.state.current;
  if (store.isLoading || store.longWrite !== undefined) return 0;
  const counts = store.usage?.counts.filter(({ scan }) => scan.isComplete) ?? [];
  const { scheduled, finished } = backend.read(readRevisionMarks);
  for (const count of counts) {
    const fresh = new PrefixCount(count.quota);
    while (!fresh.scan.isComplete) store.advanceScan(fresh.scan, life.process.clock);
    const { prefix } = count.quota;
    const versions = oracle.catchUp().versions.filter(({ key }) => key.startsWith(prefix)).length;
    const isExact =
      finished >= scheduled && (versions < exactVersionsMax || finished === store.currentRevision);
    const historyBytes = Math.min(count.history.bytes, isExact ? Infinity : fresh.history.bytes);
    const found = [count.liveKeys, count.usedBytes, historyBytes];
    const expected = [fresh.liveKeys, fresh.usedBytes, fresh.history.bytes];
    if (!isDeepStrictEqual(found, expected)) {
      world.violate(`${name} counts ${found.join()} in ${prefix}, and a scan ${expected.join()}`);
    }
    if (isExact && finished > 0) world.count('counters after a compaction');
    if (snapshotsLoaded > 0) world.count('counters after a snapshot');
  }
  return counts.length;
}
