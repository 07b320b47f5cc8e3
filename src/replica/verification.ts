/**
 * Decides when a replica's HashKV is compared with that of the cluster that it copies, its source,
 * and records the result on the replica. If both clusters have kept the hash of a compaction, those
 * hashes are compared, which costs nothing. Otherwise both must hash all their keys.
 */
import { deadlineOf } from '../backup/source/source.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { compareAll, compareKept, type Verdict } from './hashes.ts';
import type { Reach } from './leases.ts';
import type { Sides } from './sides.ts';

const hourMs = 3_600_000;
/** Hashing a store of this size takes no longer than a slow write. */
const smallStoreBytes = 16 * 1024 * 1024;
/** A small store that could not be compared is tried again after this time. */
const retryMs = 5_000;

export class Verification {
  readonly #sides: Sides;
  readonly #reach: Reach;
  /**
   * The revision of the replica's last compaction but one, until the hashes of that compaction have
   * been compared.
   */
  #uncompared: number | undefined;
  readonly #dueMs = { daily: 0, retry: 0 };

  constructor(sides: Sides, reach: Reach) {
    this.#sides = sides;
    this.#reach = reach;
  }

  /**
   * Notes that the replica has repeated a compaction of the source. `previous` is the revision of
   * the compaction before it, or 0 if there was none.
   */
  compacted(previous: number): void {
    this.#uncompared = previous;
  }

  async turn(source: Connection): Promise<void> {
    const previous = this.#uncompared;
    const kept = previous === undefined ? undefined : await this.#compareKept(source, previous);
    if (this.#uncompared === previous) this.#uncompared = undefined;
    const verdict = kept?.kind === 'equal' ? kept : ((await this.#hashIfDue(source, kept)) ?? kept);
    if (verdict !== undefined) await this.#record(verdict);
  }

  async #compareKept(source: Connection, revision: number): Promise<Verdict> {
    if (revision > 0) return await compareKept(this.#sides, source, revision);
    return { kind: 'unverified', revision, why: 'the source has compacted only once' };
  }

  /**
   * Hashes all keys if that is due. A small store is hashed whenever equality is unproved. A large
   * store is hashed once a day, only if the compactions have not proved equality, and not if the
   * source's member leads.
   */
  async #hashIfDue(source: Connection, kept: Verdict | undefined): Promise<Verdict | undefined> {
    const sides = this.#sides;
    const { replica, clock } = sides;
    const { verified, unverified, seededMs } = replica.record;
    // A time in the future comes from a wrong clock, and must not postpone the next comparison.
    const isOld = Math.abs(clock.wallMs() - (verified?.atMs ?? seededMs)) >= 24 * hourMs;
    const [nowMs, due] = [clock.monotonicMs(), this.#dueMs];
    const isOpen = (isOld || verified === undefined || unverified !== '') && nowMs >= due.retry;
    if (kept === undefined && !isOpen) return undefined;
    const { Status } = methods.Maintenance;
    const { dbSize, leader, header } = await source.call(Status, {}, deadlineOf(sides.source));
    const isDaily = isOld && nowMs >= due.daily && leader !== header?.memberId;
    // In rare cases, old versions of etcd hash a compaction differently. So a difference there is
    // checked by hashing all keys, whatever the size.
    if (kept?.kind !== 'different' && dbSize > smallStoreBytes && !isDaily) return undefined;
    // Catch up first. The hash stalls the source's member, and would be useless if the replica
    // cannot reach its revision.
    await this.#reach(header?.revision ?? 0);
    due.daily = nowMs + hourMs; // Also if it fails.
    const verdict = await compareAll(sides, source, this.#reach);
    due.retry = nowMs + retryMs;
    return verdict;
  }

  async #record({ kind, revision, why }: Verdict): Promise<void> {
    const { replica, clock } = this.#sides;
    const check = { revision, atMs: clock.wallMs(), unverified: why };
    const stop = { reason: 'WrongHash', message: why };
    await replica.replay([kind === 'different' ? { stop } : { check }]);
  }
}
