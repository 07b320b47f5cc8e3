const noBytes = Buffer.alloc(0);

/**
 * Locates a value inside a larger buffer, avoiding a copy or a view, either of which is a large
 * share of a small read's cost. One instance is reused for many reads.
 */
export class ValueRef {
  bytes: Buffer = noBytes;
  start = 0;
  end = 0;
  /** A scan reads each value once, and must not push the values of single reads out of a cache. */
  readonly isOfScan: boolean;
  /**
   * Set if another record refers to the records that are read here, so that a miss means damage.
   */
  readonly isRequired: boolean;
  #isOwned = false;

  constructor({ isOfScan = false, isRequired = false } = {}) {
    this.isOfScan = isOfScan;
    this.isRequired = isRequired;
  }

  /** Points at a value in a shared buffer. */
  at(bytes: Buffer, start: number, end: number): true {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.#isOwned = false;
    return true;
  }

  /** Points at the whole of a shared buffer. Returns false if it is undefined. */
  borrowed(value: Uint8Array | undefined): boolean {
    return value !== undefined && this.at(asBuffer(value), 0, value.length);
  }

  /** Takes ownership of a value. Returns false if it is undefined. */
  owned(value: Uint8Array | undefined): boolean {
    this.#isOwned = this.borrowed(value);
    return this.#isOwned;
  }

  /** A view of the value, valid until the next call to any backend. */
  view(): Uint8Array {
    return viewOf(this.bytes, this.start, this.end);
  }

  /** Skips the first bytes of the value. */
  skip(bytes: number): void {
    this.start += bytes;
    this.#isOwned = false;
  }

  /** Returns a buffer that the caller may keep, copying if necessary. */
  taken(): Buffer {
    if (this.#isOwned) return this.bytes;
    const copy = Buffer.allocUnsafe(this.end - this.start);
    this.bytes.copy(copy, 0, this.start, this.end);
    return copy;
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  if (bytes instanceof Buffer) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A plain view costs half as much as `Buffer.subarray`. */
export function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}
