import {
  borrowBuffer,
  lendUntil,
  lentBufferBytes,
  returnBuffer,
} from '../../../base/buffers/lent-buffers.ts';
import { EntryWriter } from './entry-run.ts';

const noBuffer = Buffer.alloc(0);
/** A larger entry gets its own buffer, so that a pooled buffer is at least three quarters full. */
const entryBytesMax = lentBufferBytes / 4;

export type BufferSource = { take(): Buffer; give(buffer: Buffer): void };
const sharedPool: BufferSource = { take: borrowBuffer, give: returnBuffer };

/**
 * Writes the encoded KeyValues of a Range response straight into the response's chunks, if the list
 * cache does not take them.
 */
export class PooledEntryWriter extends EntryWriter {
  readonly #chunks: Uint8Array[];
  readonly #pool: BufferSource;
  #buffer: Buffer = noBuffer;
  /** The entries in the buffer that are in no chunk yet. */
  #start = 0;
  #end = 0;
  /** The positions of the buffer's chunks in the response. */
  #positions: number[] = [];

  constructor(chunks: Uint8Array[], pool: BufferSource = sharedPool) {
    super();
    this.#pool = pool;
    this.#chunks = chunks;
  }

  /** Ends a chunk. Call it before the response gets a chunk from elsewhere. */
  cut(): void {
    if (this.#end === this.#start) return;
    this.#positions.push(this.#chunks.length);
    this.#chunks.push(this.#buffer.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }

  /** Hands the buffer to the response, or copies out of it if that would waste most of it. */
  finish(): void {
    this.cut();
    const chunks = this.#chunks;
    const last = this.#positions.at(-1);
    if (last === undefined) return;
    if (2 * this.#end >= lentBufferBytes) {
      lendUntil(chunks[last] as Uint8Array, this.#buffer);
    } else {
      for (const at of this.#positions) chunks[at] = Buffer.from(chunks[at] as Uint8Array);
      this.#pool.give(this.#buffer);
    }
    this.#buffer = noBuffer;
    this.#positions = [];
    this.#start = 0;
    this.#end = 0;
  }

  protected reserve(entryBytes: number): number {
    if (entryBytes > entryBytesMax) {
      this.cut();
      this.target = Buffer.allocUnsafeSlow(entryBytes);
      this.#chunks.push(this.target);
      return 0;
    }
    if (this.#end + entryBytes > this.#buffer.length) {
      this.finish();
      this.#buffer = this.#pool.take();
    }
    this.target = this.#buffer;
    this.#end += entryBytes;
    return this.#end - entryBytes;
  }
}
