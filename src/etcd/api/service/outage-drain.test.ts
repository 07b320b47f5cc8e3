import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { LoopCluster } from '../../../../test/support/raft/loop-cluster.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { OutageDrain } from './outage-drain.ts';

/** Member 1 leads, and member 2 has the drain. The times in `seen` count from now. */
async function setUp(t: TestContext, size = 3) {
  const cluster = new LoopCluster(size);
  await cluster.elect(1n);
  await cluster.beats(1);
  const [{ clock }, { loop, wal }] = [cluster, cluster.of(size === 1 ? 1n : 2n)];
  const startMs = clock.monotonicMs();
  const seen = { dismissedMs: [] as number[], questions: 0, notifications: 0 };
  const others = { serve: true, isUnfit: false };
  const drain = new OutageDrain({
    consensus: loop,
    askVoters: (onServing) => {
      seen.questions += 1;
      if (others.serve) onServing(1n);
    },
    isUnfit: () => others.isUnfit,
    notifyWatchers: () => {
      assert.equal(loop.refusal, undefined, 'the watches are still open');
      seen.notifications += 1;
    },
    heartbeatMs: 100,
    electionTimeoutMs: 1_000,
    clock,
    log: silentLog,
  });
  drain.start(() => void seen.dismissedMs.push(clock.monotonicMs() - startMs));
  const put = (key: string, id = loop.memberId) =>
    cluster.of(id).loop.propose({ put: { key: utf8Bytes(key) } });
  const releases: (() => void)[] = [];
  t.after(() => {
    for (const release of releases) release();
    return cluster.stop();
  });
  const hang = (log = wal): void => void releases.push(log.hold());
  return { cluster, loop, drain, seen, others, put, hang };
}

const refused = (call: Promise<unknown>) => assert.rejects(call, { call: 'refused' });

test('a drain refuses only what has not begun, repeats ever more rarely, and ends by itself', async (t) => {
  const { cluster, loop, drain, seen, put } = await setUp(t);
  cluster.cut(2n);
  const waiting = [assert.rejects(put('sent'), { name: 'Timeout' }), refused(loop.readBarrier())];
  await turns();
  await cluster.beats(20);
  assert.deepEqual([drain.outage?.cause, seen.dismissedMs], ['NoLeader', []]);
  waiting.push(refused(put('queued')));
  await cluster.beats(2);
  await Promise.all([...waiting, refused(put('new')), refused(loop.readBarrier())]);
  await cluster.beats(150);
  assert.deepEqual(seen.dismissedMs, [2_200, 3_200, 4_200, 5_200, 6_200, 7_200, 12_200, 17_200]);

  cluster.heal();
  await cluster.beats(1);
  await put('healed');
  await cluster.beats(60);
  assert.deepEqual([cluster.of(2n).keys(), seen.dismissedMs.length], [['healed'], 8]);
  assert.equal(seen.notifications, 1);
});

test('a healthy member asks nothing, and an election or a short cut drains nothing', async (t) => {
  const { cluster, seen } = await setUp(t);
  await cluster.beats(100);
  assert.equal(seen.questions, 0);
  for (const id of [2n, 2n, 1n]) {
    cluster.cut(id);
    await cluster.beats(id === 1n ? 60 : 19);
    cluster.heal();
    await cluster.beats(3);
  }
  assert.deepEqual(seen.dismissedMs, []);
});

test('without evidence a member keeps its clients, and their calls wait as on etcd', async (t) => {
  const { cluster, drain, seen, others, put } = await setUp(t);
  others.serve = false;
  cluster.cut(2n);
  await cluster.beats(300);
  const waiting = put('waiting');
  await cluster.beats(30);
  assert.equal(drain.outage?.cause, 'NoLeader');
  cluster.heal();
  await cluster.beats(2);
  await waiting;
  assert.deepEqual([seen.dismissedMs, seen.notifications], [[], 0]);
});

test('a drain ends when its evidence expires, and begins again with new evidence', async (t) => {
  const { cluster, loop, seen, others } = await setUp(t);
  cluster.cut(2n);
  await cluster.beats(30);
  others.serve = false;
  await cluster.beats(25);
  assert.notEqual(loop.refusal, undefined);
  await cluster.beats(6);
  assert.equal(loop.refusal, undefined);
  const dismissals = seen.dismissedMs.length;
  await cluster.beats(100);
  assert.equal(seen.dismissedMs.length, dismissals);
  others.serve = true;
  await cluster.beats(12);
  assert.notEqual(loop.refusal, undefined);
  assert.equal(seen.notifications, 2);
});

for (const [claim, pauses, drains] of [
  ['a burst of reports is no evidence', [0, 0, 0, 0, 30], false],
  ['half a second of reports is no evidence', [2, 3, 30], false],
  ['rare reports are no evidence', [12, 12, 12, 12], false],
  ["the operator's steady reports are evidence", [3, 3, 3, 1], true],
] as const) {
  test(claim, async (t) => {
    const { cluster, drain, seen, others } = await setUp(t);
    others.serve = false;
    cluster.cut(2n);
    await cluster.beats(40);
    for (const beats of pauses) {
      drain.operatorReported(1n);
      await cluster.beats(beats);
    }
    assert.equal(seen.dismissedMs.length > 0, drains);
  });
}

test('the evidence of one outage does not count in the next', async (t) => {
  const { cluster, seen, others } = await setUp(t);
  cluster.cut(2n);
  await cluster.beats(23);
  cluster.heal();
  others.serve = false;
  await cluster.beats(3);
  cluster.cut(2n);
  await cluster.beats(60);
  assert.deepEqual(seen.dismissedMs, [2_200]);
});

for (const [claim, hanging, drains] of [
  ['a quorum that goes on committing is evidence', [], true],
  ['a last commit before all disks hang is no evidence', [1n, 3n], false],
] as const) {
  test(claim, async (t) => {
    const { cluster, drain, seen, others, put, hang } = await setUp(t);
    others.serve = false;
    hang();
    for (let beat = 0; beat < 40; beat += 2) {
      put('key', 1n).catch(() => {});
      await cluster.beats(2);
      if (beat === 0) for (const id of hanging) hang(cluster.of(id).wal);
    }
    assert.deepEqual([drain.outage?.cause, seen.dismissedMs.length > 0], ['LogStalled', drains]);
  });
}

test('the only voter has an outage when its disk hangs, and never drains', async (t) => {
  const { cluster, drain, seen, others, put, hang } = await setUp(t, 1);
  others.serve = false;
  hang();
  put('key').catch(() => {});
  await cluster.beats(150);
  assert.deepEqual([drain.outage?.cause, seen.dismissedMs], ['LogStalled', []]);
});

test('a learner never drains', async (t) => {
  const { cluster, loop, drain, seen } = await setUp(t);
  Object.defineProperty(loop, 'isLearner', { value: true });
  cluster.cut(2n);
  for (let beat = 0; beat < 60; beat += 1) {
    drain.operatorReported(1n);
    await cluster.beats(1);
  }
  assert.deepEqual([drain.outage, seen.dismissedMs, seen.questions], [undefined, [], 0]);
});

test('a member says that it serves only if it is fit, has a quorum, and no write hangs', async (t) => {
  const { cluster, drain, others, put, hang } = await setUp(t);
  const answer = async (beats: number): Promise<unknown> => {
    const json = drain.servingJson();
    await cluster.beats(beats);
    return JSON.parse(await json);
  };
  const ids = { clusterId: 1, memberId: 2 };
  assert.deepEqual(await answer(1), { ...ids, isServing: true });
  others.isUnfit = true;
  assert.deepEqual(await answer(1), { ...ids, isServing: false });
  others.isUnfit = false;
  cluster.cut(2n);
  assert.deepEqual(await answer(71), { ...ids, isServing: false });
  assert.deepEqual(await answer(0), { ...ids, isServing: false });
  cluster.heal();
  await cluster.beats(3);
  assert.deepEqual(await answer(1), { ...ids, isServing: true });
  for (const { wal } of cluster.members) hang(wal);
  put('key').catch(() => {});
  await cluster.beats(6);
  assert.deepEqual(await answer(1), { ...ids, isServing: false });
});
