import type { Duplex } from 'node:stream';
import { FreeBuffers } from '../../../base/buffers/free-buffers.ts';
import { consumed, endsLoan } from '../../../base/buffers/lent-buffers.ts';
import { limits } from '../../config/limits.ts';

/*
 * A connection's output of one event-loop turn is collected in blocks and sent in one write. Long
 * content is not copied: it is referenced between parts of blocks.
 *
 *   block │ part of a block │ content │ part │ content │ … part being filled … room
 */

const BLOCK_BYTES = 64 * 1024;
const noBlock = Buffer.alloc(0);

/** A pool of output blocks, shared by all connections of the server. */
export class OutputBlocks {
  readonly #free = new FreeBuffers(BLOCK_BYTES, limits.http2FreeBlocks.max);

  get freeCount(): number {
    return this.#free.count;
  }

  take(bytes: number): Buffer {
    return bytes > BLOCK_BYTES ? Buffer.allocUnsafeSlow(bytes) : this.#free.take();
  }

  give(block: Buffer): void {
    this.#free.give(block);
  }

  /** Releases the blocks that were unused since the last call, except for a small reserve. */
  trim(spare?: number): void {
    this.#free.trim(limits.http2FreeBlocks.kept, spare);
  }
}

/** A full block and its end offset in the connection's output. */
type FullBlock = { readonly block: Buffer; readonly end: number };

export class Output {
  /** The current block and write position. Writers call `room`, then advance `at` themselves. */
  block: Buffer = noBlock;
  at = 0;
  readonly #socket: Duplex;
  readonly #blocks: OutputBlocks;
  /** Where in `block` the part being filled starts. */
  #from = 0;
  /** The finished parts before the current one. */
  #parts: Uint8Array[] = [];
  #partsBytes = 0;
  /** Oldest first. */
  #full: FullBlock[] = [];
  /**
   * Chunks whose lent buffer can be returned once they are sent, each with its end offset in the
   * output. Oldest first.
   */
  #lent: { readonly chunk: Uint8Array; readonly end: number }[] = [];
  /** Total bytes written to the socket. */
  #writtenBytes = 0;

  constructor(socket: Duplex, blocks: OutputBlocks) {
    this.#socket = socket;
    this.#blocks = blocks;
  }

  /** Bytes that the kernel has not taken yet. */
  get unsentBytes(): number {
    return this.#partsBytes + this.at - this.#from + this.#socket.writableLength;
  }

  /** All bytes of the connection so far, the unsent ones included. */
  get totalBytes(): number {
    return this.#writtenBytes + this.#partsBytes + this.at - this.#from;
  }

  /** Like `unsentBytes`, but 0 once the socket is gone. */
  get heldBytes(): number {
    return this.#socket.destroyed ? 0 : this.unsentBytes;
  }

  /** Ensures that `block` has this many bytes free at `at`. */
  room(bytes: number): void {
    if (this.at + bytes <= this.block.length) return;
    this.#closePart();
    if (this.block !== noBlock) {
      this.#full.push({ block: this.block, end: this.#writtenBytes + this.#partsBytes });
    }
    this.#fill(this.#blocks.take(bytes));
  }

  append(bytes: Uint8Array): void {
    this.room(bytes.length);
    this.block.set(bytes, this.at);
    this.at += bytes.length;
  }

  /** Appends without a copy: the bytes must not change until they are sent. */
  reference(bytes: Uint8Array): void {
    this.#closePart();
    this.#parts.push(bytes);
    this.#partsBytes += bytes.length;
  }

  /**
   * Notes that a response's chunk is completely in the output. If its buffer is lent, `reclaim`
   * returns the buffer once the chunk is sent.
   */
  chunkEnded(chunk: Uint8Array): void {
    if (endsLoan(chunk)) this.#lent.push({ chunk, end: this.#writtenBytes + this.#partsBytes });
  }

  /** Sends everything in one write. */
  flush(): void {
    const { block, at } = this;
    const from = this.#from;
    const parts = this.#parts;
    if (parts.length === 0 && at === from) return;
    if (!this.#socket.writable) return this.#drop();
    this.#writtenBytes += this.#partsBytes + at - from;
    this.#from = at;
    if (parts.length === 0) {
      this.#socket.write(block.subarray(from, at));
    } else {
      this.#parts = [];
      this.#partsBytes = 0;
      this.#socket.cork();
      for (const part of parts) this.#socket.write(part);
      if (at > from) this.#socket.write(block.subarray(from, at));
      this.#socket.uncork();
    }
    this.reclaim();
  }

  /**
   * Returns blocks to the pool once the kernel has copied their bytes. The current block of a slow
   * socket may be filled further meanwhile. Blocks held by a closed socket are never reused.
   */
  reclaim(): void {
    if (!this.#socket.writable) return;
    const unsentBytes = this.#socket.writableLength;
    const sentBytes = this.#writtenBytes - unsentBytes;
    let sent = 0;
    for (const { block, end } of this.#full) {
      if (end > sentBytes) break;
      this.#blocks.give(block);
      sent += 1;
    }
    if (sent > 0) this.#full.splice(0, sent);
    while (this.#lent[0] !== undefined && this.#lent[0].end <= sentBytes) {
      consumed(this.#lent[0].chunk);
      this.#lent.shift();
    }
    if (unsentBytes > 0 || this.#partsBytes > 0 || this.at > this.#from) return;
    this.#blocks.give(this.block);
    this.#fill(noBlock);
  }

  #drop(): void {
    this.#parts = [];
    this.#partsBytes = 0;
    this.#full = [];
    this.#lent = [];
    this.#fill(noBlock);
  }

  #fill(block: Buffer): void {
    this.block = block;
    this.at = 0;
    this.#from = 0;
  }

  #closePart(): void {
    if (this.at === this.#from) return;
    this.#parts.push(this.block.subarray(this.#from, this.at));
    this.#partsBytes += this.at - this.#from;
    this.#from = this.at;
  }
}
