/**
 * Ties a store to its log. A restored member can have the ids of the one that it replaces, so a new
 * log's metadata also has the time of its creation. The store keeps a copy of that metadata, and a
 * start compares the two. A store without one, from 0.6.0 or an import, accepts its first log.
 */
import { concatBytes, equalBytes, utf8Bytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { encodeMetadata } from '../../proto/generated/etcdserverpb.ts';
import type { Backend, ReadTxn } from '../storage/backend/backend.ts';

const key = utf8Bytes('logMetadata');
/** Field 15, with a length. etcd and older releases skip it, and copy it to each new segment. */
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

/** Call it before the log is applied, so that no checkpoint has its entries without its identity. */
export function recordLogIdentity(backend: Backend, metadata: Uint8Array | undefined): void {
  const recorded = backend.read(readLogIdentity);
  if (metadata === undefined || (recorded !== undefined && equalBytes(recorded, metadata))) return;
  backend.write((txn) => txn.put('local', key, metadata));
}
