import { afterKey, prefixEnd } from '../../../base/bytes.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import { isTombstone, keyValueOffset, readHistoryHeader } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import type { KeyIndex } from './key-index.ts';
import { keyRange } from './read-point.ts';
import { historyKey, type Revision } from './revision.ts';

/**
 * Receives the sizes of stored KeyValues: each key's live version first, then its older versions.
 */
export interface VersionVisitor {
  keyBegins?(key: Uint8Array): void;
  live(bytes: number): void;
  /** A replaced version or a deletion. A compaction at `revision` or later removes it. */
  old(bytes: number, revision: number): void;
  keyEnds?(): void;
}

/** A scan leaves three quarters of the time to clients that write. */
export const scanPacing = { restPerWork: 3, restMsMax: 50 };

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef({ isOfScan: true });

/**
 * Measures the keys of a prefix and their versions in steps, in key order.
 *
 * It keeps no read transaction open: between steps it keeps only a key and a revision, which mean
 * the same after a compaction, a defragmentation or a snapshot. Each key is measured as it is when
 * its turn comes.
 */
export class VersionScan {
  isComplete = false;
  /** The range of keys that have not been measured yet, in the notation of a Range request. */
  key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly #visitor: VersionVisitor;
  /** The next version of the key being measured, and the revision that replaced it, if any. */
  #version: Revision | undefined;
  #replacedAt: number | undefined;

  constructor(prefix: Uint8Array, visitor: VersionVisitor) {
    this.key = prefix;
    this.rangeEnd = prefixEnd(prefix);
    this.#visitor = visitor;
  }

  /** Reads at least one record, and goes on until `isLate`. */
  step(txn: ReadTxn, index: KeyIndex, compactRevision: number, isLate: () => boolean): void {
    if (!this.#readVersions(txn, compactRevision, isLate)) return;
    const range = keyRange(this.key, this.rangeEnd);
    for (const [key, record] of range ? index.range(txn, range.from, range.to) : []) {
      scratchHead.read(record);
      this.#visitor.keyBegins?.(key);
      this.#version = { main: scratchHead.main, sub: scratchHead.sub };
      this.#replacedAt = undefined;
      if (this.#readVersions(txn, compactRevision, isLate)) continue;
      this.key = afterKey(key);
      return;
    }
    this.isComplete = true;
  }

  /** Returns false if the step is over. */
  #readVersions(txn: ReadTxn, compactRevision: number, isLate: () => boolean): boolean {
    while (this.#version !== undefined) {
      this.#version = this.#measure(txn, this.#version, compactRevision);
      if (this.#version === undefined) this.#visitor.keyEnds?.();
      if (isLate()) return false;
    }
    return true;
  }

  /**
   * Measures one version, and returns the version before it. Versions that a compaction has yet to
   * delete are not counted.
   */
  #measure(txn: ReadTxn, { main, sub }: Revision, compactRevision: number): Revision | undefined {
    if (!txn.find('history', historyKey(main, sub), scratchPlace)) return undefined;
    const record = scratchPlace.view();
    const bytes = record.length - keyValueOffset(record, 0);
    const removedAt = isTombstone(record) ? main : this.#replacedAt;
    if (removedAt === undefined) this.#visitor.live(bytes);
    else if (removedAt > compactRevision) this.#visitor.old(bytes, removedAt);
    this.#replacedAt = main;
    return main > compactRevision ? readHistoryHeader(record, main).previous : undefined;
  }
}
