import { afterKey } from '../../base/bytes.ts';
import type { ReadTxn } from '../backend/backend.ts';
import { attachments } from '../backend/lease-keys.ts';
import { hashKey } from '../backend/pending-writes.ts';
import type { KeyIndex } from './key-index.ts';
import type { Census } from './range-census.ts';

/** Counts the keys of a lease in steps. Beside writes the result is an estimate. */
export class LeaseCensus implements Census {
  keys = 0;
  weight = 0;
  isComplete = false;
  readonly #lease: bigint;
  readonly #weigh: (key: Uint8Array) => number;
  #from: Uint8Array | undefined;

  constructor(lease: bigint, weigh: (key: Uint8Array) => number) {
    this.#lease = lease;
    this.#weigh = weigh;
  }

  step(txn: ReadTxn, _: KeyIndex, recordsMax: number): void {
    let records = 0;
    for (const { key, place } of attachments(txn, this.#lease, this.#from)) {
      this.keys += 1;
      this.weight += this.#weigh(key);
      records += 1;
      if (records < recordsMax) continue;
      this.#from = afterKey(place);
      return;
    }
    this.isComplete = true;
  }
}

/** A number in [0, 1) that is spread evenly over keys, to sample them without keeping state. */
export function lotOf(key: Uint8Array): number {
  return (hashKey('lease_keys', key) >>> 0) / 2 ** 32;
}
