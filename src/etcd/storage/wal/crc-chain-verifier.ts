import { crc32c } from '@node-rs/crc32';

const CRC_BYTES = 4;
/** The library's value for a CRC register that holds zero. */
const ZERO_REGISTER = 0xffff_ffff;

/**
 * Verifies the CRCs of consecutive records with one call into the native library, which is several
 * times faster than one call or one loop for each of them.
 *
 * Starting a CRC register at some value is the same as starting it at zero and xoring that value
 * into the first four bytes. Feeding a register its own value clears it, and zeros leave it clear.
 * So a copy of the records is rearranged as below. The copy leaves the register clear if all CRCs
 * are right:
 *
 *   CRC before ⊕ data │ its CRC │ zeros │ CRC before ⊕ data │ its CRC │ zeros │ …
 */
export class CrcChainVerifier {
  /** Start, end and CRC of each record's data. */
  #records = new Uint32Array(3 * 1024);
  #length = 0;
  #scratch = new Uint8Array(0);

  /**
   * Adds a record. Its data must have at least four bytes, and must start at least four bytes after
   * the end of the previous record's data.
   */
  add(start: number, end: number, crc: number): void {
    if (this.#length === this.#records.length) {
      const grown = new Uint32Array(2 * this.#length);
      grown.set(this.#records);
      this.#records = grown;
    }
    this.#records[this.#length++] = start;
    this.#records[this.#length++] = end;
    this.#records[this.#length++] = crc;
  }

  /** Whether the records added since the last call continue the CRC chain from `crcBefore`. */
  holds(bytes: Uint8Array, crcBefore: number): boolean {
    const records = this.#records;
    const length = this.#length;
    this.#length = 0;
    if (length === 0) return true;
    const first = records[0] as number;
    const source = bytes.subarray(first, records[length - 2]);
    const size = source.length + CRC_BYTES;
    if (size > this.#scratch.length) this.#scratch = new Uint8Array(2 * size);
    this.#scratch.set(source);
    const copy = new DataView(this.#scratch.buffer);
    let running = crcBefore;
    for (let i = 0; i < length; i += 3) {
      const start = (records[i] as number) - first;
      const end = (records[i + 1] as number) - first;
      const next = i + 3 < length ? (records[i + 3] as number) - first : size;
      copy.setInt32(start, copy.getInt32(start, true) ^ ~running, true);
      for (let at = next - CRC_BYTES; at > end; at -= CRC_BYTES) copy.setInt32(at, 0);
      running = records[i + 2] as number;
      copy.setInt32(end, ~running, true);
    }
    return crc32c(this.#scratch.subarray(0, size), ZERO_REGISTER) === ZERO_REGISTER;
  }
}
