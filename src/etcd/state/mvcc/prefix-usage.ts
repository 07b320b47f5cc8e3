import { compareBytes, isBefore, utf8Bytes } from '../../../base/bytes.ts';
import { type PrefixQuota, quotaBytesPerKey } from '../../../base/reports/prefix-quotas.ts';
import { limits } from '../../config/limits.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import type { Change } from './change.ts';
import { HistoryMarks } from './history-marks.ts';
import { keyValueOverheadBytesMax } from './key-value.ts';
import { findKeyValue } from './live-version.ts';
import { VersionScan, type VersionVisitor } from './version-scan.ts';

const scratchPlace = new ValueRef({ isOfScan: true });

/** What one prefix holds. Until its scan is complete, the counts are lower bounds. */
export class PrefixCount implements VersionVisitor {
  readonly key: Uint8Array;
  quota: PrefixQuota;
  liveKeys = 0;
  /** What the quota's size limits. */
  usedBytes = 0;
  /** What small writes have added since the prefix became full, less what was freed since. */
  smallWriteBytes = 0;
  history = new HistoryMarks();
  scan: VersionScan;

  constructor(quota: PrefixQuota) {
    this.key = utf8Bytes(quota.prefix);
    this.quota = quota;
    this.scan = new VersionScan(this.key, this);
  }

  get isFull(): boolean {
    return this.usedBytes >= this.quota.sizeBytes;
  }

  live(bytes: number): void {
    this.liveKeys += 1;
    this.usedBytes += bytes + quotaBytesPerKey;
  }

  old(bytes: number, revision: number): void {
    this.history.add(bytes, revision);
  }

  restartScan(): void {
    this.liveKeys = this.usedBytes = this.smallWriteBytes = 0;
    this.history = new HistoryMarks();
    this.scan = new VersionScan(this.key, this);
  }

  /** `bytes` is the size of the change's stored KeyValue. */
  count(txn: ReadTxn, { type, main, previous }: Change, bytes: number, lease: bigint): void {
    const { usedBytes, isFull } = this;
    if (previous !== undefined) {
      findKeyValue(txn, previous.main, previous.sub, scratchPlace);
      const previousBytes = scratchPlace.end - scratchPlace.start;
      this.liveKeys -= 1;
      this.usedBytes -= previousBytes + quotaBytesPerKey;
      this.old(previousBytes, main);
    }
    if (type === 0) this.live(bytes);
    else this.old(bytes, main);
    // Larger writes that were in flight, or came through Go members, must not use up the allowance.
    const { growthBytesMax, leasedKeyBytesMax } = limits.fullPrefix;
    const growth = this.usedBytes - usedBytes;
    const isSmall =
      previous === undefined
        ? lease !== 0n && bytes <= leasedKeyBytesMax + keyValueOverheadBytesMax
        : growth <= growthBytesMax + keyValueOverheadBytesMax;
    if (!isFull) this.smallWriteBytes = 0;
    else if (isSmall) this.smallWriteBytes = Math.max(0, this.smallWriteBytes + growth);
  }
}

/**
 * Counts what the prefixes with a quota hold. A scan counts each key once, and changes are counted
 * only for the keys that it has passed. The counts are this member's own: applying never reads
 * them, and a start or a snapshot loses them.
 */
export class PrefixUsage {
  /** In the order of the keys. */
  readonly counts: readonly PrefixCount[];
  readonly #isDiskBound: () => boolean;

  /** Takes over the counts of `before` for the prefixes that stay. */
  constructor(quotas: readonly PrefixQuota[], isDiskBound: () => boolean, before?: PrefixUsage) {
    const known = new Map(before?.counts.map((count) => [count.quota.prefix, count]));
    const countOf = (quota: PrefixQuota): PrefixCount => {
      const count = known.get(quota.prefix) ?? new PrefixCount(quota);
      if (count.quota.sizeBytes !== quota.sizeBytes) count.smallWriteBytes = 0;
      count.quota = quota;
      return count;
    };
    this.counts = quotas.map(countOf).sort((a, b) => compareBytes(a.key, b.key));
    this.#isDiskBound = isDiskBound;
  }

  /** The count of the prefix that `key` begins with. */
  find(key: Uint8Array): PrefixCount | undefined {
    for (let low = 0, high = this.counts.length; low < high; ) {
      const middle = (low + high) >>> 1;
      const count = this.counts[middle] as PrefixCount;
      const order = compareWithPrefix(key, count.key);
      if (order === 0) return count;
      if (order > 0) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  /** Call it for each change, once `txn` has it. */
  changed(txn: ReadTxn, change: Change, bytes: number, lease: bigint): void {
    const { key } = change;
    const count = this.find(key);
    if (count === undefined) return;
    if (!count.scan.isComplete && !isBefore(key, count.scan.key)) return;
    // A large deletion would hold up the log while it reads each of its values from the disk.
    const isSlow = change.type === 1 && change.sub >= limits.slowGetKeysMax && this.#isDiskBound();
    if (isSlow) count.restartScan();
    else count.count(txn, change, bytes, lease);
  }

  /** Call it when the versions are gone: their space is not free before that. */
  compacted(revision: number): void {
    for (const { history } of this.counts) history.compacted(revision);
  }
}

/** Like `compareBytes`, but 0 for every key that begins with the prefix. */
function compareWithPrefix(key: Uint8Array, prefix: Uint8Array): number {
  for (let at = 0; at < prefix.length; at++) {
    const order = (key[at] ?? -1) - (prefix[at] as number);
    if (order !== 0) return order;
  }
  return 0;
}
