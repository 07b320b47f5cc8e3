import { DamageError } from '../../../proto/errors.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { keyName } from '../../storage/backend/checksums/damage.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import type { EntryWriter } from './entry-run.ts';
import { keyValueOffset } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import { keyOnlyKeyValue, withoutValue } from './key-value.ts';
import type { EntryForm } from './list-block.ts';
import { historyKeyBytes, writeHistoryKey } from './revision.ts';
import { missingVersion, versionAt } from './version-walk.ts';

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef({ isRequired: true });
const scratchScanPlace = new ValueRef({ isOfScan: true, isRequired: true });
const scratchKey = Buffer.alloc(historyKeyBytes);

export function readKeyValue(txn: ReadTxn, main: number, sub: number): Uint8Array {
  findKeyValue(txn, main, sub, scratchPlace);
  return scratchPlace.taken();
}

/** Like `readKeyValue`, without copying. The error for a damaged version names `key`. */
export function findKeyValue(
  txn: ReadTxn,
  main: number,
  sub: number,
  place: ValueRef,
  key?: Uint8Array,
): void {
  writeHistoryKey(scratchKey, main, sub);
  try {
    if (!txn.find('history', scratchKey, place)) throw missingVersion(main, sub);
  } catch (error) {
    throw key === undefined ? error : naming(key, error);
  }
  place.skip(keyValueOffset(place.bytes, place.start));
}

/**
 * Adds the key to the error for a damaged record. The error names only the record's revision, while
 * the client knows only its key.
 */
function naming(key: Uint8Array, error: unknown): unknown {
  return error instanceof DamageError ? error.about(keyName(key)) : error;
}

/**
 * Returns a key's KeyValue at a revision, given its index record, or undefined if the key did not
 * exist then. The result may be a view of a scratch buffer: copy it before the next call to the
 * backend.
 */
export function liveKeyValue(
  txn: ReadTxn,
  key: Uint8Array,
  record: Uint8Array,
  revision: number,
  form: EntryForm,
): Uint8Array | undefined {
  scratchHead.read(record);
  const { main, sub, createRevision, version } = scratchHead;
  if (main <= revision) {
    if (scratchHead.tombstone) return undefined;
    if (form === 'keys')
      return keyOnlyKeyValue(key, createRevision, main, version, scratchHead.leaseIn(record));
    findKeyValue(txn, main, sub, scratchPlace, key);
    return scratchPlace.view();
  }
  try {
    const older = versionAt(txn, record, revision);
    if (older === undefined || older.tombstone) return undefined;
    const keyValue = readKeyValue(txn, older.main, older.sub);
    return form === 'full' ? keyValue : withoutValue(keyValue);
  } catch (error) {
    throw naming(key, error);
  }
}

/**
 * Appends what `liveKeyValue` returns; false if that is nothing. It allocates nothing if the key is
 * unchanged since `revision`.
 */
export function addLiveEntry(
  out: EntryWriter,
  txn: ReadTxn,
  key: Uint8Array,
  record: Uint8Array,
  revision: number,
  form: EntryForm,
): boolean {
  scratchHead.read(record);
  const { main, sub, createRevision, version, tombstone } = scratchHead;
  if (main > revision) {
    const older = liveKeyValue(txn, key, record, revision, form);
    if (older !== undefined) out.add(older, 0, older.length);
    return older !== undefined;
  }
  if (tombstone) return false;
  if (form === 'keys') {
    out.addKey(key, createRevision, main, version, scratchHead.leaseIn(record));
  } else {
    findKeyValue(txn, main, sub, scratchScanPlace, key);
    out.add(scratchScanPlace.bytes, scratchScanPlace.start, scratchScanPlace.end);
  }
  return true;
}

/** The revision of a key's last change, which may be a deletion. */
export function newestRevision(record: Uint8Array): number {
  scratchHead.read(record);
  return scratchHead.main;
}
