/**
 * Makes the copy for a defragmentation: the same entries, in trees as full as those of a restore.
 */
import { readSync } from 'node:fs';
import { emptyBytes } from '../../../../base/bytes.ts';
import type { TakeEntry } from '../../../../base/cursor.ts';
import { yieldToLoop } from '../../../../base/end-of-turn.ts';
import { limits } from '../../../config/limits.ts';
import { type Bucket, buckets, type FileCommit, type LoadedRange } from '../backend.ts';
import { FailedCheck, mismatchText } from '../checksums/damage.ts';
import { sumText, Tally } from '../checksums/tally.ts';
import { FileCursor, FileTables } from '../lmdb/file-cursor.ts';
import { nodeHeadBytes } from '../lmdb/lmdb-page.ts';
import type { TreePrefetch } from '../prefetch/tree-prefetch.ts';
import type { NewStore } from './new-store.ts';
import { type NewTree, SealedTrees } from './sealed-trees.ts';
import { TreeBuilder } from './tree-builder.ts';

type CopyOptions = {
  readonly afterStep: (() => Promise<void>) | undefined;
  readonly keepsChecksums: boolean;
};

/**
 * The size of a step whose pages were not prefetched. It is small, because its values may be large
 * and its pages may have to come from the disk.
 */
const blindStep: LoadedRange = { entries: 16, bytes: 0, next: undefined };

/**
 * Copies a commit, which an open read transaction must protect, into `target`, one step in each
 * turn of the event loop. The pages of a step are prefetched during the previous step. The copy
 * follows only the trees, so a damaged free list cannot affect it.
 *
 * If the store has checksums, its records are verified and copied as they are. Otherwise the
 * records get their checksums on the way.
 */
export async function copyPacked(
  { fd, meta, hasChecksums }: FileCommit,
  prefetchOf: (bucket: Bucket) => TreePrefetch,
  target: NewStore,
  { afterStep, keepsChecksums }: CopyOptions,
): Promise<void> {
  const tables = new FileTables(meta, (...where) => readSync(fd, ...where));
  const tally = hasChecksums ? new Tally() : undefined;
  const sealed = keepsChecksums && !hasChecksums ? new SealedTrees(target) : undefined;
  for (const bucket of buckets) {
    const root = tables.rootOf(bucket);
    // The table `checksums` is not copied if the copy makes its own. After a rollback to an earlier
    // release, that table has outdated records.
    if (root.page === undefined || (sealed !== undefined && bucket === 'checksums')) continue;
    const prefetch = prefetchOf(bucket);
    // A prefetch fails at a damaged page, which the cursor then describes.
    const load = async (from: Uint8Array | undefined): Promise<LoadedRange> =>
      from === undefined
        ? blindStep
        : await prefetch.range({ ...limits.copyStep, from, to: undefined }).catch(() => blindStep);
    const tree = (sealed ?? target).newTree(bucket);
    const copy = new TableCopy(bucket, new FileCursor(tables, root), tree, tally);
    for (let loading = load(emptyBytes); ; ) {
      const { entries, next } = await loading;
      loading = load(next);
      if (!copy.some(entries)) break;
      await target.flush();
      await Promise.all([afterStep?.(), yieldToLoop()]);
    }
    target.setRoot(bucket, tree.finish());
  }
  sealed?.finish();
  const [mismatch] = tally?.mismatches() ?? [];
  if (mismatch !== undefined) throw new FailedCheck(`the store is damaged: ${sumText(mismatch)}`);
}

class TableCopy {
  readonly #cursor: FileCursor;
  readonly #bucket: Bucket;
  readonly #tree: NewTree;
  readonly #tally: Tally | undefined;
  #scratchValue = Buffer.alloc(0);
  /** The cursor reads all leaves into one buffer. */
  #leaf: { readonly page: Buffer; readonly view: DataView } | undefined;
  #left = 0;

  constructor(bucket: Bucket, cursor: FileCursor, tree: NewTree, tally: Tally | undefined) {
    this.#bucket = bucket;
    this.#tally = tally;
    this.#cursor = cursor;
    this.#tree = tree;
  }

  /** Returns false at the end of the table. */
  some(entries: number): boolean {
    const cursor = this.#cursor;
    for (this.#left = entries; this.#left > 0; cursor.skim(this.#take)) {
      if (!cursor.next()) return false;
      const { key, valueBytes } = cursor;
      if (valueBytes > this.#scratchValue.length) {
        this.#scratchValue = Buffer.allocUnsafeSlow(2 * valueBytes);
      }
      cursor.copyValue(this.#scratchValue, 0, 0, valueBytes);
      this.#verify(key, 0, key.length, this.#scratchValue, 0, valueBytes);
      this.#tree.add(key, 0, key.length, this.#scratchValue, 0, valueBytes);
      this.#left -= 1;
    }
    return true;
  }

  readonly #take: TakeEntry = (page, keyStart, valueStart, end) => {
    if (this.#left === 0) return false;
    this.#left -= 1;
    this.#verify(page, keyStart, valueStart, page, valueStart, end);
    if (!(this.#tree instanceof TreeBuilder)) {
      this.#tree.add(page, keyStart, valueStart - keyStart, page, valueStart, end);
      return true;
    }
    if (page !== this.#leaf?.page) {
      this.#leaf = { page, view: new DataView(page.buffer, page.byteOffset, page.length) };
    }
    this.#tree.copyNode(this.#leaf.view, keyStart - nodeHeadBytes, end);
    return true;
  };

  #verify(key: Uint8Array, from: number, to: number, value: Buffer, start: number, end: number) {
    if (this.#tally?.add(this.#bucket, key, from, to, value, start, end) !== false) return;
    const finding = mismatchText(this.#bucket, key.subarray(from, to));
    throw new FailedCheck(`the store is damaged: ${finding}`);
  }
}
