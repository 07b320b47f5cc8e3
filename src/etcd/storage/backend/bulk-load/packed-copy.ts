/** The copy of a defragmentation: the same entries, in trees as full as those of a restore. */
import { readSync } from 'node:fs';
import { emptyBytes } from '../../../../base/bytes.ts';
import type { TakeEntry } from '../../../../base/cursor.ts';
import { yieldToLoop } from '../../../../base/end-of-turn.ts';
import { limits } from '../../../config/limits.ts';
import { type Bucket, buckets, type FileCommit, type LoadedRange } from '../backend.ts';
import { FileCursor, FileTables } from '../lmdb/file-cursor.ts';
import { nodeHeadBytes } from '../lmdb/lmdb-page.ts';
import type { TreePrefetch } from '../prefetch/tree-prefetch.ts';
import type { NewStore } from './new-store.ts';
import type { TreeBuilder } from './tree-builder.ts';

/** A step without a prefetch. Its values may be large, and its pages on the disk. */
const blindStep: LoadedRange = { entries: 16, bytes: 0, next: undefined };

/**
 * Copies a pinned commit into `target`, a step in each turn of the event loop. The pages of a step
 * are loaded during the one before. It follows the trees only, so the free list cannot affect it.
 */
export async function copyPacked(
  { fd, meta }: FileCommit,
  prefetchOf: (bucket: Bucket) => TreePrefetch,
  target: NewStore,
  afterStep?: () => Promise<void>,
): Promise<void> {
  const tables = new FileTables(meta, (...where) => readSync(fd, ...where));
  for (const bucket of buckets) {
    const root = tables.rootOf(bucket);
    if (root.page === undefined) continue;
    const prefetch = prefetchOf(bucket);
    // A prefetch fails at a damaged page, which the cursor then describes.
    const load = async (from: Uint8Array | undefined): Promise<LoadedRange> =>
      from === undefined
        ? blindStep
        : await prefetch.range({ ...limits.copyStep, from, to: undefined }).catch(() => blindStep);
    const tree = target.newTree(bucket);
    const copy = new TableCopy(new FileCursor(tables, root), tree);
    for (let loading = load(emptyBytes); ; ) {
      const { entries, next } = await loading;
      loading = load(next);
      if (!copy.some(entries)) break;
      await target.flush();
      await Promise.all([afterStep?.(), yieldToLoop()]);
    }
    target.setRoot(bucket, tree.finish());
  }
}

class TableCopy {
  readonly #cursor: FileCursor;
  readonly #tree: TreeBuilder;
  #scratchValue = Buffer.alloc(0);
  /** The cursor reads all leaves into one buffer. */
  #leaf: { readonly page: Buffer; readonly view: DataView } | undefined;
  #left = 0;

  constructor(cursor: FileCursor, tree: TreeBuilder) {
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
      this.#tree.add(key, 0, key.length, this.#scratchValue, 0, valueBytes);
      this.#left -= 1;
    }
    return true;
  }

  readonly #take: TakeEntry = (page, keyStart, _valueStart, end) => {
    if (this.#left === 0) return false;
    if (page !== this.#leaf?.page) {
      this.#leaf = { page, view: new DataView(page.buffer, page.byteOffset, page.length) };
    }
    this.#tree.copyNode(this.#leaf.view, keyStart - nodeHeadBytes, end);
    this.#left -= 1;
    return true;
  };
}
