import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { Series } from './series.ts';

export const lagSecondsMax = reconcileLimits.replicaLagMsMax / 1_000;

/**
 * Whether the cluster is or was a replica: a live copy of another cluster, its source. Only such a
 * cluster gets the alerts and dashboard tiles of a replica.
 */
export function isOrWasReplica({ spec, status }: EtcdCluster): boolean {
  return (spec.replica ?? status?.replica) !== undefined;
}

/**
 * The PromQL about a replica that the alerts and the dashboard share. Each member exports its own
 * copy of the replication state (the record). A member that is cut off keeps an old record, so the
 * member with the newest record decides.
 */
export function replicaSeriesOf({ member }: Series) {
  const role = `min(${member('etcd_ts_replica_active')})`;
  const promoted = `${role} == 0`;
  const untilPromoted = (series: string) => `(${series} unless on () ${promoted})`;
  return {
    active: `${role} == 1`,
    promoted,
    lagSeconds: untilPromoted(`min(${member('etcd_ts_replica_lag_seconds')})`),
    // An old record has an old revision of the source, so its member would seem not to lag.
    lagRevisions: untilPromoted(
      `min(${member('etcd_ts_replica_lag_revisions')} and ` +
        `bottomk(1, ${member('etcd_ts_replica_lag_seconds')}))`,
    ),
    verifiedRevision: `max(${member('etcd_ts_replica_verified_revision')})`,
    verifiedSeconds: `max(${member('etcd_ts_replica_verified_timestamp_seconds')})`,
    /** One series for each reason why replication has stopped; no value unless it has stopped. */
    stopped: (...matchers: readonly string[]) =>
      untilPromoted(`max by (reason) (${member('etcd_ts_replica_stopped', ...matchers)})`),
  };
}
