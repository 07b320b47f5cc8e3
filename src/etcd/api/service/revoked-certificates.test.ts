import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { revocationEntry, userRecordRole } from '../../../base/reports/reserved-users.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { encodeWatchRequest } from '../../../proto/generated/etcdserverpb.ts';

const { Auth, KV, Lease, Watch } = methods;
const root = { ':certificate': 'root' };
const key = utf8Bytes('b');
const denied = /permission denied/;

const annSince = (seconds: number) => ({ ':certificate': 'ann', ':not-before': String(seconds) });

async function memberWithAnn() {
  const member = new RpcMember();
  await member.enableUsers('secret');
  await member.ask(Auth.RoleAdd, { name: userRecordRole }, root);
  const list = (entry: string, name = userRecordRole) =>
    member.ask(Auth.RoleGrantPermission, { name, perm: { key: utf8Bytes(entry) } }, root);
  const revoke = (beforeSeconds: number, user = 'ann') =>
    list(revocationEntry({ user, beforeSeconds }));
  return { member, list, revoke };
}

test('a revoked certificate can neither read, write nor take a lease, and a later one can', async () => {
  const { member, revoke } = await memberWithAnn();
  await member.ask(KV.Put, { key }, annSince(99));
  await revoke(100);
  await revoke(50);
  await assert.rejects(member.ask(KV.Range, { key }, annSince(99)), denied);
  await assert.rejects(member.ask(KV.Put, { key }, annSince(99)), denied);
  await assert.rejects(member.ask(Lease.LeaseGrant, { TTL: 5 }, annSince(99)), denied);
  await member.ask(KV.Put, { key }, annSince(100));
});

test('a client with a revoked certificate can log in with the password', async () => {
  const { member, revoke } = await memberWithAnn();
  await revoke(100);
  const login = { name: 'ann', password: 'secret' };
  const { token } = await member.ask(Auth.Authenticate, login, annSince(1));
  await member.ask(KV.Put, { key }, { ...annSince(1), token });
});

test('only a well-formed record of its own name in the operator’s list refuses a certificate', async () => {
  const { member, list, revoke } = await memberWithAnn();
  await revoke(100, 'anna');
  await revoke(100, '1/ann');
  await list(revocationEntry({ user: 'ann', beforeSeconds: Number.NaN }));
  await list(revocationEntry({ user: 'ann', beforeSeconds: 100 }), 'r');
  await member.ask(KV.Put, { key }, annSince(1));
});

test('a revocation ends an open watch, and a new one gets no event', async () => {
  const { member, revoke } = await memberWithAnn();
  const watch = async (seconds: number) => {
    const stream = member.open(Watch.Watch.path, annSince(seconds));
    stream.onMessage(encodeWatchRequest({ createRequest: { key } }));
    await turns();
    stream.written.length = 0;
    return stream;
  };
  const [open, renewed] = [await watch(1), await watch(100)];
  await revoke(100);
  const late = await watch(1);
  await member.ask(KV.Put, { key }, root);
  await member.elapse(1_000);
  assert.deepEqual([open.written.length, late.written.length, renewed.written.length], [0, 0, 1]);
  assert.match(open.ending ?? '', denied);
  assert.equal(renewed.ending, undefined);
});
