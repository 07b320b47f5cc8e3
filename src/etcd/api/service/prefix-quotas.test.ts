import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QuotaMember, quota } from '../../../../test/support/member/quota-member.ts';
import { put, RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { methods } from '../../../proto/generated/descriptors.ts';

const { Top, Failover } = methods;

test('without quotas, a write looks up nothing more and no timer runs', async () => {
  const [plain, emptied] = [new RpcMember(), new QuotaMember()];
  await emptied.declare(quota('a', 1));
  await emptied.declare();
  assert.equal(plain.services.prefixQuotas, undefined);
  for (const member of [plain, emptied]) {
    const timers = member.clock.timerCount;
    for (const value of ['1', '2']) assert.equal(typeof (await put(member, 'a', value)), 'object');
    assert.equal(member.machine.state.store.usage, undefined);
    assert.deepEqual([member.clock.timerCount, member.consensus.barriers], [timers, 0]);
    assert.deepEqual((await member.ask(Top.Quotas, {})).quotas, []);
  }
});

test('the counts are those of top, a new size keeps them, and a new store is counted again', async () => {
  const member = new QuotaMember();
  for (const key of ['a/1', 'a/1', 'a/2', 'b']) member.force(key, 100);
  await member.declare(quota('a/', 1));
  await member.put('a/3', 100);
  const question = { prefix: Buffer.from('a/') };
  while ((await member.ask(Top.Space, question)).isScanning) await member.elapse(1);
  const { liveBytes = 0, historyBytes } =
    (await member.ask(Top.Space, question)).report?.total ?? {};
  const counts = { isCounted: true, liveKeys: 2, usedBytes: liveBytes + 2 * 64, historyBytes };
  const expected = { ...counts, prefix: 'a/', sizeBytes: 9_999, isEnforced: false, refusals: 1 };
  member.quotas.declare([quota('a/', 9_999, 'Warn')]);
  assert.deepEqual(member.quotas.report(), [{ ...expected, isHistoryLimited: false }]);
  await member.machine.restart();
  assert.equal(member.quotas.report()[0]?.isCounted, false);
  await member.scanned();
  assert.deepEqual(member.quotas.report(), [{ ...expected, isHistoryLimited: false }]);
});

test('an observer hears of a new file and of each threshold, but not of every write', async () => {
  const member = new QuotaMember();
  const declared = [quota('a/', 100_000), quota('b/', 1)];
  await member.declare(...declared);
  const stream = member.open(Failover.Observe.path);
  stream.onMessage(Failover.Observe.encodeRequest({}));
  stream.onHalfClose();
  await member.elapse(0);
  const isHeard = async (change: () => unknown): Promise<boolean> => {
    const before = stream.written.length;
    await change();
    member.quotas.check();
    await member.elapse(5_000);
    return stream.written.length > before;
  };
  const heard: number[] = [];
  for (const percent of [50, 79, 81, 79, 81, 101, 99, 101, 97, 10]) {
    if (await isHeard(() => member.force('a/1', percent * 1_000))) heard.push(percent);
  }
  assert.deepEqual(heard, [81, 101, 97, 10]);
  assert.ok(await isHeard(() => (member.quotas.fileError = 'malformed')));
  assert.ok(await isHeard(() => member.declare(...declared)));
  // Both sizes lie in one twentieth of the backend quota, so only the limit on history differs.
  member.sizeBytes = 850_000;
  await isHeard(() => {});
  assert.ok(await isHeard(() => (member.sizeBytes = 860_000)));
  assert.ok(await isHeard(() => member.compact()));
  assert.ok(!(await isHeard(() => {})));
});
