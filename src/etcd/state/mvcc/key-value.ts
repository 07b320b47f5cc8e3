import { emptyBytes } from '../../../base/bytes.ts';
import { VarintReader, writeBytesField, writeNumberField } from '../../../proto/fields.ts';
import { leaseVarintSize, writeLeaseVarint } from './lease-bytes.ts';

/*
 * mvccpb.KeyValue, byte for byte as etcd stores and sends it: fields ascending, zero fields absent.
 *
 *   0A len key | 10 create_revision | 18 mod_revision | 20 version | 2A len value | 30 lease
 *
 * Stored bytes are what a client receives, so reading never decodes and encodes. A stored tombstone
 * has only the key. Unlike the generated codec, this one writes in place and rejects unknown
 * fields; test/bench/codecs.ts compares their speed.
 */
const keyTag = 0x0a;
const createTag = 0x10;
const modTag = 0x18;
const versionTag = 0x20;
const valueTag = 0x2a;
const leaseTag = 0x30;

/** Tags, lengths and numbers at their longest, without the bytes of key and value. */
export const keyValueOverheadBytesMax = 64;

/** Writes a live key's message and returns where it ends. */
export function writeKeyValue(
  target: Uint8Array,
  start: number,
  key: Uint8Array,
  createRevision: number,
  modRevision: number,
  version: number,
  value: Uint8Array,
  lease: bigint,
): number {
  let at = writeKeyOnly(target, start, key);
  at = writeNumberField(target, at, createTag, createRevision);
  at = writeNumberField(target, at, modTag, modRevision);
  at = writeNumberField(target, at, versionTag, version);
  if (value.length > 0) at = writeBytesField(target, at, valueTag, value);
  if (lease === 0n) return at;
  target[at] = leaseTag;
  return writeLeaseVarint(target, at + 1, lease);
}

export function leaseFieldSize(lease: bigint): number {
  return lease === 0n ? 0 : 1 + leaseVarintSize(lease);
}

/** Writes a tombstone's message as it is stored. */
export function writeKeyOnly(target: Uint8Array, start: number, key: Uint8Array): number {
  return key.length === 0 ? start : writeBytesField(target, start, keyTag, key);
}

/** The KeyValue of a DELETE event: key and the revision of the deletion. */
export function deletedKeyValue(key: Uint8Array, modRevision: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(key.length + keyValueOverheadBytesMax);
  const at = writeKeyOnly(bytes, 0, key);
  return bytes.subarray(0, writeNumberField(bytes, at, modTag, modRevision));
}

/** The KeyValue of a `keys_only` range. It has the lease, as up to etcd 3.6. */
export function keyOnlyKeyValue(
  key: Uint8Array,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: bigint,
): Uint8Array {
  const bytes = Buffer.allocUnsafe(key.length + keyValueOverheadBytesMax);
  const end = writeKeyValue(bytes, 0, key, createRevision, modRevision, version, emptyBytes, lease);
  return bytes.subarray(0, end);
}

/** The same message without its value. */
export function withoutValue(keyValue: Uint8Array): Uint8Array {
  const { key, createRevision, modRevision, version, lease } = parseKeyValue(keyValue);
  return keyOnlyKeyValue(key, createRevision, modRevision, version, lease);
}

export type KeyValueFields = {
  /** Views into the message. */
  key: Uint8Array;
  value: Uint8Array;
  createRevision: number;
  modRevision: number;
  version: number;
  lease: bigint;
};

const scratchReader = new VarintReader();

/** Reads a message that this or another etcd member wrote, in place. It can be reused. */
export class KeyValueOffsets {
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  lease = 0n;

  read(bytes: Uint8Array, start: number, end: number): void {
    this.keyStart = this.keyEnd = this.valueStart = this.valueEnd = start;
    this.createRevision = this.modRevision = this.version = 0;
    this.lease = 0n;
    scratchReader.start(bytes, start);
    while (scratchReader.at < end) {
      const tag = bytes[scratchReader.at++] as number;
      switch (tag) {
        case keyTag:
          this.keyStart = skipBytes();
          this.keyEnd = scratchReader.at;
          break;
        case createTag:
          this.createRevision = scratchReader.next();
          break;
        case modTag:
          this.modRevision = scratchReader.next();
          break;
        case versionTag:
          this.version = scratchReader.next();
          break;
        case valueTag:
          this.valueStart = skipBytes();
          this.valueEnd = scratchReader.at;
          break;
        case leaseTag:
          this.lease = takeLease(bytes);
          break;
        default:
          throw new Error(`a stored KeyValue has the unknown field tag ${tag}`);
      }
    }
    if (scratchReader.at > end) throw new Error('a stored KeyValue is cut short');
  }
}

const scratchPlaces = new KeyValueOffsets();

export function parseKeyValue(message: Uint8Array): KeyValueFields {
  scratchPlaces.read(message, 0, message.length);
  const { keyStart, keyEnd, valueStart, valueEnd, createRevision, modRevision, version, lease } =
    scratchPlaces;
  const key = keyEnd === 0 ? emptyBytes : message.subarray(keyStart, keyEnd);
  const value = valueEnd === 0 ? emptyBytes : message.subarray(valueStart, valueEnd);
  return { key, value, createRevision, modRevision, version, lease };
}

/** A view of the key alone: it is the first field. */
export function keyOf(message: Uint8Array): Uint8Array {
  if (message[0] !== keyTag) return emptyBytes;
  scratchReader.start(message, 1);
  const start = skipBytes();
  if (scratchReader.at > message.length) throw new Error('a stored KeyValue is cut short');
  return message.subarray(start, scratchReader.at);
}

/** Moves past a length and that many bytes, perhaps beyond the end. Returns where they start. */
function skipBytes(): number {
  const length = scratchReader.next();
  const start = scratchReader.at;
  scratchReader.at += length;
  return start;
}

/** Lease ids use all 64 bits, so they are read as bigints. */
function takeLease(message: Uint8Array): bigint {
  let value = 0n;
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = message[scratchReader.at++];
    if (byte === undefined) throw new Error('a stored KeyValue is cut short');
    value |= BigInt(byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  return BigInt.asIntN(64, value);
}
