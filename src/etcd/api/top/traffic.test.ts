import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes as b } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { HeavyHitters } from './heavy-hitters.ts';

const { Auth, KV, Lease, Lock, Top, Watch } = methods;
const from = (host: string, port = 1) => ({ ':address': `${host}:${port}` });
const names = (rows: readonly { name: string }[]): string[] => rows.map(({ name }) => name);

async function watched(): Promise<RpcMember> {
  const member = new RpcMember();
  await member.ask(Top.Traffic, {});
  return member;
}

test('one greedy client is named among 2,000, though it comes late and keeps reconnecting', async () => {
  const member = await watched();
  for (let i = 0; i < 2_000; i++) {
    await member.ask(KV.Range, { key: b(`/app${i}/k`) }, from(`10.0.${i >> 8}.${i & 255}`));
    if (i >= 1_000 && i % 20 === 0)
      await member.ask(KV.Put, { key: b('/hot/k') }, from('[::9]', i));
  }
  const { total, clients, prefixes, keys } = await member.ask(Top.Traffic, {});
  assert.deepEqual([total?.requests, total?.writes], [2_050, 50]);
  assert.deepEqual([clients[0]?.name, prefixes[0]?.name], ['[::9]', '/hot/']);
  assert.deepEqual([keys[0]?.name, keys[0]?.client, keys[0]?.writes], ['/hot/k', '[::9]', 50]);
  assert.ok(clients.length <= 256);
});

test('a table keeps its size under any number of names, and a heavy name that comes last', () => {
  const table = new HeavyHitters(64, (name) => ({ name, count: 0 }));
  for (let i = 0; i < 60; i++) table.hit(`old ${i}`, 100);
  for (let i = 0; i < 20_000; i++) {
    table.hit(i % 16 === 0 ? 'heavy' : String(i), 1).count += 1;
    if (i % 97 === 0) assert.ok(table.rows.length <= 64);
  }
  const count = table.rows.find(({ name }) => name === 'heavy')?.count ?? 0;
  assert.ok(count <= 1_250 && count >= 1_250 - 26_000 / 32, String(count));
});

test('requests are counted only while watched, and kept for five minutes', async () => {
  const member = new RpcMember();
  const requests = async (windowSeconds: number) =>
    (await member.ask(Top.Traffic, { windowSeconds })).total?.requests;
  await member.ask(KV.Put, { key: b('a') });
  assert.equal(await requests(60), 0);
  for (let i = 0; i < 30; i++) {
    await member.ask(KV.Put, { key: b('a') });
    member.clock.advance(30_000);
    assert.equal(await requests(60), Math.min(i + 1, 2));
  }
  assert.equal(await requests(1_000_000), 10);
  member.clock.advance(75_000);
  assert.deepEqual([member.services.top.traffic.isOn, member.clock.timerCount], [false, 0]);
  assert.equal(await requests(300), 0);
});

test('a transaction counts the branch that ran, a lock its key, and a list all its pages', async () => {
  const member = await watched();
  const put = (key: string) => [{ requestPut: { key: b(key) } }];
  const compare = [{ key: b('x'), version: 7 }];
  await member.ask(KV.Txn, { compare, success: put('/a/no'), failure: put('/a/b/yes') });
  for (const key of ['/a/', '/a/b/m'])
    await member.ask(KV.Range, { key: b(key), rangeEnd: b('/a0') });
  await member.ask(Lease.LeaseGrant, { ID: 5n, TTL: 60 });
  await member.ask(Lock.Lock, { name: b('lock'), lease: 5n }, from('locker'));
  const all = await member.ask(Top.Traffic, {});
  assert.deepEqual(
    all.keys.map(({ name, client }) => `${name} ${client}`),
    ['/a/b/yes unix', 'lock/5 locker'],
  );
  const below = await member.ask(Top.Traffic, { prefix: b('/'), depth: 1 });
  assert.deepEqual([names(below.ranges), below.ranges[0]?.requests], [['/a/*'], 2]);
  assert.deepEqual(names(below.prefixes), ['/a/']);
});

test('watchers from before the first look are listed by client, and one that does not read is slow', async () => {
  const member = new RpcMember();
  const streams = ['quick', 'stuck'].map((host) => {
    const stream = member.open(Watch.Watch.path, { ...from(host), hasleader: 'true' });
    stream.hasRoom = host === 'quick';
    stream.onMessage(Watch.Watch.encodeRequest({ createRequest: { key: b('a') } }));
    return stream;
  });
  await member.ask(Top.Traffic, {});
  for (let i = 0; i < 3; i++)
    await member.ask(KV.Put, { key: b('a'), value: new Uint8Array(1_000) });
  const { holders, clients } = await member.ask(Top.Traffic, {});
  assert.deepEqual(
    holders.map((one) => `${one.name} ${one.watchers} ${one.slowWatchers} ${one.revisionsBehind}`),
    ['quick 1 0 0', 'stuck 1 1 3'],
  );
  assert.ok((clients.find(({ name }) => name === 'quick')?.bytesOut ?? 0) > 3_000);
  for (const stream of streams) stream.controller.abort(new Error('left'));
  assert.deepEqual((await member.ask(Top.Traffic, {})).holders, []);
});

test('a lease belongs to the client that renews it, and is late when the renewals stop', async () => {
  const member = await watched();
  member.machine.state.lessor.promote(0, member.clock.monotonicMs());
  const leases = async () =>
    (await member.ask(Top.Traffic, {})).holders.map(
      (one) => `${one.name} ${one.heldLeases} ${one.lateLeases}`,
    );
  for (const ID of [1n, 2n, 3n]) await member.ask(Lease.LeaseGrant, { ID, TTL: 30 }, from('a'));
  const { path, encodeRequest } = Lease.LeaseKeepAlive;
  member.open(path, from('b')).onMessage(encodeRequest({ ID: 3n }));
  await turns();
  assert.deepEqual(await leases(), ['a 2 0', 'b 1 0']);
  await member.ask(Lease.LeaseRevoke, { ID: 1n });
  member.clock.advance(21_000);
  assert.deepEqual(await leases(), ['a 1 0', 'b 1 1']);
});

test('only root may look, and a refused look starts nothing', async () => {
  const member = new RpcMember();
  await member.enableUsers('p');
  const { token } = await member.ask(Auth.Authenticate, { name: 'ann', password: 'p' });
  const forwarded = { ':certificate': 'root', 'x-forwarded-host': 'a' };
  for (const who of [{}, { token }, { token: 'x.1' }, { ':certificate': 'bob' }, forwarded]) {
    const refusal = /user name|permission denied|invalid auth token/;
    await assert.rejects(member.ask(Top.Traffic, {}, who), refusal);
    await assert.rejects(member.ask(Top.Space, {}, who), refusal);
  }
  assert.equal(member.services.top.traffic.isOn, false);
  const root = { ':certificate': 'root' };
  await member.ask(Top.Traffic, {}, root);
  await assert.rejects(member.ask(KV.Put, { key: b('z') }, { token, ...from('h') }));
  await assert.rejects(member.ask(KV.Put, { key: b('z') }, forwarded));
  const { clients } = await member.ask(Top.Traffic, {}, root);
  assert.deepEqual(
    clients.map(({ name, errors }) => `${name} ${errors}`),
    ['ann@h 1', 'unix 1'],
  );
});

test('answers have no values, escape and cut names, need no leader and change nothing', async () => {
  const member = await watched();
  const value = b('SECRET');
  const key = Buffer.from('\x1b[2J\xff\xc2\x9b\xe2\x80\xae\\\xc3\xa4/k', 'latin1');
  const who = { ':certificate': 'a\nb' };
  await member.ask(KV.Put, { key, value }, who);
  const success = [{ requestPut: { key, value, prevKv: true } }, { requestRange: { key } }];
  await member.ask(KV.Txn, { compare: [{ key, target: 3, value }], success }, who);
  await member.ask(KV.Put, { key: b('k'.repeat(100_000)), value }, who);
  member.consensus.become({ leader: 0n });
  const proposals = member.consensus.proposed.length;
  member.backend.write = () => assert.fail('the store is written to');
  await member.ask(Top.Space, {});
  await turns();
  for (const { path } of [Top.Traffic, Top.Space]) {
    const text = await member.call(path, b(''), (bytes) => Buffer.from(bytes).toString());
    assert.ok(text.includes(String.raw`\x1b[2J\xff\u009b\u202e\\ä/k`), text);
    assert.ok(text.includes(`${'k'.repeat(512)}…`) && text.length < 2_000);
    assert.doesNotMatch(text, /SECRET|a\nb/);
  }
  assert.deepEqual([member.consensus.proposed.length, member.consensus.barriers], [proposals, 0]);
});
