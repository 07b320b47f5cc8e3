import { systemClock } from '../../base/clock.ts';
import type { Upload } from './object-service.ts';

const mebibyte = 1024 * 1024;
const partBytesMin = 8 * mebibyte;
/** S3 allows 10,000 parts per upload, and Azure 50,000. */
const partsMax = 9_000;
/** How long a failed upload waits for the part that is being sent. */
const lastPartMs = 20_000;

export function partBytesFor(fileBytes: number): number {
  return Math.max(partBytesMin, Math.ceil(fileBytes / partsMax / mebibyte) * mebibyte);
}

/** Feeds an upload. Two parts are in memory at a time: one being sent, one being filled. */
export class PartSender {
  readonly upload: Upload;
  readonly #failed = new AbortController();
  #onItsWay: Promise<void> = Promise.resolve();

  constructor(upload: Upload) {
    this.upload = upload;
  }

  /** Waits for the previous part, and starts to send this one. */
  async add(part: Uint8Array, stop: AbortSignal): Promise<void> {
    await this.#onItsWay;
    this.#onItsWay = this.upload.send(part, AbortSignal.any([stop, this.#failed.signal]));
    this.#onItsWay.catch(() => {}); // The error surfaces where the part is awaited.
  }

  async flush(): Promise<void> {
    await this.#onItsWay;
  }

  /**
   * Discards the upload. If that fails, a later `backup save` or the cloud itself removes the
   * parts.
   */
  async abort(): Promise<void> {
    // A part that the server finishes after the abort would stay stored, so wait a while for it.
    const late = systemClock.after(lastPartMs, this.#failed.signal);
    await Promise.race([this.#onItsWay, late]).catch(() => {});
    this.#failed.abort();
    await this.upload.abort().catch(() => {});
  }
}

/** Regroups chunks into upload parts of equal size; only the last may be smaller. */
export async function* inParts(
  chunks: AsyncIterable<Uint8Array>,
  partBytes: number,
): AsyncGenerator<Uint8Array> {
  let part = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const taken = chunk.subarray(at, at + partBytes - filled);
      part.set(taken, filled);
      filled += taken.length;
      at += taken.length;
      if (filled < partBytes) continue;
      yield part;
      part = Buffer.allocUnsafe(partBytes); // The previous part is still being sent.
      filled = 0;
    }
  }
  if (filled > 0) yield part.subarray(0, filled);
}
