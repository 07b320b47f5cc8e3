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
 * fallocate, which would leave the blocks marked unwritten anyway. The steps are small so that
 * appends to another file do not queue behind tens of megabytes. They grow while the zeros are
 * behind the offset that `dueAt` returns.
 */
export async function fillWithZeros(
  file: DiskFile,
  from: number,
  to: number,
  stepBytes: number,
  dueAt: () => number = () => 0,
): Promise<void> {
  for (let at = from; at < to; ) {
    const step = zeros(Math.min(to - at, Math.max(stepBytes, dueAt() - at)));
    await file.writeDurably(step, at);
    at += step.length;
  }
}

const zerosBytesMax = 4 * 1024 * 1024;
/** Never written to, so the system gives it no memory. */
let sharedZeros: Buffer | undefined;

/** May return fewer. */
function zeros(count: number): Buffer {
  sharedZeros ??= Buffer.alloc(zerosBytesMax);
  return sharedZeros.subarray(0, count);
}

/**
 * Preallocates the next segment as `0.tmp` or `1.tmp` while the current one fills up. Rotating then
 * costs one small write and a rename.
 */
export class SegmentPipeline {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #segmentBytes: number;
  readonly #stepBytes: number;
  readonly #stop = new AbortController();
  #next: Promise<PreparedSegment> | undefined;
  /** How much of the next segment should be filled by now. */
  #dueBytes = 0;

  constructor(disk: Disk, dir: string, segmentBytes: number, stepBytes: number) {
    this.#disk = disk;
    this.#dir = dir;
    this.#segmentBytes = segmentBytes;
    this.#stepBytes = stepBytes;
  }

  /**
   * Makes the file for `seq` while the current segment fills from one quarter to three quarters. In
   * steps of a fixed size, large appends would outrun it. A failure is reported by `take`.
   */
  prepare(seq: number, usedBytes: number): void {
    this.#dueBytes = 2 * (usedBytes - this.#segmentBytes / 4);
    if (this.#dueBytes < 0 || this.#next !== undefined) return;
    this.#next = this.#make(seq);
    this.#next.catch(() => {});
  }

  async take(seq: number): Promise<PreparedSegment> {
    this.prepare(seq, this.#segmentBytes);
    const next = this.#next as Promise<PreparedSegment>;
    this.#next = undefined;
    return await next.catch((error: unknown) => {
      // The attempt may have been long ago, and the volume may have room by now.
      if ((error as NodeJS.ErrnoException).code === 'ENOSPC') return this.#make(seq);
      throw error;
    });
  }

  /** Ends the work under way and removes its file; what cannot be removed is removed by the next open. */
  async close(): Promise<void> {
    this.#stop.abort(new Error('the log is closing'));
    const next = this.#next;
    if (next === undefined) return;
    try {
      const prepared = await next;
      await prepared.file.close();
      await this.#disk.remove(prepared.path);
    } catch {
      // The preallocation was aborted above, or failed and no longer matters.
    }
  }

  async #make(seq: number): Promise<PreparedSegment> {
    const path = `${this.#dir}/${seq % 2}.tmp`;
    const file = await this.#disk.open(path, 'create');
    try {
      await fillWithZeros(file, 0, this.#segmentBytes, this.#stepBytes, () => {
        this.#stop.signal.throwIfAborted();
        return this.#dueBytes;
      });
    } catch (error) {
      await file.close();
      await this.#disk.remove(path);
      throw error;
    }
    return { file, path };
  }
}

export type PreparedSegment = { readonly file: DiskFile; readonly path: string };

function hex16(value: number): string {
  return value.toString(16).padStart(16, '0');
}
