import { compareBytes, concatBytes, emptyBytes, equalBytes } from '../../../base/bytes.ts';
import type { Progress } from '../../../base/progress.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { plural } from '../../../base/text/plural.ts';
import { mayHoldOrphans } from '../../state/mvcc/compaction.ts';
import { keyValueOf, readHistoryHeader } from '../../state/mvcc/history-record.ts';
import { decodeTrees, IndexUpdate, isTombstoneRecord } from '../../state/mvcc/index-record.ts';
import { KeyIndex } from '../../state/mvcc/key-index.ts';
import { type KeyValueFields, keyOf, parseKeyValue } from '../../state/mvcc/key-value.ts';
import { type LongEntry, parseLong, shortKeyBytesMax } from '../../state/mvcc/long-keys.ts';
import {
  historyKey,
  historyKeyBytes,
  mainOf,
  type Revision,
  subOf,
} from '../../state/mvcc/revision.ts';
import { versionAt } from '../../state/mvcc/version-walk.ts';
import type { Entry, ReadTxn } from '../../storage/backend/backend.ts';
import { indexRoom, withRoom } from '../../storage/backend/checksums/record-checksum.ts';
import { isAttached, leaseIdBytes } from '../../storage/backend/lease-keys.ts';
import { type Findings, printable } from './findings.ts';

export type KeyStats = {
  readonly keys: number;
  readonly deletedKeys: number;
  readonly revisions: number;
  readonly lastRevision: number;
};

/** A parsed record of the history, the table that holds every version of every key by revision. */
type HistoryRecord = {
  readonly tombstone: boolean;
  readonly fields: KeyValueFields;
  readonly previous: Revision | undefined;
  readonly previousIsTombstone: boolean;
  readonly jump: Revision | undefined;
};

/**
 * Cross-checks the key index against the history, the tombstones and the lease keys. Makes one pass
 * per table with lookups in the others, so memory use is constant. Advances `progress` once for
 * every key and every version.
 */
export function checkKeys(
  reads: ReadTxn,
  compactRevision: number,
  findings: Findings,
  progress: Progress,
): KeyStats {
  return new KeysCheck(reads, compactRevision, findings, progress).run();
}

const update = new IndexUpdate();

class KeysCheck {
  readonly #reads: ReadTxn;
  readonly #compactRevision: number;
  readonly #findings: Findings;
  readonly #progress: Progress;
  readonly #index: KeyIndex;
  /** False if pages are damaged, because a key that the index lacks may then still be alive. */
  readonly #mayHoldOrphans: boolean;
  /** The number of lease keys confirmed by the index; any others are stale. */
  #attached = 0;

  constructor(reads: ReadTxn, compactRevision: number, findings: Findings, progress: Progress) {
    this.#progress = progress;
    this.#reads = reads;
    this.#compactRevision = compactRevision;
    this.#findings = findings;
    this.#index = new KeyIndex(reads);
    this.#mayHoldOrphans = !findings.isDamaged && mayHoldOrphans(reads);
  }

  run(): KeyStats {
    const { keys, deletedKeys } = this.#checkIndex();
    const { revisions, lastRevision } = this.#checkHistory();
    this.#checkTombstones();
    this.#checkLeaseKeys();
    return { keys, deletedKeys, revisions, lastRevision };
  }

  #checkIndex(): { keys: number; deletedKeys: number } {
    let keys = 0;
    let deletedKeys = 0;
    const shorts = this.#reads.range('index', emptyBytes, undefined);
    const longs = longKeys(this.#reads, (prefix, kind, message) =>
      this.#damage('index_long', prefix, kind, message),
    );
    for (const table of [shorts, longs]) {
      let before: Uint8Array | undefined;
      for (const [key, record] of table) {
        this.#progress.advance(1);
        if (before !== undefined && compareBytes(before, key) >= 0) {
          this.#damage('index', key, 'index-order', 'it does not sort after the previous key');
        }
        before = key;
        if (isTombstoneRecord(record)) deletedKeys += 1;
        else keys += 1;
        this.#checkIndexRecord(key, record);
      }
    }
    return { keys, deletedKeys };
  }

  #checkIndexRecord(key: Uint8Array, bytes: Uint8Array): void {
    const problem = indexRecordProblem(bytes);
    if (problem !== undefined) return this.#damage('index', key, 'index-record', problem);
    const { main, sub, tombstone, createRevision, version, lease } = update;
    const record = this.#recordAt({ main, sub });
    const at = `${main}.${sub}`;
    if (record === undefined) {
      return this.#damage('index', key, 'index-history', `revision ${at} is not in the history`);
    }
    if (!equalBytes(record.fields.key, key)) {
      const other = printable(record.fields.key);
      return this.#damage(
        'index',
        key,
        'index-history',
        `revision ${at} belongs to the key ${other}`,
      );
    }
    const { fields } = record;
    const isSame =
      record.tombstone === tombstone &&
      (tombstone ||
        (fields.createRevision === createRevision &&
          fields.version === version &&
          fields.lease === lease));
    if (!isSame) {
      const message = `it disagrees with the history about revision ${at}`;
      this.#damage('index', key, 'index-history', message);
    }
    for (const tree of decodeTrees(bytes)) {
      if (tree.main <= this.#compactRevision || this.#hasRecord(tree)) continue;
      const message = `its older version ${tree.main}.${tree.sub} is not in the history`;
      this.#damage('index', key, 'index-history', message);
    }
    if (lease !== 0n && !tombstone) this.#checkAttached(key, lease);
  }

  #checkAttached(key: Uint8Array, lease: bigint): void {
    const id = BigInt.asUintN(64, lease).toString(16);
    if (this.#reads.get('lease', leaseIdBytes(lease)) === undefined) {
      this.#damage('index', key, 'lease-missing', `its lease ${id} does not exist`);
    }
    if (isAttached(this.#reads, lease, key)) this.#attached += 1;
    else this.#damage('index', key, 'lease-keys', `lease ${id} does not list it`);
  }

  #checkHistory(): { revisions: number; lastRevision: number } {
    let revisions = 0;
    let before: Revision | undefined;
    for (const [key, bytes] of this.#reads.range('history', emptyBytes, undefined)) {
      revisions += 1;
      this.#progress.advance(1);
      if (key.length !== historyKeyBytes) {
        this.#damage('history', key, 'history-record', `its key has ${key.length} bytes`);
        continue;
      }
      const at = { main: mainOf(key), sub: subOf(key) };
      const record = this.#parse(bytes, at.main);
      if (typeof record === 'string') {
        this.#damage('history', key, 'history-record', `revision ${at.main}.${at.sub}: ${record}`);
      } else {
        this.#checkSequence(before, at, record, key);
        this.#checkRecord(at, record, key);
      }
      before = at;
    }
    return { revisions, lastRevision: before?.main ?? 0 };
  }

  /** Above the compacted revision nothing may be missing. */
  #checkSequence(
    before: Revision | undefined,
    at: Revision,
    record: HistoryRecord,
    key: Uint8Array,
  ): void {
    if (at.main <= this.#compactRevision) return;
    // A restored snapshot may continue at a higher revision, with a record that has no key.
    if (record.fields.key.length === 0) return;
    const isNewMain = before === undefined || before.main !== at.main;
    const expectedSub = isNewMain ? 0 : before.sub + 1;
    const last = Math.max(before?.main ?? 1, this.#compactRevision, 1);
    const isNext = !isNewMain || at.main === last + 1;
    if (at.sub === expectedSub && isNext) return;
    const message = `revision ${at.main}.${at.sub} follows ${before?.main ?? last}.${before?.sub ?? 0}`;
    this.#damage('history', key, 'history-gap', `${message}: something in between is missing`);
  }

  #checkRecord(at: Revision, record: HistoryRecord, historyKeyOfIt: Uint8Array): void {
    const { fields, previous, previousIsTombstone, jump } = record;
    const bad = (kind: string, message: string): void =>
      this.#damage(
        'history',
        historyKeyOfIt,
        kind,
        `revision ${at.main}.${at.sub} of ${printable(fields.key)}: ${message}`,
      );
    if (fields.key.length === 0) return;
    const newest = this.#newest(fields.key);
    if (newest === 'unreadable') return;
    if (this.#isOrphan(at, newest)) {
      return bad('orphan', 'a compaction missed this version of a deleted key; a start removes it');
    }
    if (newest === undefined) return bad('history-index', 'the index does not have the key');
    if (indexRecordProblem(newest) !== undefined) return;
    const { main, sub } = update;
    if (main < at.main || (main === at.main && sub < at.sub)) {
      return bad('history-index', `the index ends at ${main}.${sub}`);
    }
    // Compaction keeps the version visible at the compacted revision, and all later ones.
    if (at.main <= this.#compactRevision) return;
    const mayBeGone = previousIsTombstone && (previous?.main ?? 0) < this.#compactRevision;
    if (previous !== undefined && !mayBeGone) this.#checkOlder(previous, fields.key, bad);
    if (jump !== undefined && jump !== previous && jump.main > this.#compactRevision) {
      this.#checkOlder(jump, fields.key, bad);
    }
  }

  /**
   * True for an orphan: a version that is still stored after a compaction has removed its key's
   * tombstone. It does not matter whether the key was created again.
   */
  #isOrphan(at: Revision, newest: Uint8Array | undefined): boolean {
    if (!this.#mayHoldOrphans || at.main > this.#compactRevision) return false;
    try {
      return !newest || versionAt(this.#reads, newest, this.#compactRevision) === undefined;
    } catch {
      // The key's later versions are damaged, which is reported as a finding of its own.
      return false;
    }
  }

  #checkOlder(
    older: Revision,
    key: Uint8Array,
    bad: (kind: string, message: string) => void,
  ): void {
    const record = this.#recordAt(older);
    const at = `${older.main}.${older.sub}`;
    if (record === undefined) bad('history-chain', `its older version ${at} is missing`);
    else if (!equalBytes(record.fields.key, key)) {
      bad('history-chain', `its older version ${at} belongs to ${printable(record.fields.key)}`);
    }
  }

  #checkTombstones(): void {
    let tombstones = 0;
    for (const [key] of this.#reads.range('graves', emptyBytes, undefined)) {
      const record = this.#reads.get('index', key);
      if (record !== undefined && isTombstoneRecord(record)) tombstones += 1;
      else this.#damage('graves', key, 'graves', 'it is not a deleted key of the index');
    }
    let deleted = 0;
    for (const [key, record] of this.#reads.range('index', emptyBytes, undefined)) {
      if (!isTombstoneRecord(record)) continue;
      deleted += 1;
      if (this.#reads.get('graves', key) !== undefined) continue;
      this.#damage('index', key, 'graves', 'it is deleted, but not listed as a tombstone');
    }
    if (tombstones > deleted)
      this.#damage('graves', emptyBytes, 'graves', 'more than deleted keys');
  }

  #checkLeaseKeys(): void {
    let entries = 0;
    for (const [entry, value] of this.#reads.range('lease_keys', emptyBytes, undefined)) {
      const key = value.length > 0 ? value : entry.subarray(8);
      const record = this.#newest(key);
      if (record === 'unreadable') continue;
      entries += 1;
      const isRight =
        record !== undefined &&
        indexRecordProblem(record) === undefined &&
        !update.tombstone &&
        equalBytes(leaseIdBytes(update.lease), entry.subarray(0, 8));
      if (isRight) continue;
      this.#damage('lease_keys', entry, 'lease-keys', 'the key is not attached to this lease');
    }
    if (entries !== this.#attached && this.#findings.counts.get('lease-keys') === undefined) {
      const keys = plural(this.#attached, 'key');
      const message = `${plural(entries, 'entry', 'entries')}, and ${keys} with a lease`;
      this.#findings.damage('lease-keys', { table: 'lease_keys' }, message);
    }
  }

  /** The key's index record. `longKeys` has already reported unreadable long keys. */
  #newest(key: Uint8Array): Uint8Array | 'unreadable' | undefined {
    try {
      return this.#index.get(this.#reads, key);
    } catch {
      return 'unreadable';
    }
  }

  #recordAt(at: Revision): HistoryRecord | undefined {
    const bytes = this.#reads.get('history', historyKey(at.main, at.sub));
    const record = bytes === undefined ? undefined : this.#parse(bytes, at.main);
    return typeof record === 'string' ? undefined : record;
  }

  #hasRecord(at: Revision): boolean {
    return this.#reads.get('history', historyKey(at.main, at.sub)) !== undefined;
  }

  /** The record, or why it cannot be read. */
  #parse(bytes: Uint8Array, main: number): HistoryRecord | string {
    try {
      return parseHistoryRecord(bytes, main);
    } catch (error) {
      return messageOf(error);
    }
  }

  #damage(table: string, key: Uint8Array, kind: string, message: string): void {
    this.#findings.damage(kind, { table, key: printable(key) }, message);
  }
}

/** Checks that the record re-encodes to the same bytes. Leaves it decoded in `update`. */
function indexRecordProblem(bytes: Uint8Array): string | undefined {
  try {
    update.read(bytes);
    const fields = (record: Uint8Array) => withRoom('index', record).subarray(0, -indexRoom.bytes);
    if (update.main > 0 && equalBytes(fields(update.encode()), fields(bytes))) return undefined;
  } catch {
    // Reported below.
  }
  return `its record ${printable(bytes)} cannot be read`;
}

/** Returns the record, or the reason why it is invalid. May also throw. */
export function parseHistoryRecord(bytes: Uint8Array, main: number): HistoryRecord | string {
  const start = bytes[0] ?? 0;
  if (start < 2 || start > bytes.length) return 'its header is cut short';
  const { tombstone, previous, previousIsTombstone, jump } = readHistoryHeader(bytes, main);
  for (const older of [previous, jump]) {
    if (older === undefined) continue;
    if (!(older.main > 0 && older.main <= main)) return 'its header leads to no older version';
  }
  const message = keyValueOf(bytes);
  const fields = parseKeyValue(message);
  if (tombstone) {
    const { value, modRevision, createRevision } = fields;
    const hasMore = value.length > 0 || modRevision !== 0 || createRevision !== 0;
    return hasMore || keyOf(message).length === 0
      ? 'a deletion with fields other than its key'
      : { tombstone, fields, previous, previousIsTombstone, jump };
  }
  if (fields.key.length > 0 && fields.modRevision !== main) {
    return `it claims revision ${fields.modRevision}`;
  }
  const { createRevision, version } = fields;
  if (fields.key.length > 0 && !(createRevision > 0 && createRevision <= main && version > 0)) {
    return `created at ${createRevision}, version ${version}: an impossible combination`;
  }
  return { tombstone, fields, previous, previousIsTombstone, jump };
}

/**
 * Yields the keys of `index_long` with their records, in order. An unreadable entry is reported and
 * skipped, since entries are independent.
 */
function* longKeys(
  reads: ReadTxn,
  damaged: (prefix: Uint8Array, kind: string, message: string) => void,
): Iterable<Entry> {
  for (const [prefix, value] of reads.range('index_long', emptyBytes, undefined)) {
    if (prefix.length !== shortKeyBytesMax) {
      damaged(prefix, 'index-order', `its keys begin with ${prefix.length} bytes`);
    }
    for (const { rest, record } of listed(prefix, value, damaged)) {
      if (rest.length === 0)
        damaged(prefix, 'index-order', 'one of its long keys has an empty suffix');
      else yield [concatBytes([prefix, rest]), record];
    }
  }
}

function listed(
  prefix: Uint8Array,
  value: Uint8Array,
  damaged: (prefix: Uint8Array, kind: string, message: string) => void,
): readonly LongEntry[] {
  try {
    return parseLong(value);
  } catch (error) {
    const why = messageOf(error);
    damaged(prefix, 'index-record', `its list of long keys cannot be read: ${why}`);
    return [];
  }
}
