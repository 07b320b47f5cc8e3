import { emptyBytes } from '../../../base/bytes.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import type { ResponseHeader } from '../../../proto/generated/etcdserverpb.ts';
import type {
  LockRequest,
  LockResponseInit,
  UnlockRequest,
  UnlockResponseInit,
} from '../../../proto/generated/v3lockpb.ts';
import type { AbandonedKeys } from './abandoned-keys.ts';
import type { LocalClient } from './local-client.ts';
import {
  createdAt,
  keyOfSession,
  oldestUnder,
  prefixOf,
  rewrite,
  sessionLease,
  waitUntilOldest,
} from './queue-by-creation.ts';

/**
 * Resolves when the caller holds the lock, which lasts as long as the returned key exists. A second
 * call with the same name and lease reuses its place in the queue. Leaves the queue if the call
 * ends first.
 */
export async function lock(
  request: LockRequest,
  client: LocalClient,
  abandoned?: AbandonedKeys,
): Promise<LockResponseInit> {
  const lease = await sessionLease(client, request.lease);
  const key = keyOfSession(request.name, lease);
  const prefix = prefixOf(request.name);
  const place = await takePlace(client, { key, lease, prefix }, abandoned !== undefined);
  const { header, createRevision, oldest } = place;
  if (oldest === undefined || oldest === createRevision) return { header, key };
  try {
    await waitUntilOldest(client, prefix, createRevision - 1);
    const held = await client.range({ key });
    if (held.kvs.length > 0) return { header: held.header, key };
  } catch (error) {
    // The first error is reported. If deleting fails too, the key expires with its lease.
    await client
      .detached()
      .deleteKey(key)
      .catch(() => abandoned?.add({ key, createRevision }));
    throw error;
  }
  throw new StatusError(Code.unknown, 'mutex: session is expired');
}

export async function unlock(
  request: UnlockRequest,
  client: LocalClient,
): Promise<UnlockResponseInit> {
  return { header: await client.deleteKey(request.key) };
}

type Place = {
  readonly header: ResponseHeader | undefined;
  readonly createRevision: number;
  /** Creation revision of the lock's holder. */
  readonly oldest: number | undefined;
};

/**
 * Puts the caller's key into the lock's queue. With `writesAgain`, a repeated call writes the key
 * again, to show that it is in use; see abandoned-keys.ts.
 */
async function takePlace(
  client: LocalClient,
  { key, lease, prefix }: { key: Uint8Array; lease: bigint; prefix: Uint8Array },
  writesAgain: boolean,
): Promise<Place> {
  const holder = { requestRange: oldestUnder(prefix) };
  const answer = await client.txn({
    compare: [createdAt(key, 0)],
    success: [{ requestPut: { key, value: emptyBytes, lease } }, holder],
    failure: [{ requestRange: { key } }, holder, ...(writesAgain ? [rewrite(key)] : [])],
  });
  const own = answer.responses[0]?.responseRange?.kvs[0];
  return {
    header: answer.header,
    createRevision: own?.createRevision ?? answer.header?.revision ?? 0,
    oldest: answer.responses[1]?.responseRange?.kvs[0]?.createRevision,
  };
}
