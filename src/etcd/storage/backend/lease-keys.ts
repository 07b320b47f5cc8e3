import { createHash } from 'node:crypto';
import { compareBytes, emptyBytes, equalBytes } from '../../../base/bytes.ts';
import type { PointTxn, ReadTxn } from './backend.ts';

/*
 * Bucket lease_keys: which keys are attached to a lease.
 *
 *   lease id, 8 bytes big endian | key                                        → empty
 *   lease id | first bytes of a long key | 00 | SHA-256 of the whole key      → the key
 */
const plainKeyBytesMax = 1900;
const idBytes = 8;
const longMark = new Uint8Array(1);

export function attachKey(txn: PointTxn, lease: bigint, key: Uint8Array): void {
  txn.put('lease_keys', entryKey(lease, key), key.length > plainKeyBytesMax ? key : emptyBytes);
}

export function detachKey(txn: PointTxn, lease: bigint, key: Uint8Array): void {
  txn.delete('lease_keys', entryKey(lease, key));
}

/** Returns up to `limit` of the lease's keys in byte order, from the key `from` on. */
export function attachedKeys(
  txn: ReadTxn,
  lease: bigint,
  from: Uint8Array = emptyBytes,
  limit = Number.POSITIVE_INFINITY,
): Uint8Array[] {
  const keys: Uint8Array[] = [];
  const startOf = (key: Uint8Array): Uint8Array => key.subarray(0, plainKeyBytesMax);
  const start = entryKey(lease, startOf(from));
  for (const [place, value] of txn.range('lease_keys', start, afterLease(lease))) {
    const key = value.length > 0 ? value : place.subarray(idBytes);
    // Long keys with the same start are stored in the order of their digests, so all of them must
    // be read.
    const last = keys.length >= limit ? keys.at(-1) : undefined;
    if (last !== undefined && !equalBytes(startOf(key), startOf(last))) break;
    if (compareBytes(key, from) >= 0) keys.push(key);
  }
  if (keys.some(({ length }) => length > plainKeyBytesMax)) keys.sort(compareBytes);
  return keys.slice(0, limit);
}

/** The ids of all leases that have keys. */
export function attachedLeases(txn: ReadTxn): bigint[] {
  const leases: bigint[] = [];
  for (let from: Buffer | undefined = leaseIdBytes(0n); from !== undefined; ) {
    const [first] = txn.range('lease_keys', from, undefined);
    if (first === undefined) break;
    const lease = Buffer.from(first[0].subarray(0, idBytes)).readBigInt64BE();
    leases.push(lease);
    from = afterLease(lease);
  }
  return leases;
}

export function isAttached(txn: ReadTxn, lease: bigint, key: Uint8Array): boolean {
  return txn.get('lease_keys', entryKey(lease, key)) !== undefined;
}

/** Encodes a lease id as in etcd's `lease` bucket. */
export function leaseIdBytes(lease: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(idBytes);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, lease));
  return bytes;
}

function afterLease(lease: bigint): Buffer | undefined {
  const next = BigInt.asUintN(64, lease + 1n);
  return next === 0n ? undefined : leaseIdBytes(next);
}

function entryKey(lease: bigint, key: Uint8Array): Uint8Array {
  if (key.length <= plainKeyBytesMax) return Buffer.concat([leaseIdBytes(lease), key]);
  const digest = createHash('sha256').update(key).digest();
  return Buffer.concat([leaseIdBytes(lease), key.subarray(0, plainKeyBytesMax), longMark, digest]);
}
