import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Source } from '../backup/source/source.ts';
import type { Connection } from '../client/connection.ts';
import { requireOneMember } from './source-endpoint.ts';

/** `idOf` gives the member that answers each call, from 0. */
function check(idOf: (call: number) => number, listed = [1n, 2n, 3n]): Promise<void> {
  let calls = 0;
  const members = listed.map((ID) => ({ ID }));
  const call = () => Promise.resolve({ header: { memberId: BigInt(idOf(calls++)) }, members });
  return requireOneMember({ answerMs: 1 } as Source, { call } as unknown as Connection);
}

test('one member passes, also after a reconnection to another', async () => {
  await check(() => 2);
  await check((call) => (call < 5 ? 1 : 2));
});

test('a balancer of calls, grpc-proxy and kine are each refused with their reason', async () => {
  await assert.rejects(
    check((call) => 1 + (call % 3)),
    /sends each call to another member/,
  );
  await assert.rejects(
    check(() => 1, [0n]),
    /grpc-proxy/,
  );
  await assert.rejects(
    check(() => 0, [0n]),
    /not etcd.*kine/,
  );
});
