import { assert } from '../../../../base/assert.ts';
import type { Bucket, ChangeRef, Changes, ReadTxn, WriteTxn } from '../backend.ts';
import { ValueRef, viewOf } from '../value-ref.ts';
import { ChunkPool, hashKey, PendingWrites } from '../write-behind/pending-writes.ts';
import { CheckedTxn } from './checked-txn.ts';
import type { DamageListener, IndexPlaces } from './damage.ts';
import {
  decodeSums,
  encodeSums,
  hasRoom,
  type InlineBucket,
  isInline,
  keyCrcOf,
  noSums,
  seal,
  sideKey,
  sideValue,
  sumsKey,
  termOf,
  withRoom,
} from './record-checksum.ts';

const scratchPlace = new ValueRef();
const pool = new ChunkPool(1);

/** Sets a record of `checksums`, or deletes it. */
type SetSide = (key: Uint8Array, value: Uint8Array | undefined) => void;
/** Points `place` at the record that a change replaces; false if there is none. */
type FindOld = (bucket: InlineBucket, key: Uint8Array, place: ValueRef) => boolean;

/**
 * Gives the changes of one transaction their checksums, and updates each table's sum of checksums.
 * A sum reveals a record that has vanished or is outdated.
 */
class Sealer {
  readonly #findOld: FindOld;
  readonly #setSide: SetSide;
  readonly #added = noSums();

  constructor(findOld: FindOld, setSide: SetSide) {
    this.#findOld = findOld;
    this.#setSide = setSide;
  }

  /** Writes the checksum into the space that the change's value has reserved for it. */
  add(change: ChangeRef): void {
    const { bucket, isAppend, key, keyStart, keyLength, value, valueStart, valueLength } = change;
    const keyEnd = keyStart + keyLength;
    const end = valueStart + valueLength;
    const keyCrc = keyCrcOf(key, keyStart, keyEnd);
    if (!isInline(bucket)) {
      const side = value && sideValue(keyCrc, value, valueStart, end);
      return this.#setSide(sideKey(bucket, key, keyStart, keyEnd), side);
    }
    let { replaced } = change;
    if (replaced === undefined) {
      const isThere =
        !isAppend && this.#findOld(bucket, viewOf(key, keyStart, keyEnd), scratchPlace);
      replaced = isThere ? termOf(bucket, keyCrc, scratchPlace.bytes, scratchPlace.end) : 0;
    }
    let sum = this.#added[bucket] - replaced;
    if (value !== undefined) {
      assert(hasRoom(bucket, value, valueStart, end), 'a record has room for its checksum');
      sum += seal(bucket, keyCrc, value, valueStart, end);
    }
    this.#added[bucket] = sum | 0;
  }

  /** Adds to the tables' sums. A damaged sum stays wrong, so no write hides the damage. */
  end(stored: ReadTxn): void {
    if (Object.values(this.#added).every((sum) => sum === 0)) return;
    const sums = decodeSums(stored.get('checksums', sumsKey));
    this.#setSide(sumsKey, encodeSums(sums, this.#added));
  }
}

/** Yields each part with its checksums, once the part before it is committed to `stored`. */
export function* sealParts(
  parts: Iterable<Changes>,
  stored: ReadTxn,
  indexPlaces: () => IndexPlaces,
  listener: DamageListener,
): Iterable<Changes> {
  for (const part of parts) {
    const checkPlace = placeChecker(indexPlaces, listener);
    const sides = new PendingWrites(pool);
    const earlier = part.isEachKeyOnce === true ? undefined : new EarlierChanges();
    const sealer = new Sealer(
      (bucket, key, place) => earlier?.find(bucket, key, place) ?? stored.find(bucket, key, place),
      (key, value) => sides.set('checksums', key, value),
    );
    part.forEach((change) => {
      if (change.bucket === 'index') checkPlace(change);
      sealer.add(change);
      earlier?.add(change);
    });
    sealer.end(stored);
    earlier?.release();
    yield {
      count: part.count + sides.count,
      forEach: (visit) => {
        part.forEach(visit);
        sides.forEach(visit);
      },
    };
    sides.release();
  }
}

/**
 * The searches that lmdb makes during a commit verify no checksums. A damaged key could make a
 * search insert a sound record where no read finds it. It could also insert the record between a
 * lost key and the damaged record that shows the loss. The entries have been applied already, so
 * the commit goes ahead, but the page is first reported as a hole, a range of keys that may no
 * longer be read.
 */
function placeChecker(indexPlaces: () => IndexPlaces, listener: DamageListener) {
  let places: IndexPlaces | undefined;
  let reported: string | undefined;
  return ({ key: bytes, keyStart, keyLength }: ChangeRef): void => {
    const key = viewOf(bytes, keyStart, keyStart + keyLength);
    const damage = (places ??= indexPlaces()).damageAt(key);
    if (damage === undefined || damage.finding === reported) return;
    if (places.damageAt(key)?.finding !== damage.finding) return listener.suspect();
    reported = damage.finding;
    listener.found(damage.finding, damage.hole);
  };
}

/** The changes of a part so far, which the store does not have yet. */
class EarlierChanges {
  readonly #writes = new PendingWrites(pool);

  /** Keeps only the end of a record, which is all that `termOf` reads. */
  add({ bucket, key, keyStart, keyLength, value, valueStart, valueLength }: ChangeRef): void {
    if (!isInline(bucket)) return;
    const end = valueStart + valueLength;
    const tail = value && viewOf(value, end - 4, end);
    this.#writes.set(bucket, viewOf(key, keyStart, keyStart + keyLength), tail);
  }

  /** Undefined if the key has not changed. */
  find(bucket: Bucket, key: Uint8Array, place: ValueRef): boolean | undefined {
    const id = this.#writes.find(bucket, key, hashKey(bucket, key));
    return id < 0 ? undefined : this.#writes.placeOf(id, place);
  }

  release(): void {
    this.#writes.release();
  }
}

/** A transaction that writes straight to the store, as offline commands do. */
export class SealingTxn extends CheckedTxn implements WriteTxn {
  readonly #below: WriteTxn;
  readonly #sealer: Sealer;

  constructor(below: WriteTxn, listener: DamageListener) {
    super(below, listener);
    this.#below = below;
    this.#sealer = new Sealer(
      (bucket, key, place) => below.find(bucket, key, place),
      (key, value) => (value ? below.put('checksums', key, value) : below.delete('checksums', key)),
    );
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#change(bucket, key, value, false);
  }

  append(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#change(bucket, key, value, true);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#change(bucket, key, undefined, false);
  }

  /** Call it after the last change. */
  end(): void {
    this.#sealer.end(this.#below);
  }

  /** Copies first, because the arguments may lie in a buffer that the sealer's reads overwrite. */
  #change(bucket: Bucket, asked: Uint8Array, given: Uint8Array | undefined, isAppend: boolean) {
    const key = Buffer.from(asked);
    const value = given && (isInline(bucket) ? withRoom(bucket, given) : Buffer.from(given));
    const lengths = { keyLength: key.length, valueLength: value?.length ?? 0 };
    this.#sealer.add({ bucket, isAppend, key, keyStart: 0, value, valueStart: 0, ...lengths });
    if (value === undefined) this.#below.delete(bucket, key);
    else if (isAppend) this.#below.append(bucket, key, value);
    else this.#below.put(bucket, key, value);
  }
}
