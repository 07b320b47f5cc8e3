import { compareBytes, isBefore, utf8Bytes } from '../../../base/bytes.ts';
import { type PrefixQuota, quotaBytesPerKey } from '../../../base/reports/prefix-quotas.ts';
import { unlessDamaged } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { pageBytes } from '../../storage/backend/lmdb/prepare-file.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import type { Change } from './change.ts';
import { HistoryMarks } from './history-marks.ts';
import { keyValueOverheadBytesMax } from './key-value.ts';
import { LiveSizes } from './live-sizes.ts';
import { findKeyValue } from './live-version.ts';
import { PrefixTable } from './prefix-table.ts';
import type { Revision } from './revision.ts';
import { VersionScan, type VersionVisitor } from './version-scan.ts';

const scratchPlace = new ValueRef({ isOfScan: true, isRequired: true });

/**
 * The usage of one key prefix that has a quota. A scan first counts the existing keys. Until that
 * scan is complete, the counts are lower bounds.
 */
export class PrefixCount implements VersionVisitor {
  readonly key: Uint8Array;
  /**
   * These two fields are copied from the quota for speed. With many prefixes, every further object
   * that a change touches is a CPU cache miss.
   */
  sizeBytes = 0;
  isEnforced = false;
  #quota: PrefixQuota;
  liveKeys = 0;
  /** The bytes that count against the quota's size. */
  usedBytes = 0;
  /**
   * The bytes that small writes have added since the prefix became full, minus those freed since.
   */
  smallWriteBytes = 0;
  history = new HistoryMarks();
  /**
   * The space that is wasted in the store's pages around the prefix's old versions, and around its
   * live versions. See `paddingOf`.
   */
  historyPadding = new HistoryMarks();
  livePaddingBytes = 0;
  scan: VersionScan;

  constructor(quota: PrefixQuota) {
    this.key = utf8Bytes(quota.prefix);
    this.#quota = quota;
    this.scan = new VersionScan(this.key, this);
    this.declare(quota);
  }

  get quota(): PrefixQuota {
    return this.#quota;
  }

  declare(quota: PrefixQuota): this {
    if (this.sizeBytes !== quota.sizeBytes) this.smallWriteBytes = 0;
    this.#quota = quota;
    this.sizeBytes = quota.sizeBytes;
    this.isEnforced = quota.mode === 'Enforce';
    return this;
  }

  get isFull(): boolean {
    return this.usedBytes >= this.sizeBytes;
  }

  /** The bytes that the prefix takes in the store, but that do not count against its quota. */
  get unchargedBytes(): number {
    return this.history.bytes + this.historyPadding.bytes + this.livePaddingBytes;
  }

  live(bytes: number): void {
    this.livePaddingBytes += paddingOf(bytes);
    this.liveKeys += 1;
    this.usedBytes += bytes + quotaBytesPerKey;
  }

  old(bytes: number, revision: number): void {
    this.history.add(bytes, revision);
    const padding = paddingOf(bytes);
    if (padding > 0) this.historyPadding.add(padding, revision);
  }

  restartScan(): void {
    this.liveKeys = this.usedBytes = this.smallWriteBytes = this.livePaddingBytes = 0;
    this.history = new HistoryMarks();
    this.historyPadding = new HistoryMarks();
    this.scan = new VersionScan(this.key, this);
  }

  /** The sizes are those of stored KeyValues. `previousBytes` is 0 for a new key. */
  count({ type, main }: Change, bytes: number, previousBytes: number, lease: bigint): void {
    const { usedBytes, isFull } = this;
    if (previousBytes > 0) {
      this.liveKeys -= 1;
      this.livePaddingBytes -= paddingOf(previousBytes);
      this.usedBytes -= previousBytes + quotaBytesPerKey;
      this.old(previousBytes, main);
    }
    if (type === 0) this.live(bytes);
    else this.old(bytes, main);
    // A damaged index can name a version that was replaced before, which is then subtracted twice.
    if (this.usedBytes < 0) return this.restartScan();
    // A full prefix still accepts small writes up to a total, its allowance, and only small writes
    // are charged to it. A larger write can still arrive if it was in flight when the prefix became
    // full, or came through a Go etcd member.
    const { growthBytesMax, leasedKeyBytesMax } = limits.fullPrefix;
    const growth = this.usedBytes - usedBytes;
    const isSmall =
      previousBytes === 0
        ? lease !== 0n && bytes <= leasedKeyBytesMax + keyValueOverheadBytesMax
        : growth <= growthBytesMax + keyValueOverheadBytesMax;
    if (!isFull) this.smallWriteBytes = 0;
    else if (isSmall) this.smallWriteBytes = Math.max(0, this.smallWriteBytes + growth);
  }
}

/**
 * Counts what the prefixes with a quota hold. A scan counts each key once, and later changes are
 * counted only for the keys that the scan has passed. The counts are local to this member. Applying
 * an entry never depends on them, and they are lost at a restart or with a snapshot.
 */
export class PrefixUsage {
  /** In the order of the keys. */
  readonly counts: readonly PrefixCount[];
  /** `mayHaveFull` and `unchargedBytes` let most writes skip the search for their prefix. */
  mayHaveFull = false;
  /** The sum of `unchargedBytes` over the prefixes whose quota is enforced. */
  unchargedBytes = 0;
  readonly #prefixes: PrefixTable;
  readonly #isDiskBound: () => boolean;
  readonly #sizes = new LiveSizes();

  /** Takes over the counts of `before` for the prefixes that stay. */
  constructor(quotas: readonly PrefixQuota[], isDiskBound: () => boolean, before?: PrefixUsage) {
    const known = new Map(before?.counts.map((count) => [count.quota.prefix, count]));
    const countOf = (quota: PrefixQuota): PrefixCount =>
      known.get(quota.prefix)?.declare(quota) ?? new PrefixCount(quota);
    this.counts = quotas.map(countOf).sort((a, b) => compareBytes(a.key, b.key));
    this.#prefixes = new PrefixTable(this.counts.map(({ key }) => key));
    this.#isDiskBound = isDiskBound;
    this.renewBounds();
  }

  /**
   * Recomputes `mayHaveFull` and `unchargedBytes`. Call it after each step of a scan, and also from
   * time to time, because a change never resets `mayHaveFull`.
   */
  renewBounds(): void {
    this.mayHaveFull = false;
    this.unchargedBytes = 0;
    for (const count of this.counts) this.#sumUp(count, 0);
  }

  /** Adds a prefix to the totals. `summedBytes` of its uncharged bytes are in them already. */
  #sumUp({ isFull, unchargedBytes, isEnforced }: PrefixCount, summedBytes: number): void {
    if (isFull) this.mayHaveFull = true;
    if (isEnforced) this.unchargedBytes += unchargedBytes - summedBytes;
  }

  /** The count of the prefix that `key` begins with. */
  find(key: Uint8Array): PrefixCount | undefined {
    const at = this.#prefixes.indexOf(key);
    return at < 0 ? undefined : this.counts[at];
  }

  /** Call it for each change, once `txn` has it. */
  changed(txn: ReadTxn, change: Change, bytes: number, lease: bigint): void {
    const { key, main, sub, previous } = change;
    const count = this.find(key);
    if (count === undefined) return;
    const known = this.#sizes.replace(key, previous, main, sub, change.type === 0 ? bytes : 0);
    if (!count.scan.isComplete && !isBefore(key, count.scan.key)) return;
    // To count a large deletion, each deleted value must be read. From the disk, that would hold up
    // applying, so the prefix is scanned again instead.
    const isSlow = change.type === 1 && sub >= limits.slowGetKeysMax && this.#isDiskBound();
    const summedBytes = count.unchargedBytes;
    if (isSlow) count.restartScan();
    else count.count(change, bytes, known || (previous ? storedBytes(txn, previous) : 0), lease);
    this.#sumUp(count, summedBytes);
  }

  /**
   * Call it when the compaction has deleted the versions, because their space is not free earlier.
   */
  compacted(revision: number): void {
    for (const { history, historyPadding } of this.counts) {
      history.compacted(revision);
      historyPadding.compacted(revision);
    }
    this.renewBounds();
  }
}

/** A record's key and headers take about this much beside its KeyValue. */
const recordOverheadBytes = 64;

/**
 * Estimates the space that is wasted around a version. A record of more than half a page gets whole
 * pages, so a value of 2 kB takes 4 KiB. Smaller records share a page, and waste little if more
 * than four fit.
 */
function paddingOf(bytes: number): number {
  const size = bytes + recordOverheadBytes;
  if (size <= pageBytes / 5) return 0;
  if (size > pageBytes / 2) return Math.ceil(size / pageBytes) * pageBytes - size;
  return Math.floor(pageBytes / Math.floor(pageBytes / size)) - size;
}

function storedBytes(txn: ReadTxn, { main, sub }: Revision): number {
  // The counts are local to this member, so a damaged version need not stop the entry.
  const bytes = unlessDamaged(() => {
    findKeyValue(txn, main, sub, scratchPlace);
    return scratchPlace.end - scratchPlace.start;
  });
  return bytes ?? 0;
}
