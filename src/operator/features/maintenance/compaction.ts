import { optionValue } from '../../api/cluster/etcd-options.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isFilling } from '../../core/alarms.ts';
import type { PlanInput } from '../../core/step.ts';

/**
 * Compaction counts as overdue after this time. kube-apiserver compacts every five minutes, but
 * some clusters are compacted by a nightly job.
 */
const compactionAgeMsMax = 26 * 3_600_000;

/** Whether the members compact, by `spec.maintenance.compaction` or by their options. */
export function hasAutoCompaction({ spec }: EtcdCluster): boolean {
  return /[1-9]/.test(optionValue(spec.etcdOptions, 'auto-compaction-retention') ?? '');
}

const grows =
  'nothing compacts the history, so the store grows with every write until the quota stops all writes';

/** Clients may compact too, so only the members' reports show that nothing compacts. */
export function uncompactedWarning({ cluster, state, nowMs }: PlanInput): string | undefined {
  const warning = isReplica(cluster)
    ? `${grows}: compact the source`
    : `${grows}: set spec.maintenance.compaction.keepWithin, such as 1h`;
  const isUncompacted = state.members.some(({ report }) => {
    if (report === undefined || !isFilling(report)) return false;
    // An operator that has just started has not asked the member for its last compaction yet.
    if (report.compaction === undefined) return cluster.status?.warnings.includes(warning) === true;
    const { revision, sinceMs } = report.compaction;
    return revision <= 0 || (revision < report.revision && nowMs - sinceMs > compactionAgeMsMax);
  });
  return isUncompacted && (isReplica(cluster) || !hasAutoCompaction(cluster)) ? warning : undefined;
}
