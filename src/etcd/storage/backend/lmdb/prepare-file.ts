import { fchmodSync, fstatSync, readSync } from 'node:fs';
import { assert } from '../../../../base/assert.ts';
import { equalBytes } from '../../../../base/bytes.ts';
import type { Log } from '../../../../base/log.ts';
import { exitError } from '../../../../base/reports/exit-reason.ts';
import type { Disk, DiskFile, FileIdentity } from '../../file-system/disk.ts';
import {
  type Checkpoint,
  pageCountOf,
  readCheckpoint,
  writeCheckpoint,
} from './checkpoint-file.ts';

export const dataName = 'state.lmdb';
export const checkpointName = 'checkpoint';
/** Fixed, so that a data directory can move between machines with different page sizes. */
export const pageBytes = 4096;
export const metaBytes = 2 * pageBytes;
/**
 * A start reads and rewrites this much of the file's end. It is the size of a block device's
 * largest request.
 */
export const rewrittenBytes = 4 * 1024 * 1024;

export type StoreFile = {
  readonly dir: string;
  readonly disk: Disk;
  readonly log: Log;
};

/**
 * Rolls the lmdb file back to its last checkpoint (the last state that was synced) and returns the
 * checkpoint, or undefined for an empty store. Only the checkpoint's pages are known to be on disk.
 * Later pages may exist only in the page cache: after a failed write the kernel marks a page clean,
 * and no later sync reports it. The log is replayed to restore them.
 */
export async function prepareFile({ dir, disk, log }: StoreFile): Promise<Checkpoint | undefined> {
  await disk.makeDir(dir);
  const path = `${dir}/${dataName}`;
  const checkpoint = await readCheckpoint(disk, `${dir}/${checkpointName}`);
  const hasData = await disk.exists(path);
  if (checkpoint === undefined && hasData) {
    throw new Error(
      `${dir} has a ${dataName} but no ${checkpointName} file: bring it back, or make a copy ` +
        'with `etcd-ts db surgery rebuild-derived`',
    );
  }
  if (checkpoint?.metaPages === undefined) {
    // Never checkpointed: the log still has everything, so an empty store loses nothing.
    await disk.remove(path);
    await writeCheckpoint(disk, dir, checkpointName, { isWhole: true, metaPages: undefined });
    return undefined;
  }
  if (!hasData) throw new Error(`${dir} has a ${checkpointName} file but no ${dataName}`);
  const file = await disk.open(path, 'write');
  let dataFile: FileIdentity | undefined;
  try {
    dataFile = await file.identity?.();
    await returnTo(checkpoint, file, checkpoint.metaPages, log.child('store'));
  } finally {
    await file.close();
  }
  // Make the checkpoint's name durable. Otherwise a power loss could bring back an older
  // checkpoint, whose pages are reused from the first commit on.
  await writeCheckpoint(disk, dir, checkpointName, checkpoint, dataFile);
  return checkpoint;
}

/**
 * Safe to repeat after a crash: the checkpoint's pages keep their bytes, and its meta pages are
 * stored in a separate file.
 */
async function returnTo(
  checkpoint: Checkpoint,
  file: DiskFile,
  metaPages: Uint8Array,
  log: Log,
): Promise<void> {
  const sizeBytes = pageCountOf(metaPages) * pageBytes;
  const foundBytes = await file.size();
  if (foundBytes < sizeBytes && checkpoint.isWhole) {
    throw exitError(
      'DamagedData',
      `${dataName} has ${foundBytes} bytes, its checkpoint needs ${sizeBytes}: the file is truncated; ` +
        'bring it back, or remove this member from the cluster and add it again',
    );
  }
  // Pages past the checkpoint may look written in the cache but be unallocated on disk
  // (file-gaps.ts). Truncating makes the next write allocate them.
  if (foundBytes !== sizeBytes) await file.truncate(sizeBytes);
  const found = new Uint8Array(metaBytes);
  await file.read(found, 0);
  if (!equalBytes(found, metaPages)) {
    log.info('the store goes back to its last checkpoint; the WAL is replayed from there', {
      pages: sizeBytes / pageBytes,
    });
    await file.write(metaPages, 0);
  }
  await writeEndAgain(file, sizeBytes);
  if (!checkpoint.isWhole) return await file.sync();
  try {
    await file.sync();
  } catch (error) {
    // The kernel reports a failed write at the next sync, even to another process. The failure can
    // concern only pages that the checkpoint does not use. So consume the error here, instead of
    // letting it fail the first checkpoint.
    log.warn('the disk reported a failed write from before this start', { error });
    await writeEndAgain(file, sizeBytes);
    // A second failure means the disk is still failing, and aborts the start.
    await file.sync();
  }
}

/**
 * Rewrites the end of the file from the page cache. Linux loop devices acknowledge a partial write
 * when their storage runs out, which affects the last write that extended the file.
 */
async function writeEndAgain(file: DiskFile, sizeBytes: number): Promise<void> {
  const from = Math.max(metaBytes, sizeBytes - rewrittenBytes);
  const end = new Uint8Array(sizeBytes - from);
  const count = await file.read(end, from);
  await file.write(end.subarray(0, count), from);
}

export function readMetaPages(fd: number): Buffer {
  const pages = Buffer.alloc(metaBytes);
  const count = readSync(fd, pages, 0, metaBytes, 0);
  assert(count === metaBytes, `lmdb file has only ${count} bytes of meta pages`);
  return pages;
}

/**
 * The mode of all of a member's files. The npm package `lmdb` makes its files world-readable by
 * default.
 */
export const fileMode = 0o600;

/**
 * Removes group and other permissions from a file created by an earlier version. If that fails
 * (another user owns the file), the member logs a warning and continues.
 */
export function restrictToOwner(fd: number, path: string, log: Log): void {
  const mode = fstatSync(fd).mode & 0o777;
  if ((mode & ~fileMode) === 0) return;
  const fields = { path, mode: `0${mode.toString(8)}` };
  try {
    fchmodSync(fd, fileMode);
    log.info('others could read the store; from now on only its owner can', fields);
  } catch (error) {
    log.warn('others can read the store, and its mode cannot be changed', { ...fields, error });
  }
}
