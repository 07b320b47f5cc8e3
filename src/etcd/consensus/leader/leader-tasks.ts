import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import type {
  InternalRaftRequestInit,
  LeaseCheckpointInit,
} from '../../../proto/generated/etcdserverpb.ts';
import type { AutoCompaction } from '../../config/config.ts';
import { limits } from '../../config/limits.ts';
import { type Compactor, createCompactor } from './auto-compaction.ts';

/** The lessor as the leader's tasks see it. Leases expire only on the leader. */
export interface ExpiringLeases {
  promote(extendMs: number, nowMs: number): void;
  demote(): void;
  setPaused(isPaused: boolean, nowMs: number): void;
  /** Up to `limit` expired leases. They are not returned again within `retryMs`. */
  expired(nowMs: number, limit: number, retryMs: number): readonly bigint[];
  /** Up to `limit` leases whose remaining TTL is due to be replicated. */
  dueCheckpoints(nowMs: number, limit: number): readonly LeaseCheckpointInit[];
}

/** The replicated log as a leader's background work sees it. */
export interface Leadership {
  readonly isLeader: () => boolean;
  readonly term: () => number;
  /** Rejects unless this member leads in `term`: a decision from an older term is void. */
  readonly proposeAsLeader: (request: InternalRaftRequestInit, term: number) => Promise<unknown>;
}

type LeaderDutiesOptions = Leadership & {
  readonly clock: Clock;
  readonly log: Log;
  readonly leases: () => ExpiringLeases;
  /** True while entries are not being applied. */
  readonly isStalled: () => boolean;
  readonly appliedIndex: () => number;
  readonly ensureLeadership: () => Promise<boolean>;
  readonly currentRevision: () => number;
  /**
   * A replica (a live copy of another cluster) compacts only at the revisions at which that cluster
   * has compacted.
   */
  readonly isReplica: () => boolean;
  readonly electionTimeoutMs: number;
  /** A revoke that gets no answer within this time is proposed again. */
  readonly requestTimeoutMs: number;
  readonly autoCompaction: AutoCompaction;
  readonly onLeaseExpired: (count: number) => void;
};

/** etcd's interval for finding expired leases, and its limit per round. */
const EXPIRY_STEP_MS = 500;
const EXPIRED_PER_STEP_MAX = 500;

/** Leader-only work: lease expiry and auto-compaction. */
export class LeaderTasks {
  readonly #options: LeaderDutiesOptions;
  readonly #stops: (() => void)[] = [];
  #appliedIndex = 0;
  #checkingLeases = false;
  #tellingLeases = false;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock } = this.#options;
    const step = (): void => {
      this.#pauseLeasesIfStalled();
      void this.#revokeExpired();
      void this.#checkpointLeases();
    };
    this.#stops.push(everyShared(clock, EXPIRY_STEP_MS, step));
    const revision = this.#options.currentRevision();
    const compactor = createCompactor(this.#options.autoCompaction, clock.monotonicMs(), revision);
    if (compactor === undefined) return;
    this.#stops.push(clock.every(compactor.stepMs, () => void this.#compact(compactor)));
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.#stops.length = 0;
  }

  /** Starts the lease clocks, once the first entry of this leader's term is applied. */
  leadershipStarted(): void {
    this.#options
      .leases()
      .promote(this.#options.electionTimeoutMs, this.#options.clock.monotonicMs());
  }

  leadershipEnded(): void {
    this.#options.leases().demote();
  }

  /**
   * Stops the leases from running down while no entries are being applied. A client may be unable
   * to renew then, because its login or the lease's checkpoint needs the log. Any progress ends the
   * pause. Otherwise a series of slow syncs would count as one long hang.
   */
  #pauseLeasesIfStalled(): void {
    const { clock, leases, isStalled, appliedIndex } = this.#options;
    const hasProgressed = appliedIndex() !== this.#appliedIndex;
    this.#appliedIndex = appliedIndex();
    leases().setPaused(isStalled() && !hasProgressed, clock.monotonicMs());
  }

  /**
   * Revokes expired leases after confirming leadership. Revokes are never forwarded and are valid
   * only in the term in which the lease expired here: if a paused leader is deposed and re-elected,
   * leases that it saw expire may have been renewed elsewhere (etcd issue 15247).
   */
  async #revokeExpired(): Promise<void> {
    if (this.#checkingLeases || !this.#options.isLeader()) return;
    this.#checkingLeases = true;
    try {
      const nowMs = this.#options.clock.monotonicMs();
      const { requestTimeoutMs } = this.#options;
      const leases = this.#options.leases();
      const term = this.#options.term();
      const expired = leases.expired(nowMs, EXPIRED_PER_STEP_MAX, requestTimeoutMs);
      if (expired.length === 0 || !(await this.#options.ensureLeadership())) return;
      await this.#revokeAll([...expired], term);
    } finally {
      this.#checkingLeases = false;
    }
  }

  async #revokeAll(pending: bigint[], term: number): Promise<void> {
    const worker = async (): Promise<void> => {
      while (this.#options.term() === term) {
        const id = pending.shift();
        if (id === undefined) return;
        await this.#revoke(id, term);
      }
    };
    const workers = Math.min(limits.leaseRevokesInFlightMax, pending.length);
    await Promise.all(Array.from({ length: workers }, worker));
  }

  async #revoke(id: bigint, term: number): Promise<void> {
    try {
      await this.#options.proposeAsLeader({ leaseRevoke: { ID: id } }, term);
      this.#options.onLeaseExpired(1);
    } catch (error) {
      this.#options.log.warn('failed to revoke an expired lease; it will be tried again', {
        lease: id.toString(16),
        error,
      });
    }
  }

  /** Replicates the remaining TTL of long leases, one entry at a time. */
  async #checkpointLeases(): Promise<void> {
    if (this.#tellingLeases || !this.#options.isLeader()) return;
    this.#tellingLeases = true;
    const { clock, leases, term, proposeAsLeader, log } = this.#options;
    const atTerm = term();
    try {
      for (let i = 0; i < limits.leaseCheckpointEntriesPerStep; i += 1) {
        const most = limits.leaseCheckpointsPerEntry;
        const checkpoints = leases().dueCheckpoints(clock.monotonicMs(), most);
        if (checkpoints.length === 0) return;
        if (!(await this.#options.ensureLeadership())) {
          log.warn("Ignore the checkpoint request because current member isn't a leader");
          return;
        }
        await proposeAsLeader({ leaseCheckpoint: { checkpoints } }, atTerm);
        if (checkpoints.length < most) return;
      }
    } catch (error) {
      log.warn('failed to checkpoint leases', { error });
    } finally {
      this.#tellingLeases = false;
    }
  }

  async #compact(compactor: Compactor): Promise<void> {
    const { clock, log } = this.#options;
    const due = compactor.due(
      clock.monotonicMs(),
      this.#options.currentRevision(),
      this.#options.isLeader() && !this.#options.isReplica(),
    );
    if (due === undefined) return;
    const fields = { revision: due, ...compactor.retention };
    const startMs = clock.monotonicMs();
    const done = (): void => {
      const nowMs = clock.monotonicMs();
      compactor.done(due, nowMs);
      const took = { ...fields, 'took-ms': Math.round(nowMs - startMs) };
      log.info(`completed auto ${compactor.mode} compaction`, took);
    };
    log.info(`starting auto ${compactor.mode} compaction`, fields);
    try {
      await this.#options.proposeAsLeader({ compaction: { revision: due } }, this.#options.term());
      done();
    } catch (error) {
      if (error instanceof Error && error.name === 'Compacted') return done();
      const retry = { ...fields, 'retry-interval-ms': compactor.stepMs, error };
      log.warn(`failed auto ${compactor.mode} compaction`, retry);
    }
  }
}
