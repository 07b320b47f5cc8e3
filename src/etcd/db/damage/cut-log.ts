/** Ends a copy of a member's log at its first hole, as a disk that lies about syncs leaves one. */
import { rm, truncate } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readTail } from '../../bootstrap/conversion/replay-log.ts';
import type { Applied } from '../../state/apply/applied-index.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { WalCorruptError } from '../../storage/wal/replay.ts';
import { segmentsAmong } from '../../storage/wal/segment.ts';
import type { Loss } from './salvage.ts';

/**
 * Only the part that a start would read counts, from the store's applied index on. The records
 * behind a hole may be intact, but applying them would skip writes.
 */
export async function cutLog(wal: string, applied: Applied): Promise<Loss> {
  const read = () => readTail(wal, applied, nodeDisk);
  const hole = await read().then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof WalCorruptError) return error;
      throw error;
    },
  );
  if (hole === undefined) throw new DbRefusal('the log has no hole, so there is nothing to cut');
  const names = segmentsAmong(await nodeDisk.list(wal)).map(({ name }) => name);
  const at = names.indexOf(basename(hole.path));
  // A segment that has lost its first record has no header, and goes as a whole.
  for (const name of names.slice(hole.offset === 0 ? at : at + 1)) await rm(join(wal, name));
  if (hole.offset > 0) await truncate(hole.path, hole.offset);
  const { entries } = await read().catch((cause: unknown) => {
    throw new DbRefusal('no usable log is left before the hole: restore a backup', { cause });
  });
  const last = entries.at(-1)?.index ?? applied.index;
  const where = `the hole is in ${names[at]} at offset ${hole.offset}`;
  return { table: 'log', page: undefined, message: `every entry after index ${last}; ${where}` };
}
