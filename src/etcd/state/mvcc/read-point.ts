import { afterKey, compareBytes } from '../../../base/bytes.ts';
import type { Budget } from '../../../base/steps.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { RangeRequest } from '../../../proto/generated/etcdserverpb.ts';
import type { ResponseMemoryGuard } from '../../scheduling/memory-account.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import type { BlockCache, CacheFill } from './block-cache.ts';
import type { KeyIndex } from './key-index.ts';

/** The fields of etcdserverpb.RangeRequest that decide the answer. */
export type RangeQuery = Omit<RangeRequest, 'serializable'> & {
  /**
   * Lets a list in key order end before its limit. The result then has `more` set, although the
   * rest may prove empty, and its `count` does not include the rest.
   */
  readonly enough?: StopThreshold | undefined;
};

/** A list that has both this many entries and this many bytes may end. */
export type StopThreshold = { readonly entries: number; readonly bytes: number };

/** One reader's handle on the list cache. */
export type ListCacheHandle = {
  readonly cache: BlockCache;
  readonly reader: number;
  /** Set while the reader uses a fixed view of the store, which later writes may have outdated. */
  fill: CacheFill | undefined;
};

/**
 * The state that a read shares with its prefetches while pages must come from the disk. A long read
 * runs in slices, which each take one turn of the event loop.
 */
export type ColdRead = {
  /** Whether the slice's budget is the number of keys that were prefetched for it. */
  isPrefetched: boolean;
  /** Set by a slice that ends within a count. */
  uncounted: KeyRange | undefined;
};

/** The state that a read sees. */
export type ReadPoint = {
  /** Each slice may get another transaction, but all of them show the same state. */
  readonly txn: ReadTxn;
  readonly budget: Budget;
  readonly index: KeyIndex;
  /** The latest visible revision, including a write transaction's own changes. */
  readonly currentRevision: number;
  readonly compactRevision: number;
  /** Absent in a write transaction, whose changes the cache has not seen. */
  readonly lists?: ListCacheHandle | undefined;
  readonly memoryGuard?: ResponseMemoryGuard | undefined;
  readonly cold?: ColdRead;
};

/** Half-open; `to` undefined: to the end. */
export type KeyRange = { readonly from: Uint8Array; readonly to: Uint8Array | undefined };

/** undefined for a range that holds no key at all. */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange | undefined {
  if (rangeEnd.length === 0) return { from: key, to: afterKey(key) };
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { from: key, to: undefined };
  return compareBytes(key, rangeEnd) < 0 ? { from: key, to: rangeEnd } : undefined;
}

/** Throws EtcdError Compacted or FutureRev; otherwise the revision to read at. */
export function checkReadRevision(
  revision: number,
  point: Pick<ReadPoint, 'currentRevision' | 'compactRevision'>,
): number {
  if (revision > point.currentRevision) throw new EtcdError('FutureRev');
  if (revision <= 0) return point.currentRevision;
  if (revision < point.compactRevision) throw new EtcdError('Compacted');
  return revision;
}
