import { crc32c } from '@node-rs/crc32';
import { copyBytes } from '../../../base/cursor.ts';
import { etcdKeyBytes, writeEtcdRevisionKey } from './revision.ts';

/** Large enough to amortize the native call over many records. */
const bufferBytes = 64 * 1024;

/** The CRC-32C of some bytes, as a signed number, which V8 stores in place. */
export type HashPart = { readonly crc: number; readonly bytes: number };

/** Multiplies polynomials modulo CRC-32C's. The highest bit stands for x⁰. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (let bits = a | 0, term = b | 0; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31);
    term = (term >>> 1) ^ (0x82f63b78 & -(term & 1));
  }
  return product;
}

/** The factors that move a CRC past 1, 2, 4, … bytes. */
const shifts: number[] = [];
for (let shift = 1 << 23; shifts.length < 53; shift = multiply(shift, shift)) shifts.push(shift);

/** Combines two CRCs into that of the bytes that `crc` covers, followed by the bytes of `next`. */
export function combineHashes(crc: number, next: HashPart): number {
  let moved = crc;
  for (let bit = 0, rest = next.bytes; rest > 0; bit++, rest = Math.floor(rest / 2)) {
    if ((rest & 1) === 1) moved = multiply(moved, shifts[bit] as number);
  }
  return moved ^ next.crc;
}

/**
 * etcd's HashKV over records in revision order: CRC-32C of the bucket's name and then of each
 * record's key and value as they stand in etcd's bbolt bucket.
 */
export class KvHasher {
  readonly #buffer = Buffer.allocUnsafe(bufferBytes);
  #used = 0;
  #crc = 0;
  #bytes = 0;

  constructor(bucket = 'key') {
    this.#add(Buffer.from(bucket));
  }

  /** The KeyValue lies in `bytes`. */
  record(
    main: number,
    sub: number,
    tombstone: boolean,
    bytes: Uint8Array,
    start = 0,
    end = bytes.length,
  ): void {
    if (this.#used + etcdKeyBytes + 1 > bufferBytes) this.#flush();
    this.#used += writeEtcdRevisionKey(this.#buffer, this.#used, main, sub, tombstone);
    this.#add(bytes, start, end);
  }

  append(part: HashPart): void {
    this.#crc = combineHashes(this.sum(), part) >>> 0;
    this.#bytes += part.bytes;
  }

  /** Returns the hash so far, and goes on as if it had been fed nothing. */
  take(): HashPart {
    const part = { crc: this.sum() | 0, bytes: this.#bytes };
    this.#crc = 0;
    this.#bytes = 0;
    return part;
  }

  sum(): number {
    this.#flush();
    return this.#crc;
  }

  #add(bytes: Uint8Array, start = 0, end = bytes.length): void {
    const length = end - start;
    if (this.#used + length > bufferBytes) this.#flush();
    if (length > bufferBytes) {
      this.#hash(bytes.subarray(start, end));
      return;
    }
    copyBytes(bytes, start, end, this.#buffer, this.#used);
    this.#used += length;
  }

  #flush(): void {
    if (this.#used > 0) this.#hash(this.#buffer.subarray(0, this.#used));
    this.#used = 0;
  }

  #hash(bytes: Uint8Array): void {
    this.#crc = crc32c(bytes, this.#crc);
    this.#bytes += bytes.length;
  }
}
