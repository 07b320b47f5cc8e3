import type { Bucket, ChangeRef, Changes } from '../backend.ts';

/*
 * The instruction format of the writer thread in the binding (the npm package `lmdb`). The
 * binding's own `put` produces the same format, but allocates several objects per change and does
 * not append:
 *
 *   { flags u32 | database u32 | key's length u32 | key | gap
 *     | value's length u32 | value's address f64 }…   | 0 u32
 *
 * Instructions are 8-byte aligned. The address is at the first multiple of 8 at least 9 bytes after
 * the key, and the length is in the 4 bytes before it. A deletion ends where the address would be.
 * All instructions are written before the thread starts, so it commits on reaching the 0. It
 * records each result in the instruction's flags.
 */
const putFlags = 15;
const deleteFlags = 13;
/** Valid only for a key above all others; it is faster and fills pages completely. */
const appendFlag = 0x20000;
const failedFlag = 0x4000000;
const headBytes = 12;
/**
 * The most bytes that an instruction needs besides its key: the head, the gap, the value's address
 * and the terminator.
 */
const overheadBytesMax = headBytes + 16 + 8 + 4;
const memoryBytesMin = 64 * 1024;
const memoryBytesKept = 4 * 1024 * 1024;

/** The binding's internal interface to its writer thread. */
export type WriterThread = {
  /** Returns the native address of the bytes, which is stable while they are referenced. */
  readonly addressOf: (memory: ArrayBufferLike) => number;
  /**
   * Starts the thread. In a later turn of the event loop, `ended` gets 0 or lmdb's error number.
   */
  readonly start: (address: number, ended: (status: number) => void) => void;
  readonly databaseOf: (bucket: Bucket) => number;
};

/** Encodes commits for the writer thread, one at a time because the buffer is reused. */
export class CommitInstructions {
  readonly #thread: WriterThread;
  #bytes = Buffer.alloc(0);
  #words = new Uint32Array(0);
  #doubles = new Float64Array(0);
  #address = 0;
  #at = 0;
  #valueMemory: Buffer | undefined;
  #valueAddress = 0;

  constructor(thread: WriterThread) {
    this.#thread = thread;
  }

  /** Resolves with 0 once committed, or with lmdb's error number after a rollback. */
  async run(changes: Changes): Promise<number> {
    this.#at = 0;
    changes.forEach((change) => this.#add(change));
    // The thread writes to the word before the terminator; with no changes that is out of bounds.
    if (this.#at === 0) return 0;
    this.#words[this.#at >> 2] = 0;
    const status = await new Promise<number>((resolve) => {
      this.#thread.start(this.#address, resolve);
    });
    if (status === 0) this.#checkAppends();
    this.#valueMemory = undefined;
    if (this.#bytes.length > memoryBytesKept) this.#allocate(memoryBytesMin);
    return status;
  }

  #grow(bytesMin: number): void {
    const written = this.#bytes.subarray(0, this.#at);
    this.#allocate(Math.max(2 * bytesMin, memoryBytesMin));
    this.#bytes.set(written);
  }

  #allocate(bytes: number): void {
    const memory = new ArrayBuffer((bytes + 7) & ~7);
    this.#bytes = Buffer.from(memory);
    this.#words = new Uint32Array(memory);
    this.#doubles = new Float64Array(memory);
    this.#address = this.#thread.addressOf(memory);
  }

  #add(change: ChangeRef): void {
    const { bucket, key, keyStart, keyLength, value } = change;
    const bytesMax = this.#at + overheadBytesMax + keyLength;
    if (bytesMax > this.#bytes.length) this.#grow(bytesMax);
    const words = this.#words;
    const first = this.#at >> 2;
    words[first + 1] = this.#thread.databaseOf(bucket);
    words[first + 2] = keyLength;
    const keyAt = this.#at + headBytes;
    // For short keys a loop is faster than the native call behind `Buffer.copy`.
    const bytes = this.#bytes;
    if (keyLength > 32) key.copy(bytes, keyAt, keyStart, keyStart + keyLength);
    else for (let i = 0; i < keyLength; i++) bytes[keyAt + i] = key[keyStart + i] as number;
    const end = addressAt(this.#at, keyLength);
    if (value === undefined) {
      words[first] = deleteFlags;
      this.#at = end;
      return;
    }
    words[first] = change.isAppend ? putFlags | appendFlag : putFlags;
    words[(end >> 2) - 1] = change.valueLength;
    this.#doubles[end >> 3] = this.#addressOf(value) + change.valueStart;
    this.#at = end + 8;
  }

  /** Caches the last address, since consecutive values usually share a buffer. */
  #addressOf(value: Buffer): number {
    if (value !== this.#valueMemory) {
      this.#valueMemory = value;
      this.#valueAddress = this.#thread.addressOf(value.buffer) + value.byteOffset;
    }
    return this.#valueAddress;
  }

  /** The thread silently skips an out-of-order append and only sets a flag on the instruction. */
  #checkAppends(): void {
    const words = this.#words;
    for (let at = 0; at < this.#at; ) {
      const flags = words[at >> 2] as number;
      if ((flags & appendFlag) !== 0 && (flags & failedFlag) !== 0) {
        throw new Error('a key appended to the store is not its last one');
      }
      at = addressAt(at, words[(at >> 2) + 2] as number);
      if ((flags & putFlags) === putFlags) at += 8;
    }
  }
}

/** The offset of the value's address in the instruction that starts at `at`. */
function addressAt(at: number, keyLength: number): number {
  return (at + headBytes + keyLength + 16) & ~7;
}
