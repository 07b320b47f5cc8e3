import { readSync } from 'node:fs';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { ScratchBuffer } from '../../../../base/buffers/scratch-buffer.ts';
import { compareBytes, emptyBytes, hashBytes } from '../../../../base/bytes.ts';
import type { Bucket } from '../backend.ts';
import { FileCursor, FileTables } from '../lmdb/file-cursor.ts';
import {
  childAt,
  compareKeyAt,
  lastNotAbove,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  overflowStartAt,
  type TreeRoot,
  valueLengthAt,
  valueStartAt,
} from '../lmdb/lmdb-page.ts';
import { fileMode, pageBytes } from '../lmdb/prepare-file.ts';
import { KeyFilter } from './key-filter.ts';
import { NewPages, TreeBuilder } from './tree-builder.ts';

/**
 * Takes entries in key order, as offsets into larger buffers. Without a value, the key is deleted.
 */
export type AddEntry = (
  key: Uint8Array,
  keyStart: number,
  keyBytes: number,
  value: Uint8Array | undefined,
  valueStart: number,
  valueEnd: number,
) => void;

type Run = { readonly root: TreeRoot; readonly filter: KeyFilter };
/** A run is a sorted batch of entries on disk. `age` is 0 for the newest run. */
type Source = { readonly cursor: FileCursor; readonly age: number };

/** In a run, each value is prefixed with this byte, so that an empty value can mean a deletion. */
const presentMark = Uint8Array.of(1);
const noTables = { depth: 0, branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
const scratchPage = Buffer.alloc(pageBytes);

/**
 * An external merge sort for a bulk load. Each time the load's memory is full, it spills its
 * entries as one sorted run for each bucket, and at the end it merges the runs. So each entry is
 * written twice, however many entries there are. Inserting them into a tree would instead rewrite a
 * page for each entry.
 *
 * The runs are trees in lmdb's format, in an unlinked file, so a crash leaves nothing behind.
 */
export class SortedRuns {
  readonly #file: FileHandle;
  /** As in lmdb, no tree has page 0. */
  readonly #pages = new NewPages(1, 0);
  readonly #tables: FileTables;
  /** The newest first. */
  readonly #runs = new Map<Bucket, Run[]>();

  static async open(dir: string): Promise<SortedRuns> {
    const path = `${dir}/runs.tmp`;
    const file = await open(path, 'w+', fileMode);
    await unlink(path);
    return new SortedRuns(file);
  }

  private constructor(file: FileHandle) {
    this.#file = file;
    const meta = { transaction: 0, tables: { ...noTables, page: undefined } };
    this.#tables = new FileTables(meta, (...where) => readSync(file.fd, ...where));
  }

  /** Writes a run of `count` entries. Each step of `fill` adds some of them. */
  async add(bucket: Bucket, count: number, fill: (add: AddEntry) => Iterable<void>): Promise<void> {
    if (count === 0) return;
    const tree = new TreeBuilder(this.#pages, 1);
    const filter = new KeyFilter(count);
    const steps = fill((key, keyStart, keyBytes, value, valueStart, valueEnd) => {
      filter.add(hashBytes(key, keyStart, keyStart + keyBytes));
      if (value === undefined) tree.add(key, keyStart, keyBytes, emptyBytes, 0, 0);
      else tree.add(key, keyStart, keyBytes, value, valueStart, valueEnd, presentMark, 1);
    });
    for (const _ of steps) await this.#write();
    const root = tree.finish();
    await this.#write();
    this.#runs.set(bucket, [{ root, filter }, ...(this.#runs.get(bucket) ?? [])]);
  }

  /**
   * The newest value of the key between `start` and `end`; undefined if it is absent or deleted.
   */
  get(bucket: Bucket, bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
    const hash = hashBytes(bytes, start, end);
    for (const { root, filter } of this.#runs.get(bucket) ?? []) {
      const marked = filter.mayHave(hash)
        ? this.#find(root, bytes.subarray(start, end))
        : undefined;
      if (marked !== undefined) return marked.length === 0 ? undefined : marked.subarray(1);
    }
    return undefined;
  }

  /**
   * Passes each key's newest entry to `add`, in key order, and yields after every `stepEntries`.
   */
  *merge(bucket: Bucket, add: AddEntry, stepEntries: number): Iterable<void> {
    /** Sorted so that the lowest key is last. Among equal keys, the newest run is last. */
    const sources: Source[] = [];
    for (const [age, { root }] of (this.#runs.get(bucket) ?? []).entries()) {
      advance(sources, { cursor: new FileCursor(this.#tables, root), age });
    }
    const scratchValue = new ScratchBuffer();
    for (let count = 1; sources.length > 0; count++) {
      const newest = sources.pop() as Source;
      const { key, valueBytes } = newest.cursor;
      while (sources.length > 0 && compareBytes((sources.at(-1) as Source).cursor.key, key) === 0) {
        advance(sources, sources.pop() as Source);
      }
      scratchValue.reserve(valueBytes);
      newest.cursor.copyValue(scratchValue.bytes, 0, 0, valueBytes);
      add(key, 0, key.length, valueBytes === 0 ? undefined : scratchValue.bytes, 1, valueBytes);
      advance(sources, newest);
      if (count % stepEntries === 0) yield;
    }
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  async #write(): Promise<void> {
    const { bytes, position } = this.#pages.take();
    for (let done = 0; done < bytes.length; ) {
      const rest = bytes.length - done;
      done += (await this.#file.write(bytes, done, rest, position + done)).bytesWritten;
    }
  }

  #find(root: TreeRoot, key: Uint8Array): Uint8Array | undefined {
    const page = scratchPage;
    this.#tables.readAll(page, 0, pageBytes, (root.page as number) * pageBytes);
    for (let height = root.depth - 1; height > 0; height--) {
      const child = childAt(page, nodeAt(page, lastNotAbove(page, key)));
      this.#tables.readAll(page, 0, pageBytes, child * pageBytes);
    }
    const element = lastNotAbove(page, key);
    if (element < 0 || compareKeyAt(page, element, key) !== 0) return undefined;
    const node = nodeAt(page, element);
    const value = Buffer.allocUnsafe(valueLengthAt(page, node));
    if (nodeFlagsAt(page, node) === nodeFlag.bigData)
      this.#tables.readAll(value, 0, value.length, overflowStartAt(page, node));
    else page.copy(value, 0, valueStartAt(page, node));
    return value;
  }
}

/** Moves a source to its next entry, and puts it back in order unless it has ended. */
function advance(sources: Source[], source: Source): void {
  if (!source.cursor.next()) return;
  let [low, high] = [0, sources.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = sources[middle] as Source;
    const order = compareBytes(other.cursor.key, source.cursor.key) || other.age - source.age;
    if (order > 0) low = middle + 1;
    else high = middle;
  }
  sources.splice(low, 0, source);
}
