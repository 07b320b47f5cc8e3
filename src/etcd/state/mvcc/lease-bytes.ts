import { writeBigVarint } from '../../../proto/fields.ts';

/**
 * A lease id is stored as 8 big-endian bytes in the index and as a varint in a KeyValue. Converting
 * a bigint is slow and consecutive changes usually share a lease, so both encodings of the last id
 * are cached.
 */
let known = 0n;
const knownId = Buffer.alloc(8);
const knownVarint = Buffer.alloc(10);
let knownVarintBytes = writeBigVarint(knownVarint, 0, known);

export function readLeaseId(bytes: Uint8Array, start: number): bigint {
  for (let i = 0; i < 8; i++) {
    if (bytes[start + i] === knownId[i]) continue;
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    know(view.readBigInt64BE(start));
    break;
  }
  return known;
}

/** Returns the offset after the id. */
export function writeLeaseId(target: Uint8Array, start: number, lease: bigint): number {
  if (lease !== known) know(lease);
  for (let i = 0; i < 8; i++) target[start + i] = knownId[i] as number;
  return start + 8;
}

export function leaseVarintSize(lease: bigint): number {
  if (lease !== known) know(lease);
  return knownVarintBytes;
}

export function writeLeaseVarint(target: Uint8Array, start: number, lease: bigint): number {
  if (lease !== known) know(lease);
  for (let i = 0; i < knownVarintBytes; i++) target[start + i] = knownVarint[i] as number;
  return start + knownVarintBytes;
}

function know(lease: bigint): void {
  known = lease;
  knownId.writeBigInt64BE(lease);
  knownVarintBytes = writeBigVarint(knownVarint, 0, lease);
}
