import { crc32c } from '@node-rs/crc32';
import { compareBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { IterableCursor } from '../../../base/cursor.ts';
import { limits } from '../../config/limits.ts';
import type { BboltSource } from './bbolt-writer.ts';

/** Keys of bucket `meta` that can differ between consistent members. */
const ignoredByMaintenance = new Set(['consistent_index', 'term', 'storageVersion']);

/**
 * etcd's Maintenance.Hash: CRC-32C over every bucket's name, then each key and value, in byte
 * order. Awaits `turn` at regular intervals and when `isLate`, so the event loop is not blocked.
 */
export async function hashBucketsInTurns(
  source: BboltSource,
  turn: () => Promise<void>,
  isLate: () => boolean,
): Promise<number> {
  const buckets = source.buckets.map((bucket) => ({ bucket, name: utf8Bytes(bucket.name) }));
  buckets.sort((a, b) => compareBytes(a.name, b.name));
  let crc = 0;
  let entries = 0;
  for (const { bucket, name } of buckets) {
    crc = crc32c(name, crc);
    const entry = bucket.cursor?.() ?? new IterableCursor(bucket.entries());
    while (entry.next()) {
      const { key, valueBytes } = entry;
      if (bucket.name === 'meta' && ignoredByMaintenance.has(utf8Text(key))) continue;
      const bytes = Buffer.allocUnsafe(key.length + valueBytes);
      bytes.set(key);
      entry.copyValue(bytes, key.length, 0, valueBytes);
      crc = crc32c(bytes, crc);
      if (++entries % limits.bboltEntriesPerTurn === 0 || isLate()) await turn();
    }
  }
  return crc;
}
