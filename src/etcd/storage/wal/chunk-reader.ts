import { assert } from '../../../base/assert.ts';
import type { DiskFile } from '../file-system/disk.ts';

const READ_BYTES = 1024 * 1024;
/** Room in front of each read, for the start of a record that did not fit the previous chunk. */
const HEAD_BYTES = 128 * 1024;

/** Reads each byte of a file once, in order. The next read runs while the caller uses a chunk. */
export class ChunkReader {
  readonly #file: DiskFile;
  readonly #fileBytes: number;
  /** Where the next read starts. */
  #position = 0;
  #ahead: Promise<Buffer> | undefined;
  /** `#current` holds the chunk in use. Nothing refers to `#spare`, so a read may reuse it. */
  #current: ArrayBufferLike | undefined;
  #spare: ArrayBufferLike | undefined;

  constructor(file: DiskFile, fileBytes: number) {
    this.#file = file;
    this.#fileBytes = fileBytes;
  }

  /**
   * Returns `rest`, which is the end of the previous chunk, followed by the file's next bytes. The
   * result has at least `bytesMin` bytes. With `isDoneWith`, the call after this one may overwrite
   * the previous chunk.
   */
  async next(rest: Buffer, bytesMin: number, isDoneWith: boolean): Promise<Buffer> {
    const read = await (this.#ahead ?? this.#readNext());
    const bytes = rest.length + read.length;
    let chunk: Buffer;
    if (rest.length <= HEAD_BYTES && bytes >= bytesMin) {
      chunk = Buffer.from(read.buffer, HEAD_BYTES - rest.length, bytes);
      chunk.set(rest);
    } else {
      chunk = Buffer.concat([rest, read], Math.max(bytes, bytesMin));
      this.#spare = read.buffer;
      await this.#readInto(chunk.subarray(bytes));
    }
    // `#readNext` takes `#spare` synchronously, so `#spare` can be replaced below.
    this.#ahead = this.#readNext();
    this.#ahead.catch(() => {}); // The next call reports it.
    this.#spare = isDoneWith ? this.#current : undefined;
    this.#current = chunk.buffer === read.buffer ? read.buffer : undefined;
    return chunk;
  }

  /** Waits for the running read, whose result is not needed. */
  async finish(): Promise<void> {
    await Promise.allSettled([this.#ahead]);
  }

  async #readNext(): Promise<Buffer> {
    const bytes = Math.min(READ_BYTES, this.#fileBytes - this.#position);
    const memory = this.#spare ?? Buffer.allocUnsafeSlow(HEAD_BYTES + bytes).buffer;
    const read = Buffer.from(memory, HEAD_BYTES, bytes);
    await this.#readInto(read);
    return read;
  }

  async #readInto(into: Buffer): Promise<void> {
    const position = this.#position;
    this.#position += into.length;
    const count = await this.#file.read(into, position);
    assert(count === into.length, 'a WAL segment shrank while it was being read');
  }
}
