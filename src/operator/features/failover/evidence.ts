import type { FailoverReport, ObservedStream } from '../../core/observed/failover.ts';
import type { ObservedPod } from '../../core/observed.ts';
import { failoverBounds } from './rate-limit.ts';

/**
 * Evidence that a leader is dead comes in two kinds:
 * - Its process is known to be gone: connections are refused, its container has ended, or its pod
 *   or node no longer exists. This counts only against the pod that the operator's Failover.Observe
 *   stream was opened to.
 * - Silence: its state is unknown (node cut off, process stopped), but a quorum of voters has not
 *   heard from it for several heartbeats. One observer's broken connection never counts.
 *
 * A leader that still reports is alive, regardless of other evidence.
 */
export type Evidence =
  | { readonly isDead: true; readonly evidence: EvidenceKind }
  | { readonly isDead: false; readonly why: string };

export type EvidenceKind =
  | 'ConnectionRefused'
  | 'ContainerEnded'
  | 'PodGone'
  | 'NodeGone'
  | 'ProcessRestarted'
  | 'Silent';

export type SuspectedLeader = {
  readonly memberId: bigint;
  readonly term: number;
  readonly pod: ObservedPod | undefined;
  /**
   * The leader's stream. Undefined if none was ever open, as after an operator restart; only
   * silence counts as evidence then.
   */
  readonly stream: ObservedStream | undefined;
};

export function examineLeader(
  accused: SuspectedLeader,
  survivors: readonly FailoverReport[],
  quorum: number,
  heartbeatMs: number,
  nowMs: number,
): Evidence {
  const { stream, memberId, term } = accused;
  const isConnected = stream?.state.kind === 'connected';
  const last = stream?.last;
  const silentMs = failoverBounds.silentHeartbeats * heartbeatMs;
  const isFresh = last !== undefined && nowMs - last.receivedMs <= silentMs;
  if (isConnected && isFresh && last.leader === memberId && last.term >= term) {
    return { isDead: false, why: 'it reports that it is the leader' };
  }
  const gone = stream && processGone(accused, stream);
  if (gone !== undefined) return { isDead: true, evidence: gone };
  const silent = survivors.filter((report) => leaderSilenceMs(report, nowMs) > silentMs);
  if (silent.length < quorum) return { isDead: false, why: 'a quorum has heard from it recently' };
  const hasDenied = isConnected && isFresh && last.leader !== memberId;
  return { isDead: true, evidence: hasDenied ? 'ProcessRestarted' : 'Silent' };
}

function processGone(accused: SuspectedLeader, stream: ObservedStream): EvidenceKind | undefined {
  const { pod } = accused;
  if (stream.state.kind === 'connected') return undefined;
  // A later term may have been won by the member's next process, to which no stream is open yet.
  if ((stream.last?.term ?? 0) < accused.term) return undefined;
  if (pod === undefined || pod.uid !== stream.podUid) return 'PodGone';
  if (pod.container.state === 'terminated') return 'ContainerEnded';
  if (pod.isNodeGone) return 'NodeGone';
  if (stream.state.kind === 'broken' && stream.state.isRefused) return 'ConnectionRefused';
  return undefined;
}

/** How long ago this survivor heard its leader, as of now. */
export function leaderSilenceMs(report: FailoverReport, nowMs: number): number {
  return report.millisSinceLeaderHeard + (nowMs - report.receivedMs);
}

/**
 * Chooses the survivor with the most up-to-date log (raft paper section 5.4.1: last term, then last
 * index), since it could refuse its vote to any other. Ties go to an undamaged member, and then to
 * the lower member id, so that two operators would choose the same member.
 */
export function chooseCandidate<T extends { readonly report: FailoverReport }>(
  survivors: readonly T[],
): T | undefined {
  return survivors.toSorted(
    ({ report: a }, { report: b }) =>
      b.lastTerm - a.lastTerm ||
      b.lastIndex - a.lastIndex ||
      Number(!b.damage) - Number(!a.damage) ||
      Number(a.memberId - b.memberId),
  )[0];
}
