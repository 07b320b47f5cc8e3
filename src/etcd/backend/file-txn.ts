import { readSync } from 'node:fs';
import { assert, broken } from '../../base/assert.ts';
import { uint32At } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import { ScratchBuffer } from '../../base/scratch-buffer.ts';
import { Budget } from '../../base/steps.ts';
import { limits } from '../config/limits.ts';
import type { Bucket, Entry, FileCommit, PinnedRead, RangeOptions } from './backend.ts';
import { FileCursor, FileTables } from './file-cursor.ts';
import { mappedRead } from './file-mapping.ts';
import {
  childAt,
  compareKeyAt,
  keyCountOf,
  lastNotAbove,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  overflowStartAt,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';
import { ValuePlace } from './value-place.ts';

/** A checked page. It equals the file's for as long as the pin of its `reader` is open. */
type Kept = {
  readonly page: Buffer;
  number: number;
  reader: FileTxn | undefined;
  /** The `rankAt` of its second key, and the mean step to each next one. */
  rank: number;
  step: number;
};

/** The pages of this thread's lookups, 4 MiB. The one that was read first goes first. */
const keptMax = 1_024;
const kept: Kept[] = [];
const keptByNumber = new Map<number, Kept>();
let nextKept = 0;

/** The clock is asked once for this many reads of the file. */
const readsPerCheck = 8;
const scratchPlace = new ValuePlace();
let scratchFound = Buffer.alloc(0);

/**
 * Reads one commit of lmdb's file without the binding, so any thread can. Close it before opening
 * one for a commit that came after the end of its pin: they share the pages that they keep.
 */
export class FileTxn implements PinnedRead {
  readonly #fd: number;
  readonly #tables: FileTables;
  #isOpen = true;
  #budget = new Budget();
  #lateMs = Number.POSITIVE_INFINITY;
  #reads = 0;
  /** Where the last lookup ended. Keys that were written together are often listed together. */
  #bucket: Bucket | undefined;
  #leaf: Kept | undefined;
  #leafNumber = 0;
  #element = 0;

  constructor({ fd, meta, mapping }: FileCommit) {
    const mapped = mapping && mappedRead(mapping);
    this.#fd = fd;
    this.#tables = new FileTables(meta, (target, at, length, position) => {
      const isLate =
        ++this.#reads % readsPerCheck === 0 && systemClock.monotonicMs() > this.#lateMs;
      if (isLate) this.#budget.renew(0, 0);
      return mapped?.(target, at, length, position) ?? readSync(fd, target, at, length, position);
    });
  }

  /** Begins a slice, and spends its budget if a slow disk draws it out. */
  endsWhenLate(budget: Budget): void {
    this.#budget = budget;
    this.#lateMs = systemClock.monotonicMs() + limits.threads.sliceMs;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.find(bucket, key, scratchPlace) ? scratchPlace.taken() : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValuePlace): boolean {
    if (!this.#stepTo(bucket, key) && !this.#descendTo(bucket, key)) return false;
    const { page } = this.#leaf as Kept;
    const node = nodeAt(page, this.#element);
    const length = valueLengthAt(page, node);
    if (nodeFlagsAt(page, node) !== nodeFlag.bigData) {
      const start = valueStartAt(page, node);
      return place.at(page, start, start + length);
    }
    if (scratchFound.length < length) scratchFound = Buffer.allocUnsafeSlow(2 * length);
    this.#tables.readAll(scratchFound, 0, length, overflowStartAt(page, node));
    return place.at(scratchFound, 0, length);
  }

  *range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    { reverse, isBorrowed, limit = Number.POSITIVE_INFINITY }: RangeOptions = {},
  ): Iterable<Entry> {
    assert(reverse !== true, 'the file is read forwards');
    const cursor = new FileCursor(this.#tables, this.#tables.rootOf(bucket), { from, to });
    const scratchValue = new ScratchBuffer();
    for (let count = 0; count < limit && cursor.next(); count++) {
      const { key, valueBytes } = cursor;
      scratchValue.reserve(valueBytes);
      cursor.copyValue(scratchValue.bytes, 0, 0, valueBytes);
      const value = scratchValue.upTo(valueBytes);
      yield isBorrowed === true ? [key, value] : [Buffer.from(key), Buffer.from(value)];
    }
  }

  count(): number {
    throw broken('keys are counted from their pin, since a later commit may have more');
  }

  close(): void {
    this.#isOpen = false;
  }

  #stepTo(bucket: Bucket, key: Uint8Array): boolean {
    const leaf = this.#leaf;
    if (bucket !== this.#bucket || leaf?.reader !== this) return false;
    if (leaf.number !== this.#leafNumber || ++this.#element >= keyCountOf(leaf.page)) return false;
    return compareKeyAt(leaf.page, this.#element, key) === 0;
  }

  #descendTo(bucket: Bucket, key: Uint8Array): boolean {
    const root = this.#tables.rootOf(bucket);
    let number = root.page;
    if (number === undefined) return false;
    for (let height = root.depth - 1; height > 0; height--) {
      const branch = this.#keep(number, height);
      number = childAt(branch.page, nodeAt(branch.page, search(branch, key)));
    }
    const leaf = this.#keep(number, 0);
    this.#bucket = bucket;
    this.#leaf = leaf;
    this.#leafNumber = number;
    this.#element = search(leaf, key);
    return this.#element >= 0 && compareKeyAt(leaf.page, this.#element, key) === 0;
  }

  #keep(number: number, height: number): Kept {
    const one = keptByNumber.get(number) ?? makeRoomFor(number);
    const { reader } = one;
    if (reader === undefined || !reader.#isOpen || reader.#fd !== this.#fd) {
      one.reader = undefined;
      this.#tables.readAll(one.page, 0, pageBytes, number * pageBytes);
      this.#tables.check(one.page, number, height);
      measure(one);
    }
    one.reader = this;
    return one;
  }
}

/** The low half of a history key's revision. For other keys it only makes a poor guess. */
function rankAt(bytes: Uint8Array, keyStart: number): number {
  return uint32At(bytes, keyStart + 4) | 0;
}

function measure(one: Kept): void {
  const { page } = one;
  const last = keyCountOf(page) - 1;
  one.rank = rankAt(page, nodeAt(page, Math.min(1, last)) + nodeHeadBytes);
  one.step = (rankAt(page, nodeAt(page, last) + nodeHeadBytes) - one.rank) / (last - 1);
}

/** Revisions are spread about evenly, so a guess saves most of a search's cache misses. */
function search({ page, rank, step }: Kept, key: Uint8Array): number {
  const guess = step >= 1 ? Math.max(0, 1 + (rankAt(key, 0) - rank) / step) : -1;
  return lastNotAbove(page, key, guess | 0);
}

function makeRoomFor(number: number): Kept {
  const one = (kept[nextKept] ??= {
    page: Buffer.alloc(pageBytes),
    number,
    reader: undefined,
    rank: 0,
    step: 0,
  });
  nextKept = (nextKept + 1) % keptMax;
  keptByNumber.delete(one.number);
  keptByNumber.set(number, one);
  one.number = number;
  one.reader = undefined;
  return one;
}
