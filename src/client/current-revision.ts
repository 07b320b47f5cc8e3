import { methods } from '../proto/generated/descriptors.ts';
import { isReplicaRefusal } from './call-error.ts';
import type { Connection } from './connection.ts';

/** Gets the revision with a linearizable read. */
export async function currentRevision(connection: Connection, answerMs: number): Promise<number> {
  return (await currentHeader(connection, answerMs))?.revision ?? 0;
}

/** The header of a linearizable read. */
export async function currentHeader(connection: Connection, answerMs: number) {
  const request = { key: Uint8Array.of(0), countOnly: true };
  const deadline = Date.now() + answerMs;
  const { header } = await connection.call(methods.KV.Range, request, deadline).catch((error) => {
    if (!isReplicaRefusal(error)) throw error;
    return connection.call(methods.Replica.ReplicaState, {}, deadline);
  });
  return header;
}
