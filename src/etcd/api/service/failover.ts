import { createHash } from 'node:crypto';
import type { Clock } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import type { ClientSummary } from '../../../base/reports/client-summary.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { EtcdError } from '../../../proto/errors.ts';
import {
  encodeDrainResponse,
  encodeForgetLeaderResponse,
  encodeObserveResponse,
  encodeReportServingResponse,
  type ForgetLeaderRequest,
  type ObserveResponseInit,
  ForgetLeaderResponse_Outcome as Outcome,
  type ReportServingRequest,
} from '../../../proto/generated/etcdtspb.ts';
import { dataFormat, etcdTsVersion } from '../../../version.ts';
import type { Answer, Consensus, ForgetLeaderOutcome } from '../../consensus/consensus.ts';
import type { StoreDamage } from '../../state/store-damage.ts';
import type { Drain } from './drain.ts';
import type { OutageDrain } from './outage-drain.ts';

export type FailoverServiceOptions = {
  readonly consensus: Pick<
    Consensus,
    'status' | 'onChange' | 'forgetLeader' | 'missedPeers' | 'health'
  >;
  readonly currentRevision: () => number;
  readonly isReplica?: () => boolean;
  readonly storageWarnings: () => readonly StorageWarning[];
  readonly volume?: { readonly fullVolumeBytes: number } | undefined;
  readonly damage: StoreDamage;
  /** A text that changes when an operator should look at the member again. */
  readonly stateSummary: () => string;
  /** Returns the same object for as long as nothing has changed. */
  readonly clients: () => ClientSummary;
  readonly clock: Clock;
  /** The source of the token for `ReportServing`, which must not be guessable. */
  readonly random: Random;
  readonly heartbeatMs: number;
  readonly drain: Drain;
  readonly outageDrain?: Pick<OutageDrain, 'operatorReported'> | undefined;
};

/**
 * A peer is reported as missed after this many heartbeats of silence. The operator takes twice that
 * silence as evidence that the peer is dead.
 */
const MISSED_HEARTBEATS = 2.5;
/**
 * How often the state is checked for changes. This bounds how many reconciliations a busy store can
 * cause in the operator.
 */
const STATE_CHECK_MS = 5_000;

const outcomes: Readonly<Record<ForgetLeaderOutcome['did'], number>> = {
  forgotten: Outcome.FORGOTTEN,
  'already-leaderless': Outcome.ALREADY_LEADERLESS,
  'no-longer-so': Outcome.NO_LONGER_SO,
  'is-leader': Outcome.IS_LEADER,
};

/** A warning from storage/, which the operator only displays. */
type StorageWarning = { readonly name: string; readonly message: string };

/**
 * Lets an operator shorten the time without a leader. The operator observes every member and, given
 * evidence that the leader is dead, tells the survivors to stop waiting for it.
 */
export class FailoverService {
  readonly #options: FailoverServiceOptions;
  /**
   * The token that authorizes `ReportServing`. Only callers of `Observe` learn it, and they must be
   * root. It is created the first time that this member cannot serve.
   */
  #token: string | undefined;

  constructor(options: FailoverServiceOptions) {
    this.#options = options;
  }

  get drain(): Drain {
    return this.#options.drain;
  }

  async drained(): Promise<Answer> {
    await this.drain.run();
    return { body: encodeDrainResponse({}), revision: this.#options.currentRevision() };
  }

  reportServing({ token, memberId }: ReportServingRequest): Answer {
    const { outageDrain, currentRevision } = this.#options;
    if (token !== this.#token) throw new EtcdError('PermissionDenied');
    outageDrain?.operatorReported(memberId);
    return { body: encodeReportServingResponse({}), revision: currentRevision() };
  }

  /**
   * Idempotent and safe at any moment: the request names the leader and term that the caller
   * believes dead, and a member that has moved on since does nothing.
   */
  forgetLeader(request: ForgetLeaderRequest): Answer {
    const { consensus, currentRevision } = this.#options;
    const outcome = consensus.forgetLeader(request);
    const after = consensus.status();
    const body = encodeForgetLeaderResponse({
      outcome: outcomes[outcome.did],
      campaigning: outcome.campaigning,
      leaderId: after.leader,
      term: after.term,
    });
    return { body, revision: currentRevision() };
  }

  /**
   * Reports the member's state at once, and again whenever it changes, until the returned function
   * is called. New log entries alone cause no report.
   */
  observe(report: (answer: Answer) => void): () => void {
    const { consensus, damage, currentRevision, clock, heartbeatMs } = this.#options;
    const missed = () => consensus.missedPeers(MISSED_HEARTBEATS * heartbeatMs);
    const trouble = () => [consensus.health.outage?.cause, ...missed()].join();
    let told = { trouble: '', stateHash: 0 };
    // A report of a new leader repeats the last summary of the clients, so that it is not delayed
    // by making a fresh one.
    let clients = this.#options.clients();
    const send = (stateHash = told.stateHash): void => {
      const peers = missed();
      told = { trouble: trouble(), stateHash };
      const more = { heartbeatMillis: heartbeatMs, missedPeers: peers.length, stateHash, clients };
      const body = encodeObserveResponse({ ...this.#observed(), ...more });
      report({ body, revision: currentRevision() });
    };
    const stops = [
      consensus.onChange(() => send()),
      damage.onChange(() => send()),
      everyShared(clock, heartbeatMs, () => {
        if (trouble() !== told.trouble) send();
      }),
    ];
    const checkState = (): void => {
      const stateHash = this.#stateHash() ?? told.stateHash;
      const before = clients;
      clients = this.#options.clients();
      if (stateHash !== told.stateHash || clients !== before) send(stateHash);
    };
    stops.push(clock.every(STATE_CHECK_MS, checkState));
    send(this.#stateHash());
    return () => {
      for (const stop of stops) stop();
    };
  }

  /** Undefined while the store cannot be read, as when its files are being replaced. */
  #stateHash(): number | undefined {
    const { stateSummary, storageWarnings, volume } = this.#options;
    try {
      const warnings = storageWarnings().map(({ name }) => name);
      const text = [stateSummary(), volume?.fullVolumeBytes, ...warnings].join();
      return createHash('sha256').update(text).digest().readUInt32BE();
    } catch {
      return undefined;
    }
  }

  #observed(): ObserveResponseInit {
    const status = this.#options.consensus.status();
    return {
      leaderId: status.leader,
      term: status.term,
      lastIndex: status.lastIndex,
      lastTerm: status.lastTerm,
      appliedIndex: status.appliedIndex,
      millisSinceLeader: Math.floor(status.millisSinceLeaderHeard),
      role: status.role,
      isLearner: status.isLearner,
      commitIndex: status.commitIndex,
      storageWarnings: this.#options.storageWarnings(),
      fullVolumeBytes: this.#options.volume?.fullVolumeBytes,
      dataFormat,
      release: etcdTsVersion,
      isReplica: this.#options.isReplica?.(),
      outage: this.#outage(),
      damage: this.#options.damage.finding,
    };
  }

  #outage(): ObserveResponseInit['outage'] {
    const { consensus, outageDrain, random } = this.#options;
    const { outage } = consensus.health;
    if (outage === undefined) return undefined;
    if (outageDrain !== undefined) {
      this.#token ??= Array.from({ length: 4 }, () => random.below(2 ** 32).toString(16)).join('-');
    }
    return { cause: outage.cause, seconds: Math.floor(outage.forMs / 1_000), token: this.#token };
  }
}
