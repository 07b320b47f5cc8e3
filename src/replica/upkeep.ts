/**
 * The follower is the process that replays the changes of one cluster, the source, on its live
 * copy, the replica. These are its periodic jobs for everything that a watch does not deliver:
 * compactions, leases, changes of users, and the comparison of hashes.
 */
import { deadlineOf } from '../backup/source/source.ts';
import { hasEtcdError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { laterCompaction } from './hashes.ts';
import { LeaseCopy, type Reach } from './leases.ts';
import type { Sides } from './sides.ts';
import { requireOneMember } from './source-endpoint.ts';
import { UserCopy } from './users/user-copy.ts';
import { Verification } from './verification.ts';

/** To list its leases, etcd sorts them all, so a source with many leases is asked less often. */
const restMsPerLease = 0.2;

/**
 * The follower repeats each step independently, so a step that fails or waits does not delay the
 * others.
 */
export type UpkeepStep = {
  /** What the follower cannot do while the step fails, such as "copy the source's leases". */
  readonly job: string;
  readonly turn: (source: Connection) => Promise<void>;
};

export class Upkeep {
  readonly users: UserCopy;
  readonly steps: readonly UpkeepStep[] = [
    { job: "check the source's endpoint", turn: (source) => this.#checkEndpoint(source) },
    { job: "copy the source's leases", turn: (source) => this.#copyLeases(source) },
    { job: "repeat the source's compactions", turn: (source) => this.#compact(source) },
    { job: 'compare the hashes', turn: (source) => this.#verification.turn(source) },
    { job: "copy the source's users", turn: (source) => this.users.turn(source) },
    { job: "read the source's passwords", turn: () => this.users.fetchPasswords() },
  ];
  readonly #sides: Sides;
  readonly #reach: Reach;
  readonly #leases: LeaseCopy;
  readonly #verification: Verification;
  #checked: Connection | undefined;
  readonly #dueMs = { leases: 0 };

  constructor(sides: Sides, reach: Reach) {
    this.#sides = sides;
    this.users = new UserCopy(sides);
    this.#reach = reach;
    this.#leases = new LeaseCopy(sides);
    this.#verification = new Verification(sides, reach);
  }

  /**
   * Throws for an endpoint that `replica seed` would refuse, such as a proxy that balances calls.
   * The follower reports the error and goes on, because keys still arrive through such an endpoint.
   */
  async #checkEndpoint(source: Connection): Promise<void> {
    if (this.#checked !== source) await requireOneMember(this.#sides.source, source);
    this.#checked = source;
  }

  async #copyLeases(source: Connection): Promise<void> {
    const nowMs = this.#sides.clock.monotonicMs();
    if (nowMs < this.#dueMs.leases) return;
    const { size } = await this.#leases.update(source, this.#reach);
    this.#dueMs.leases = nowMs + restMsPerLease * size;
  }

  /** Repeats the source's latest compaction. */
  async #compact(source: Connection): Promise<void> {
    const sides = this.#sides;
    const { replica } = sides;
    const previous = replica.compactRevision;
    const { header } = await source.call(methods.Maintenance.Status, {}, deadlineOf(sides.source));
    const latest = await laterCompaction(sides, source, previous, header?.revision ?? 0);
    if (latest === undefined) return;
    // A full replica cannot reach that revision until it has room, so it compacts up to the
    // revision that it has.
    await this.#reach(latest).catch(
      (error) => hasEtcdError(error, 'NoSpace') || Promise.reject(error),
    );
    const revision = Math.min(latest, replica.revision);
    if (revision <= previous) return;
    await replica.replay([{ compaction: { revision } }]);
    this.#verification.compacted(previous);
  }
}
