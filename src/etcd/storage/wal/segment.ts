import type { Disk, DiskFile } from '../file-system/disk.ts';

/**
 * A segment's name says its place in the sequence and the first entry index it may hold:
 * `<seq>-<first index>.wal`, both as 16 hexadecimal digits.
 */
export type Segment = { readonly name: string; readonly seq: number; readonly firstIndex: number };

const namePattern = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

export function segmentOf(seq: number, firstIndex: number): Segment {
  return { name: `${hex16(seq)}-${hex16(firstIndex)}.wal`, seq, firstIndex };
}

/** The segments among a folder's file names, in sequence. Other names are ignored. */
export function segmentsAmong(names: readonly string[]): Segment[] {
  const segments: Segment[] = [];
  for (const name of names) {
    const match = namePattern.exec(name);
    if (match === null) continue;
    const [seq, firstIndex] = [Number(`0x${match[1]}`), Number(`0x${match[2]}`)];
    segments.push({ name, seq, firstIndex });
  }
  return segments.sort((a, b) => a.seq - b.seq);
}

/** True for an unfinished file, left by a crash during a segment rotation or replacement. */
export function isTemporary(name: string): boolean {
  return name.endsWith('.tmp');
}

/**
 * Durably fills [from, to) with zeros. Syncing an overwrite changes no metadata and costs about a
 * tenth of syncing a growing file, and the space is guaranteed when an append needs it. Node has no
 * fallocate, which would leave the blocks marked unwritten anyway.
 */
export async function fillWithZeros(file: DiskFile, from: number, to: number): Promise<void> {
  sharedZeros ??= Buffer.alloc(zerosBytesMax);
  for (let at = from; at < to; at += zerosBytesMax) {
    await file.writeDurably(sharedZeros.subarray(0, to - at), at);
  }
}

const zerosBytesMax = 4 * 1024 * 1024;
/** This buffer is never written to, so the kernel gives it no physical memory. */
let sharedZeros: Buffer | undefined;

export type PreparedSegment = {
  readonly file: DiskFile;
  readonly path: string;
  /** The file's size. The file holds only zeros. */
  readonly filledBytes: number;
};

/**
 * Preallocates the next segment as `0.tmp` or `1.tmp` while the current one fills up. Rotating then
 * costs one small write and a rename.
 */
export class SegmentPipeline {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #segmentBytes: number;
  readonly #stepBytes: number;
  /** Resolves to the next segment's file when the latest step of zeros has been written. */
  #next: Promise<PreparedSegment> | undefined;
  /** Undefined while a step runs, and after one has failed. */
  #filledBytes: number | undefined = 0;

  constructor(disk: Disk, dir: string, segmentBytes: number, stepBytes: number) {
    this.#disk = disk;
    this.#dir = dir;
    this.#segmentBytes = segmentBytes;
    this.#stepBytes = stepBytes;
  }

  /**
   * Starts to write one step of zeros, if the file for segment `seq` has fewer than `dueBytes`. The
   * WAL calls this after each of its writes, so its next write waits behind one step at most. A
   * step exceeds `stepBytes` only if more zeros than that are overdue. `take` reports a failure.
   */
  prepare(seq: number, dueBytes: number): void {
    const filled = this.#filledBytes;
    if (filled === undefined) return;
    const missingBytes = Math.min(dueBytes, this.#segmentBytes) - filled;
    if (missingBytes <= 0) return;
    const stepBytes = Math.max(this.#stepBytes, Math.min(missingBytes, zerosBytesMax));
    this.#filledBytes = undefined;
    const next = this.#fill(this.#next ?? this.#create(seq), filled + stepBytes);
    this.#next = next;
    next.then(
      ({ filledBytes }) => {
        if (this.#next === next) this.#filledBytes = filledBytes;
      },
      () => {},
    );
  }

  /** Hands over the next segment's file, filled with zeros up to `dueBytes` or the segment size. */
  async take(seq: number, dueBytes: number): Promise<PreparedSegment> {
    const begun = this.#next?.catch((error: unknown) => {
      // The failed preallocation may have been long ago, and the volume may have room by now.
      if ((error as NodeJS.ErrnoException).code === 'ENOSPC') return this.#create(seq);
      throw error;
    });
    [this.#next, this.#filledBytes] = [undefined, 0];
    return await this.#fill(begun ?? this.#create(seq), dueBytes);
  }

  /** Removes the unused file. If that fails, the next `Wal.open` removes the file. */
  async close(): Promise<void> {
    try {
      if (this.#next !== undefined) await this.#discard(await this.#next);
    } catch {
      // The preallocation has failed, which no longer matters.
    }
  }

  async #create(seq: number): Promise<PreparedSegment> {
    const path = `${this.#dir}/${seq % 2}.tmp`;
    return { file: await this.#disk.open(path, 'create'), path, filledBytes: 0 };
  }

  async #fill(begun: Promise<PreparedSegment>, toBytes: number): Promise<PreparedSegment> {
    const segment = await begun;
    const filledBytes = Math.max(segment.filledBytes, Math.min(toBytes, this.#segmentBytes));
    try {
      await fillWithZeros(segment.file, segment.filledBytes, filledBytes);
    } catch (error) {
      await this.#discard(segment);
      throw error;
    }
    return { ...segment, filledBytes };
  }

  async #discard({ file, path }: PreparedSegment): Promise<void> {
    await file.close();
    await this.#disk.remove(path);
  }
}

function hex16(value: number): string {
  return value.toString(16).padStart(16, '0');
}
