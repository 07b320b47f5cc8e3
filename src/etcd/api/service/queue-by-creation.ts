import { concatBytes, prefixEnd, utf8Bytes } from '../../../base/bytes.ts';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type ResponseHeader,
} from '../../../proto/generated/etcdserverpb.ts';
import { Event_EventType } from '../../../proto/generated/mvccpb.ts';
import type { LocalClient } from './local-client.ts';

/*
 * Locks and elections are queues of keys under one prefix, ordered by creation revision:
 *
 *   NAME "/" lease in lower-case hex → value     the oldest one holds the lock, or leads
 *
 * A member of the queue waits until every older key is gone. Keys go with their leases, so one
 * whose owner died frees its place.
 */

/** etcd's TTL for the lease that is granted to a caller without one. */
const SESSION_TTL_SECONDS = 60;

export function prefixOf(name: Uint8Array): Uint8Array {
  return concatBytes([name, utf8Bytes('/')]);
}

/** A negative id has a sign, as Go prints it. */
export function keyOfSession(name: Uint8Array, lease: bigint): Uint8Array {
  return concatBytes([prefixOf(name), utf8Bytes(lease.toString(16))]);
}

/** Returns the caller's lease or, for 0, a new one that is never renewed. */
export async function sessionLease(client: LocalClient, lease: bigint): Promise<bigint> {
  if (lease !== 0n) return lease;
  return (await client.grantLease(SESSION_TTL_SECONDS)).ID;
}

/** A comparison that holds if the key was created at this revision or, for 0, does not exist. */
export function createdAt(key: Uint8Array, createRevision: number) {
  return {
    key,
    target: Compare_CompareTarget.CREATE,
    result: Compare_CompareResult.EQUAL,
    createRevision,
  };
}

/** Gives an existing key a new mod revision, and changes nothing else. */
export function rewrite(key: Uint8Array) {
  return { requestPut: { key, ignoreValue: true, ignoreLease: true } };
}

/** The oldest key under the prefix. */
export function oldestUnder(prefix: Uint8Array) {
  return {
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    sortTarget: RangeRequest_SortTarget.CREATE,
    sortOrder: RangeRequest_SortOrder.ASCEND,
    limit: 1,
  };
}

/** Resolves when every key under the prefix created up to `maxCreateRevision` is gone. */
export async function waitUntilOldest(
  client: LocalClient,
  prefix: Uint8Array,
  maxCreateRevision: number,
): Promise<void> {
  for (;;) {
    const { header, kvs } = await client.range({
      key: prefix,
      rangeEnd: prefixEnd(prefix),
      sortTarget: RangeRequest_SortTarget.CREATE,
      sortOrder: RangeRequest_SortOrder.DESCEND,
      limit: 1,
      maxCreateRevision,
    });
    const [newest] = kvs;
    if (newest === undefined) return;
    await waitUntilDeleted(client, newest.key, header);
  }
}

/** Also returns if a compaction overtakes the watch, so the caller must look again. */
async function waitUntilDeleted(
  client: LocalClient,
  key: Uint8Array,
  header: ResponseHeader | undefined,
): Promise<void> {
  const watched = client.watch({ key, startRevision: header?.revision ?? 0 });
  for await (const { events } of watched) {
    if (events.some(({ type }) => type === Event_EventType.DELETE)) return;
  }
}
