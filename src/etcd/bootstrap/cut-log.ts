/**
 * Cuts a member's WAL at its first hole, which is a missing or damaged record that has further
 * records after it. A disk that lies about syncs can leave such a hole.
 */
import { rm, truncate } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { LogHole } from '../../base/reports/exit-reason.ts';
import { causesOf } from '../../base/text/error-text.ts';
import type { Applied } from '../state/apply/applied-index.ts';
import { DbRefusal } from '../storage/data-dir/refusal.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { WalCorruptError } from '../storage/wal/replay.ts';
import { segmentsAmong } from '../storage/wal/segment.ts';
import { Wal } from '../storage/wal/wal.ts';
import { readTail } from './conversion/replay-log.ts';

/**
 * Returns a description of what is lost, or undefined if there is no hole. The caller must have a
 * copy of the log. Only the part that a start would read is checked, which begins at the store's
 * applied index. The records after a hole may be intact, but applying them would skip writes. A
 * crash during the cut leaves the same hole, so the cut can be repeated.
 */
export async function cutLog(wal: string, applied: Applied): Promise<string | undefined> {
  const read = () => readTail(wal, applied, nodeDisk);
  const hole = await read().then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof WalCorruptError) return error;
      throw error;
    },
  );
  if (hole === undefined) return undefined;
  const names = segmentsAmong(await nodeDisk.list(wal)).map(({ name }) => name);
  const at = names.indexOf(basename(hole.path));
  // A segment that has lost its first record has no header, so the whole segment is removed.
  const gone = names.slice(hole.offset === 0 ? at : at + 1);
  for (const name of gone.reverse()) await rm(join(wal, name));
  await nodeDisk.syncDir(wal);
  if (hole.offset > 0) await truncate(hole.path, hole.offset);
  const { entries } = await read().catch((cause: unknown) => {
    throw new DbRefusal('no usable log is left before the hole: restore a backup', { cause });
  });
  const last = entries.at(-1)?.index ?? applied.index;
  return `every entry after index ${last}; the hole is in ${names[at]} at offset ${hole.offset}`;
}

/**
 * If a start failed because of a hole in the log, adds to the error the position up to which
 * `cutLog` would keep the log. From that position the operator knows how much data this member
 * would keep if a lost quorum were recovered from it.
 */
export async function withLogHole(
  error: unknown,
  { dir, disk }: { readonly dir: { readonly wal: string }; readonly disk: Disk },
  applied: Applied,
  { currentRevision: revision }: { readonly currentRevision: number },
): Promise<unknown> {
  const hole = causesOf(error).find((one) => one instanceof WalCorruptError);
  if (hole === undefined) return error;
  // The start may have met the hole while it read only the WAL's snapshot records. That error names
  // no last good entry, so the log is read again.
  const again = await Wal.read(dir.wal, applied, disk).catch((second: unknown) => second);
  // If the hole is in a segment before the applied index, a cut keeps only what the store has.
  const isReached = again instanceof WalCorruptError && again.path === hole.path;
  const { term, index } = (isReached && again.lastGood) || applied;
  const logHole: LogHole = { term, index, appliedIndex: applied.index, revision };
  return Object.assign(error as Error, { logHole });
}
