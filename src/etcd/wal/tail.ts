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
 * Prepares the last segment for appends: everything replayed is durable, and zeros follow it up to
 * the segment size.
 *
 * After a failed writeback the kernel marks pages clean, so the replayed bytes may exist only in
 * its cache, where a sync would skip them. All of them are therefore written again. This happens in
 * place if every block of the file has been on disk before, since overwriting bytes with themselves
 * is crash-safe. A block whose first write failed may accept later writes and still be empty after
 * a remount, so any other file is atomically replaced with a new one.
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
    // A member must start even on a full disk, so that space can be freed through it.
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
    // The first sync may report an earlier process's failed write, so retry once.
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

/** Replaces the segment by renaming a copy over it. The next open removes an unfinished copy. */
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

/**
 * Copies the file before its torn end is cut off, as etcd does. A crash in between repeats both.
 */
async function keepCopy(disk: Disk, dir: string, name: string, from: string): Promise<void> {
  await copyFile(disk, from, `${dir}/${name}`);
  await disk.syncDir(dir);
}

function isFull(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === 'ENOSPC' || code === 'EDQUOT';
}
