import { broken } from '../../../base/assert.ts';
import { uint32At } from '../../../base/bytes.ts';

/** `main` counts changing requests; `sub` counts the changes of one request from 0. */
export type Revision = { readonly main: number; readonly sub: number };

/*
 * Key of the history bucket:   main, 8 bytes big endian | sub, 4 bytes big endian
 * etcd's key in bucket `key`:  the same main | '_' | sub, 8 bytes big endian | 't' of a tombstone
 */
export const historyKeyBytes = 12;
export const etcdKeyBytes = 17;

const TWO_32 = 4294967296;

export function writeHistoryKey(target: Buffer, main: number, sub: number): void {
  writeUint32(target, 0, Math.floor(main / TWO_32));
  writeUint32(target, 4, main);
  writeUint32(target, 8, sub);
}

/** Writes the low 32 bits big endian, without the argument checks of Buffer's method. */
function writeUint32(target: Buffer, at: number, value: number): void {
  target[at] = value >>> 24;
  target[at + 1] = value >>> 16;
  target[at + 2] = value >>> 8;
  target[at + 3] = value;
}

export function historyKey(main: number, sub: number): Buffer {
  const key = Buffer.allocUnsafe(historyKeyBytes);
  writeHistoryKey(key, main, sub);
  return key;
}

export function mainOf(key: Uint8Array, start = 0): number {
  return uint32At(key, start) * TWO_32 + uint32At(key, start + 4);
}

export function subOf(key: Uint8Array, start = 0): number {
  return uint32At(key, start + 8);
}

/** The revision as etcd's `key` bucket and its compaction marks write it. */
export function etcdRevisionKey(main: number, sub: number, tombstone: boolean): Buffer {
  const key = Buffer.alloc(tombstone ? etcdKeyBytes + 1 : etcdKeyBytes);
  writeEtcdRevisionKey(key, 0, main, sub, tombstone);
  return key;
}

/** Returns how many bytes were written. */
export function writeEtcdRevisionKey(
  target: Buffer,
  at: number,
  main: number,
  sub: number,
  tombstone: boolean,
): number {
  writeUint32(target, at, Math.floor(main / TWO_32));
  writeUint32(target, at + 4, main);
  target[at + 8] = 0x5f;
  writeUint32(target, at + 9, 0);
  writeUint32(target, at + 13, sub);
  if (!tombstone) return etcdKeyBytes;
  target[at + etcdKeyBytes] = 0x74;
  return etcdKeyBytes + 1;
}

export type EtcdRevision = Revision & { readonly tombstone: boolean };

/** Parses a key of etcd's `key` bucket or a compaction mark; throws on anything else. */
export function parseEtcdRevisionKey(
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): EtcdRevision {
  const tombstone = end - start === etcdKeyBytes + 1;
  const wellFormed = (end - start === etcdKeyBytes || tombstone) && bytes[start + 8] === 0x5f;
  if (!wellFormed || (tombstone && bytes[start + etcdKeyBytes] !== 0x74)) {
    throw new Error(
      `not a revision key: ${Buffer.from(bytes.subarray(start, end)).toString('hex')}`,
    );
  }
  const main = uint32At(bytes, start) * TWO_32 + uint32At(bytes, start + 4);
  const sub = uint32At(bytes, start + 9) * TWO_32 + uint32At(bytes, start + 13);
  if (!Number.isSafeInteger(main)) throw broken(`revision ${main} is beyond 2^53`);
  if (sub >= TWO_32) throw new Error(`sub revision ${sub} is beyond 2^32`);
  return { main, sub, tombstone };
}
