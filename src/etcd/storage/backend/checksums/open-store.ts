import { LmdbBackend, type LmdbOptions } from '../lmdb/lmdb-backend.ts';
import { type Store, withChecksums } from './checked-backend.ts';

/**
 * Opens a store for work without a running member, such as a restore or the conversion of Go etcd's
 * data.
 */
export async function openStore(options: LmdbOptions): Promise<Store> {
  return withChecksums(await LmdbBackend.open({ ...options, keepsChecksums: true }));
}
