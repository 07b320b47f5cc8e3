import type { Log } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import { copyFile } from '../io/copy-file.ts';
import type { Disk, DiskFile } from '../io/disk.ts';
import type { Replayed } from './replay.ts';
import type { Chunk } from './segment-reader.ts';

export type OpenedTail = {
  readonly file: DiskFile;
  /** Every block up to the size of a segment has been on the disk. */
  readonly isFilled: boolean;
};

/**
 * Makes the last segment one to go on in: what replay believed is on the disk, and behind it are
 * zeros up to the size of a segment, whatever stood there.
 *
 * After a failed writeback the kernel calls pages clean, so what was read may be in its cache
 * alone, and a sync would not bring it to the disk: all of it is written again. In place where
 * every block of the file has been on the disk before: the same bytes over the same bytes cannot
 * harm, wherever a crash ends it. A block whose very first write failed may take later ones and
 * still be empty at the next mount, so any other file is replaced by a new one, which a crash
 * leaves whole or not at all.
 */
export async function openTail(
  disk: Disk,
  dir: string,
  name: string,
  replayed: Replayed,
  segmentBytes: number,
  log: Log,
): Promise<OpenedTail> {
  const { offset, end } = replayed;
  const path = `${dir}/${name}`;
  const isWhole = end.torn === undefined && end.isEmptyBehind;
  // The last write may have gone beyond the size that the file was filled to.
  const isFilled = offset <= segmentBytes && segmentBytes <= end.filledBytes;
  if (isWhole && isFilled) return { file: await writeInPlace(disk, path, end.chunks), isFilled };
  if (end.torn !== undefined) await keepCopy(disk, dir, `${name}.broken`, path);
  let file: DiskFile;
  try {
    file = await replace(disk, path, replayed, segmentBytes);
  } catch (error) {
    // A member on a full disk must come up, so that room can be made.
    if (!isWhole || !isFull(error)) throw error;
    return { file: await writeInPlace(disk, path, end.chunks), isFilled: false };
  }
  if (end.torn !== undefined) {
    const copy = `${path}.broken`;
    log.warn('repaired the torn end of the WAL', { path, offset, reason: end.torn, copy });
  }
  return { file, isFilled: true };
}

async function writeInPlace(disk: Disk, path: string, chunks: readonly Chunk[]): Promise<DiskFile> {
  const file = await disk.open(path, 'write');
  try {
    // The first sync may tell of what an earlier process wrote, which is written here once more.
    await writeAndSync(file, chunks).catch(() => writeAndSync(file, chunks));
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function writeAndSync(file: DiskFile, chunks: readonly Chunk[]): Promise<void> {
  for (const { at, bytes } of chunks) await file.write(bytes, at);
  await file.sync();
}

/** Until the rename the old file counts; the next open removes what a crash leaves of the new one. */
async function replace(
  disk: Disk,
  path: string,
  { offset, end }: Replayed,
  segmentBytes: number,
): Promise<DiskFile> {
  const temporary = `${path}.tmp`;
  const file = await disk.open(temporary, 'create');
  try {
    await writeAndSync(file, [...end.chunks, ...zerosBetween(offset, segmentBytes)]);
    await disk.rename(temporary, path);
    return file;
  } catch (error) {
    await file.close();
    await disk.remove(temporary);
    throw error;
  }
}

function* zerosBetween(from: number, to: number): Generator<Chunk> {
  const zeros = Buffer.alloc(Math.max(0, Math.min(limits.walFillStepBytes, to - from)));
  for (let at = from; at < to; at += zeros.length) {
    yield { at, bytes: zeros.subarray(0, Math.min(zeros.length, to - at)) };
  }
}

/** As etcd does: the whole file, before its torn end is cut off. A crash in between repeats both. */
async function keepCopy(disk: Disk, dir: string, name: string, from: string): Promise<void> {
  await copyFile(disk, from, `${dir}/${name}`);
  await disk.syncDir(dir);
}

function isFull(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === 'ENOSPC' || code === 'EDQUOT';
}
