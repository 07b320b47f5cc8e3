import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { turns } from '../../../test/support/manual-clock.ts';
import { LoopCluster } from '../../../test/support/raft/loop-cluster.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import {
  encodeInternalRaftRequest,
  type InternalRaftRequestInit,
} from '../../proto/generated/etcdserverpb.ts';
import { type Message, MessageType } from '../../proto/generated/raftpb.ts';
import { limits } from '../config/limits.ts';

const put = (key: string): InternalRaftRequestInit => ({
  put: { key: utf8Bytes(key), value: utf8Bytes('v') },
});
const named = (name: string) => ({ name });
/** Records a promise's outcome for the test to inspect later. */
function watched<T>(promise: Promise<T>) {
  const seen: { value?: T; error?: string } = {};
  promise.then(
    (value) => {
      seen.value = value;
    },
    (error: Error) => {
      seen.error = error.name;
    },
  );
  return seen;
}

async function clusterOf(t: TestContext, size: number): Promise<LoopCluster> {
  const cluster = new LoopCluster(size);
  t.after(() => cluster.stop());
  await cluster.elect(1n);
  return cluster;
}

test('a proposal is answered after it is applied, wherever it was made', async (t) => {
  const cluster = await clusterOf(t, 3);
  const answers = await Promise.all([
    cluster.of(1n).loop.propose(put('a')),
    cluster.of(2n).loop.propose(put('b')),
  ]);
  assert.deepEqual(new Set(answers.map(({ revision }) => revision)), new Set([1, 2]));
  await cluster.beats(2);
  for (const member of cluster.members) assert.deepEqual(member.keys(), ['a', 'b']);
});

test('proposals of one turn go to the log in one write', async (t) => {
  const cluster = await clusterOf(t, 1);
  const { loop, wal } = cluster.of(1n);
  let writes = 0;
  const append = wal.append.bind(wal);
  wal.append = (entries, hardState) => {
    if (entries.length > 0) writes += 1;
    return append(entries, hardState);
  };
  await Promise.all(Array.from({ length: 20 }, (_, i) => loop.propose(put(`k${i}`))));
  assert.equal(writes, 1);
});

test('nothing is acknowledged before this member’s own disk has it', async (t) => {
  const cluster = await clusterOf(t, 1);
  const { loop, wal } = cluster.of(1n);
  const release = wal.hold();
  const seen = watched(loop.propose(put('a')));
  await turns();
  assert.deepEqual(seen, {});
  release();
  await turns();
  assert.equal(seen.value?.revision, 1);
});

test('backpressure pauses only applying, and a failed store stops the member', async (t) => {
  const cluster = await clusterOf(t, 3);
  const follower = cluster.of(2n);
  let makeRoom = (): void => {};
  follower.room = new Promise((resolve) => {
    makeRoom = resolve;
  });
  await cluster.of(1n).loop.propose(put('a'));
  await cluster.beats(2);
  assert.deepEqual(follower.keys(), []);
  assert.equal(follower.wal.entries.length, cluster.of(1n).wal.entries.length);
  follower.room = undefined;
  makeRoom();
  await turns();
  assert.deepEqual(follower.keys(), ['a']);
  follower.room = Promise.reject(new Error('no space'));
  await cluster.beats(1);
  assert.match(String(follower.fatal[0]), /no space/);
});

test('a leader whose entries wait for pages from the disk keeps leading and applies them in order', async (t) => {
  const cluster = await clusterOf(t, 3);
  const leader = cluster.of(1n);
  let loaded = (): void => {};
  leader.loading = new Promise((resolve) => {
    loaded = resolve;
  });
  const keys = Array.from({ length: 3 * limits.slowApplyEntries.min }, (_, i) => `k${i}`);
  const answers = keys.map((key) => watched(leader.loop.propose(put(key))));
  await cluster.beats(30);
  assert.equal(cluster.of(2n).loop.status().leader, 1n);
  assert.ok(cluster.of(2n).loop.status().millisSinceLeaderHeard <= 100);
  assert.deepEqual(cluster.of(2n).keys(), keys);
  assert.deepEqual(leader.keys(), []);
  loaded();
  await turns();
  await turns();
  assert.deepEqual(leader.keys(), keys);
  assert.equal(answers.at(-1)?.value?.revision, keys.length);
});

test('the rest of a batch that ended early waits for room, ahead of later entries', async (t) => {
  const cluster = await clusterOf(t, 3);
  const leader = cluster.of(1n);
  const room = Promise.withResolvers<void>();
  leader.onApply = (key) => {
    if (key === 'b') leader.room = room.promise;
  };
  const answers = [...'abcd'].map((key) => leader.loop.propose(put(key)));
  await cluster.beats(3);
  answers.push(leader.loop.propose(put('e')));
  await cluster.beats(3);
  assert.deepEqual(leader.keys(), [...'ab']);
  leader.room = undefined;
  room.resolve();
  await Promise.all(answers);
  assert.deepEqual(leader.keys(), [...'abcde']);
});

test('followers hear of the last commit after a millisecond without further writes', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.of(1n).loop.propose(put('a'));
  await turns();
  assert.deepEqual(cluster.of(2n).keys(), []);
  cluster.clock.advance(1);
  await turns();
  assert.deepEqual(cluster.of(2n).keys(), ['a']);
});

test('a leader keeps no timer for a commit that the next entries have carried', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const { timerCount } = cluster.clock;
  await cluster.of(1n).loop.propose(put('a'));
  await turns();
  assert.equal(cluster.clock.timerCount, timerCount + 1);
  const releases = cluster.members.map(({ wal }) => wal.hold());
  const next = cluster.of(1n).loop.propose(put('b'));
  await turns();
  assert.equal(cluster.clock.timerCount, timerCount);
  for (const release of releases) release();
  await next;
});

test('a follower learns at once that its forwarded proposal committed', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.of(2n).loop.propose(put('a'));
  await turns();
  assert.deepEqual(cluster.of(2n).keys(), ['a']);
  assert.deepEqual(cluster.of(3n).keys(), []);
});

test('a leader misses a silent follower, and a follower its silent leader', async (t) => {
  const cluster = await clusterOf(t, 3);
  const missed = () => cluster.members.map(({ loop }) => loop.missedPeers(250));
  await cluster.beats(5);
  assert.deepEqual(missed(), [[], [], []]);
  cluster.cut(3n);
  await cluster.beats(2);
  assert.deepEqual(missed(), [[], [], []]);
  await cluster.beats(1);
  assert.deepEqual(missed(), [[3n], [], [1n]]);
  cluster.heal();
  await cluster.beats(1);
  assert.deepEqual(missed(), [[], [], []]);
});

test('heartbeats go out while all disks are slow', async (t) => {
  const cluster = await clusterOf(t, 3);
  const releases = cluster.members.map(({ wal }) => wal.hold());
  watched(cluster.of(1n).loop.propose(put('a')));
  await cluster.beats(40);
  for (const release of releases) release();
  for (const { loop } of cluster.members) assert.equal(loop.leader, 1n);
  assert.ok(cluster.of(2n).loop.status().millisSinceLeaderHeard <= 100);
});

test('a proposal made without a leader waits for the next one', async (t) => {
  const cluster = new LoopCluster(3);
  t.after(() => cluster.stop());
  await turns();
  const seen = watched(cluster.of(2n).loop.propose(put('a')));
  await turns();
  assert.deepEqual(seen, {});
  await cluster.elect(1n);
  await cluster.beats(1);
  assert.equal(seen.value?.revision, 1);
});

test('requests of callers that gave up leave the queue while there is no leader', async (t) => {
  const cluster = new LoopCluster(3);
  t.after(() => cluster.stop());
  await turns();
  const { loop, applied } = cluster.of(2n);
  const abort = new AbortController();
  const seen = watched(loop.propose(put('given-up'), abort.signal));
  abort.abort();
  await cluster.beats(1);
  await cluster.elect(1n);
  await cluster.beats(1);
  assert.equal(seen.error, 'Canceled');
  assert.deepEqual(applied, []);
});

test('a request that a dead leader has lost goes to the next leader', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  cluster.cut(1n);
  const seen = watched(cluster.of(2n).loop.propose(put('lost')));
  await turns();
  for (const { loop } of cluster.others(1n)) {
    loop.forgetLeader({ leaderId: 1n, term: loop.status().term, campaign: false });
  }
  await cluster.elect(3n);
  await cluster.beats(1);
  assert.equal(seen.value?.revision, 1);
  assert.deepEqual(cluster.of(3n).keys(), ['lost']);
});

test('a proposal that reaches its leader after a transfer is applied once, however late', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const sent: Message[] = [];
  cluster.onSend = (_from, message) => void sent.push(message);
  cluster.cut(2n);
  const seen = watched(cluster.of(2n).loop.propose(put('a')));
  await turns();
  cluster.heal();
  const delayed = sent.find(({ type }) => type === MessageType.MsgProp) as Message;
  // The first leader gets the message as a follower, and then as the leader of a later term.
  for (const [from, to] of [
    [1n, 3n],
    [3n, 1n],
  ] as const) {
    await cluster.of(from).loop.transferLeadership(to);
    await cluster.beats(3);
    cluster.of(1n).loop.step(delayed);
    await cluster.beats(3);
    assert.equal(seen.value?.revision, 1);
    for (const member of cluster.members) assert.deepEqual(member.keys(), ['a']);
  }
});

test('a proposal that a deposed leader has replicated is not repeated', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const release = cluster.of(2n).wal.hold();
  const seen = watched(cluster.of(2n).loop.propose(put('a')));
  await turns();
  await cluster.of(1n).loop.transferLeadership(3n);
  await cluster.beats(3);
  release();
  await cluster.beats(3);
  assert.equal(seen.value?.revision, 1);
  for (const member of cluster.members) assert.deepEqual(member.keys(), ['a']);
});

test('a write that is forwarded during an aborted transfer succeeds', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  cluster.cut(3n);
  watched(cluster.of(1n).loop.transferLeadership(3n));
  const seen = watched(cluster.of(2n).loop.propose(put('a')));
  await turns();
  await cluster.beats(12);
  assert.equal(seen.value?.revision, 1);
});

test('followers that forget a dead leader elect a new one without waiting for a timeout', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  cluster.cut(1n);
  const { term } = cluster.of(2n).loop.status();
  const request = { leaderId: 1n, term, campaign: false };
  const first = cluster.of(2n).loop.forgetLeader(request);
  assert.deepEqual(first, { did: 'forgotten', campaigning: false });
  const second = cluster.of(3n).loop.forgetLeader({ ...request, campaign: true });
  assert.deepEqual(second, { did: 'forgotten', campaigning: true });
  await turns();
  assert.equal(cluster.of(3n).loop.status().role, 'leader');
  assert.equal((await cluster.of(2n).loop.propose(put('a'))).revision, 1);
});

test('with fast failover the longer log wins at once, though the operator chose the shorter', async (t) => {
  const cluster = new LoopCluster(3, [], { hasFastFailover: true });
  t.after(() => cluster.stop());
  const { loop } = await cluster.elect(1n);
  cluster.cut(2n);
  await loop.propose(put('a'));
  cluster.heal();
  cluster.cut(1n);
  for (const id of [3n, 2n]) {
    cluster.of(id).loop.forgetLeader({ leaderId: 1n, term: loop.term, campaign: id === 2n });
    await turns();
  }
  assert.deepEqual([cluster.of(2n).loop.leader, cluster.of(2n).loop.term], [3n, loop.term + 1]);
});

test("writes that waited for an election go out with the leader's first entry", async (t) => {
  const cluster = new LoopCluster(3);
  t.after(() => cluster.stop());
  const counts: number[] = [];
  cluster.onSend = (_, { type, entries }) => {
    if (type === MessageType.MsgApp) counts.push(entries.length);
  };
  await Promise.all([cluster.of(1n).loop.propose(put('a')), cluster.elect(1n)]);
  assert.equal(counts[0], 2);
});

test('a request to forget another leader, an older term or oneself changes nothing', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const { loop } = cluster.of(2n);
  const { term } = loop.status();
  const ask = (leaderId: bigint, ofTerm: number) =>
    loop.forgetLeader({ leaderId, term: ofTerm, campaign: true }).did;
  assert.equal(ask(3n, term), 'no-longer-so');
  assert.equal(ask(1n, term - 1), 'no-longer-so');
  const request = { leaderId: 1n, term, campaign: true };
  assert.equal(cluster.of(1n).loop.forgetLeader(request).did, 'is-leader');
  assert.equal(loop.status().leader, 1n);
});

test('a follower that forgot a live leader follows it again', async (t) => {
  const cluster = await clusterOf(t, 3);
  const { loop } = cluster.of(2n);
  loop.forgetLeader({ leaderId: 1n, term: loop.status().term, campaign: false });
  assert.equal(loop.status().leader, 0n);
  await cluster.beats(1);
  assert.equal(loop.status().leader, 1n);
});

test('a read barrier sees every write that was acknowledged before', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.of(1n).loop.propose(put('a'));
  const follower = cluster.of(3n);
  const barrier = watched(follower.loop.readBarrier().then(() => [...follower.keys()]));
  await cluster.beats(2);
  assert.deepEqual(barrier.value, ['a']);
});

/** Reads at a member without letting time pass. Returns the messages as `from>to`. */
async function messagesOfRead(cluster: LoopCluster, id: bigint) {
  const sent: string[] = [];
  cluster.onSend = (from, { to }) => void sent.push(`${from}>${to}`);
  const read = watched(cluster.of(id).loop.readBarrier());
  await turns();
  return { sent, isAnswered: () => 'value' in read };
}

test('a read at a follower of three takes two messages, which bring it the last commit', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.of(1n).loop.propose(put('a'));
  await turns();
  const { sent, isAnswered } = await messagesOfRead(cluster, 3n);
  assert.deepEqual([sent, isAnswered(), cluster.of(3n).keys()], [['3>1', '1>3'], true, ['a']]);
});

test('a follower and its leader confirm no read alone among five voters', async (t) => {
  const cluster = await clusterOf(t, 5);
  for (const id of [3n, 4n, 5n]) cluster.cut(id);
  const { isAnswered } = await messagesOfRead(cluster, 2n);
  await cluster.beats(3);
  assert.ok(!isAnswered());
  cluster.heal();
  await cluster.beats(1);
  assert.ok(isAnswered());
});

for (const size of [3, 5]) {
  test(`a leader of ${size} asks only the quickest followers for its next reads`, async (t) => {
    const cluster = await clusterOf(t, size);
    assert.equal((await messagesOfRead(cluster, 1n)).sent.length, 2 * (size - 1));
    const { sent, isAnswered } = await messagesOfRead(cluster, 1n);
    cluster.clock.advance(limits.raftReadPatienceMs);
    await turns();
    assert.deepEqual([sent.length, isAnswered()], [size - 1, true]);
  });
}

test('a follower that falls silent delays one read by 2 ms, and no later one', async (t) => {
  const cluster = await clusterOf(t, 3);
  await messagesOfRead(cluster, 1n);
  for (const [silent, other] of [
    [2n, 3n],
    [3n, 2n],
  ] as const) {
    cluster.heal();
    cluster.cut(silent);
    const { isAnswered } = await messagesOfRead(cluster, 1n);
    assert.ok(!isAnswered());
    cluster.clock.advance(2);
    await turns();
    assert.ok(isAnswered());
    for (let beat = 0; beat < 25; beat += 1) {
      assert.ok((await messagesOfRead(cluster, 1n)).isAnswered());
      await cluster.beats(1);
    }
    await messagesOfRead(cluster, 1n);
    assert.deepEqual((await messagesOfRead(cluster, 1n)).sent, [`1>${other}`, `${other}>1`]);
  }
});

test('after all followers have stalled for a moment, the leader goes back to asking one', async (t) => {
  const cluster = await clusterOf(t, 3);
  await messagesOfRead(cluster, 1n);
  const { term } = cluster.of(1n).loop;
  for (const { id } of cluster.others(1n)) cluster.cut(id);
  const { sent, isAnswered } = await messagesOfRead(cluster, 1n);
  for (let ms = 0; ms < 50; ms += 1) {
    cluster.clock.advance(1);
    await turns();
  }
  assert.deepEqual([sent, isAnswered()], [['1>2', '1>2', '1>3'], false]);
  cluster.heal();
  await cluster.beats(1);
  assert.ok(isAnswered());
  await cluster.beats(10);
  await messagesOfRead(cluster, 1n);
  assert.deepEqual((await messagesOfRead(cluster, 1n)).sent, ['1>2', '2>1']);
  assert.equal(cluster.of(1n).loop.term, term);
});

test('a deposed leader that does not know it answers no linearizable read', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  cluster.cut(1n);
  const stale = watched(cluster.of(1n).loop.readBarrier());
  for (const { loop } of cluster.others(1n)) {
    loop.forgetLeader({ leaderId: 1n, term: loop.status().term, campaign: false });
  }
  await cluster.elect(2n);
  await cluster.of(2n).loop.propose(put('a'));
  await cluster.beats(5);
  assert.deepEqual(stale, {});
  cluster.heal();
  await cluster.beats(10);
  assert.ok('value' in stale, 'asked again of the new leader');
  assert.deepEqual(cluster.of(1n).keys(), ['a']);
});

test('leadership moves on request, and writes made meanwhile are not lost', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const moved = watched(
    cluster
      .of(1n)
      .loop.transferLeadership(3n)
      .then(() => 'moved'),
  );
  const written = watched(cluster.of(1n).loop.propose(put('a')));
  await cluster.beats(3);
  assert.equal(moved.value, 'moved');
  assert.equal(cluster.of(3n).loop.status().role, 'leader');
  assert.equal(written.value?.revision, 1);
});

test('a transfer to a member that does not answer gives up, and one by a follower is refused', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  await assert.rejects(cluster.of(2n).loop.transferLeadership(3n), named('NotLeader'));
  cluster.cut(3n);
  const seen = watched(cluster.of(1n).loop.transferLeadership(3n));
  await cluster.beats(80);
  assert.equal(seen.error, 'TimeoutLeaderTransfer');
  assert.equal(cluster.of(1n).loop.status().role, 'leader');
});

test('a failed write to the log is fatal once, and nothing is promised after it', async (t) => {
  const cluster = await clusterOf(t, 1);
  const { loop, wal, fatal } = cluster.of(1n);
  wal.failure = new Error('EIO: the disk is gone');
  const seen = watched(loop.propose(put('a')));
  await turns();
  assert.deepEqual(
    fatal.map(({ message }) => message),
    ['EIO: the disk is gone'],
  );
  assert.equal(seen.error, 'Stopped');
  await assert.rejects(loop.propose(put('b')), named('Stopped'));
});

test('an exception of the state machine is fatal', async (t) => {
  const cluster = await clusterOf(t, 1);
  const member = cluster.of(1n);
  member.onApply = () => {
    throw new Error('the state is wrong');
  };
  const seen = watched(member.loop.propose(put('a')));
  await turns();
  assert.deepEqual(
    member.fatal.map(({ message }) => message),
    ['the state is wrong'],
  );
  assert.equal(seen.error, 'Stopped');
});

test('a message that breaks an invariant of raft stops the member, not the sender’s connection', async (t) => {
  const cluster = await clusterOf(t, 3);
  const member = cluster.of(2n);
  const { term } = member.loop.status();
  const heartbeat = { type: MessageType.MsgHeartbeat, to: 2n, from: 1n, term, commit: 999 };
  const rest = { logTerm: 0, index: 0, entries: [], vote: 0n, reject: false, rejectHint: 0 };
  const context = new Uint8Array(0);
  member.loop.step({ ...heartbeat, ...rest, snapshot: undefined, context, responses: [] });
  await turns();
  assert.match(member.fatal[0]?.message ?? '', /the log has lost entries.*remove this member/);
});

test('stopping waits for the write that is under way, however often it is asked for', async (t) => {
  const cluster = await clusterOf(t, 1);
  const { loop, wal } = cluster.of(1n);
  const release = wal.hold();
  const seen = watched(loop.propose(put('a')));
  await turns();
  const stops = [watched(loop.stop().then(() => 1)), watched(loop.stop().then(() => 2))];
  await turns();
  assert.deepEqual(stops, [{}, {}]);
  assert.equal(seen.error, 'Stopped');
  release();
  await turns();
  assert.deepEqual(stops, [{ value: 1 }, { value: 2 }]);
});

test('a member that refuses requests still takes part in raft', async (t) => {
  const cluster = await clusterOf(t, 3);
  const { loop } = cluster.of(1n);
  loop.refuseRequests();
  await assert.rejects(loop.propose(put('a')), named('Stopped'));
  await assert.rejects(loop.readBarrier(), named('Stopped'));
  await cluster.beats(15);
  assert.equal(cluster.of(2n).loop.status().leader, 1n);
});

test('a leader’s own decisions are never forwarded', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const { term } = cluster.of(1n).loop;
  await assert.rejects(cluster.of(2n).loop.proposeAsLeader(put('a'), term), named('NotLeader'));
  assert.equal((await cluster.of(1n).loop.proposeAsLeader(put('b'), term)).revision, 1);
});

test('a leader’s decision of an earlier term is void, also when it leads again', async (t) => {
  const cluster = await clusterOf(t, 3);
  await cluster.beats(1);
  const { loop } = cluster.of(1n);
  await assert.rejects(loop.proposeAsLeader(put('a'), loop.term - 1), named('NotLeader'));
});

test('a request above the limit is refused before it is queued', async (t) => {
  const cluster = await clusterOf(t, 1);
  const request = { put: { key: utf8Bytes('k'), value: new Uint8Array(20_000) } };
  await assert.rejects(cluster.of(1n).loop.propose(request), named('RequestTooLarge'));
  assert.equal(cluster.of(1n).proposals.pendingCount, 0);
});

test('a backlog is applied one batch a turn, to its end, without further input', async (t) => {
  const cluster = await clusterOf(t, 1);
  const member = cluster.of(1n);
  const count = 2 * limits.raftApplyEntriesMax + 1;
  member.raft.propose(Array(count - 1).fill(encodeInternalRaftRequest(put('a'))));
  watched(member.loop.propose(put('last')));
  const seen = new Set<number>();
  for (let turn = 0; turn < 10; turn++) {
    await turns(1);
    seen.add(member.keys().length);
  }
  assert.ok(seen.has(count - 1) && seen.has(count), [...seen].join());
});

test('reads beyond the rounds in flight are asked for as soon as those end, without a tick', async (t) => {
  const cluster = await clusterOf(t, 3);
  const follower = cluster.of(2n);
  const room = Promise.withResolvers<void>();
  follower.room = room.promise;
  await cluster.of(1n).loop.propose(put('a'));
  let answered = 0;
  for (let i = 0; i < 20; i++) {
    watched(follower.loop.readBarrier().then(() => answered++));
    await turns();
  }
  assert.equal(answered, 0);
  follower.room = undefined;
  room.resolve();
  await turns();
  assert.equal(answered, 20);
});
