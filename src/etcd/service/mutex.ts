import { Code, StatusError } from '../errors.ts';
import type {
  LockRequest,
  LockResponseInit,
  UnlockRequest,
  UnlockResponseInit,
} from '../proto/generated/v3lockpb.ts';
import type { LocalClient } from './local-client.ts';
import type { LockQueues } from './lock-queues.ts';
import { keyOfSession, prefixOf, sessionLease } from './queue-by-creation.ts';

/**
 * Resolves when the caller holds the lock, which lasts as long as the returned key exists. A second
 * call with the same name and lease reuses its place in the queue. Leaves the queue if the call
 * ends first.
 */
export async function lock(
  request: LockRequest,
  client: LocalClient,
  queues: LockQueues,
): Promise<LockResponseInit> {
  const lease = await sessionLease(client, request.lease);
  const key = keyOfSession(request.name, lease);
  const claim = { prefix: prefixOf(request.name), key, lease, value: undefined };
  const { header, isGone } = await queues.awaitTurn(claim, client);
  if (isGone) throw new StatusError(Code.unknown, 'mutex: session is expired');
  return { header, key };
}

export async function unlock(
  request: UnlockRequest,
  client: LocalClient,
): Promise<UnlockResponseInit> {
  return { header: await client.deleteKey(request.key) };
}
