/**
 * Describes the state of a replica, for the status commands and the member's web page. A replica is
 * a cluster that is kept as a live copy of another cluster, its source. The follower is the process
 * that replays the source's changes on the replica (not a raft follower).
 */
import type { ReplicaRecord, Stop } from './generated/replicapb.ts';
import { formatId } from './ids.ts';

/** A follower reports every second. This allows for a failover, and for clocks that differ. */
const silentMsMax = 30_000;

export function sourceName({ sourceId, sourceEndpoints }: ReplicaRecord): string {
  return `cluster ${formatId(sourceId)} (${sourceEndpoints.join(', ')})`;
}

export function stopText({ message }: Stop): string {
  return (
    `the replica has stopped, because ${message}. It keeps its data. To follow again, make a new ` +
    'replica in an empty directory with "etcd-ts replica seed" or "etcd-ts replica try". If the ' +
    'source is lost, use "etcd-ts replica promote --force"'
  );
}

/** The time since the replica was last known to have every change of its source. */
export function lagMsOf({ report, seededMs, reportClockMs }: ReplicaRecord, nowMs: number): number {
  return Math.max(0, Math.max(nowMs, reportClockMs) - (report?.completeMs || seededMs));
}

/** Why no changes arrive; undefined while they do. */
export function whyNotFollowing(
  { stop, report, reportClockMs }: ReplicaRecord,
  nowMs: number,
): string | undefined {
  if (stop !== undefined) return stopText(stop);
  if (report !== undefined && Math.max(nowMs, reportClockMs) - report.atMs <= silentMsMax)
    return report.problem || undefined;
  const since = report?.atMs ? ` since ${new Date(report.atMs).toISOString()}` : '';
  return `no follower has reported${since}: start "etcd-ts replica follow"`;
}

export function describeReplica(record: ReplicaRecord, nowMs: number) {
  const problem = whyNotFollowing(record, nowMs);
  const role = 'It serves only serializable reads and watches.';
  return {
    title: `This is a replica of ${sourceName(record)}`,
    text: problem === undefined ? role : `${role} It does not follow: ${problem}.`,
    isFollowing: problem === undefined,
  };
}
