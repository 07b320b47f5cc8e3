import { emptyBytes } from '../base/bytes.ts';
import { varintBytes, writeBytesField, writeVarint } from './fields.ts';
import type { Entry } from './generated/raftpb.ts';

/*
 * Encodes raftpb.Entry directly into the caller's buffer. It saves the generated encoder's extra
 * copy for every entry sent to the WAL or to a peer (measured by test/bench/codecs.ts).
 *
 *   [08 type]  10 term  18 index  [22 length data]
 *
 * The type is left out when it is zero, as etcd 3.7 does, and so is empty data.
 */

export function entryBytes(entry: Entry): number {
  const dataBytes = entry.data.length;
  let size = 2 + varintBytes(entry.term) + varintBytes(entry.index);
  if (entry.type !== 0) size += 2;
  return dataBytes === 0 ? size : size + 1 + varintBytes(dataBytes) + dataBytes;
}

/** Writes `entryBytes(entry)` bytes and returns the offset after them. */
export function writeEntryAt(buffer: Uint8Array, position: number, entry: Entry): number {
  let at = position;
  if (entry.type !== 0) {
    buffer[at] = 0x08;
    buffer[at + 1] = entry.type;
    at += 2;
  }
  buffer[at] = 0x10;
  at = writeVarint(buffer, at + 1, entry.term);
  buffer[at] = 0x18;
  at = writeVarint(buffer, at + 1, entry.index);
  const { data } = entry;
  return data.length === 0 ? at : writeBytesField(buffer, at, 0x22, data);
}

let position = 0;

/**
 * Reads an entry in the layout of `writeEntryAt`, from `start` to exactly `end`; its data is a
 * view. Returns undefined for any other layout, which the generated decoder may still accept.
 */
export function readEntryAt(bytes: Uint8Array, start: number, end: number): Entry | undefined {
  position = start;
  let type = 0;
  if (bytes[start] === 0x08) {
    type = bytes[start + 1] as number;
    if (type >= 0x80) return undefined;
    position = start + 2;
  }
  const term = readField(bytes, end, 0x10);
  const index = readField(bytes, end, 0x18);
  if (term < 0 || index < 0) return undefined;
  if (position === end) return { type, term, index, data: emptyBytes };
  const length = readField(bytes, end, 0x22);
  if (length <= 0 || position + length !== end) return undefined;
  const data = new Uint8Array(bytes.buffer, bytes.byteOffset + position, length);
  return { type, term, index, data };
}

/** Reads the varint field with this tag and advances; returns -1 if it is absent or too large. */
function readField(bytes: Uint8Array, end: number, tag: number): number {
  if (position >= end || bytes[position] !== tag) return -1;
  let value = 0;
  let scale = 1;
  // Seven bytes hold less than 2^53.
  const last = Math.min(end, position + 8);
  for (let at = position + 1; at < last; at += 1) {
    const byte = bytes[at] as number;
    if (byte < 0x80) {
      position = at + 1;
      return value + byte * scale;
    }
    value += (byte - 0x80) * scale;
    scale *= 0x80;
  }
  return -1;
}
