/** Shorter chunks are not deduplicated: each response is charged for them in full. */
const chunkBytesMin = 4 * 1024;

/**
 * Finds the bytes that several unsent responses share, such as cached blocks of a list or the
 * events of many watchers: all views of a buffer together take no more memory than the buffer.
 */
export class SharedBytes {
  /** The sum of the responses' sizes, minus the memory that they really take. */
  repeatedBytes = 0;
  readonly #viewedBytes = new Map<ArrayBufferLike, number>();

  /** Whether another response keeps the chunk in memory anyway. */
  has(chunk: Uint8Array): boolean {
    return chunk.length >= chunkBytesMin && this.#viewedBytes.has(chunk.buffer);
  }

  /**
   * Counts `bytes` of the chunk as waiting to be sent. Pass a negative number for bytes that have
   * been sent or dropped.
   */
  add(chunk: Uint8Array, bytes: number): void {
    if (chunk.length < chunkBytesMin) return;
    const { buffer } = chunk;
    const before = this.#viewedBytes.get(buffer) ?? 0;
    const after = before + bytes;
    if (after === 0) this.#viewedBytes.delete(buffer);
    else this.#viewedBytes.set(buffer, after);
    const { byteLength } = buffer;
    this.repeatedBytes += Math.max(after, byteLength) - Math.max(before, byteLength);
  }
}
