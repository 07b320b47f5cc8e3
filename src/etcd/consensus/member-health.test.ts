import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LoopCluster } from '../../../test/support/raft/loop-cluster.ts';
import { utf8Bytes } from '../../base/bytes.ts';

function put(cluster: LoopCluster): void {
  const { loop } = cluster.of(1n);
  loop.propose({ put: { key: utf8Bytes('a') } }).catch(() => {});
}

/** Member 1 leads. The logs of the `hanging` members stop before a write. */
async function clusterOf(t: TestContext, size: number, ...hanging: bigint[]) {
  const cluster = new LoopCluster(size);
  await cluster.elect(1n);
  await cluster.beats(2);
  const releases = hanging.map((id) => cluster.of(id).wal.hold());
  const release = (): void => releases.forEach((one) => one());
  t.after(() => {
    release();
    return cluster.stop();
  });
  put(cluster);
  const outages = () => cluster.members.map(({ loop }) => loop.health.outage?.cause);
  return { cluster, release, outages, leader: () => cluster.of(2n).loop.leader };
}

const none = [undefined, undefined, undefined];

test('a leader whose log hangs hands over within two election timeouts', async (t) => {
  const { cluster, release, outages, leader } = await clusterOf(t, 3, 1n);
  await cluster.beats(9);
  assert.equal(leader(), 1n);
  await cluster.beats(5);
  assert.equal(leader(), 2n);
  assert.deepEqual(outages(), none);
  await cluster.beats(8);
  assert.deepEqual(outages(), ['LogStalled', undefined, undefined]);
  release();
  await cluster.beats(2);
  assert.deepEqual(outages(), none);
});

test('it tries the next voter if the first declines', async (t) => {
  const { cluster, leader } = await clusterOf(t, 3, 1n);
  cluster.of(2n).raft.setLoading(true);
  await cluster.beats(35);
  assert.equal(leader(), 3n);
});

test('it passes over a voter that lacks committed entries', async (t) => {
  const { cluster, leader } = await clusterOf(t, 5, 1n, 2n);
  await cluster.beats(14);
  assert.equal(leader(), 3n);
});

test('its second stall gets no more time than its first', async (t) => {
  const { cluster, release, leader } = await clusterOf(t, 3, 1n);
  await cluster.beats(14);
  release();
  await cluster.beats(2);
  const handedBack = cluster.of(2n).loop.transferLeadership(1n);
  await cluster.beats(2);
  await handedBack;
  using _ = { [Symbol.dispose]: cluster.of(1n).wal.hold() };
  put(cluster);
  await cluster.beats(14);
  assert.equal(leader(), 2n);
});

for (const [hanging, causes] of [
  [
    [2n, 3n],
    ['CommitStalled', 'LogStalled', 'LogStalled'],
  ],
  [
    [1n, 2n],
    ['LogStalled', 'LogStalled', 'CommitStalled'],
  ],
  [
    [1n, 2n, 3n],
    ['LogStalled', 'LogStalled', 'LogStalled'],
  ],
] as const) {
  test(`if logs ${hanging.join(', ')} hang, the leader stays and only writes fail`, async (t) => {
    const { cluster, release, outages, leader } = await clusterOf(t, 3, ...hanging);
    await cluster.beats(68);
    assert.equal(cluster.of(1n).loop.health.isStalled, true);
    assert.deepEqual(outages(), none);
    await cluster.beats(32);
    assert.deepEqual([leader(), outages()], [1n, causes]);
    for (const { loop } of cluster.members) {
      assert.deepEqual([loop.health.outage?.blocksReads, loop.health.missedCommits], [false, 0]);
    }
    release();
    await cluster.beats(3);
    assert.deepEqual(outages(), none);
  });
}

test('a follower whose log hangs says for how long, and counts the commits that go on', async (t) => {
  const { cluster } = await clusterOf(t, 3, 3n);
  const { health } = cluster.of(3n).loop;
  await cluster.beats(9);
  assert.equal(health.isInDoubt, false);
  await cluster.beats(3);
  assert.deepEqual([health.isInDoubt, health.outage, health.missedCommits], [true, undefined, 1]);
  await cluster.beats(88);
  assert.deepEqual(health.outage, { cause: 'LogStalled', forMs: 9_900, blocksReads: true });
  assert.equal(health.missedCommits, 1);
  put(cluster);
  await cluster.beats(3);
  assert.equal(health.missedCommits, 2);
});

test('commits show nothing about the others if the store stalls, as theirs may too', async (t) => {
  const { cluster, outages } = await clusterOf(t, 3);
  await cluster.beats(2);
  for (const member of cluster.members) member.room = new Promise(() => {});
  for (let beat = 0; beat < 75; beat += 1) {
    put(cluster);
    await cluster.beats(1);
  }
  assert.deepEqual(outages(), ['ApplyStalled', 'ApplyStalled', 'ApplyStalled']);
  for (const { loop } of cluster.members) assert.equal(loop.health.missedCommits, 0);
});

test('a follower that gets no entries knows from the commit index that it is behind', async (t) => {
  const { cluster, outages } = await clusterOf(t, 3);
  await cluster.beats(2);
  cluster.loses = ({ to, entries }) => to === 3n && entries.length > 0;
  put(cluster);
  await cluster.beats(75);
  assert.deepEqual(outages(), [undefined, undefined, 'ApplyStalled']);
});

test('a follower that hears its leader and is not heard has an outage', async (t) => {
  const { cluster, outages } = await clusterOf(t, 3);
  await cluster.beats(2);
  for (const [beats, expected] of [
    [18, undefined],
    [22, 'Unheard'],
    [18, undefined],
  ] as const) {
    cluster.loses = ({ from }) => from === 3n;
    await cluster.beats(beats);
    assert.deepEqual(outages(), [undefined, undefined, expected]);
    cluster.loses = () => false;
    await cluster.beats(3);
    assert.deepEqual([outages(), cluster.of(3n).loop.health.isInDoubt], [none, false]);
  }
});

for (const [when, slow, calmBeats, beats] of [
  ['the request timeout while all disks are saturated', [1n, 2n, 3n], 0, 70],
  ['no more time once they have recovered', [1n, 2n, 3n], 1_400, 10],
  ['no more time if only its own disk was slow', [1n], 0, 10],
] as const) {
  test(`a leader's log gets ${when}`, async (t) => {
    const { cluster, outages, leader } = await clusterOf(t, 3);
    const stall = (ids: readonly bigint[]) => {
      const releases = ids.map((id) => cluster.of(id).wal.hold());
      put(cluster);
      return { [Symbol.dispose]: () => releases.forEach((one) => one()) };
    };
    for (let round = 0; round < 30; round += 1) {
      await cluster.beats(2);
      using _ = stall(slow);
      await cluster.beats(6);
    }
    await cluster.beats(2 + calmBeats);
    using _ = stall([1n]);
    await cluster.beats(beats - 1);
    assert.equal(leader(), 1n);
    assert.deepEqual(outages(), none);
    await cluster.beats(5);
    assert.equal(leader(), 2n);
  });
}

for (const [when, fault, followers, beats] of [
  ["the request timeout if the others' logs stall in turns", 'stall', [2n, 3n], 70],
  ['no more time if one other log is fast', 'stall', [3n], 10],
  ['no more time if the others were only cut off in turns', 'cut', [2n, 3n], 10],
] as const) {
  test(`a leader's log gets ${when}`, async (t) => {
    const { cluster, leader } = await clusterOf(t, 3);
    const { wal } = cluster.of(1n);
    const [rounds, faultBeats] = fault === 'cut' ? [1, 180] : [30, 6];
    for (const id of Array.from({ length: rounds }, () => followers).flat()) {
      await cluster.beats(2);
      const release = fault === 'stall' ? cluster.of(id).wal.hold() : () => cluster.heal();
      if (fault === 'cut') cluster.cut(id);
      put(cluster);
      await cluster.beats(faultBeats);
      release();
    }
    await cluster.beats(2);
    using _ = { [Symbol.dispose]: wal.hold() };
    put(cluster);
    await cluster.beats(beats - 1);
    assert.equal(leader(), 1n);
    await cluster.beats(5);
    assert.equal(leader(), 2n);
  });
}

for (const [claim, stalls, beats, expected] of [
  ['five short stalls of all logs allow for a much longer one', 5, 30, 1n],
  ['one short stall of all logs keeps a hand-over within two election timeouts', 1, 20, 2n],
] as const) {
  test(claim, async (t) => {
    const { cluster, leader } = await clusterOf(t, 3);
    const { wal } = cluster.of(1n);
    await cluster.beats(2);
    for (let count = 0; count < stalls; count += 1) {
      const releases = cluster.members.map((member) => member.wal.hold());
      put(cluster);
      await cluster.beats(3);
      for (const release of releases) release();
      await cluster.beats(7);
    }
    using _ = { [Symbol.dispose]: wal.hold() };
    put(cluster);
    await cluster.beats(beats);
    assert.equal(leader(), expected);
  });
}

test('a leader whose store stalls gets the request timeout', async (t) => {
  const { cluster, outages, leader } = await clusterOf(t, 3);
  cluster.of(1n).room = new Promise(() => {});
  await cluster.beats(68);
  assert.equal(leader(), 1n);
  assert.deepEqual(outages(), none);
  await cluster.beats(6);
  assert.equal(leader(), 2n);
  assert.deepEqual(outages(), ['ApplyStalled', undefined, undefined]);
});

for (const [role, id] of [
  ['leader', 1n],
  ['follower', 3n],
] as const) {
  test(`a ${role} that is cut off has an outage, and the others never do`, async (t) => {
    const { cluster, outages } = await clusterOf(t, 3);
    await cluster.beats(2);
    cluster.cut(id);
    for (let beat = 1; beat <= 60; beat += 1) {
      await cluster.beats(1);
      for (const { loop } of cluster.others(id)) assert.equal(loop.health.outage?.cause, undefined);
      if (beat < 20) assert.equal(cluster.of(id).loop.health.outage?.cause, undefined);
      if (beat > 20) assert.equal(cluster.of(id).loop.health.outage?.cause, 'NoLeader');
    }
    cluster.heal();
    await cluster.beats(3);
    assert.deepEqual(outages(), none);
  });
}

test('a leader is expected for half an election timeout after the start or the last', async (t) => {
  const cluster = new LoopCluster(3);
  t.after(() => cluster.stop());
  const expects = () => cluster.members.map(({ loop }) => loop.health.expectsLeader);
  assert.deepEqual(expects(), [true, true, true]);
  await cluster.beats(5);
  assert.deepEqual(expects(), [false, false, false]);
  await cluster.elect(1n);
  await cluster.beats(20);
  cluster.cut(3n);
  await cluster.beats(4);
  assert.deepEqual(expects(), [true, true, true]);
  await cluster.beats(1);
  assert.deepEqual(expects(), [true, true, false]);
});

test('a minority that keeps voting has an outage after five election timeouts', async (t) => {
  const { cluster } = await clusterOf(t, 5);
  await cluster.beats(2);
  for (const id of [1n, 2n, 3n]) cluster.cut(id);
  await cluster.beats(49);
  assert.equal(cluster.of(4n).loop.health.outage?.cause, undefined);
  await cluster.beats(1);
  assert.equal(cluster.of(4n).loop.health.outage?.cause, 'NoLeader');
});
