import { crc32c } from '@node-rs/crc32';

/** Consecutive entry records whose CRCs have been verified one by one. */
export type Run = {
  readonly bytes: number;
  /** The running CRC after them. */
  readonly crc: number;
  readonly lastIndex: number;
  readonly highestIndex: number;
};

/** A shorter run is verified again as quickly as it is looked up. */
const RUN_BYTES_MIN = 2 * 1024;
/** Enough for two segments; further runs are verified again. */
const RUNS_MAX = 65_536;

/**
 * Lets the second pass over a log skip what the first has verified. The kernel may have dropped
 * pages that the disk lost in between, so a run counts only while its bytes have the same checksum.
 * That one checksum is much cheaper than those of its records.
 */
export class VerifiedRuns {
  /** By the running CRC before the run. */
  readonly #runs = new Map<number, { readonly run: Run; readonly checksum: number }>();

  add(crcBefore: number, buffer: Buffer, at: number, run: Run): void {
    if (run.bytes < RUN_BYTES_MIN || this.#runs.size >= RUNS_MAX) return;
    this.#runs.set(crcBefore, { run, checksum: crc32c(buffer.subarray(at, at + run.bytes)) });
  }

  /** The run that starts at `at`, if all its entries are below `index`. */
  find(crcBefore: number, buffer: Buffer, at: number, index: number): Run | undefined {
    const known = this.#runs.get(crcBefore);
    if (known === undefined || known.run.highestIndex >= index) return undefined;
    const end = at + known.run.bytes;
    const isSame = end <= buffer.length && crc32c(buffer.subarray(at, end)) === known.checksum;
    return isSame ? known.run : undefined;
  }
}
