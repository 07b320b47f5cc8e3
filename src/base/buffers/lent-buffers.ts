/**
 * Buffers that long responses borrow until they are sent. Newly allocated buffers would outlive
 * V8's young generation, and V8 would run a full collection for every few dozen megabytes of them.
 *
 * Returning a buffer is optional. A buffer that is not returned is ordinary garbage.
 */

import { memoryShare } from '../system/memory-share.ts';
import { FreeBuffers } from './free-buffers.ts';

export const lentBufferBytes = 128 * 1024;
/**
 * The limit of the pool. Without a pool, V8 would let about as many bytes of dead buffers pile up.
 */
const freeBytesMax = 64 * 1024 * 1024;

/**
 * The reference is weak, so that a full collection frees the pool once long responses have stopped.
 */
let free: WeakRef<FreeBuffers> | undefined;
const lastChunks = new WeakMap<Uint8Array, Buffer>();

function freeBuffers(): FreeBuffers {
  let buffers = free?.deref();
  if (buffers === undefined) {
    const countMax = memoryShare(freeBytesMax, 1 / 32) / lentBufferBytes;
    buffers = new FreeBuffers(lentBufferBytes, countMax);
    free = new WeakRef(buffers);
  }
  return buffers;
}

/** The contents are arbitrary. */
export function borrowBuffer(): Buffer {
  return freeBuffers().take();
}

export function returnBuffer(buffer: Buffer): void {
  freeBuffers().give(buffer);
}

/**
 * Declares that only one response uses `buffer`, and that `chunk` is the response's last view of
 * the buffer. `consumed(chunk)` then returns the buffer to the pool.
 */
export function lendUntil(chunk: Uint8Array, buffer: Buffer): void {
  lastChunks.set(chunk, buffer);
}

/**
 * Cuts a chunk of a response in two. If the chunk was the last view of a lent buffer, its second
 * part becomes that last view.
 */
export function cutChunk(chunk: Uint8Array, at: number): [Uint8Array, Uint8Array] {
  const rest = chunk.subarray(at);
  const buffer = lastChunks.get(chunk);
  if (buffer !== undefined) lastChunks.set(rest, buffer);
  lastChunks.delete(chunk);
  return [chunk.subarray(0, at), rest];
}

export function endsLoan(chunk: Uint8Array): boolean {
  return lastChunks.has(chunk);
}

/** Call this when nothing will read this chunk of a response again, or any chunk before it. */
export function consumed(chunk: Uint8Array): void {
  const buffer = lastChunks.get(chunk);
  if (buffer === undefined) return;
  lastChunks.delete(chunk);
  returnBuffer(buffer);
}
