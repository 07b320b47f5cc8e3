import type { PinnedRead, ReadTxn } from '../../storage/backend/backend.ts';
import { isTombstone, keyValueOf } from './history-record.ts';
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
   * What a member with the same data answers once it has compacted at `hashRevision`, if that is
   * not `hash`. As in etcd, the two differ only when no key is live.
   */
  readonly compactionHash?: number;
  /** No key is live at `hashRevision`. The hash that is kept of a compaction does not say. */
  readonly isEmpty?: true;
};

/**
 * Work per event-loop turn: about half a millisecond, since a client request takes several turns.
 * Hashing does not sleep between steps, because members wait for each other's hashes.
 */
const recordsPerStep = 100;
const bytesPerStep = 128 * 1024;

/**
 * Computes etcd's hash of the records up to `revision`. It covers every record above
 * `compactRevision` but only live ones below it, so members agree however far their background
 * deletion has got. When no key is live at `revision`, etcd hashes whatever it has not deleted yet;
 * we hash what it will have when it is done.
 */
export async function hashKvOf(
  pin: PinnedRead,
  index: KeyIndex,
  revision: number,
  compactRevision: number,
  yieldToLoop: () => Promise<void>,
  ahead: Pick<ReadAhead, 'records'>,
): Promise<Pick<HashKvAnswer, 'hash' | 'compactionHash' | 'isEmpty'>> {
  const strict = await hashPass(pin, index, revision, compactRevision, true, yieldToLoop, ahead);
  if (strict.anyAlive) return { hash: strict.hash };
  const { hash } = await hashPass(pin, index, revision, compactRevision, false, yieldToLoop, ahead);
  return { hash, isEmpty: true, ...(hash !== strict.hash && { compactionHash: strict.hash }) };
}

async function hashPass(
  pin: PinnedRead,
  index: KeyIndex,
  revision: number,
  compactRevision: number,
  onlyAlive: boolean,
  yieldToLoop: () => Promise<void>,
  ahead: Pick<ReadAhead, 'records'>,
): Promise<{ hash: number; anyAlive: boolean }> {
  const feed = new KvHasher();
  const aliveAt = onlyAlive ? revision : compactRevision;
  const end = historyKey(Math.max(revision + 1, 0), 0);
  let anyAlive = false;
  let prefetched = 0;
  /** Returns where the next step starts; undefined after the last. */
  const step = (start: Uint8Array, stepMax: number): Uint8Array | undefined => {
    let seen = 0;
    let bytes = 0;
    for (const [key, record] of pin.range('history', start, end, { isBorrowed: true })) {
      if (seen === stepMax || bytes > bytesPerStep) return new Uint8Array(key);
      seen += 1;
      prefetched -= 1;
      bytes += record.length;
      const main = mainOf(key);
      const sub = subOf(key);
      const tombstone = isTombstone(record);
      const keyValue = keyValueOf(record);
      // Above the compacted revision, liveness matters only until one live record is found.
      const decide: boolean = main <= compactRevision || (onlyAlive && !anyAlive);
      const alive: boolean =
        decide && !tombstone && isNewestAt(pin, index, keyOf(keyValue), main, sub, aliveAt);
      anyAlive ||= alive;
      if (main === compactRevision && tombstone) continue;
      if (main <= compactRevision && !alive) continue;
      feed.record(main, sub, tombstone, keyValue);
    }
    return undefined;
  };
  let from: Uint8Array | undefined = historyKey(0, 0);
  while (from !== undefined) {
    const start: Uint8Array = from;
    const isUsedUp = prefetched <= 0 || prefetched === Number.POSITIVE_INFINITY;
    if (isUsedUp) prefetched = await ahead.records(start, end);
    const stepMax = Math.min(recordsPerStep, prefetched);
    from = index.gathering(pin, () => step(start, stepMax));
    await yieldToLoop();
  }
  return { hash: feed.sum(), anyAlive };
}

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
  const indexRecord = index.get(txn, key);
  if (indexRecord === undefined) return false;
  const newest = versionAt(txn, indexRecord, revision);
  return newest !== undefined && newest.main === main && newest.sub === sub;
}
