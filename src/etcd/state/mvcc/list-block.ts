import { compareBytes, equalBytes, isBefore } from '../../../base/bytes.ts';
import type { EntryRun } from './entry-run.ts';

/**
 * Whether the entries (the encoded KeyValues of a Range response) include values, or have the
 * `keys_only` form.
 */
export type EntryForm = 'full' | 'keys';

/** A key change: its effect on the key count, and whether the value is larger than a block. */
export type KeyChange = {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly delta: number;
  readonly isLong: boolean;
};

/** The approximate size of a block's objects and arrays. */
const overheadBytes = 512;

/**
 * A block is a cached part of a Range response: the count, and optionally the entries, of the keys
 * in [from, to). A block is exact at every revision from `unchangedSince` to the latest; in a list
 * for a past revision, only at that revision.
 */
export class ListBlock {
  readonly from: Uint8Array;
  /** undefined: to the end. */
  readonly to: Uint8Array | undefined;
  count: number;
  unchangedSince: number;
  /**
   * Since this revision, no key of the block was created or deleted. Updates leave the count exact,
   * so the later pages of a paginated list can still use it.
   */
  sameKeysSince: number;
  full: EntryRun | undefined;
  keys: EntryRun | undefined;
  /** The distinct keys changed since the entries were built. Empty if there are no entries. */
  changed: Uint8Array[] = [];
  /** The reader that used it last. */
  usedBy = 0;

  constructor(from: Uint8Array, to: Uint8Array | undefined, count: number, unchangedSince: number) {
    this.from = from;
    this.to = to;
    this.count = count;
    this.unchangedSince = unchangedSince;
    this.sameKeysSince = unchangedSince;
  }

  get sizeBytes(): number {
    return overheadBytes + (this.full?.sizeBytes ?? 0) + (this.keys?.sizeBytes ?? 0);
  }

  get hasEntries(): boolean {
    return this.full !== undefined || this.keys !== undefined;
  }

  has(form: EntryForm): boolean {
    return this.full !== undefined || (form === 'keys' && this.keys !== undefined);
  }

  dropEntries(): void {
    this.full = undefined;
    this.keys = undefined;
    this.changed = [];
  }

  /** Records a change. Beyond `changesMax` keys, rereading the whole block is as cheap. */
  note({ key, revision, delta, isLong }: KeyChange, changesMax: number): void {
    if (delta !== 0) this.sameKeysSince = revision;
    this.unchangedSince = revision;
    this.count += delta;
    if (!this.hasEntries) return;
    // Refreshing a block's changed keys never yields to the event loop. So a block with a large
    // value is dropped, and is read by the uncached path, which does yield.
    if (isLong) return this.dropEntries();
    if (this.changed.some((known) => equalBytes(known, key))) return;
    if (this.changed.length < changesMax) this.changed.push(copyKey(key));
    else this.dropEntries();
  }
}

/**
 * Copies a key for the cache. Keys are views of requests, log entries or shared buffers, which the
 * cache must not keep alive.
 */
export function copyKey(key: Uint8Array): Uint8Array {
  return new Uint8Array(key);
}

export function isSameEnd(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a === b || compareBytes(a, b) === 0;
}

/** Blocks of disjoint intervals in key order. */
export class BlockList {
  blocks: ListBlock[] = [];
  sizeBytes = 0;
  /** The position after the last search result, where the next search often hits. */
  #hint = 0;

  /** The position of the first block that contains `key` or follows it. */
  find(key: Uint8Array): number {
    const { blocks } = this;
    if (blocks[this.#hint]?.from === key) return this.#hint++;
    let low = 0;
    let high = blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes((blocks[middle] as ListBlock).from, key) <= 0) low = middle + 1;
      else high = middle;
    }
    // `low` is the first block that starts after the key; the previous one may contain it.
    if (low > 0 && isBefore(key, (blocks[low - 1] as ListBlock).to)) low--;
    this.#hint = low + 1;
    return low;
  }

  holding(key: Uint8Array): ListBlock | undefined {
    const block = this.blocks[this.find(key)];
    return block !== undefined && compareBytes(block.from, key) <= 0 ? block : undefined;
  }

  /**
   * Inserts adjacent blocks, replacing those they overlap. A partly overlapped block keeps the
   * count of its remainder when that can be derived.
   */
  put(fresh: readonly ListBlock[]): void {
    const first = fresh[0];
    const last = fresh.at(-1);
    if (first === undefined || last === undefined) return;
    const start = this.find(first.from);
    let end = start;
    while (end < this.blocks.length) {
      if (!isBefore((this.blocks[end] as ListBlock).from, last.to)) break;
      end++;
    }
    const replaced = this.blocks.slice(start, end);
    const kept = remainders(replaced, fresh, first.from, last.to);
    const all = [...kept.before, ...fresh, ...kept.behind];
    for (const block of replaced) this.sizeBytes -= block.sizeBytes;
    for (const block of all) this.sizeBytes += block.sizeBytes;
    this.blocks.splice(start, replaced.length, ...all);
  }

  /** Replaces the list with these blocks, which must be in order. */
  keep(blocks: ListBlock[]): void {
    this.blocks = blocks;
    this.sizeBytes = blocks.reduce((sum, block) => sum + block.sizeBytes, 0);
    this.#hint = 0;
  }
}

/** Count-only blocks for the parts of replaced blocks that extend past either end. */
function remainders(
  replaced: readonly ListBlock[],
  fresh: readonly ListBlock[],
  from: Uint8Array,
  to: Uint8Array | undefined,
): { before: ListBlock[]; behind: ListBlock[] } {
  const kept: { before: ListBlock[]; behind: ListBlock[] } = { before: [], behind: [] };
  // Entries that await a refresh do not give the current key count.
  if (fresh.some((block) => block.changed.length > 0)) return kept;
  const first = replaced[0];
  const last = replaced.at(-1);
  if (first !== undefined && compareBytes(first.from, from) < 0 && endsBy(first.to, to)) {
    const inside = countIn(fresh, from, first.to);
    if (inside !== undefined) kept.before.push(counted(first, first.from, from, inside));
  }
  if (last !== undefined && to !== undefined && compareBytes(last.from, from) >= 0) {
    if (!endsBy(last.to, to)) {
      const inside = countIn(fresh, last.from, to);
      if (inside !== undefined) kept.behind.push(counted(last, to, last.to, inside));
    }
  }
  return kept;
}

function endsBy(end: Uint8Array | undefined, to: Uint8Array | undefined): boolean {
  if (to === undefined) return true;
  return end !== undefined && compareBytes(end, to) <= 0;
}

/** A count-only part of `whole`; `others` is the number of keys outside that part. */
function counted(
  whole: ListBlock,
  from: Uint8Array,
  to: Uint8Array | undefined,
  others: number,
): ListBlock {
  const block = new ListBlock(from, to, whole.count - others, whole.sameKeysSince);
  block.usedBy = whole.usedBy;
  return block;
}

function countIn(
  blocks: readonly ListBlock[],
  from: Uint8Array,
  to: Uint8Array | undefined,
): number | undefined {
  let count = 0;
  for (const block of blocks) {
    const run = block.full ?? block.keys;
    if (run === undefined) return undefined;
    const [first, end] = span(run, block, from, to);
    count += Math.max(0, end - first);
  }
  return count;
}

/** The positions in a block's run of the keys in [from, to). */
export function span(
  run: EntryRun,
  block: ListBlock,
  from: Uint8Array,
  to: Uint8Array | undefined,
): [first: number, end: number] {
  const first = compareBytes(block.from, from) >= 0 ? 0 : run.countBelow(from);
  const end = to === undefined || endsBy(block.to, to) ? run.length : run.countBelow(to);
  return [first, end];
}
