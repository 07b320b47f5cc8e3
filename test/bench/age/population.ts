/** The objects of a Kubernetes cluster and their changes. One seed always gives the same ones. */
import { type Random, seededRandom } from '../../../src/base/random.ts';

/** Without a value it is a deletion. An event is written once, and ends with its lease. */
export type Change = {
  readonly key: Buffer;
  readonly value?: Uint8Array;
  readonly isEvent?: boolean;
};

/** The least and the greatest size of an object. Seasons follow each other in a circle. */
export const seasons: readonly (readonly [number, number])[] = [
  [200, 20_000],
  [200, 4_000],
  [200, 20_000],
  [1_000, 20_000],
  [500, 1_500],
];
const kinds = 40;
const namespaces = 97;
/** One object in so many has 100 kB to 1 MB. */
const largeOneIn = 1_000;
const transactionBytesMax = 1_200_000;

export class Population {
  season = 0;
  readonly #random: Random;
  readonly #objects: number;
  readonly #prefix: string;
  /** Values are parts of this, so they do not compress. */
  readonly #noise = Buffer.alloc(2 ** 21);
  readonly #keys: Buffer[] = [];
  #events = 0;

  constructor(seed: number, objects: number, prefix: string) {
    this.#random = seededRandom(seed);
    this.#objects = objects;
    this.#prefix = prefix;
    for (let at = 0; at < this.#noise.length; at += 4) {
      this.#noise.writeUInt32LE(this.#random.below(2 ** 32), at);
    }
  }

  /** Transactions that create every object. */
  creation(): Change[][] {
    return inTransactions(Array.from({ length: this.#objects }, (_, i) => this.#put(i)));
  }

  /** Transactions that delete two objects of three. Each returns with its next change. */
  thinning(): Change[][] {
    const all = Array.from({ length: this.#objects }, (_, i) => ({ key: this.#keyOf(i) }));
    return inTransactions(all.filter(() => this.#random.below(3) > 0));
  }

  /** The next transaction: 80 % updates, 15 % events and 5 % deletions. */
  transaction(length: number): Change[] {
    const transaction = new Transaction();
    // One that is nearly full of bytes would take ever more draws.
    for (let draws = 0; transaction.changes.length < length && draws < 2 * length; draws++) {
      transaction.add(this.#draw());
    }
    return transaction.changes;
  }

  #draw(): Change {
    // A few objects change often and most rarely: a tenth of them gets more than half the changes.
    const object = Math.floor(this.#objects * this.#share() ** 4);
    const draw = this.#random.below(100);
    if (draw < 80) return this.#put(object);
    if (draw < 85) return { key: this.#keyOf(object) };
    const name = `events/namespace${object % namespaces}/${scattered(this.#events++)}`;
    return { key: Buffer.from(this.#prefix + name), value: this.#value(400, 900), isEvent: true };
  }

  #put(object: number): Change {
    const [least, most] =
      object % largeOneIn === largeOneIn - 1
        ? [100_000, 1_000_000]
        : (seasons[this.season % seasons.length] as readonly [number, number]);
    return { key: this.#keyOf(object), value: this.#value(least, most) };
  }

  #keyOf(object: number): Buffer {
    const folder = `kind${object % kinds}/namespace${object % namespaces}`;
    return (this.#keys[object] ??= Buffer.from(
      `${this.#prefix}${folder}/object-${scattered(object)}`,
    ));
  }

  /** Every doubling of the size is as likely as any other. */
  #value(least: number, most: number): Uint8Array {
    const start = this.#random.below(2 ** 20);
    return this.#noise.subarray(start, start + Math.floor(least * (most / least) ** this.#share()));
  }

  #share(): number {
    return this.#random.below(2 ** 32) / 2 ** 32;
  }
}

/** Distinct numbers give distinct names, which sort in no relation to the numbers. */
function scattered(number: number): string {
  return (Math.imul(number, 0x9e37_79b1) >>> 0).toString(16).padStart(8, '0');
}

class Transaction {
  readonly changes: Change[] = [];
  /** An object's key is always the same buffer. */
  readonly #keys = new Set<Buffer>();
  #bytes = 0;

  /** Refuses what etcd would: a key that it has already, or too many bytes. */
  add(change: Change): boolean {
    const bytes = this.#bytes + (change.value?.length ?? 0);
    if (bytes > transactionBytesMax || this.#keys.has(change.key)) return false;
    this.#bytes = bytes;
    this.#keys.add(change.key);
    this.changes.push(change);
    return true;
  }
}

function inTransactions(changes: readonly Change[]): Change[][] {
  let last = new Transaction();
  const transactions = [last.changes];
  for (const change of changes) {
    if (last.changes.length < 32 && last.add(change)) continue;
    last = new Transaction();
    last.add(change);
    transactions.push(last.changes);
  }
  return transactions;
}

export function operationOf({ key, value, isEvent }: Change, lease: bigint) {
  if (value === undefined) return { requestDeleteRange: { key } };
  return { requestPut: { key, value, lease: isEvent ? lease : 0n } };
}
