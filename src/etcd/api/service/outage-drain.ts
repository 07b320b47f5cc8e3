import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { outageReasons } from '../../../base/reports/outage.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { OutageError } from '../../../proto/errors.ts';
import { formatId, stringifyBigJson } from '../../../proto/ids.ts';
import type { Consensus, Outage } from '../../consensus/consensus.ts';
import { ServingEvidence } from './serving-evidence.ts';

export type OutageDrainOptions = {
  readonly consensus: Consensus;
  /** Asks the other voters whether they serve, and calls back with the id of each that does. */
  readonly askVoters: (onServing: (id: bigint) => void) => void;
  /** True while this member knows that its store is damaged, or is about to stop. */
  readonly isUnfit: () => boolean;
  /** Tells the watchers that asked for progress how far they have come. */
  readonly notifyWatchers: () => void;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Log;
};

/**
 * The number of heartbeats between the start of an outage and the start of the drain. It is small
 * because `/readyz` has been failing since the fault began, so load balancers have already had time
 * to react. The wait only allows for a peer whose election timer is late.
 */
const UNREADY_HEARTBEATS = 2;
/**
 * A client may reconnect to this member, so the GOAWAY is repeated: often at first, while load
 * balancers catch up, and then rarely, because a client that is configured with this member's
 * address comes back each time.
 */
const REPEAT = { soonMs: 1_000, soonTimes: 5, laterMs: 5_000 };

/**
 * Implements `--drain-when-unhealthy`. A drain sends clients elsewhere. It lasts while this member
 * has an outage (it cannot serve, see member-health.ts) and there is evidence that another member
 * serves. Without such evidence the clients stay, as on etcd, because they would find nothing
 * better, and reconnecting costs them their streams and a login. The ports stay open, and calls
 * that need no quorum are served throughout.
 */
export class OutageDrain {
  readonly #options: OutageDrainOptions;
  readonly #evidence: ServingEvidence;
  #stops: readonly (() => void)[] = [];
  #dismissClients = (): void => {};
  #missedCommits = 0;
  #askAtMs = 0;
  #clients: 'served' | 'kept' | 'drained' = 'served';
  #heartbeats = 0;
  #dismissals = 0;
  #dismissAtMs = 0;

  constructor(options: OutageDrainOptions) {
    this.#options = options;
    this.#evidence = new ServingEvidence(options.clock, options.electionTimeoutMs);
  }

  /** `dismissClients` asks the connected clients to reconnect. */
  start(dismissClients: () => void): void {
    const { consensus, clock, heartbeatMs } = this.#options;
    this.#dismissClients = dismissClients;
    this.#stops = [
      everyShared(clock, heartbeatMs, () => this.#tick()),
      consensus.onChange(() => {
        if (this.outage === undefined) this.#endOutage();
      }),
    ];
  }

  stop(): void {
    for (const stop of this.#stops) stop();
  }

  /**
   * The outage that calls for a drain. A learner has none, because it has no clients to send away
   * and does not hear of elections. A damaged leader has none until it has handed over the
   * leadership, because its refusals would also hit the lease renewals that the other members
   * forward.
   */
  get outage(): Outage | undefined {
    const { isLearner, leader, memberId, health } = this.#options.consensus;
    const { outage } = health;
    return isLearner || (outage?.cause === 'Damaged' && leader === memberId) ? undefined : outage;
  }

  /** The operator has just had a linearizable answer from another member. */
  operatorReported(id: bigint): void {
    this.#evidence.add(`the operator has an answer from member ${formatId(id)}`);
  }

  /** Answers `GET /serving`. A member serves if a quorum confirms a read, and no write hangs. */
  async servingJson(): Promise<string> {
    const { consensus, isUnfit } = this.#options;
    const { clusterId, memberId, health } = consensus;
    const isServing =
      !health.isInDoubt &&
      (await consensus.readBarrier().then(
        () => !health.isStalled && !consensus.isLearner && !isUnfit(),
        () => false,
      ));
    return stringifyBigJson({ clusterId, memberId, isServing });
  }

  #tick(): void {
    this.#gatherEvidence();
    const { outage } = this;
    const evidence = this.#evidence.weigh(this.#clients === 'drained');
    if (outage === undefined) return this.#endOutage();
    this.#heartbeats += 1;
    if (this.#heartbeats <= UNREADY_HEARTBEATS) return;
    const reason = outageReasons[outage.cause];
    if (outage.cause === 'Damaged') this.#drain(reason, 'another member answers that it serves');
    else if (evidence === undefined) this.#keepClients(reason);
    else this.#drain(reason, evidence);
  }

  /**
   * Evidence is gathered as soon as the member has trouble that may become an outage, so that it is
   * ready when the outage begins.
   */
  #gatherEvidence(): void {
    const { consensus, askVoters, clock, electionTimeoutMs } = this.#options;
    const { isInDoubt, missedCommits } = consensus.health;
    if (missedCommits !== this.#missedCommits) this.#evidence.add('a quorum commits without it');
    this.#missedCommits = missedCommits;
    if (!isInDoubt || consensus.isLearner) return this.#evidence.clear();
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#askAtMs) return;
    this.#askAtMs = nowMs + electionTimeoutMs / 3;
    askVoters((id) => this.#evidence.add(`member ${formatId(id)} answers that it serves`));
  }

  #drain(outage: string, evidence: string): void {
    const { consensus, notifyWatchers, clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#clients !== 'drained') {
      log.warn('draining clients: this member cannot serve', { outage, evidence });
      this.#clients = 'drained';
      this.#dismissals = 0;
      notifyWatchers();
    } else if (nowMs < this.#dismissAtMs) return;
    this.#dismissals += 1;
    const isEarly = this.#dismissals <= REPEAT.soonTimes;
    this.#dismissAtMs = nowMs + (isEarly ? REPEAT.soonMs : REPEAT.laterMs);
    // The GOAWAY goes first, so that the retries of the refused calls take a new connection.
    this.#dismissClients();
    if (consensus.refusal?.outage !== outage) consensus.refuse(new OutageError(outage, 'refused'));
  }

  #keepClients(outage: string): void {
    if (this.#clients === 'kept') return;
    this.#options.log.warn('keeping clients: no other member is known to serve', { outage });
    this.#stopRefusing('kept');
  }

  #endOutage(): void {
    this.#heartbeats = 0;
    if (this.#clients === 'served') return;
    this.#stopRefusing('served');
    this.#options.log.info('serving clients again');
  }

  #stopRefusing(clients: 'served' | 'kept'): void {
    const { consensus } = this.#options;
    this.#clients = clients;
    if (consensus.refusal !== undefined) consensus.refuse(undefined);
  }
}
