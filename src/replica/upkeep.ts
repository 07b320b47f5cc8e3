/** All that a watch does not bring: compactions, leases, changed users, and the proof of equality. */
import { deadlineOf } from '../backup/source.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../etcd/proto/generated/descriptors.ts';
import type { StatusResponse } from '../etcd/proto/generated/etcdserverpb.ts';
import { compareAll, compareKept, laterCompaction, type Verdict } from './hashes.ts';
import { LeaseCopy, type Reach } from './leases.ts';
import type { Sides } from './sides.ts';
import { usersFingerprint } from './users.ts';

const hourMs = 3_600_000;
/** The question is an entry in the source's log. */
const usersEveryMs = 30_000;
/** Listing leases sorts them all, so a source with many is asked less often. */
const restMsPerLease = 0.2;
/** Hashing a store of this size takes no longer than a slow write. */
const smallStoreBytes = 16 * 1024 * 1024;

/** The follower repeats each step by itself, so one that fails or waits holds up no other. */
export type UpkeepStep = {
  /** What the follower cannot do while the step fails, such as "copy the source's leases". */
  readonly job: string;
  readonly turn: (source: Connection) => Promise<void>;
};

export class Upkeep {
  /** The fingerprint of the source's users; empty until it is known. */
  users = '';
  readonly steps: readonly UpkeepStep[] = [
    { job: "copy the source's leases", turn: (source) => this.#copyLeases(source) },
    { job: "repeat the source's compactions", turn: (source) => this.#compactAndCompare(source) },
    { job: "read the source's users", turn: (source) => this.#readUsers(source) },
  ];
  readonly #sides: Sides;
  readonly #reach: Reach;
  readonly #leases: LeaseCopy;
  readonly #dueMs = { users: 0, leases: 0, hash: 0 };

  constructor(sides: Sides, reach: Reach) {
    this.#sides = sides;
    this.#reach = reach;
    this.#leases = new LeaseCopy(sides);
  }

  async #readUsers(source: Connection): Promise<void> {
    const nowMs = this.#sides.clock.monotonicMs();
    if (nowMs < this.#dueMs.users) return;
    this.users = await usersFingerprint(this.#sides.source, source);
    this.#dueMs.users = nowMs + usersEveryMs;
  }

  async #copyLeases(source: Connection): Promise<void> {
    const nowMs = this.#sides.clock.monotonicMs();
    if (nowMs < this.#dueMs.leases) return;
    const { size } = await this.#leases.update(source, this.#reach);
    this.#dueMs.leases = nowMs + restMsPerLease * size;
  }

  async #compactAndCompare(source: Connection): Promise<void> {
    const sides = this.#sides;
    const nowMs = sides.clock.monotonicMs();
    const status = await source.call(methods.Maintenance.Status, {}, deadlineOf(sides.source));
    let verdict = await this.#compact(source, status.header?.revision ?? 0);
    // Old versions of etcd hash a compaction differently in rare cases, so only all keys can prove
    // a difference.
    if (verdict?.kind === 'different' || this.#isFullHashDue(status, verdict)) {
      verdict = await compareAll(sides, source, this.#reach);
      this.#dueMs.hash = nowMs + (status.dbSize > smallStoreBytes ? hourMs : 0);
    }
    if (verdict !== undefined) await this.#record(verdict);
  }

  /** Repeats the source's latest compaction, and then compares the one before. */
  async #compact(source: Connection, sourceRevision: number): Promise<Verdict | undefined> {
    const { replica } = this.#sides;
    const previous = replica.compactRevision;
    const revision = await laterCompaction(this.#sides, source, previous, sourceRevision);
    if (revision === undefined) return undefined;
    await this.#reach(revision);
    await replica.replay([{ compaction: { revision } }]);
    if (previous > 0) return await compareKept(this.#sides, source, previous);
    return { kind: 'unverified', revision, why: 'the source has compacted only once' };
  }

  /** A large store is hashed daily if compactions prove nothing, and never on the source's leader. */
  #isFullHashDue(
    { dbSize, leader, header }: StatusResponse,
    verdict: Verdict | undefined,
  ): boolean {
    const { replica, clock } = this.#sides;
    const { verified, seededMs } = replica.record;
    if (verdict?.kind === 'equal' || clock.monotonicMs() < this.#dueMs.hash) return false;
    const isOld = clock.wallMs() - (verified?.atMs ?? seededMs) >= 24 * hourMs;
    if (dbSize > smallStoreBytes) return isOld && leader !== header?.memberId;
    return isOld || verified === undefined || verdict !== undefined;
  }

  async #record({ kind, revision, why }: Verdict): Promise<void> {
    const { replica, clock } = this.#sides;
    const check = { revision, atMs: clock.wallMs(), unverified: why };
    const stop = { reason: 'WrongHash', message: why };
    await replica.replay([kind === 'different' ? { stop } : { check }]);
  }
}
