import { createHash } from 'node:crypto';

/** A snapshot's data is a multiple of this size, and the checksum follows it. */
const sectorBytes = 512;
const checksumBytes = 32;

/** Hashes a snapshot and compares the result with its trailing checksum. */
export class Checksum {
  readonly #hash = createHash('sha256');
  #last = Buffer.alloc(0);
  #bytes = 0;

  add(bytes: Uint8Array): void {
    this.#bytes += bytes.length;
    const isShort = bytes.length < checksumBytes;
    if (!isShort) this.#hash.update(this.#last);
    const rest = isShort ? Buffer.concat([this.#last, bytes]) : bytes;
    const before = Math.max(0, rest.length - checksumBytes);
    this.#hash.update(rest.subarray(0, before));
    this.#last = Buffer.from(rest.subarray(before));
  }

  check(): void {
    if (this.#bytes % sectorBytes !== checksumBytes) {
      throw new Error(`sha256 checksum not found [bytes: ${this.#bytes}]`);
    }
    if (this.#hash.copy().digest().equals(this.#last)) return;
    throw new Error('sha256 checksum does not match: the snapshot was damaged on its way');
  }

  /** The hash of all bytes so far, with the checksum, in hexadecimal. */
  sha256(): string {
    return this.#hash.copy().update(this.#last).digest('hex');
  }
}
