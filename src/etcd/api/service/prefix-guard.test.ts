import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  outcome,
  putOf,
  QuotaMember,
  quota,
} from '../../../../test/support/member/quota-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { limits } from '../../config/limits.ts';

const { KV, Lease, Lock, Election, Auth, Maintenance, Top } = methods;
const full = /^8 etcdserver: mvcc: database space exceeded: prefix "b\/" uses .* of its /;
const limited = /^8 etcdserver: mvcc: database space exceeded: prefix "b\/" has .* of history/;
const lease = 7n;
const mib = 2 ** 20;

/** `b/` has a size of 4 MiB, and keys of 64 KiB up to `share` of that. */
async function filled(share = 1): Promise<QuotaMember> {
  const member = new QuotaMember(2 ** 30);
  await member.declare(quota('b/', 4 * mib), quota('c/', 4 * mib));
  await member.ask(Lease.LeaseGrant, { ID: lease, TTL: 60 });
  for (let i = 0; i < 64 * share; i++) member.force(`b/${i}`, 65_536);
  member.force('b/leader', 500);
  return member;
}

/** What Kubernetes, Patroni and etcd's own recipes need in order to go on and to clean up. */
async function carryOn(member: QuotaMember): Promise<void> {
  const name = utf8Bytes('b/election');
  const { key } = await member.ask(Lock.Lock, { name: utf8Bytes('b/lock'), lease });
  await member.ask(Lock.Unlock, { key });
  const { leader } = await member.ask(Election.Campaign, { name, lease, value: utf8Bytes('me') });
  await member.ask(Election.Proclaim, { leader, value: utf8Bytes('still me') });
  await member.ask(Election.Resign, { leader });
  assert.equal(await member.put('b/leader', 500), 'ok');
  assert.equal(await member.put('b/leader', 510), 'ok');
}

test('a full prefix refuses new keys and growth before the log, without an alarm', async () => {
  const member = await filled();
  const proposed = member.consensus.proposed.length;
  assert.equal(
    await member.put('b/new', 1),
    '8 etcdserver: mvcc: database space exceeded: prefix "b/" uses 4 MiB of its 4 MiB',
  );
  assert.match(await member.put('b/', 0), full);
  assert.match(await member.put('b/leader', 500 + 4_097), full);
  assert.match(await member.put('b/leased', 505, { lease }), full);
  assert.match(await member.put('b/large', mib), full);
  assert.equal(member.consensus.proposed.length, proposed);
  assert.equal((await member.usageOf('b/')).refusals, 5);
  assert.deepEqual((await member.ask(Maintenance.Alarm, {})).alarms, []);
  assert.equal(await member.put('b/leader', 500 + 4_096), 'ok');
  assert.equal(await member.put('b/leased', 504, { lease }), 'ok');
});

test('a transaction is refused whole for a put in any branch, at any depth', async () => {
  const member = await filled();
  const { revision } = member;
  const [other, own] = [{ requestPut: putOf('c/1', 1) }, { requestPut: putOf('b/new', 1) }];
  for (const txn of [
    { success: [other, own] },
    { success: [other], failure: [own] },
    { success: [other, { requestTxn: { failure: [{ requestTxn: { success: [own] } }] } }] },
  ]) {
    assert.match(await outcome(member.ask(KV.Txn, txn)), full);
  }
  assert.equal(member.revision, revision);
});

test('a full prefix changes nothing for reads, watches, leases, compactions and other keys', async () => {
  const member = await filled();
  member.consensus.canReadNow = true;
  const key = utf8Bytes('b/1');
  const watch = member.open(methods.Watch.Watch.path);
  watch.onMessage(methods.Watch.Watch.encodeRequest({ createRequest: { key } }));
  for (const other of ['a', 'b', 'b0', 'c/1']) assert.equal(await member.put(other, 99_999), 'ok');
  assert.equal((await member.ask(KV.Range, { key })).count, 1);
  await member.ask(KV.Txn, { success: [{ requestDeleteRange: { key } }] });
  await member.ask(KV.Compact, { revision: member.revision - 1 });
  await member.ask(Lease.LeaseRevoke, await member.ask(Lease.LeaseGrant, { TTL: 5 }));
  await member.elapse(0);
  assert.deepEqual([watch.written.length, watch.ending], [2, undefined]);
  assert.equal(member.consensus.barriers, 0);
});

test('a tenant carries on and cleans up when full, at 125 %, and far above a lowered size', async () => {
  for (const [share, sizeBytes] of [
    [1, 4 * mib],
    [1.25, 4 * mib],
    [1, 1_024],
  ] as const) {
    const member = await filled(share);
    const { liveKeys } = await member.usageOf('b/');
    await member.declare(quota('b/', sizeBytes));
    assert.equal((await member.usageOf('b/')).liveKeys, liveKeys);
    assert.match(await member.put('b/new', 1), full);
    await carryOn(member);
    member.machine.state.lessor.promote(0, member.clock.monotonicMs());
    const renewals = member.open(Lease.LeaseKeepAlive.path);
    renewals.onMessage(Lease.LeaseKeepAlive.encodeRequest({ ID: lease }));
    await member.elapse(0);
    assert.equal(Lease.LeaseKeepAlive.decodeResponse(renewals.written[0] as Uint8Array).TTL, 60);
    assert.equal(await member.put('b/0', 0, { ignoreValue: true, lease }), 'ok');
    assert.match(await member.put('b/new', 0, { ignoreValue: true }), /^3 .*key not found/);
    // Kubernetes marks every object of a namespace before it deletes any.
    for (let i = 0; i < 64 * share; i++) assert.equal(await member.put(`b/${i}`, 66_000), 'ok');
    assert.equal(await member.deletePrefix('b/'), liveKeys);
    assert.equal(await member.put('b/new', 2_000), 'ok');
  }
});

test("a full prefix takes a kubelet's first status, without which it deletes no pod", async () => {
  const member = await filled(1.25);
  // The sizes of a member's pod in Kubernetes 1.37: bound to a node, marked, and reported.
  member.force('b/pod', 11_773);
  for (const bytes of [11_785, 13_772]) assert.equal(await member.put('b/pod', bytes), 'ok');
});

test('small writes add a tenth at most, and a flood of them leaves room for smaller ones', async () => {
  for (const flood of [
    (member: QuotaMember, i: number) => member.put(`b/event${i}`, 400, { lease }),
    (member: QuotaMember, i: number) => member.put(`b/${i % 64}`, 69_500 + 3_900 * (i >> 6)),
  ]) {
    const member = await filled();
    const { usedBytes } = await member.usageOf('b/');
    let taken = 0;
    while (taken < 2_000 && (await flood(member, taken)) === 'ok') taken += 1;
    const added = (await member.usageOf('b/')).usedBytes / usedBytes - 1;
    assert.ok(added > 0.05 && added < 0.1, `${added}`);
    await carryOn(member);
    assert.match(await flood(member, taken), full);
    // The prefix stays full, and what the deletion frees is open to small writes again.
    await member.ask(KV.DeleteRange, { key: utf8Bytes('b/63') });
    assert.match(await member.put('b/new', 1), full);
    assert.equal(await member.put('b/event', 400, { lease }), 'ok');
  }
});

test('updates in one transaction, or at one time, leave room for a lock', async () => {
  const member = await filled();
  const keys = Array.from({ length: 100 }, (_, i) => `b/small/${i}`);
  for (const key of keys) member.force(key, 1);
  const success = keys.map((key) => ({ requestPut: putOf(key, 4_000) }));
  assert.match(await outcome(member.ask(KV.Txn, { success })), full);
  const outcomes = await Promise.all(keys.map((key) => member.put(key, 4_000)));
  const taken = outcomes.filter((one) => one === 'ok').length;
  assert.ok(taken > 40 && taken < 60, `${taken} updates took half of the allowance`);
  await carryOn(member);
  for (const key of keys) await member.ask(KV.DeleteRange, { key: utf8Bytes(key) });
  member.force('b/large', mib);
  assert.equal(await member.put('b/leader', 4_000), 'ok', 'nothing stays reserved');
});

test('a deletion makes room for one small marker in its own branch and prefix', async () => {
  const member = await filled(1.25);
  member.force('c/other', 65_536);
  const drop = (key: string, end = '') => ({
    requestDeleteRange: { key: utf8Bytes(key), rangeEnd: utf8Bytes(end) },
  });
  const marker = (name: string, bytes = 3) => ({ requestPut: putOf(`b/gone/${name}`, bytes) });
  for (const txn of [
    { success: [drop('b/missing'), marker('a')] },
    { success: [drop('c/other'), marker('a')] },
    { success: [drop('b/z', 'd'), marker('a')] },
    { success: [marker('a')], failure: [drop('b/1')] },
    { success: [drop('b/1'), marker('a', 600)] },
    { success: [drop('b/1'), marker('a'), marker('b')] },
  ])
    assert.match(await outcome(member.ask(KV.Txn, txn)), full);
  const success = [marker('a'), drop('b/1'), drop('b/2', 'b/3'), marker('b')];
  assert.equal(await outcome(member.ask(KV.Txn, { success })), 'ok');
});

test('a member that lags catches up before it refuses', async () => {
  const member = await filled();
  member.consensus.readBarrier = async () => void (await member.deletePrefix('b/1'));
  assert.equal(await member.put('b/new', 5_000), 'ok');
});

test('writes that wait for the barrier are bounded, and a failed barrier frees their places', async () => {
  const member = await filled();
  const barrier = Promise.withResolvers<void>();
  member.consensus.readBarrier = () => barrier.promise;
  const fitting = limits.pendingProposalBytesMax / 16_384;
  const more = { value: new Uint8Array(16_384 - 256 - 3) };
  const puts = Array.from({ length: fitting + 1 }, () => member.put('b/n', 0, more));
  assert.match(await (puts.pop() as Promise<string>), /too many requests/);
  barrier.reject(new Error('no leader'));
  assert.deepEqual(new Set(await Promise.all(puts)), new Set(['2 no leader']));
  member.consensus.readBarrier = async () => {};
  assert.match(await member.put('b/n', 0, more), full);
});

test('only a user who may write learns of a full prefix, and root is limited too', async () => {
  const member = await filled();
  await member.declare(quota('b/', 1), quota('c', 1), quota('d/', 1));
  member.force('d/1', 1);
  member.quotas.fileError = 'it names d/';
  await member.enableUsers('secret');
  const login = async (name: string) =>
    (await member.ask(Auth.Authenticate, { name, password: 'secret' })).token;
  const [ann, root] = [await login('ann'), await login('root')];
  assert.match(await member.put('b/new', 1, {}, root), full);
  assert.match(await member.put('b/new', 1, {}, ann), full);
  assert.equal(await member.put('d/new', 1, {}, ann), '7 etcdserver: permission denied');
  assert.equal(await member.put('b/new', 1), '3 etcdserver: user name is empty');
  const success = [{ requestPut: putOf('b/new', 1) }, { requestPut: putOf('x', 1) }];
  assert.match(await outcome(member.ask(KV.Txn, { success }, { token: ann })), /permission denied/);
  const seenBy = async (token: string) => {
    const { quotas, fileError } = await member.ask(Top.Quotas, {}, { token });
    return [...quotas.map(({ prefix, refusals }) => `${prefix} ${refusals}`), fileError];
  };
  assert.deepEqual(await seenBy(root), ['b/ 2', 'c 0', 'd/ 0', 'it names d/']);
  assert.deepEqual(await seenBy(ann), ['b/ 2', 'c 0', '']);
  assert.match(await outcome(member.ask(Top.Quotas, {})), /user name is empty/);
});

test('a write that has queued is judged when its turn comes', async () => {
  const member = await filled(0);
  const outcomes = await Promise.all(
    Array.from({ length: 32 }, (_, i) => member.put(`b/${i}`, mib)),
  );
  assert.equal(outcomes.filter((one) => one === 'ok').length, 4);
});

test('Warn refuses nothing, and an uncounted prefix only once its scan has passed the size', async () => {
  const member = await filled();
  await member.declare(quota('b/', 1, 'Warn'));
  assert.equal(await member.put('b/new', 9_999), 'ok');
  await member.declare();
  for (let i = 0; i < 2 * limits.readSlice.keysMax; i++) member.force(`b/more${i}`, 0);
  member.quotas.declare([quota('b/', mib)]);
  assert.equal(await member.put('b/newer', 9_999), 'ok');
  while (member.quotas.report()[0]?.usedBytes === 0) await member.elapse(1);
  assert.match(await member.put('b/newest', 9_999), full);
  assert.equal((await member.usageOf('b/')).isCounted, false);
});

/** The store is 86 % full. The history of `b/` is 30 % of its quota, and that of `c/` 10 %. */
async function churned(...quotas: ReturnType<typeof quota>[]): Promise<QuotaMember> {
  const member = new QuotaMember();
  await member.ask(Lease.LeaseGrant, { ID: lease, TTL: 60 });
  for (let i = 0; i <= 30; i++) member.force('b/hot', 10_000);
  for (let i = 0; i <= 10; i++) member.force('c/warm', 10_000);
  member.sizeBytes = 860_000;
  await member.declare(...quotas);
  return member;
}

const [b, c] = [quota('b/', 50_000), quota('c/', 50_000)];

test('history from before the start stops a prefix in a nearly full store, until a compaction', async () => {
  const member = await churned(b, c);
  assert.match(await member.put('b/hot', 10_000), limited);
  assert.match(await member.put('b/hot', 0, { ignoreValue: true }), limited);
  assert.equal((await member.usageOf('b/')).isHistoryLimited, true);
  assert.equal(await member.put('c/warm', 10_000), 'ok');
  assert.equal(await member.put('undeclared', 10_000), 'ok');
  await carryOn(member);
  await member.compact(5);
  assert.match(await member.put('b/hot', 10_000), limited);
  await member.compact(25);
  assert.equal(await member.put('b/hot', 10_000), 'ok');
});

test('a member that is still counting lets no prefix fill a nearly full store', async () => {
  const member = await churned();
  const taken = async (key: string): Promise<number> => {
    let count = 0;
    while (count < 10 && (await member.put(key, 4_500)) === 'ok') count += 1;
    return count;
  };
  const store = member.machine.state.store;
  const advance = store.advanceScan.bind(store);
  store.advanceScan = () => {};
  member.quotas.declare([b, c]);
  assert.equal(await taken('b/hot'), 3);
  assert.match(await member.put('b/hot', 4_500), /^8 .*prefix "b\/" is still being counted/);
  assert.equal(await member.put('b/leader', 500), 'ok');
  assert.equal(await member.put('c/warm', 10_000), 'ok');
  assert.equal(await taken('undeclared'), 10);
  member.sizeBytes = 840_000;
  assert.equal(await taken('b/hot'), 10);
  member.sizeBytes = 860_000;
  store.advanceScan = advance;
  await member.scanned();
  assert.match(await member.put('b/hot', 4_500), limited);
  assert.equal(await member.put('c/warm', 10_000), 'ok');
});

test('history that grows after the count is limited at once', async () => {
  const member = await churned(quota('a/', 50_000), c);
  let taken = 0;
  while (taken < 40 && (await member.put('a/hot', 10_000)) === 'ok') taken += 1;
  // Each version takes three pages. The mark falls to the store's 86 % at a history of 18 %.
  assert.equal(taken, 16);
});

test('the limit on history starts above 85 % of the backend quota, and ends below 80 %', async () => {
  const member = await churned(b, c);
  const outcomes: boolean[] = [];
  for (const percent of [81, 79, 84, 86]) {
    member.sizeBytes = percent * 10_000;
    member.quotas.check();
    outcomes.push((await member.put('b/hot', 10_000)) === 'ok');
  }
  assert.deepEqual(outcomes, [false, true, true, false]);
});

test('history is not limited for a single quota, for Warn, or for what other keys have filled', async () => {
  for (const quotas of [
    [b],
    [quota('b/', 1, 'Warn'), c, quota('d/', 1)],
    [quota('a/', 50_000), c],
  ]) {
    const member = await churned(...quotas);
    member.sizeBytes = 980_000;
    for (const key of ['a/1', 'b/hot', 'c/warm']) assert.equal(await member.put(key, 10_000), 'ok');
  }
});

test('renewals pass at a bounded rate beside a churn of small values, until the store is at 90 %', async () => {
  const member = await churned(quota('b/', mib), c);
  const taken = async (keyAt: (i: number) => string): Promise<number> => {
    await member.elapse(1_000);
    let bytes = 0;
    for (let i = 0; i < 100; i++) if ((await member.put(keyAt(i), 1_500)) === 'ok') bytes += 1_500;
    assert.equal(await member.put('b/leader', 500), 'ok');
    return bytes;
  };
  assert.equal(await taken(() => 'b/one'), 3_000);
  assert.equal(await taken((i) => `b/${i}`), 12_000);
  await member.elapse(1_000);
  member.sizeBytes = 910_000;
  assert.match(await member.put('b/leader', 500), limited);
  assert.equal(await member.deletePrefix('b/hot'), 1);
});
