import { optionValue } from '../../api/cluster/etcd-options.ts';
import { event } from '../../core/action.ts';
import { activeRestore } from '../../core/active-restore.ts';
import type { FailoverReport, ObservedStream } from '../../core/observed/failover.ts';
import { type ListedMember, newestList, reportsIn } from '../../core/observed.ts';
import { haltReasonOf, quorumOf } from '../../core/state.ts';
import {
  act,
  type Decision,
  pauseUntil,
  proceed,
  type StepInput,
  type SubReconcilerOutcome,
} from '../../core/step.ts';
import { chooseCandidate, examineLeader } from './evidence.ts';
import { failoverBounds, failoverDelayMs } from './rate-limit.ts';

declare module '../../core/action.ts' {
  interface FeatureActions {
    /**
     * Calls Failover.ForgetLeader on the `forgetters` in parallel. Once `needed` of them have
     * forgotten the leader, it makes the same call on the candidate, with `campaign` set. It stops
     * if the members already have a newer leader or term.
     */
    'forget-leader': {
      readonly leaderName: string;
      readonly leaderId: bigint;
      readonly term: number;
      readonly evidence: string;
      readonly candidate: string;
      readonly forgetters: readonly string[];
      readonly needed: number;
    };
  }
}

const heartbeatMsDefault = 100;

/**
 * When a leader dies, its followers wait for an election timeout before they stand for election. If
 * the evidence is clear, the operator asks the survivors to forget the leader, and asks one of them
 * to campaign. Writes then go on after one round trip. That cannot break safety, because the
 * election is an ordinary raft election.
 *
 * This looks only at the members' Failover.Observe streams, the pods and the last known member
 * list. So it can run the moment a stream breaks, without asking members that may not answer. It
 * acts only if a quorum of voters survives and still follows that leader in that term.
 */
export function planFailover(input: StepInput): SubReconcilerOutcome {
  const { cluster, observed, nowMs, settings } = input;
  if (!cluster.spec.fastFailover.enabled || !settings.fastFailover) return proceed;
  // A restore stops the members deliberately.
  if (haltReasonOf(cluster) ?? activeRestore(cluster)) return proceed;
  const list = lastKnownList(input);
  if (list === undefined) return proceed;
  const heartbeatMs = heartbeatOf(cluster.spec.etcdOptions);
  const votersListed = list.filter(({ isLearner }) => !isLearner);
  const quorum = quorumOf(votersListed.length);
  const watched = watchedVoters(votersListed, observed.streams, heartbeatMs, nowMs);
  const suspect = suspectOf(watched);
  if (suspect === undefined) return proceed;
  const { leaderId, term } = suspect;
  const survivors = watched.filter(
    ({ report }) => report.memberId !== leaderId && report.term === term,
  );
  // A survivor may have no leader after a partial attempt, but none may follow a different leader.
  if (survivors.some(({ report }) => report.leader !== leaderId && report.leader !== 0n)) {
    return proceed;
  }
  if (survivors.length < quorum) return proceed;
  const streamOfLeader = observed.streams.findLast(({ last }) => last?.memberId === leaderId);
  const verdict = examineLeader(
    {
      memberId: leaderId,
      term,
      stream: streamOfLeader,
      pod: observed.pods.find(({ uid }) => uid === streamOfLeader?.podUid),
    },
    survivors.map(({ report }) => report),
    quorum,
    heartbeatMs,
    nowMs,
  );
  if (!verdict.isDead) return proceed;
  const delay = failoverDelayMs(observed.failovers ?? [], { leader: leaderId, term }, nowMs);
  if (delay > 0) {
    if (delay > failoverBounds.attemptIntervalMs) return proceed;
    const cause = { reason: 'FailingOver', message: 'next attempt is due soon' } as const;
    return pauseUntil(input, nowMs + delay, cause) ?? proceed;
  }
  const leaderName = list.find(({ id }) => id === leaderId)?.name ?? '';
  return forget(leaderName, suspect, verdict.evidence, survivors, quorum - 1);
}

type Suspect = { readonly leaderId: bigint; readonly term: number };

function forget(
  leaderName: string,
  { leaderId, term }: Suspect,
  evidence: string,
  survivors: readonly Watched[],
  needed: number,
): Decision {
  const candidate = chooseCandidate(survivors);
  if (candidate === undefined) return proceed;
  const forgetters = survivors.filter((one) => one !== candidate).map(({ name }) => name);
  const message =
    `leader ${leaderName} (${leaderId.toString(16)}, term ${term}) is dead: ${evidence}; ` +
    `${[candidate.name, ...forgetters].join(', ')} forgot it, ${candidate.name} campaigns`;
  const call = {
    leaderName,
    leaderId,
    term,
    evidence,
    candidate: candidate.name,
    forgetters,
    needed,
  };
  return act('FailingOver', [
    { kind: 'forget-leader', what: 'failing over', ...call },
    event('Warning', 'LeaderForgotten', message),
  ]);
}

type Watched = { readonly name: string; readonly report: FailoverReport };

/** Voters with a connected stream and a recent report. */
function watchedVoters(
  listed: readonly ListedMember[],
  streams: readonly ObservedStream[],
  heartbeatMs: number,
  nowMs: number,
): readonly Watched[] {
  const ageMax = failoverBounds.reportHeartbeatsMax * heartbeatMs;
  return streams.flatMap(({ memberName, state, last }) => {
    if (state.kind !== 'connected' || last === undefined) return [];
    if (nowMs - last.receivedMs > ageMax) return [];
    if (!listed.some(({ id }) => id === last.memberId)) return [];
    return [{ name: memberName, report: last }];
  });
}

/** The leader of the newest term, as reported by one of its followers. */
function suspectOf(watched: readonly Watched[]): Suspect | undefined {
  const term = Math.max(0, ...watched.map(({ report }) => report.term));
  const follower = watched.find(
    ({ report }) =>
      report.term === term && report.leader !== 0n && report.leader !== report.memberId,
  );
  return follower && { leaderId: follower.report.leader, term };
}

/**
 * Any member's list will do, since none can be confirmed without a leader. The election uses the
 * true configuration, so a wrong list can only make the failover fail.
 */
function lastKnownList({ observed }: StepInput): readonly ListedMember[] | undefined {
  // Members that refuse the operator's login are left out, because they would refuse ForgetLeader
  // too.
  return newestList(reportsIn(observed).filter((one) => !one.isLoginRefused && !one.isProbed));
}

export function heartbeatOf(options: readonly string[]): number {
  const value = Number(optionValue(options, 'heartbeat-interval'));
  return Number.isInteger(value) && value > 0 ? value : heartbeatMsDefault;
}
