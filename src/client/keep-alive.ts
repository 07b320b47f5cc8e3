import { methods } from '../proto/generated/descriptors.ts';
import type { LeaseKeepAliveResponse } from '../proto/generated/etcdserverpb.ts';
import { CallError } from './call-error.ts';
import type { Connection } from './connection.ts';

/** The timeout for a lease's first renewal. */
const firstAnswerMs = 5_000;
const retryMs = 500;

/** Renews a lease once. The TTL is 0 if the lease does not exist. */
export async function renewOnce(
  connection: Connection,
  id: bigint,
  deadline: number,
): Promise<LeaseKeepAliveResponse> {
  return await connection.exchange(methods.Lease.LeaseKeepAlive, { ID: id }, deadline);
}

/**
 * Renews a lease every third of its TTL and yields each response. Ends when the lease is gone, or
 * when no server has responded for a whole TTL.
 */
export async function* renewals(
  connection: Connection,
  id: bigint,
): AsyncGenerator<LeaseKeepAliveResponse, void> {
  let expiresAt = Date.now() + firstAnswerMs;
  while (Date.now() < expiresAt) {
    try {
      const answer = await renewOnce(connection, id, expiresAt);
      if (answer.TTL <= 0) return;
      expiresAt = Date.now() + answer.TTL * 1_000;
      yield answer;
      await pause((answer.TTL * 1_000) / 3);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      await pause(retryMs);
      await connection.leave();
    }
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
