import type { Clock } from '../../../../base/clock.ts';
import type { Log } from '../../../../base/log.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import { ForgetLeaderResponse_Outcome } from '../../../../proto/generated/etcdtspb.ts';
import type { ActionOf } from '../../../core/action.ts';
import type { ObservedStream } from '../../../core/observed/failover.ts';
import type { ClientOf } from '../../../member-client/member-client.ts';
import { leaderSilenceMs } from '../evidence.ts';
import { type FailoverRecord, failoverBounds } from '../rate-limit.ts';

/** An election that takes longer than this is not attributed to the failover. */
const ELECTION_MS_MAX = 60_000;
/**
 * A leader that is silent for this long is checked more closely. It is a few heartbeats at the
 * shortest usual interval.
 */
const SUSPICION_MS = 250;
const CALL_TIMEOUT_MS = 2_000;

/**
 * Runs one cluster's failovers, which are early elections after the death of a leader. It also
 * remembers them for the rate limit, and times their elections.
 */
export class Failovers {
  readonly #clock: Clock;
  readonly #streams: () => readonly ObservedStream[];
  #awaited: Pick<FailoverRecord, 'leader' | 'term' | 'atMs'> | undefined;
  /** The recent attempts, oldest first. */
  records: readonly FailoverRecord[] = [];
  isUnderWay = false;

  constructor(clock: Clock, streams: () => readonly ObservedStream[]) {
    this.#clock = clock;
    this.#streams = streams;
  }

  /**
   * Whether the leader may be dead or silent; only then is the cluster checked between reconcile
   * passes.
   */
  get isSuspicious(): boolean {
    const nowMs = this.#clock.wallMs();
    return this.#streams().some(({ state, last }) => {
      if (last === undefined) return false;
      return (
        state.kind !== 'connected' ||
        last.leader === 0n ||
        leaderSilenceMs(last, nowMs) > SUSPICION_MS
      );
    });
  }

  /**
   * Resolves to whether the candidate was asked to campaign. The attempt is recorded first, because
   * the rate limit also counts failures.
   */
  async run(action: ActionOf<'forget-leader'>, clientOf: ClientOf, log: Log): Promise<boolean> {
    if (this.isUnderWay) return false;
    this.isUnderWay = true;
    const { leaderId: leader, term, candidate, evidence } = action;
    const atMs = this.#clock.wallMs();
    const record = { atMs, leader, term, candidate, evidence };
    this.records = [...this.records, record].slice(-failoverBounds.recordsMax);
    if (this.#awaited?.leader !== leader || this.#awaited.term !== term) {
      const { state } = this.#streams().find(({ last }) => last?.memberId === leader) ?? {};
      this.#awaited = { leader, term, atMs: state?.kind === 'broken' ? state.sinceMs : atMs };
    }
    try {
      return (await executeForgetLeader(action, clientOf, log)).campaigned;
    } finally {
      this.isUnderWay = false;
    }
  }

  /**
   * The seconds from the evidence to the election of the next leader. Each failover's time is
   * returned only once.
   */
  takeElectionSeconds(): number | undefined {
    const awaited = this.#awaited;
    if (awaited === undefined) return undefined;
    const tookMs = this.#clock.wallMs() - awaited.atMs;
    const isElected = this.#streams().some(
      ({ last }) => last && last.leader !== 0n && last.term > awaited.term,
    );
    if (isElected || tookMs >= ELECTION_MS_MAX) this.#awaited = undefined;
    return isElected ? Math.max(0, tookMs) / 1_000 : undefined;
  }
}

/**
 * Makes the other survivors forget the leader, then has the candidate campaign. Under PreVote and
 * CheckQuorum, a member that still follows the dead leader would refuse its pre-vote until its own
 * election timeout. Members that already have a newer leader or term are left alone.
 */
export async function executeForgetLeader(
  action: ActionOf<'forget-leader'>,
  clientOf: ClientOf,
  log: Log,
) {
  const answers: string[] = [];
  const ask = async (name: string, campaign: boolean): Promise<boolean> => {
    const did = await askOne(action, name, campaign, clientOf);
    answers.push(`${name}: ${did}`);
    return did === 'FORGOTTEN' || did === 'ALREADY_LEADERLESS';
  };
  const forgotten = await enough(
    action.forgetters.map((name) => ask(name, false)),
    action.needed,
  );
  const campaigned = forgotten && (await ask(action.candidate, true));
  log.info('asked the survivors to forget their leader', {
    leader: action.leaderName,
    term: action.term,
    candidate: action.candidate,
    evidence: action.evidence,
    campaigned,
    answers,
  });
  return { campaigned, answers };
}

async function askOne(
  action: ActionOf<'forget-leader'>,
  name: string,
  campaign: boolean,
  clientOf: ClientOf,
): Promise<string> {
  const client = clientOf(name);
  if (client === undefined) return 'no address';
  try {
    const request = { leaderId: action.leaderId, term: action.term, campaign };
    const answer = await client.change(methods.Failover.ForgetLeader, request, CALL_TIMEOUT_MS);
    const outcomes = Object.entries(ForgetLeaderResponse_Outcome);
    return outcomes.find(([, value]) => value === answer.outcome)?.[0] ?? 'UNKNOWN';
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Resolves true as soon as `needed` of the answers are yes, false when that cannot happen any more.
 */
function enough(answers: readonly Promise<boolean>[], needed: number): Promise<boolean> {
  if (needed <= 0) return Promise.resolve(true);
  return new Promise((resolve) => {
    let yes = 0;
    let left = answers.length;
    if (left < needed) resolve(false);
    for (const answer of answers) {
      void answer.then((isYes) => {
        left -= 1;
        if (isYes) yes += 1;
        if (yes >= needed) resolve(true);
        else if (yes + left < needed) resolve(false);
      });
    }
  });
}
