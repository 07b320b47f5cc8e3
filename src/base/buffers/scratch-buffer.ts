import { copyBytes } from '../cursor.ts';

/** Views up to this length are cached, because creating a view costs more than filling it. */
const viewBytesMax = 512;
/** A larger buffer is given up as soon as a smaller one will do. */
const keptBytesMax = 2 * 1024 * 1024;

/** A reusable buffer. Each view of it is valid only until the next is requested. */
export class ScratchBuffer {
  bytes = new Uint8Array(0);
  /** Cached, because reading an array's `buffer` is a call into the runtime. */
  #memory = this.bytes.buffer;
  readonly #views = Array.from<Uint8Array | undefined>({ length: viewBytesMax + 1 });

  /** Makes `bytes` at least this long. Its contents may be lost. */
  reserve(bytesMin: number): void {
    const { length } = this.bytes;
    if (length >= bytesMin && (length <= keptBytesMax || bytesMin > keptBytesMax)) return;
    this.#memory = new ArrayBuffer(2 ** Math.ceil(Math.log2(bytesMin)));
    this.bytes = new Uint8Array(this.#memory);
    this.#views.fill(undefined);
  }

  /** A view of the first bytes. */
  upTo(end: number): Uint8Array {
    if (end > viewBytesMax) return Buffer.from(this.#memory, 0, end);
    return (this.#views[end] ??= Buffer.from(this.#memory, 0, end));
  }

  copyOf(source: Uint8Array, start: number, end: number): Uint8Array {
    this.reserve(end - start);
    copyBytes(source, start, end, this.bytes, 0);
    return this.upTo(end - start);
  }
}
