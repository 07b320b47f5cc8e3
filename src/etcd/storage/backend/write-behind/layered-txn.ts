import { emptyBytes } from '../../../../base/bytes.ts';
import {
  type Bucket,
  countPartially,
  cursorsOf,
  type Entry,
  type FileAccess,
  type FileCommit,
  type OpenCursor,
  type PartialCount,
  type PinnedRead,
  type RangeOptions,
  type ReadTxn,
  type WriteTxn,
} from '../backend.ts';
import { ValueRef } from '../value-ref.ts';
import type { LaneView } from './lane.ts';
import { countMerged, MergedCursor, mergeRange } from './merged-range.ts';
import { hashKey, type PendingWrites } from './pending-writes.ts';
import type { Layer, ReadCache } from './read-cache.ts';

type PinEnds = Pick<PinnedRead, 'laterCommit' | 'close'>;

const scratchPlace = new ValueRef();

/**
 * A transaction that sees pending writes on top of a store. Each bucket belongs to a lane, which
 * holds its pending writes in layers, newest first. A read takes the newest layer that has the key,
 * then the lane's cache, and then the store. Writes go to the lane's first layer.
 */
export class LayeredTxn implements WriteTxn, PinnedRead {
  /** False during a write, which usually replaces what it has read. */
  fillsCache = true;
  readonly #below: ReadTxn;
  readonly #history: LaneView;
  readonly #keys: LaneView;
  readonly #pin: PinEnds | undefined;

  constructor(below: ReadTxn, history: LaneView, keys: LaneView, pin?: PinEnds) {
    this.#below = below;
    this.#history = history;
    this.#keys = keys;
    this.#pin = pin;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return this.find(bucket, key, scratchPlace) ? scratchPlace.taken() : undefined;
  }

  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean {
    const hash = hashKey(bucket, key);
    const { layers, cache } = this.#laneOf(bucket);
    for (const { writes } of layers) {
      if (writes.count === 0) continue;
      const id = writes.find(bucket, key, hash);
      if (id >= 0) return writes.placeOf(id, place);
    }
    return cache === undefined
      ? this.#below.find(bucket, key, place)
      : this.#findCached(cache, bucket, key, hash, place);
  }

  /** Whether a lookup can be answered without the underlying store, including for deleted keys. */
  isInMemory(bucket: Bucket, key: Uint8Array): boolean {
    const hash = hashKey(bucket, key);
    const has = ({ writes }: Layer): boolean =>
      writes.count > 0 && writes.find(bucket, key, hash) >= 0;
    const { layers, cache } = this.#laneOf(bucket);
    return layers.some(has) || cache?.layers.some(has) === true;
  }

  #findCached(
    cache: ReadCache,
    bucket: Bucket,
    key: Uint8Array,
    hash: number,
    place: ValueRef,
  ): boolean {
    for (const { writes } of cache.consult()) {
      const id = writes.find(bucket, key, hash);
      if (id >= 0) return writes.placeOf(id, place);
    }
    const isFound = this.#below.find(bucket, key, place);
    if (!this.fillsCache || place.isOfScan) return isFound;
    if (isFound) cache.fill(bucket, key, place.view());
    // Cache the absence too, because a miss costs three searches, and the put of a new key looks
    // the key up twice.
    else if (bucket === 'index' && key.length > 0) cache.fill(bucket, key, undefined);
    return isFound;
  }

  range(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    options?: RangeOptions,
  ): Iterable<Entry> {
    const pending = this.#pendingIn(bucket, from, to);
    if (pending.length === 0) return this.#below.range(bucket, from, to, options);
    return mergeRange(this.#below, pending, bucket, from, to, options);
  }

  count(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): number {
    return this.countSome(bucket, from, to, Number.POSITIVE_INFINITY).count;
  }

  countSome(
    bucket: Bucket,
    from: Uint8Array,
    to: Uint8Array | undefined,
    about: number,
  ): PartialCount {
    const below = countPartially(this.#below, bucket, from, to, about);
    const { count, next } = below;
    const pending = this.#pendingIn(bucket, from, next ?? to);
    if (pending.length === 0) return below;
    return { count: count + countMerged(this.#below, pending, bucket, from, next ?? to), next };
  }

  async cursors(access?: FileAccess): Promise<OpenCursor> {
    const open = await cursorsOf(this.#below, access);
    return (bucket, options) => {
      const pending = this.#laneOf(bucket).layers.map(({ writes }) => writes);
      return pending.some((writes) => writes.mayHaveIn(bucket, emptyBytes, undefined))
        ? new MergedCursor(open(bucket, options), pending, bucket)
        : open(bucket, options);
    };
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array, replaced?: number): void {
    this.#activeOf(bucket).set(bucket, key, value, replaced);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#activeOf(bucket).append(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array, replaced?: number): void {
    this.#activeOf(bucket).set(bucket, key, undefined, replaced);
  }

  async laterCommit(): Promise<FileCommit | undefined> {
    return await this.#pin?.laterCommit?.();
  }

  close(): void {
    this.#pin?.close();
  }

  #laneOf(bucket: Bucket): LaneView {
    return bucket === 'history' ? this.#history : this.#keys;
  }

  #activeOf(bucket: Bucket): PendingWrites {
    return (this.#laneOf(bucket).layers[0] as Layer).writes;
  }

  #pendingIn(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined): PendingWrites[] {
    const pending: PendingWrites[] = [];
    const lane = this.#laneOf(bucket);
    for (const { writes } of lane.layers) {
      if (writes.mayHaveIn(bucket, from, to)) pending.push(writes);
    }
    if (pending.length > 0) lane.noteMerged();
    return pending;
  }
}
