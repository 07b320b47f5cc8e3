import { compareBytes } from '../../../base/bytes.ts';
import { entriesIn } from './entry-fields.ts';
import { type EntryChange, type EntryRun, entryOf, RunBuilder } from './entry-run.ts';
import { parseKeyValue } from './key-value.ts';
import type { EntryForm, ListBlock } from './list-block.ts';
import { liveKeyValue } from './live-version.ts';
import type { ReadPoint } from './read-point.ts';

/**
 * Updates a cached block of a Range response (list-block.ts), by reading the keys that have changed
 * since its entries were made.
 */
export function refresh(point: ReadPoint, block: ListBlock, revision: number): void {
  const form: EntryForm = block.full === undefined ? 'keys' : 'full';
  const changes: EntryChange[] = [];
  for (const key of block.changed.sort(compareBytes)) {
    const record = point.index.get(point.txn, key);
    const keyValue = record && liveKeyValue(point.txn, key, record, revision, form);
    changes.push({ key, entry: keyValue && entryOf(keyValue) });
  }
  point.lists?.cache.change(block, () => {
    const run = (block[form] as EntryRun).with(changes);
    block.dropEntries();
    block[form] = run;
  });
}

const scratchBuilder = new RunBuilder();

/** Returns a block's entries in this form. The block must have entries and be refreshed. */
export function runOf(point: ReadPoint, block: ListBlock, form: EntryForm): EntryRun {
  const run = block[form];
  if (run !== undefined) return run;
  const made = keysOf(block.full as EntryRun);
  point.lists?.cache.change(block, () => {
    block.keys = made;
  });
  return made;
}

function keysOf(full: EntryRun): EntryRun {
  scratchBuilder.reset();
  for (const entry of entriesIn([full.bytes])) {
    const key = entry.bytes.subarray(entry.keyStart, entry.keyEnd);
    const { createRevision, modRevision, version, message, valueEnd, end } = entry;
    const lease = valueEnd === end ? 0n : parseKeyValue(entry.bytes.subarray(message, end)).lease;
    scratchBuilder.addKey(key, createRevision, modRevision, version, lease);
  }
  return scratchBuilder.take();
}
