import { assert } from '../../../../base/assert.ts';
import { hashBytes } from '../../../../base/bytes.ts';
import { comparePlaced, copyBytes } from '../../../../base/cursor.ts';
import { type NumberedKeys, sortByKey } from '../key-sort.ts';
import type { ValueRef } from '../value-ref.ts';

/*
 * The key index that is kept in memory while a new store is filled (`BulkLoad`). It spends most of
 * its time on cache misses and page faults. So, unlike `PendingWrites`, it keeps each entry in one
 * piece, and a slot holds enough of the hash to rule out most other keys without reading their
 * entries.
 *
 *   entry   hash u32 | key length u16 | value length u16 | room for the value u16 | key | value
 *   slot    seven bits of the hash | the entry's id, which is its offset in units of eight bytes
 *
 * A value that outgrows its room moves to the end with its key. The old entry stays, as `moved`.
 */
const Field = { keyLength: 4, valueLength: 6, room: 8, key: 10 } as const;
const unitBytes = 8;
const idMask = 0xff_ffff;
const tagMask = 0x7f00_0000;
const moved = 0xffff;
const slotsMin = 2_048;

type Place = Record<'keyStart' | 'keyLength' | 'valueStart' | 'valueLength', number> &
  Record<'key' | 'value', Buffer>;

/** Short values by key. A key is looked up with `find`, and then `set` gives it a value. */
export class BulkLoadIndex implements NumberedKeys {
  readonly #bytes: Buffer;
  readonly #fields: DataView;
  /** At most half full. An empty slot is 0, so no entry starts there. */
  #slots = new Int32Array(slotsMin);
  #used = unitBytes;
  #count = 0;
  /** What the last `find` found. */
  #slot = 0;
  #hash = 0;
  readonly #place: Place;

  /** The memory is reserved at once, but taken from the system only as it fills. */
  constructor(bytesMax: number) {
    assert(bytesMax <= idMask * unitBytes, 'every entry of a bulk-load index has an id');
    this.#bytes = Buffer.allocUnsafeSlow(bytesMax);
    this.#fields = new DataView(this.#bytes.buffer);
    const [key, value] = [this.#bytes, this.#bytes];
    this.#place = { key, keyStart: 0, keyLength: 0, value, valueStart: 0, valueLength: 0 };
  }

  /** Includes the 24 bytes per key that sorting will take. */
  get bytes(): number {
    return this.#used + this.#slots.byteLength + 24 * this.#count;
  }

  /** The value is valid until the next `set`. */
  find(key: Uint8Array, start: number, end: number, value: ValueRef): boolean {
    if (2 * this.#count >= this.#slots.length) this.#grow();
    const slots = this.#slots;
    const mask = slots.length - 1;
    const hash = hashBytes(key, start, end);
    this.#hash = hash;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const found = slots[slot] as number;
      this.#slot = slot;
      if (found === 0) return false;
      if (((found ^ hash) & tagMask) !== 0) continue;
      const at = (found & idMask) * unitBytes;
      const length = this.#u16(at + Field.keyLength);
      if (comparePlaced(this.#bytes, at + Field.key, length, key, start, end - start) !== 0)
        continue;
      const valueStart = at + Field.key + length;
      return value.at(this.#bytes, valueStart, valueStart + this.#u16(at + Field.valueLength));
    }
  }

  /** The key must be that of the last `find`. */
  set(key: Uint8Array, start: number, end: number, value: Uint8Array): void {
    let at = ((this.#slots[this.#slot] as number) & idMask) * unitBytes;
    if (at === 0) {
      at = this.#add(key, start, end, value.length);
      this.#count += 1;
    } else if (value.length > this.#u16(at + Field.room)) {
      this.#fields.setUint16(at + Field.valueLength, moved, true);
      at = this.#add(key, start, end, 2 * value.length);
    }
    this.#fields.setUint16(at + Field.valueLength, value.length, true);
    copyBytes(value, 0, value.length, this.#bytes, at + Field.key + end - start);
  }

  /** The entries' ids by key. */
  inOrder(): number[] {
    const ids: number[] = [];
    for (
      let at = this.#liveFrom(unitBytes);
      at < this.#used;
      at = this.#liveFrom(this.#endOf(at))
    ) {
      ids.push(at / unitBytes);
    }
    sortByKey(ids, this);
    return ids;
  }

  /** The result is reused by the next call. */
  changeOf(id: number): Readonly<Place> {
    const place = this.#place;
    place.keyStart = id * unitBytes + Field.key;
    place.keyLength = this.#u16(id * unitBytes + Field.keyLength);
    place.valueStart = place.keyStart + place.keyLength;
    place.valueLength = this.#u16(id * unitBytes + Field.valueLength);
    return place;
  }

  clear(): void {
    this.#slots = new Int32Array(slotsMin);
    this.#used = unitBytes;
    this.#count = 0;
  }

  compareEntries(a: number, b: number): number {
    const { key, keyStart, keyLength } = this.changeOf(a);
    const other = this.changeOf(b);
    return comparePlaced(key, keyStart, keyLength, key, other.keyStart, other.keyLength);
  }

  #add(key: Uint8Array, start: number, end: number, roomMin: number): number {
    const at = this.#used;
    const valueStart = at + Field.key + end - start;
    this.#used = (valueStart + roomMin + unitBytes - 1) & -unitBytes;
    assert(this.#used <= this.#bytes.length, 'a bulk-load index stays within its memory');
    assert(this.#used - valueStart < moved, 'the values of a bulk-load index are short');
    this.#fields.setInt32(at, this.#hash, true);
    this.#fields.setUint16(at + Field.keyLength, end - start, true);
    this.#fields.setUint16(at + Field.room, this.#used - valueStart, true);
    copyBytes(key, start, end, this.#bytes, at + Field.key);
    this.#slots[this.#slot] = (this.#hash & tagMask) | (at / unitBytes);
    return at;
  }

  #grow(): void {
    const slots = new Int32Array(4 * this.#slots.length);
    const mask = slots.length - 1;
    for (
      let at = this.#liveFrom(unitBytes);
      at < this.#used;
      at = this.#liveFrom(this.#endOf(at))
    ) {
      const hash = this.#fields.getInt32(at, true);
      let slot = hash & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = (hash & tagMask) | (at / unitBytes);
    }
    this.#slots = slots;
  }

  /** The first entry from this one on that has not moved, or the end. */
  #liveFrom(start: number): number {
    let at = start;
    while (at < this.#used && this.#u16(at + Field.valueLength) === moved) at = this.#endOf(at);
    return at;
  }

  #endOf(at: number): number {
    return at + Field.key + this.#u16(at + Field.keyLength) + this.#u16(at + Field.room);
  }

  #u16(at: number): number {
    return this.#fields.getUint16(at, true);
  }
}
