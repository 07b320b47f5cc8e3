import { cutChunk } from '../../../base/buffers/lent-buffers.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import { copyBytes } from '../../../base/cursor.ts';
import {
  bytesFieldSize,
  numberFieldSize,
  VarintReader,
  writeFieldHead,
} from '../../../proto/fields.ts';
import { leaseFieldSize, writeKeyValue } from './key-value.ts';

/*
 * Entries of a list as they go to the client, back to back in key order:
 *
 *   { 12 | length | mvccpb.KeyValue }…         (12: field `kvs` of etcdserverpb.RangeResponse)
 *
 * A list response is built by concatenating runs, without parsing them.
 */
const kvsTag = 0x12;

const scratchReader = new VarintReader();

/** A key's new entry, or undefined if the key was deleted. */
export type EntryChange = { readonly key: Uint8Array; readonly entry: Uint8Array | undefined };

/** A run holds the entries of adjacent keys. Immutable, because responses hold views of it. */
export class EntryRun {
  readonly bytes: Buffer;
  /** Where each entry starts, and where the last one ends. */
  readonly #starts: Uint32Array;

  constructor(bytes: Buffer, starts: Uint32Array) {
    this.bytes = bytes;
    this.#starts = starts;
  }

  get length(): number {
    return this.#starts.length - 1;
  }

  get sizeBytes(): number {
    return this.bytes.length + this.#starts.byteLength;
  }

  /** A view of the entries from `first` up to `end`. */
  slice(first: number, end: number): Buffer {
    if (first === 0 && end === this.length) return this.bytes;
    return this.bytes.subarray(this.#starts[first], this.#starts[end]);
  }

  keyAt(position: number): Uint8Array {
    const length = this.#findKey(position);
    return this.bytes.subarray(scratchReader.at, scratchReader.at + length);
  }

  /** The number of entries whose keys are below `key`. */
  countBelow(key: Uint8Array): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareAt(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a copy with the changes applied. They must be sorted by key, without duplicates. */
  with(changes: readonly EntryChange[]): EntryRun {
    const parts: Uint8Array[] = [];
    const starts: number[] = [];
    let size = 0;
    let from = 0;
    const keep = (end: number): void => {
      if (end === from) return;
      const shift = size - (this.#starts[from] as number);
      for (let i = from; i < end; i++) starts.push((this.#starts[i] as number) + shift);
      parts.push(this.slice(from, end));
      size = (this.#starts[end] as number) + shift;
      from = end;
    };
    for (const { key, entry } of changes) {
      keep(this.countBelow(key));
      if (from < this.length && this.#compareAt(from, key) === 0) from++;
      if (entry === undefined) continue;
      starts.push(size);
      parts.push(entry);
      size += entry.length;
    }
    keep(this.length);
    starts.push(size);
    const bytes = Buffer.allocUnsafeSlow(size);
    let at = 0;
    for (const part of parts) {
      bytes.set(part, at);
      at += part.length;
    }
    return new EntryRun(bytes, Uint32Array.from(starts));
  }

  #compareAt(position: number, key: Uint8Array): number {
    const length = this.#findKey(position);
    return this.bytes.compare(key, 0, key.length, scratchReader.at, scratchReader.at + length);
  }

  /** Leaves the reader at the key and returns the key's length. */
  #findKey(position: number): number {
    scratchReader.start(this.bytes, (this.#starts[position] as number) + 1);
    scratchReader.next();
    // Skip the key's tag. The key is always the first field, since it is never empty.
    scratchReader.at++;
    return scratchReader.next();
  }
}

/** Encodes a KeyValue as an entry in a new buffer. */
export function entryOf(keyValue: Uint8Array): Uint8Array {
  const entry = entryFor(keyValue.length);
  entry.set(keyValue, entry.length - keyValue.length);
  return entry;
}

/** Like `entryOf`, for a KeyValue inside a larger buffer. */
export function entryAt(bytes: Buffer, start: number, end: number): Uint8Array {
  const entry = entryFor(end - start);
  bytes.copy(entry, entry.length - (end - start), start, end);
  return entry;
}

/** Allocates an entry and writes its tag and length. */
function entryFor(messageBytes: number): Buffer {
  const entry = Buffer.allocUnsafe(bytesFieldSize(messageBytes));
  writeFieldHead(entry, 0, kvsTag, messageBytes);
  return entry;
}

/** Views of the KeyValue messages in encoded entries. */
export function keyValuesIn(chunks: readonly Uint8Array[]): Uint8Array[] {
  const found: Uint8Array[] = [];
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      scratchReader.start(chunk, at + 1);
      const length = scratchReader.next();
      at = scratchReader.at + length;
      found.push(chunk.subarray(scratchReader.at, at));
    }
  }
  return found;
}

/** Removes the first `count` entries from `chunks`, which must have as many, and returns them. */
export function takeEntries(chunks: Uint8Array[], count: number): Uint8Array[] {
  let whole = 0;
  for (let left = count; left > 0; whole++) {
    const chunk = chunks[whole] as Uint8Array;
    let at = 0;
    for (; at < chunk.length && left > 0; left--) {
      scratchReader.start(chunk, at + 1);
      const length = scratchReader.next();
      at = scratchReader.at + length;
    }
    if (at < chunk.length) chunks.splice(whole, 1, ...cutChunk(chunk, at));
  }
  return chunks.splice(0, whole);
}

/** Encodes entries, in key order, where a subclass has room for them. */
export abstract class EntryWriter {
  /** The size of the last entry. */
  addedBytes = 0;
  protected target: Uint8Array = emptyBytes;

  /** Appends an encoded KeyValue. */
  add(bytes: Uint8Array, start: number, end: number): void {
    const at = this.#open(end - start);
    copyBytes(bytes, start, end, this.target, at);
  }

  /** Appends a key in the `keys_only` form. */
  addKey(key: Uint8Array, created: number, modified: number, version: number, lease: bigint): void {
    const numbers = numberFieldSize(created) + numberFieldSize(modified) + numberFieldSize(version);
    const at = this.#open(bytesFieldSize(key.length) + numbers + leaseFieldSize(lease));
    writeKeyValue(this.target, at, key, created, modified, version, emptyBytes, lease);
  }

  /** Sets `target`, and returns where in it the next entry goes. */
  protected abstract reserve(entryBytes: number): number;

  /** Begins an entry and returns where its message goes. */
  #open(messageBytes: number): number {
    this.addedBytes = bytesFieldSize(messageBytes);
    const at = this.reserve(this.addedBytes);
    return writeFieldHead(this.target, at, kvsTag, messageBytes);
  }
}

const scratchBytes = 128 * 1024;
const scratchStarts = 1_024;

/** Builds a run in a scratch buffer; reusable after `take`. */
export class RunBuilder extends EntryWriter {
  #bytes: Buffer = Buffer.allocUnsafeSlow(scratchBytes);
  #starts = new Uint32Array(scratchStarts);
  #length = 0;
  #end = 0;

  get sizeBytes(): number {
    return this.#end;
  }

  reset(): void {
    this.#length = 0;
    this.#end = 0;
  }

  /** The entries since the last call. */
  take(): EntryRun {
    const starts = this.#starts.slice(0, this.#length + 1);
    starts[this.#length] = this.#end;
    const bytes = this.#takeBytes();
    this.reset();
    return new EntryRun(bytes, starts);
  }

  #takeBytes(): Buffer {
    const whole = this.#bytes;
    const isLarge = whole.length > scratchBytes;
    if (isLarge) this.#bytes = Buffer.allocUnsafeSlow(scratchBytes);
    // A buffer that grew for a large value and is nearly full is handed over without a copy.
    if (isLarge && whole.length - this.#end < this.#end / 16) return whole.subarray(0, this.#end);
    const bytes = Buffer.allocUnsafeSlow(this.#end);
    bytes.set(whole.subarray(0, this.#end));
    return bytes;
  }

  protected reserve(entryBytes: number): number {
    const needed = this.#end + entryBytes;
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#end));
      this.#bytes = larger;
    }
    if (this.#length + 1 >= this.#starts.length) {
      const larger = new Uint32Array(2 * this.#starts.length);
      larger.set(this.#starts);
      this.#starts = larger;
    }
    this.#starts[this.#length++] = this.#end;
    this.target = this.#bytes;
    this.#end = needed;
    return needed - entryBytes;
  }
}
