import { broken } from '../../../base/assert.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { ValueRef } from '../../storage/backend/value-ref.ts';
import type { EntryWriter } from './entry-run.ts';
import { keyValueOf, keyValueOffset } from './history-record.ts';
import { IndexHead } from './index-record.ts';
import { keyOnlyKeyValue, withoutValue } from './key-value.ts';
import type { EntryForm } from './list-block.ts';
import { historyKeyBytes, writeHistoryKey } from './revision.ts';
import { versionAt } from './version-walk.ts';

const scratchHead = new IndexHead();
const scratchPlace = new ValueRef();
const scratchScanPlace = new ValueRef({ isOfScan: true });
const scratchKey = Buffer.alloc(historyKeyBytes);

export function readKeyValue(txn: ReadTxn, main: number, sub: number): Uint8Array {
  writeHistoryKey(scratchKey, main, sub);
  const record = txn.get('history', scratchKey);
  if (record === undefined) throw missing(main, sub);
  return keyValueOf(record);
}

/** Like `readKeyValue`, without copying. */
export function findKeyValue(txn: ReadTxn, main: number, sub: number, place: ValueRef): void {
  writeHistoryKey(scratchKey, main, sub);
  if (!txn.find('history', scratchKey, place)) throw missing(main, sub);
  place.skip(keyValueOffset(place.bytes, place.start));
}

function missing(main: number, sub: number): Error {
  return broken(`revision ${main}.${sub} is not in the history`);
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
    findKeyValue(txn, main, sub, scratchPlace);
    return scratchPlace.view();
  }
  const older = versionAt(txn, record, revision);
  if (older === undefined || older.tombstone) return undefined;
  const keyValue = readKeyValue(txn, older.main, older.sub);
  return form === 'full' ? keyValue : withoutValue(keyValue);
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
    findKeyValue(txn, main, sub, scratchScanPlace);
    out.add(scratchScanPlace.bytes, scratchScanPlace.start, scratchScanPlace.end);
  }
  return true;
}

/** The revision of a key's last change, which may be a deletion. */
export function newestRevision(record: Uint8Array): number {
  scratchHead.read(record);
  return scratchHead.main;
}
