import { emptyBytes } from '../../../../base/bytes.ts';
import { buckets, type ChangeRef, type Changes, derivedBuckets, type ReadTxn } from '../backend.ts';
import { ChunkPool, PendingWrites } from './pending-writes.ts';

/*
 * A large commit is split into several lmdb transactions. lmdb keeps a copy of every page that a
 * transaction changes in memory, in a list whose upkeep grows with the square of its length. The
 * parts are filled in this order:
 *
 *   history, in the order of writing │ derived buckets, in key order │ all other buckets
 *
 * Key order keeps the changes of one page in one part. Only the last part changes the other
 * buckets. So between two parts, the store holds the last whole state (one made of complete writes
 * only), plus some more history and half-changed derived buckets. A mark in the bucket `local`
 * records that the store is partial. Its value is the last history key of the whole state, from
 * which `etcd-ts db surgery` can bring that state back. A member never opens a marked state,
 * because only whole states are checkpointed.
 */
export const partialKey = Buffer.from('partial');

/** If the store is partly committed: the last history key of its last complete state, or empty. */
export function partialMark(txn: Pick<ReadTxn, 'get'>): Uint8Array | undefined {
  return txn.get('local', partialKey);
}

export type Commit = {
  /** Oldest first, like `keys`. */
  readonly history: readonly PendingWrites[];
  readonly keys: readonly PendingWrites[];
  /** False if changes of other buckets stay pending, which leaves the store partial. */
  readonly isWhole: boolean;
  readonly partChangesMax: number;
};

const otherBuckets = buckets.filter((name) => name !== 'history' && !derivedBuckets.includes(name));
const lastKeyOnly = { reverse: true, limit: 1, keysOnly: true };
const markPool = new ChunkPool(1);

/** Yields each part once the one before it is committed to `below`. */
export function* splitCommit(commit: Commit, below: ReadTxn): Iterable<Changes> {
  const { history, keys, isWhole, partChangesMax } = commit;
  const count = [...history, ...keys].reduce((sum, writes) => sum + writes.count, 0);
  const isSplit = count > partChangesMax;
  const wasPartial = partialMark(below) !== undefined;
  const isEachKeyOnce = history.length <= 1 && keys.length <= 1;
  let part = new Part(isEachKeyOnce);
  function* fill(writes: PendingWrites, ids?: readonly number[]): Iterable<Changes> {
    const end = ids?.length ?? writes.count;
    for (let at = 0; at < end; ) {
      if (isSplit && part.count >= partChangesMax) {
        yield part;
        part = new Part(isEachKeyOnce);
      }
      const to = isSplit ? Math.min(end, at + partChangesMax - part.count) : end;
      part.add(writes, ids, at, to);
      at = to;
    }
  }
  const [marking, unmarking] = [new PendingWrites(markPool), new PendingWrites(markPool)];
  if (!wasPartial && (isSplit || !isWhole)) {
    const [last] = below.range('history', emptyBytes, undefined, lastKeyOnly);
    marking.set('local', partialKey, last?.[0] ?? emptyBytes);
    part.add(marking);
  }
  for (const writes of history) yield* fill(writes);
  for (const writes of keys) {
    for (const bucket of derivedBuckets) yield* fill(writes, writes.inOrder(bucket));
  }
  for (const writes of keys) {
    for (const bucket of otherBuckets) part.add(writes, writes.inOrder(bucket));
  }
  if (isWhole && (wasPartial || isSplit)) {
    unmarking.set('local', partialKey, undefined);
    part.add(unmarking);
  }
  yield part;
  marking.release();
  unmarking.release();
}

/** The entries `ids[from]` up to `ids[to]`; without `ids`, the entries with these numbers. */
type Slice = {
  readonly writes: PendingWrites;
  readonly ids: readonly number[] | undefined;
  readonly from: number;
  readonly to: number;
};

class Part implements Changes {
  count = 0;
  readonly isEachKeyOnce: boolean;
  readonly #slices: Slice[] = [];

  constructor(isEachKeyOnce: boolean) {
    this.isEachKeyOnce = isEachKeyOnce;
  }

  add(
    writes: PendingWrites,
    ids?: readonly number[],
    from = 0,
    to = ids?.length ?? writes.count,
  ): void {
    this.count += to - from;
    if (from < to) this.#slices.push({ writes, ids, from, to });
  }

  forEach(visit: (change: ChangeRef) => void): void {
    for (const { writes, ids, from, to } of this.#slices) {
      for (let i = from; i < to; i++) {
        visit(writes.changeOf(ids === undefined ? i : (ids[i] as number)));
      }
    }
  }
}
