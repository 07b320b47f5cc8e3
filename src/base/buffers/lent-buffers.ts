/**
 * Buffers that long responses borrow until they are sent. New ones would outlive the young
 * generation, and V8 would run a full collection for every few dozen megabytes of them.
 *
 * Returning a buffer is optional: one that is not returned is ordinary garbage.
 */

import { memoryShare } from '../system/memory-share.ts';
import { FreeBuffers } from './free-buffers.ts';

export const lentBufferBytes = 128 * 1024;
/** As much as V8 lets dead buffers accumulate. */
const freeBytesMax = 64 * 1024 * 1024;

/** Weak, so that a full collection frees the buffers once the lists have stopped. */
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

/** Declares that only one response uses `buffer`, and that `chunk` is its last view of it. */
export function lendUntil(chunk: Uint8Array, buffer: Buffer): void {
  lastChunks.set(chunk, buffer);
}

/** Cuts a chunk of a response in two. If it ended a loan, its second part does now. */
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

/** Call it when nothing will read this chunk of a response again, nor any chunk before it. */
export function consumed(chunk: Uint8Array): void {
  const buffer = lastChunks.get(chunk);
  if (buffer === undefined) return;
  lastChunks.delete(chunk);
  returnBuffer(buffer);
}
