import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';
import {
  compareVersions,
  type EtcdVersion,
  maybeParseVersion,
  versionText,
} from './etcd-version.ts';

const storageVersionKey = utf8Bytes('storageVersion');
const termKey = utf8Bytes('term');

/** The first etcd version that records a storage version. */
const firstWritten: EtcdVersion = { major: 3, minor: 6 };
/** The version assumed for a used store that has not recorded one. */
const unwritten: EtcdVersion = { major: 3, minor: 5 };

/** Returns undefined until an entry has been applied. */
export function readStorageVersion(txn: ReadTxn): EtcdVersion | undefined {
  const text = txn.get('meta', storageVersionKey);
  if (text !== undefined) return maybeParseVersion(utf8Text(text));
  const term = txn.get('meta', termKey);
  return term?.some((byte) => byte !== 0) === true ? unwritten : undefined;
}

/**
 * Sets the storage version to the cluster version, up or down, so that servers of that version
 * accept this store's snapshots. No records need converting: everything this server writes is valid
 * for 3.5. A cluster version below 3.5 leaves the store unchanged.
 */
export function updateStorageVersion(txn: WriteTxn, cluster: EtcdVersion): void {
  if (compareVersions(cluster, firstWritten) >= 0) {
    txn.put('meta', storageVersionKey, utf8Bytes(versionText(cluster)));
  } else if (compareVersions(cluster, unwritten) === 0) {
    txn.delete('meta', storageVersionKey);
  }
}

/** Whether the storage version differs from the one that the cluster version requires. */
export function isStorageBehind(txn: ReadTxn, cluster: EtcdVersion): boolean {
  if (compareVersions(cluster, unwritten) < 0) return false;
  const stored = readStorageVersion(txn);
  return stored === undefined || compareVersions(stored, cluster) !== 0;
}
