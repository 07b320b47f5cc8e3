import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { etcdMessage } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { TxnRequestInit } from '../../proto/generated/etcdserverpb.ts';
import { ImportedKeys } from './imported-keys.ts';

test('a lease that expires during an import is granted again for its remaining keys', async () => {
  const used: bigint[] = [];
  let granted = 0n;
  const call = async (method: unknown, { success = [] }: TxnRequestInit) => {
    if (method === methods.Lease.LeaseGrant) return { ID: ++granted };
    const lease = success[0]?.requestPut?.lease;
    if (lease === undefined) return { responses: [] };
    // Each lease lasts for one write.
    if (used.includes(lease)) throw new CallError(5, etcdMessage('LeaseNotFound'));
    used.push(lease);
    return { succeeded: true };
  };
  const settings = { operationsMax: 1, leaseTtlSeconds: 0, stop: new AbortController().signal };
  const keys = [1, 2].map((line) => {
    return { key: Buffer.of(line), value: Buffer.of(), lease: { id: 'a', ttlSeconds: 2 }, line };
  });
  await new ImportedKeys({ call } as unknown as Connection, settings).write(
    Readable.from(keys),
    false,
  );
  assert.deepEqual(used, [1n, 2n]);
});
