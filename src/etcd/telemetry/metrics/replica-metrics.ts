import type { ReplicaRecord } from '../../../proto/generated/replicapb.ts';
import { lagMsOf } from '../../../proto/replica-text.ts';
import type { Instruments } from './instruments.ts';

export type ReplicaMetrics = ReturnType<typeof replicaMetrics>;

/**
 * Metrics of a replica (a live copy of another cluster). Other clusters have none of these series.
 */
export function replicaMetrics(make: Instruments) {
  return {
    active: make.optionalGauge(
      'etcd_ts_replica_active',
      '1 while the cluster is a replica, and 0 after its promotion.',
    ),
    lagSeconds: make.optionalGauge(
      'etcd_ts_replica_lag_seconds',
      'Time since the replica was last known to have every change of its source.',
    ),
    lagRevisions: make.optionalGauge(
      'etcd_ts_replica_lag_revisions',
      "Revisions of the source that the replica lacks, by the follower's last report.",
    ),
    verifiedRevision: make.optionalGauge(
      'etcd_ts_replica_verified_revision',
      'The last revision at which the hashes of replica and source were equal.',
    ),
    verifiedSeconds: make.optionalGauge(
      'etcd_ts_replica_verified_timestamp_seconds',
      'When the hashes of replica and source were last found equal.',
    ),
    stopped: make.gauge('etcd_ts_replica_stopped', '1 once the replica cannot follow any more.', [
      'reason',
    ]),
  };
}

/** `revision` is this member's own. */
export function sampleReplica(
  metrics: ReplicaMetrics,
  record: ReplicaRecord | undefined,
  revision: number,
  nowMs: number,
): void {
  // After the replica's promotion to an ordinary cluster, the record still has its last progress
  // report and its reason for stopping, but they no longer apply.
  const active = record?.promotion === undefined ? record : undefined;
  const { sourceRevision = 0 } = active?.report ?? {};
  metrics.active.set(record && (active ? 1 : 0));
  metrics.lagSeconds.set(active && lagMsOf(active, nowMs) / 1_000);
  metrics.lagRevisions.set(active && Math.max(0, sourceRevision - revision));
  metrics.verifiedRevision.set(record?.verified?.revision);
  metrics.verifiedSeconds.set(record?.verified && record.verified.atMs / 1_000);
  metrics.stopped.reset();
  if (active?.stop !== undefined) metrics.stopped.set({ reason: active.stop.reason }, 1);
}
