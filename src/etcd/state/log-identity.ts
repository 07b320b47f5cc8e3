/**
 * Ties a store to its WAL, here called the log. A restored member can have the same ids as the
 * member that it replaces, so a new log's metadata also holds the time of its creation. The store
 * keeps a copy of that metadata, and a start compares the two. A store without a copy, from 0.6.0
 * or from an import, accepts the first log that it meets.
 */
import { concatBytes, equalBytes, utf8Bytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { encodeMetadata } from '../../proto/generated/etcdserverpb.ts';
import type { Backend, ReadTxn } from '../storage/backend/backend.ts';

const key = utf8Bytes('logMetadata');
/**
 * The protobuf tag of field 15, length-delimited. etcd and older releases ignore the field, but
 * copy it to each new segment.
 */
const createdTag = 0x7a;

export function newLogMetadata(
  { memberId, clusterId }: Readonly<Record<'memberId' | 'clusterId', bigint>>,
  clock: Clock,
): Uint8Array {
  const created = utf8Bytes(String(clock.wallMs()));
  const ids = encodeMetadata({ NodeID: memberId, ClusterID: clusterId });
  return concatBytes([ids, Uint8Array.of(createdTag, created.length), created]);
}

export function readLogIdentity(txn: ReadTxn): Uint8Array | undefined {
  const metadata = txn.get('local', key);
  return metadata && Uint8Array.from(metadata);
}

/**
 * Call it before the log is applied, so that no synced state of the store holds a log's entries
 * without that log's identity.
 */
export function recordLogIdentity(backend: Backend, metadata: Uint8Array | undefined): void {
  const recorded = backend.read(readLogIdentity);
  if (metadata === undefined || (recorded !== undefined && equalBytes(recorded, metadata))) return;
  backend.write((txn) => txn.put('local', key, metadata));
}
