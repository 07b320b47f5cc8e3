import type { Log } from '../../../base/log.ts';
import { limits } from '../../config/limits.ts';
import { copyFile } from '../file-system/copy-file.ts';
import type { Disk, DiskFile } from '../file-system/disk.ts';
import type { ChunkSink, ReplayResult } from './replay.ts';
import type { Chunk } from './segment-reader.ts';

export type OpenedTail = {
  readonly replayed: ReplayResult;
  readonly file: DiskFile;
  /** True if every block of the file, up to the segment size, has been written to the disk. */
  readonly isFilled: boolean;
};

/** A sync starts after this many bytes, so that the disk works while the rest is read. */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Replays the log and prepares the last segment for appends: everything replayed is durable, and
 * zeros follow it up to the segment size.
 *
 * After a failed writeback the kernel marks pages clean, so the replayed bytes may exist only in
 * its cache, where a sync would skip them. All of them are therefore written again. This happens in
 * place if every block of the file has been on disk before, since overwriting bytes with themselves
 * is crash-safe. A block whose first write failed may accept later writes and still be empty after
 * a remount, so any other file is atomically replaced with a copy.
 *
 * The usual start writes each chunk back as it is read. If that fails, or the file turns out to
 * need replacing, the log is replayed once more and kept in memory.
 */
export async function openTail(
  disk: Disk,
  dir: string,
  name: string,
  replay: (sink: ChunkSink) => Promise<ReplayResult>,
  segmentBytes: number,
  log: Log,
): Promise<OpenedTail> {
  const path = `${dir}/${name}`;
  const usual = await maybeRewriteAsRead(disk, path, replay, segmentBytes);
  if (usual !== undefined) return usual;
  const chunks: Chunk[] = [];
  const replayed = await replay({ keeps: true, take: async (chunk) => void chunks.push(chunk) });
  const { offset, end } = replayed;
  if (canStay(replayed, segmentBytes)) {
    return { replayed, file: await writeInPlace(disk, path, chunks), isFilled: true };
  }
  if (end.torn !== undefined) await keepCopy(disk, dir, `${name}.broken`, path);
  let file: DiskFile;
  try {
    file = await replace(disk, path, [...chunks, ...zerosBetween(offset, segmentBytes)]);
  } catch (error) {
    // A member must start even on a full disk, so that space can be freed through it.
    if (!isWhole(replayed) || !isFull(error)) throw error;
    return { replayed, file: await writeInPlace(disk, path, chunks), isFilled: false };
  }
  if (end.torn !== undefined) {
    const copy = `${path}.broken`;
    log.warn('repaired the torn end of the WAL', { path, offset, reason: end.torn, copy });
  }
  return { replayed, file, isFilled: true };
}

function isWhole({ end }: ReplayResult): boolean {
  return end.torn === undefined && end.isEmptyBehind;
}

function canStay(replayed: ReplayResult, segmentBytes: number): boolean {
  const { filledBytes } = replayed.end;
  const madeBytes = filledBytes === limits.walFormerSegmentBytes ? filledBytes : segmentBytes;
  // A file of any other size has grown with its writes, and the last write may have failed.
  return filledBytes === madeBytes && isWhole(replayed);
}

async function maybeRewriteAsRead(
  disk: Disk,
  path: string,
  replay: (sink: ChunkSink) => Promise<ReplayResult>,
  segmentBytes: number,
): Promise<OpenedTail | undefined> {
  const file = await disk.open(path, 'write');
  const rewriter = new Rewriter(file);
  let opened: OpenedTail | undefined;
  try {
    const replayed = await replay(rewriter);
    if (canStay(replayed, segmentBytes) && (await rewriter.finish())) {
      opened = { replayed, file, isFilled: true };
    }
    return opened;
  } finally {
    await rewriter.syncing;
    if (opened === undefined) await file.close();
  }
}

/** Writes chunks back to where they were read. A failure is not thrown; `finish` reports it. */
class Rewriter implements ChunkSink {
  readonly keeps = false;
  syncing: Promise<void> | undefined;
  readonly #file: DiskFile;
  #unsyncedBytes = 0;
  #hasFailed = false;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  async take({ at, bytes }: Chunk): Promise<void> {
    if (this.#hasFailed) return;
    await this.#noting(this.#file.write(bytes, at));
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes < UNSYNCED_BYTES_MAX || this.syncing !== undefined) return;
    this.#unsyncedBytes = 0;
    this.syncing = this.#noting(this.#file.sync()).then(() => {
      this.syncing = undefined;
    });
  }

  /** Resolves with true if all chunks are durable. */
  async finish(): Promise<boolean> {
    await this.syncing;
    await this.#noting(this.#file.sync());
    return !this.#hasFailed;
  }

  #noting(work: Promise<void>): Promise<void> {
    return work.catch(() => {
      this.#hasFailed = true;
    });
  }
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
async function replace(disk: Disk, path: string, chunks: readonly Chunk[]): Promise<DiskFile> {
  const temporary = `${path}.tmp`;
  const file = await disk.open(temporary, 'create');
  try {
    await writeAndSync(file, chunks);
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
 * Keeps a copy of the segment before its torn end is cut off, as etcd does. After a crash between
 * the two steps, the next start repeats both.
 */
async function keepCopy(disk: Disk, dir: string, name: string, from: string): Promise<void> {
  await copyFile(disk, from, `${dir}/${name}`);
  await disk.syncDir(dir);
}

function isFull(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === 'ENOSPC' || code === 'EDQUOT';
}
