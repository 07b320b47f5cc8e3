import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Method } from '../../../client/channel.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { decodeWatchResponse, encodeWatchRequest } from '../../../proto/generated/etcdserverpb.ts';

const { Auth, KV, Watch } = methods;
const root = { ':certificate': 'root' };
const denied = 'etcdserver: permission denied';

function clientOf(member: RpcMember, metadata: Readonly<Record<string, string>>) {
  const stream = member.open(Watch.Watch.path, metadata);
  return {
    stream,
    watch: (key: string, options: object = {}) => {
      stream.onMessage(encodeWatchRequest({ createRequest: { key: utf8Bytes(key), ...options } }));
      return turns();
    },
    /** What has come since the last call, without the replies to new watches. */
    news: () =>
      stream.written.splice(0).flatMap((bytes) => {
        const { watchId, created, canceled, events, ...end } = decodeWatchResponse(bytes);
        if (canceled) return `${watchId} ${end.cancelReason} ${end.compactRevision}`;
        const keys = events.map(({ kv }) => kv && `${utf8Text(kv.key)}@${kv.modRevision}`);
        return created ? [] : `${watchId} ${keys.join() || 'progress'}`;
      }),
  };
}

/** The user ann may read the keys from b to d by the role r, and x by the role other. */
async function withAnn() {
  const member = new RpcMember();
  await member.enableUsers('secret');
  const range = (key: string, end = '') => ({ key: utf8Bytes(key), rangeEnd: utf8Bytes(end) });
  const grant = (name: string, key: string, end?: string) =>
    member.ask(Auth.RoleGrantPermission, { name, perm: { permType: 0, ...range(key, end) } }, root);
  await member.ask(Auth.RoleAdd, { name: 'other' }, root);
  await grant('other', 'x');
  await member.ask(Auth.UserGrantRole, { user: 'ann', role: 'other' }, root);
  return {
    member,
    grant,
    revoke: (role: string, key: string, end?: string) =>
      member.ask(Auth.RoleRevokePermission, { role, ...range(key, end) }, root),
    put: (key: string) => member.ask(KV.Put, { key: utf8Bytes(key) }, root),
    ...clientOf(member, { ':certificate': 'ann' }),
  };
}

for (const [how, take] of [
  ['permission', ({ revoke }) => revoke('r', 'b', 'd')],
  ['role', ({ member }) => member.ask(Auth.UserRevokeRole, { name: 'ann', role: 'r' }, root)],
  ["role's existence", ({ member }) => member.ask(Auth.RoleDelete, { role: 'r' }, root)],
] satisfies [string, (world: Awaited<ReturnType<typeof withAnn>>) => Promise<unknown>][]) {
  test(`a watch ends with its ${how}, and the others of its stream go on`, async () => {
    const world = await withAnn();
    const { member, stream, put, watch, news } = world;
    await watch('b');
    await watch('x');
    await watch('c', { prevKv: true, progressNotify: true });
    await take(world);
    for (const key of ['b', 'c', 'x']) await put(key);
    stream.onMessage(encodeWatchRequest({ progressRequest: {} }));
    assert.deepEqual(news(), ['1 x@4']);
    await member.elapse(3_000);
    assert.deepEqual(news(), [`0 ${denied} 2`, `2 ${denied} 2`]);
    for (const key of ['b', 'x']) await put(key);
    assert.deepEqual([news(), stream.ending], [['1 x@6'], undefined]);
  });
}

test('a watch ends if only a part of its range stays readable', async () => {
  const { member, grant, revoke, put, watch, news } = await withAnn();
  await watch('b', { rangeEnd: utf8Bytes('d') });
  await grant('r', 'b', 'c');
  await revoke('r', 'b', 'd');
  await put('c');
  await member.elapse(3_000);
  assert.deepEqual(news(), [`0 ${denied} 2`]);
});

test('a watch ends with a permission that was granted after its stream began', async () => {
  const { member, grant, revoke, put, watch, news } = await withAnn();
  await watch('x');
  await grant('r', 'y');
  await watch('y');
  await revoke('r', 'y');
  await put('y');
  await member.elapse(3_000);
  assert.deepEqual(news(), [`1 ${denied} 2`]);
});

test('a watch misses nothing when its permission moves to another role, and back', async () => {
  const { member, stream, grant, revoke, put, watch, news } = await withAnn();
  await watch('b');
  for (const [from, to, revision] of [
    ['r', 'other', 2],
    ['other', 'r', 3],
  ] as const) {
    await revoke(from, 'b', 'd');
    await put('b');
    await member.elapse(2_500);
    assert.deepEqual(news(), []);
    await grant(to, 'b', 'd');
    await turns();
    assert.deepEqual(news(), [`0 b@${revision}`]);
  }
  await member.elapse(10_000);
  await put('b');
  assert.deepEqual([news(), stream.ending], [['0 b@4'], undefined]);
});

test('a watch outlasts its token, and authentication being turned off and on', async () => {
  const { member, put } = await withAnn();
  const { token } = await member.ask(Auth.Authenticate, { name: 'ann', password: 'secret' });
  const { stream, watch, news } = clientOf(member, { token });
  await watch('b');
  await member.ask(Auth.AuthDisable, {}, root);
  await member.ask(Auth.AuthEnable, {});
  await member.elapse(10_000);
  await put('b');
  assert.deepEqual([news(), stream.ending], [['0 b@2'], undefined]);
});

test('enabling authentication ends the watches without a user, and no others', async () => {
  const member = new RpcMember();
  const anonymous = clientOf(member, {});
  const ann = clientOf(member, { ':certificate': 'ann' });
  await anonymous.watch('b', { progressNotify: true });
  await ann.watch('b');
  await member.enableUsers('secret');
  await member.ask(KV.Put, { key: utf8Bytes('b') }, root);
  assert.deepEqual(anonymous.news(), ['0 progress']);
  assert.match(anonymous.stream.ending ?? '', /^14 etcdserver: authentication was enabled/);
  assert.deepEqual([ann.news(), ann.stream.ending], [['0 b@2'], undefined]);
});

test('a new password ends the streams of its tokens, and no others', async () => {
  const { member, put, ...byCertificate } = await withAnn();
  const withToken = async (name: string, password: string) => {
    const { token } = await member.ask(Auth.Authenticate, { name, password });
    const client = clientOf(member, { token });
    await client.watch('b');
    return client;
  };
  const [old, ofRoot] = [await withToken('ann', 'secret'), await withToken('root', 'secret')];
  await byCertificate.watch('b');
  await member.ask(Auth.UserChangePassword, { name: 'ann', password: 'other' }, root);
  const fresh = await withToken('ann', 'other');
  await member.ask(Auth.RoleAdd, { name: 'unrelated' }, root);
  await put('b');
  await member.elapse(1_000);
  const outcomes = [old, fresh, ofRoot, byCertificate].map(({ news, stream }) => [
    news(),
    stream.ending !== undefined,
  ]);
  const goesOn = [['0 b@2'], false];
  assert.deepEqual(outcomes, [[[], true], goesOn, goesOn, goesOn]);
  assert.match(String(old.stream.ending), /the password has changed/);
});

/** etcd once read such a request as one for all keys from there on, and checked only the first. */
test('a range_end that is present and empty means one key, for a read, a deletion and a watch', async () => {
  const { member, put, stream, news } = await withAnn();
  const ann = { ':certificate': 'ann' };
  const perm = { permType: 2, key: utf8Bytes('x') };
  await member.ask(Auth.RoleGrantPermission, { name: 'other', perm }, root);
  // Our encoder leaves an empty field out, so these are the bytes of key "x" and of that field.
  const keys = [0x0a, 1, 0x78, 0x12, 0];
  const inField = (tag: number, bytes: readonly number[]) => [tag, bytes.length, ...bytes];
  const send = async <R>(method: Method<never, R>, bytes: readonly number[]) => {
    const answer = await member.call(
      method.path,
      Uint8Array.from(bytes),
      method.decodeResponse,
      ann,
    );
    return typeof answer === 'string' ? assert.fail(answer) : answer;
  };
  stream.onMessage(Uint8Array.from(inField(0x0a, keys)));
  await turns();
  for (const key of ['x', 'y']) await put(key);
  assert.deepEqual(news(), ['0 x@2']);
  assert.equal((await send(KV.Range, keys)).count, 1);
  const { responses } = await send(KV.Txn, inField(0x12, inField(0x0a, keys)));
  assert.equal(responses[0]?.responseRange?.count, 1);
  assert.equal((await send(KV.DeleteRange, keys)).deleted, 1);
  assert.equal((await member.ask(KV.Range, { key: utf8Bytes('y') }, root)).count, 1);
});
