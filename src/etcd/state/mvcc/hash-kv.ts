import { type Cursor, visitEntries } from '../../../base/cursor.ts';
import { cursorsOf, type PinnedRead, type ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef, viewOf } from '../../storage/backend/value-ref.ts';
import { isTombstone, keyValueOffset } from './history-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyOf } from './key-value.ts';
import { KvHasher } from './kv-hasher.ts';
import type { ReadAhead } from './read-ahead.ts';
import { historyKey, mainOf, subOf } from './revision.ts';
import { versionAt } from './version-walk.ts';

export type HashKvResult = {
  readonly hash: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
  readonly hashRevision: number;
};

/** Adds the store's revision at the time of hashing. */
export type HashKvAnswer = HashKvResult & {
  readonly revision: number;
  /**
   * The hash that a member with the same data answers once it has compacted at `hashRevision`, if
   * that is not `hash`. As in etcd, the two differ only when no key is live.
   */
  readonly compactionHash?: number;
  /**
   * Set if no key is live at `hashRevision`. A hash that was kept from a compaction never has it.
   */
  readonly isEmpty?: true;
};

/**
 * Work per event-loop turn: about half a millisecond, since a client request takes several turns.
 * Hashing does not sleep between steps, because members wait for each other's hashes.
 */
const recordsPerStep = 2_000;
const lookupsPerStep = 200;
const bytesPerStep = 512 * 1024;

/**
 * Computes etcd's hash of the records up to `revision`. It covers every record above
 * `compactRevision`, but only live records below it, so members agree however far their background
 * deletion has got. If no key is live at `revision`, etcd hashes whatever it has not deleted yet,
 * and we hash what etcd will have left when it is done. Call it directly after `Backend.pin`, and
 * not while a `LongWrite` is open.
 */
export async function hashKvOf(
  pin: PinnedRead,
  index: KeyIndex,
  revision: number,
  compactRevision: number,
  yieldToLoop: () => Promise<void>,
  ahead: Pick<ReadAhead, 'records' | 'history'>,
): Promise<Pick<HashKvAnswer, 'hash' | 'compactionHash' | 'isEmpty'>> {
  const open = await cursorsOf(pin, 'mapped');
  const end = historyKey(Math.max(revision + 1, 0), 0);
  const run = async (onlyAlive: boolean): Promise<HashPass> => {
    const pass = new HashPass(
      { pin, index, revision, compactRevision, onlyAlive },
      open('history'),
    );
    for (let prefetched = 0; !pass.isDone; await yieldToLoop()) {
      const isUsedUp = prefetched <= 0 || prefetched === Number.POSITIVE_INFINITY;
      if (isUsedUp)
        prefetched = await ahead[pass.needsIndex ? 'records' : 'history'](pass.nextKey, end);
      const recordsMax = Math.min(recordsPerStep, prefetched);
      prefetched -= index.gathering(pin, () => pass.step(recordsMax));
    }
    return pass;
  };
  const strict = await run(true);
  if (strict.anyAlive) return { hash: strict.hash };
  const { hash } = await run(false);
  return { hash, isEmpty: true, ...(hash !== strict.hash && { compactionHash: strict.hash }) };
}

type Hashed = {
  readonly pin: PinnedRead;
  readonly index: KeyIndex;
  readonly revision: number;
  readonly compactRevision: number;
  /**
   * If true, a record up to `compactRevision` counts only if it is live at `revision`. If false, it
   * counts if it was live at `compactRevision`.
   */
  readonly onlyAlive: boolean;
};

/** One pass over the history, the table that holds every version of every key by revision. */
class HashPass {
  isDone = false;
  anyAlive = false;
  readonly #hashed: Hashed;
  readonly #history: Cursor;
  readonly #feed = new KvHasher();
  /** The revision of the last record. */
  #main = 0;
  #sub = -1;
  /** What the current step may still read. */
  #records = 0;
  #lookups = 0;
  #bytes = 0;

  constructor(hashed: Hashed, history: Cursor) {
    this.#hashed = hashed;
    this.#history = history;
  }

  get hash(): number {
    return this.#feed.sum();
  }

  get nextKey(): Uint8Array {
    return historyKey(this.#main, this.#sub + 1);
  }

  /** Above the compacted revision, liveness matters only until one live record is found. */
  get needsIndex(): boolean {
    return this.#main <= this.#hashed.compactRevision || (this.#hashed.onlyAlive && !this.anyAlive);
  }

  /** Returns how many records it has read. */
  step(recordsMax: number): number {
    [this.#records, this.#lookups, this.#bytes] = [recordsMax, lookupsPerStep, bytesPerStep];
    if (!visitEntries(this.#history, this.#take)) this.isDone = true;
    return recordsMax - this.#records;
  }

  /** Returns whether the step goes on. */
  readonly #take = (bytes: Uint8Array, key: number, record: number, end: number): boolean => {
    const { pin, index, revision, compactRevision, onlyAlive } = this.#hashed;
    const main = (this.#main = mainOf(bytes, key));
    const sub = (this.#sub = subOf(bytes, key));
    this.isDone = main > revision;
    if (this.isDone) return false;
    const tombstone = isTombstone(bytes, record);
    const start = Math.min(record + keyValueOffset(bytes, record), end);
    let alive = false;
    if (!tombstone && this.needsIndex) {
      const aliveAt = onlyAlive ? revision : compactRevision;
      alive = isNewestAt(pin, index, keyOf(viewOf(bytes, start, end)), main, sub, aliveAt);
      this.anyAlive ||= alive;
      this.#lookups -= 1;
    }
    if (main > compactRevision || alive) this.#feed.record(main, sub, tombstone, bytes, start, end);
    this.#records -= 1;
    this.#bytes -= end - record;
    return this.#records > 0 && this.#lookups > 0 && this.#bytes > 0;
  };
}

const scratchPlace = new ValueRef({ isOfScan: true });

/** A record with an empty key, which only etcdutl writes, is not indexed and counts as live. */
function isNewestAt(
  txn: ReadTxn,
  index: KeyIndex,
  key: Uint8Array,
  main: number,
  sub: number,
  revision: number,
): boolean {
  if (key.length === 0) return true;
  if (!index.find(txn, key, scratchPlace)) return false;
  const newest = versionAt(txn, scratchPlace.view(), revision);
  return newest !== undefined && newest.main === main && newest.sub === sub;
}
