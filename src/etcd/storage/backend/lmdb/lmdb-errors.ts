import { statfsSync } from 'node:fs';
import { StatusError } from '../../../../proto/errors.ts';
import { blockBytes } from '../../file-system/volume-space.ts';
import { dataName } from './prepare-file.ts';

/** MDB_PAGE_NOTFOUND, MDB_CORRUPTED and MDB_INVALID. */
const damageCodes: readonly unknown[] = [-30_797, -30_796, -30_793];

/** Whether lmdb itself has met a page that cannot be right. */
export function isLmdbDamage(error: unknown): boolean {
  return damageCodes.includes((error as { code?: unknown } | undefined)?.code);
}

/**
 * Whether a read has met damage, or follows such a read in the same transaction (MDB_BAD_TXN). Use
 * this only for reads: after a write, a full disk causes MDB_BAD_TXN too.
 */
export function isDamagedRead(error: unknown): boolean {
  return isLmdbDamage(error) || (error as { code?: unknown } | undefined)?.code === -30_782;
}

/** Adds context to lmdb's numeric errors, which say only "I/O error" for a full or broken disk. */
export function maybeWriteFailure(dir: string, cause: unknown): Error | undefined {
  // A transaction may also end with an error for a client, whose gRPC code is a number too.
  if (cause instanceof StatusError) return undefined;
  if (typeof (cause as { code?: unknown }).code !== 'number') return undefined;
  if (isLmdbDamage(cause)) return new Error(`cannot write to ${dir}/${dataName}`, { cause });
  const stats = statfsSync(dir);
  const room = `the disk has ${stats.bavail * blockBytes(stats)} bytes free`;
  return new Error(`cannot write to ${dir}/${dataName}, ${room}`, { cause });
}
