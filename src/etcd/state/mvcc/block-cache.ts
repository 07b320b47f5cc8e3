import { isBefore } from '../../../base/bytes.ts';
import { type Change, deltaOf } from './change.ts';
import {
  BlockList,
  copyKey,
  type EntryForm,
  isSameEnd,
  type KeyChange,
  ListBlock,
} from './list-block.ts';

export type BlockCacheBounds = {
  readonly bytesMax: number;
  /**
   * A list is the answer to a Range request for many keys, and a block is the encoded entries of
   * some adjacent keys of a list. A block is closed when it has this many bytes.
   */
  readonly blockBytes: number;
  /** A list that reads fewer keys from the store is not cached. */
  readonly keysMin: number;
  /** The number of past revisions that can have their own blocks. */
  readonly revisionsMax: number;
};

/** The most changed keys that a block refreshes individually. */
const blockChangesMax = 32;
/**
 * A long read takes several turns of the event loop, between which keys may change. It stops
 * filling the cache after this many such changes.
 */
const fillChangesMax = 4_096;
/**
 * Lists fill the cache up to this fraction of its size. The rest is for counts and for blocks that
 * grow.
 */
const filledShare = 7 / 8;
/**
 * An eviction shrinks the cache to this fraction. It frees that much at once because each eviction
 * visits every block.
 */
const keptShare = 3 / 4;
/** A full cache evicts blocks only after lists have missed it by this multiple of its size. */
const missedPerEviction = 2;

/** The changes since a sliced read began; they are applied to the blocks it adds to the cache. */
export class CacheFill {
  readonly changes: KeyChange[] = [];
  isTooMuch = false;

  note(change: KeyChange): void {
    if (this.changes.length < fillChangesMax) this.changes.push(change);
    else this.isTooMuch = true;
  }
}

/**
 * Caches encoded blocks of lists, so that a repeated list is assembled from a few hundred views
 * instead of two store reads per key. `current` holds blocks of the latest state, whose changed
 * keys are refreshed on demand. `past` holds, for a few older revisions, the blocks that `current`
 * cannot serve. The least recently used blocks are evicted: first a block's entries, then its
 * count.
 *
 * A full cache deliberately changes slowly. If it accepted every new block, lists that together
 * exceed it would evict each block before its next use, and only add garbage to collect.
 */
export class BlockCache {
  readonly bounds: BlockCacheBounds;
  readonly #current = new BlockList();
  readonly #past = new Map<number, BlockList>();
  readonly #fills = new Set<CacheFill>();
  #lastReader = 0;
  #missedBytes = 0;

  constructor(bounds: BlockCacheBounds) {
    this.bounds = bounds;
  }

  get sizeBytes(): number {
    let sum = this.#current.sizeBytes;
    for (const list of this.#past.values()) sum += list.sizeBytes;
    return sum;
  }

  /** How much lists may still add; not positive if the cache is full. */
  get roomBytes(): number {
    return this.bounds.bytesMax * filledShare - this.sizeBytes;
  }

  /** Notes what a list has read from the store while the cache was full. */
  missed(bytes: number): void {
    this.#missedBytes += bytes;
  }

  /** Returns an increasing reader id, which serves as the timestamp for eviction. */
  newReader(): number {
    this.#lastReader++;
    return this.#lastReader;
  }

  /** Must be called for every change as it becomes visible to readers. */
  changed(changes: readonly Change[]): void {
    if (this.#current.blocks.length === 0 && this.#fills.size === 0) return;
    for (const applied of changes) {
      const { main: revision, key } = applied;
      const block = this.#current.holding(key);
      if (block === undefined && this.#fills.size === 0) continue;
      const mayRefresh = block?.hasEntries === true || this.#fills.size > 0;
      const isLong = mayRefresh && applied.keyValue.length > this.bounds.blockBytes;
      const change = { key, revision, delta: deltaOf(applied), isLong };
      if (block !== undefined) {
        const { sizeBytes } = block;
        block.note(change, blockChangesMax);
        this.#current.sizeBytes += block.sizeBytes - sizeBytes;
      }
      if (this.#fills.size === 0) continue;
      const noted = { ...change, key: copyKey(key) };
      for (const fill of this.#fills) fill.note(noted);
    }
  }

  /** Call it instead of `changed` when there are too many changes to list. It empties `current`. */
  changedAnywhere(): void {
    this.#current.keep([]);
    for (const fill of this.#fills) fill.isTooMuch = true;
  }

  /** Drops the blocks of compacted revisions. */
  compacted(revision: number): void {
    for (const old of this.#past.keys()) if (old < revision) this.#past.delete(old);
  }

  openFill(): CacheFill {
    const fill = new CacheFill();
    this.#fills.add(fill);
    return fill;
  }

  closeFill(fill: CacheFill): void {
    this.#fills.delete(fill);
  }

  /**
   * The first block that ends after `key`, is exact at `revision` and has entries of this form.
   * Without a form any block qualifies, since only its count is needed.
   */
  next(key: Uint8Array, revision: number, form: EntryForm | undefined): ListBlock | undefined {
    const current = firstUsable(this.#current, key, revision, form);
    const past = this.#past.get(revision);
    if (past === undefined) return current;
    const other = firstUsable(past, key, revision, form);
    if (current === undefined || other === undefined) return current ?? other;
    if (isBefore(key, current.from)) return isBefore(other.from, current.from) ? other : current;
    return current;
  }

  /** Adds adjacent blocks. `fill` holds the changes since the state they were read from. */
  putCurrent(blocks: readonly ListBlock[], fill: CacheFill | undefined): void {
    const [first, last] = [blocks[0], blocks.at(-1)];
    if (first === undefined || last === undefined || fill?.isTooMuch === true) return;
    for (const change of fill?.changes ?? []) {
      const { key } = change;
      if (isBefore(key, first.from) || !isBefore(key, last.to)) continue;
      const block = blocks.find((each) => isBefore(key, each.to));
      block?.note(change, blockChangesMax);
    }
    this.#current.put(blocks);
  }

  putPast(blocks: readonly ListBlock[], revision: number): void {
    if (blocks.length === 0) return;
    const list = this.#past.get(revision) ?? new BlockList();
    // Reinsert, so that the most recently filled revision is evicted last.
    this.#past.delete(revision);
    this.#past.set(revision, list);
    list.put(blocks);
    for (const oldest of this.#past.keys()) {
      if (this.#past.size <= this.bounds.revisionsMax) break;
      this.#past.delete(oldest);
    }
  }

  /** Changes a block that `next` found. */
  change(block: ListBlock, how: () => void): void {
    const { sizeBytes } = block;
    how();
    const list = this.#listOf(block);
    if (list !== undefined) list.sizeBytes += block.sizeBytes - sizeBytes;
  }

  /** Replaces a block that `next` found by its parts. */
  split(block: ListBlock, parts: readonly ListBlock[]): void {
    const list = this.#listOf(block);
    if (list === undefined) return;
    list.sizeBytes -= block.sizeBytes;
    list.blocks.splice(list.blocks.indexOf(block), 1, ...parts);
    for (const part of parts) list.sizeBytes += part.sizeBytes;
  }

  /** Evicts if that is due. Call it only when the reader is not using any block. */
  makeRoom(): void {
    const { bytesMax } = this.bounds;
    if (this.sizeBytes <= bytesMax && this.#missedBytes < missedPerEviction * bytesMax) return;
    this.#missedBytes = 0;
    let excess = this.sizeBytes - bytesMax * keptShare;
    const lists = [this.#current, ...this.#past.values()];
    const all = lists.flatMap((list) => list.blocks).sort((a, b) => a.usedBy - b.usedBy);
    const dropped = new Set<ListBlock>();
    for (const block of all) {
      if (excess <= 0) break;
      excess -= block.sizeBytes;
      if (!block.hasEntries) {
        dropped.add(block);
        continue;
      }
      block.dropEntries();
      excess += block.sizeBytes;
    }
    for (const list of lists) {
      list.keep(mergeCounts(list.blocks.filter((block) => !dropped.has(block))));
    }
  }

  #listOf(block: ListBlock): BlockList | undefined {
    if (this.#current.holding(block.from) === block) return this.#current;
    for (const list of this.#past.values()) if (list.holding(block.from) === block) return list;
    return undefined;
  }
}

function firstUsable(
  list: BlockList,
  key: Uint8Array,
  revision: number,
  form: EntryForm | undefined,
): ListBlock | undefined {
  const { blocks } = list;
  for (let i = list.find(key); i < blocks.length; i++) {
    const block = blocks[i] as ListBlock;
    if ((form === undefined ? block.sameKeysSince : block.unchangedSince) > revision) continue;
    if (form === undefined || block.has(form)) return block;
  }
  return undefined;
}

/** Merges adjacent blocks that hold only counts. */
function mergeCounts(blocks: readonly ListBlock[]): ListBlock[] {
  const merged: ListBlock[] = [];
  for (const block of blocks) {
    const last = merged.at(-1);
    const joins =
      last !== undefined && !last.hasEntries && !block.hasEntries && isSameEnd(last.to, block.from);
    if (!joins) {
      merged.push(block);
      continue;
    }
    const since = Math.max(last.sameKeysSince, block.sameKeysSince);
    const both = new ListBlock(last.from, block.to, last.count + block.count, since);
    both.usedBy = Math.max(last.usedBy, block.usedBy);
    merged[merged.length - 1] = both;
  }
  return merged;
}
