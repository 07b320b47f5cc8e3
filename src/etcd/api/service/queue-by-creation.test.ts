import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember, testCall } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { callUnary, type UnaryRpc } from '../../transport/rpc.ts';

const name = utf8Bytes('c');

/** A member on which lease 1 holds the lock, and calls with lease 2 wait for it. */
async function heldLock(path: string) {
  // A request for a lock has the same fields as a campaign without a value.
  const { encodeRequest } = methods.Election.Campaign;
  const member = new RpcMember();
  for (const ID of [1n, 2n]) await member.ask(methods.Lease.LeaseGrant, { ID, TTL: 600 });
  const rpc = member.rpcs.get(path) as UnaryRpc;
  const call = (lease: bigint, signal = new AbortController().signal) =>
    callUnary(rpc, encodeRequest({ name, lease }), testCall({}, signal));
  await call(1n);
  const versions = async (): Promise<Record<string, number>> => {
    const { kvs } = await member.ask(methods.KV.Range, { key: name, rangeEnd: utf8Bytes('d') });
    return Object.fromEntries(kvs.map(({ key, version }) => [utf8Text(key), version]));
  };
  return { member, call, versions };
}

for (const { name: kind, path } of [methods.Lock.Lock, methods.Election.Campaign]) {
  test(`a ${kind} and its retry write their key once, so neither can undo a release`, async () => {
    const { member, call, versions } = await heldLock(path);
    const first = call(2n);
    await turns();
    const retry = call(2n);
    await turns();
    await member.ask(methods.KV.DeleteRange, { key: utf8Bytes('c/1') });
    await Promise.all([first, retry]);
    assert.deepEqual(await versions(), { 'c/2': 1 });
  });

  test(`a ${kind} that is canceled while it waits deletes its key`, async () => {
    const { call, versions } = await heldLock(path);
    const client = new AbortController();
    const waiting = call(2n, client.signal);
    await turns();
    assert.deepEqual(await versions(), { 'c/1': 1, 'c/2': 1 });
    client.abort();
    await assert.rejects(waiting);
    await turns();
    assert.deepEqual(await versions(), { 'c/1': 1 });
  });
}

test('a Lock whose lease ends while it waits does not get the lock', async () => {
  const { member, call, versions } = await heldLock(methods.Lock.Lock.path);
  const refused = assert.rejects(call(2n), { message: 'mutex: session is expired' });
  await turns();
  for (const ID of [2n, 1n]) await member.ask(methods.Lease.LeaseRevoke, { ID });
  await refused;
  assert.deepEqual(await versions(), {});
});
