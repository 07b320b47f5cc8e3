import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { noConfState } from '../../../test/support/raft/raft-member.ts';
import { silentLog } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import type { ProgressStatus } from './raft/status.ts';
import { SnapshotPolicy } from './snapshot-policy.ts';

function setUp(options: { snapshotCount?: number; failAt?: string } = {}) {
  const clock = new ManualClock();
  const done: string[] = [];
  const state = { index: 0, growthBytes: 0, fatal: '' };
  let release: (() => void) | undefined;
  const step = async (what: string): Promise<void> => {
    done.push(what);
    if (what === options.failAt) throw new Error(`${what} failed`);
  };
  const raft = {
    firstIndex: 1,
    role: 'leader' as 'leader' | 'follower',
    replicatedIndex: 0,
    sentIndex: Infinity,
    receiver: { match: 0, recentActive: true },
    progressOf: () => raft.receiver as ProgressStatus,
    hardState: () => ({ term: 1, vote: 0n, commit: state.index }),
    compactLog: (to: number) => {
      done.push(`cut ${to}`);
      raft.firstIndex = to + 1;
    },
  };
  const wal = {
    commitIndex: 0,
    append: async (_: unknown, hardState?: { commit: number }) => {
      wal.commitIndex = hardState?.commit ?? wal.commitIndex;
    },
    saveSnapshot: ({ index }: { index: number }) => step(`marker ${index}`),
    releaseBefore: (index: number) => step(`release ${index}`),
  };
  const policy = new SnapshotPolicy(
    {
      clock,
      limits,
      log: silentLog,
      state: {
        position: () => ({ index: state.index, term: 1, confState: noConfState }),
        checkpoint: async () => {
          await step(`checkpoint ${state.index}`);
          if (release !== undefined) await held;
        },
        awaitsMarker: () => false,
        markerSaved: async () => {},
        growthSinceCheckpointBytes: () => state.growthBytes,
      },
      wal,
      raft,
      config: { snapshotCount: options.snapshotCount ?? 100, snapshotCatchUpEntries: 5_000 },
      owner: {
        fail: (error) => {
          state.fatal = error.message;
        },
      },
    },
    0,
  );
  let held: Promise<void> = Promise.resolve();
  const holdCheckpoints = () => {
    held = new Promise((resolve) => {
      release = resolve;
    });
    return () => release?.();
  };
  const applied = (index: number, mib = 0): void => {
    state.index = index;
    policy.applied(index, mib * 2 ** 20);
  };
  return { clock, raft, wal, policy, done, state, applied, holdCheckpoints };
}

test('state is synced, then the marker, then old segments go', async () => {
  const { applied, done } = setUp();
  applied(100);
  await turns(2);
  assert.deepEqual(done, ['checkpoint 100', 'marker 100', 'release 100']);
});

test('the checkpoint after a bump writes a marker and cuts the log, and the next does not', async () => {
  const { applied, done, clock, policy } = setUp();
  policy.start();
  for (const index of [3, 5, 7]) {
    if (index === 5) policy.bumped(4);
    applied(index);
    clock.advance(index === 7 ? 5_000 : 1_000);
    await turns(2);
  }
  const ofBump = ['checkpoint 5', 'marker 5', 'cut 4', 'release 5'];
  assert.deepEqual(done, ['checkpoint 3', ...ofBump, 'checkpoint 7']);
  await policy.stop();
});

test('a marker raises the log’s commit index to its own, and never lowers it', async () => {
  const { applied, wal, done } = setUp();
  applied(100);
  await turns(2);
  assert.equal(wal.commitIndex, 100);
  applied(200);
  wal.commitIndex = 250;
  await turns(2);
  assert.deepEqual([done.at(-2), wal.commitIndex], ['marker 200', 250]);
});

test('a checkpoint follows the first write within a second, without a marker', async () => {
  const { applied, done, clock, policy } = setUp();
  policy.start();
  applied(5);
  assert.deepEqual(done, []);
  clock.advance(1_000);
  await turns(2);
  clock.advance(5_000);
  await turns(2);
  assert.deepEqual(done, ['checkpoint 5'], 'nothing new was applied since');
  await policy.stop();
});

for (const [load, entries, mib, seconds] of [
  ['a light load', 20, 0.05, [1, 6, 11]],
  ['many entries', 250, 0, [1, 3, 5, 7, 9, 11]],
  ['large entries', 1, 1, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]],
] as const) {
  test(`checkpoints are as frequent as the work to replay needs: ${load}`, async () => {
    const { applied, done, clock, policy } = setUp({ snapshotCount: 10_000 });
    policy.start();
    for (let second = 1; second <= 11; second += 1) {
      applied(second * entries, mib);
      clock.advance(1_000);
      await turns(2);
    }
    assert.deepEqual(
      done,
      seconds.map((second) => `checkpoint ${second * entries}`),
    );
    await policy.stop();
  });
}

test('fast store growth triggers an early checkpoint', async () => {
  const { applied, done, state } = setUp();
  state.growthBytes = limits.checkpointGrowthBytesMax + 1;
  applied(1);
  await turns(2);
  assert.deepEqual(done, ['checkpoint 1']);
});

test('only one checkpoint runs at a time, and a stop waits for it', async () => {
  const { applied, done, policy, holdCheckpoints } = setUp();
  const release = holdCheckpoints();
  applied(100);
  applied(300);
  const stopped = { yes: false };
  const stopping = policy.stop().then(() => {
    stopped.yes = true;
  });
  await turns(2);
  assert.deepEqual([done, stopped.yes], [['checkpoint 100'], false]);
  release();
  await stopping;
  assert.deepEqual(done, ['checkpoint 100', 'marker 100', 'release 100']);
});

test('a checkpoint overtaken by a leader’s snapshot writes no marker', async () => {
  const { applied, done, policy, holdCheckpoints } = setUp();
  const release = holdCheckpoints();
  applied(100);
  const installed = policy.installed({ index: 5_000, term: 1, confState: noConfState });
  release();
  await installed;
  assert.deepEqual(done, ['checkpoint 100', 'marker 5000']);
});

test('a failure at any step is fatal', async () => {
  for (const failAt of ['checkpoint 100', 'marker 100', 'release 100']) {
    const { applied, state } = setUp({ failAt });
    applied(100);
    await turns(2);
    assert.equal(state.fatal, 'failed to sync the state to disk', failAt);
  }
});

test('the log in memory is cut in steps and keeps what slow followers may need', () => {
  const { applied, done } = setUp({ snapshotCount: 1_000_000 });
  applied(5_500);
  assert.deepEqual(done, []);
  applied(6_001);
  applied(6_002);
  assert.deepEqual(done, ['cut 1001']);
});

test('the log is never cut into the batch that is being applied: raft hears of it afterwards', () => {
  const { applied, done } = setUp({ snapshotCount: 1_000_000 });
  applied(100);
  applied(7_000);
  assert.deepEqual(done, []);
  applied(7_001);
  assert.deepEqual(done, ['cut 2000']);
});

test('the log is retained during and shortly after a snapshot transfer', () => {
  const { applied, done, policy, clock } = setUp({ snapshotCount: 1_000_000 });
  policy.transferStarted();
  applied(50_000);
  assert.deepEqual(done, []);
  policy.transferEnded();
  clock.advance(limits.snapshotHoldMs - 1);
  applied(50_001);
  assert.deepEqual(done, []);
  clock.advance(1);
  applied(50_002);
  assert.deepEqual(done, ['cut 45001']);
});

for (const [role, claim, replicatedIndex, firstIndex] of [
  ['leader', 'drops what every member has', 90, 90],
  ['leader', 'keeps what a lagging member needs', 40, 41],
  ['leader', 'keeps at most 64 MiB for a dead member', 0, 26],
  ['follower', 'drops what every member has', 90, 90],
  ['follower', 'keeps what a lagging member needs', 80, 81],
  ['follower', 'keeps at most 24 MiB', 0, 66],
] as const) {
  test(`a ${role} ${claim}`, () => {
    const { applied, raft } = setUp();
    Object.assign(raft, { role, replicatedIndex });
    for (let index = 1; index <= 90; index += 1) applied(index, 1);
    assert.equal(raft.firstIndex, firstIndex);
  });
}

for (const [end, change] of [
  ['has caught up', { match: 20_001 }],
  ['is silent', { recentActive: false }],
] as const) {
  test(`the log is held for a snapshot’s receiver until it ${end}`, () => {
    const { applied, raft, policy, clock } = setUp({ snapshotCount: 1_000_000 });
    policy.start();
    policy.transferStarted();
    policy.transferEnded(2n);
    const firstIndexAfterHolds = (index: number): number => {
      clock.advance(3 * limits.snapshotHoldMs);
      for (const at of [index, index + 1]) applied(at);
      return raft.firstIndex;
    };
    for (const at of [10_000, 10_001]) applied(at);
    assert.equal(firstIndexAfterHolds(20_000), 1);
    Object.assign(raft.receiver, change);
    assert.equal(firstIndexAfterHolds(22_000), 17_001);
  });
}

test('a leader keeps its first 4 MiB for members that join early', () => {
  const { applied, raft } = setUp();
  raft.replicatedIndex = 4;
  for (let index = 1; index <= 4; index += 1) applied(index, 1);
  assert.equal(raft.firstIndex, 1);
});

test("etcd's default snapshot count gets its marker with the next timed checkpoint", async () => {
  const { applied, done, clock, policy } = setUp({ snapshotCount: 10_000 });
  policy.start();
  applied(10_000);
  await turns(2);
  assert.deepEqual(done, []);
  clock.advance(1_000);
  await turns(2);
  assert.deepEqual(done, ['checkpoint 10000', 'marker 10000', 'release 10000']);
});

test('a few large entries get a marker, so that a restart does not load them all', async () => {
  const { applied, done, clock, policy } = setUp();
  const markers = (): string[] => done.filter((step) => step.startsWith('marker'));
  policy.start();
  for (const index of [1, 2, 3]) {
    applied(index, 10);
    clock.advance(1_000);
    await turns(2);
  }
  assert.deepEqual(markers(), ['marker 2']);
  applied(4, 64);
  await turns(2);
  assert.deepEqual(markers(), ['marker 2', 'marker 4'], 'a burst does not wait for the timer');
  await policy.stop();
});

test('a stop leaves a marker only behind a long log that every member has', async () => {
  const stepsOfStop = async (replicatedIndex: number, mib: number, failAt = '') => {
    const { applied, done, raft, policy } = setUp({ failAt });
    applied(7, mib);
    raft.replicatedIndex = replicatedIndex;
    await policy.stop();
    return done;
  };
  assert.deepEqual(await stepsOfStop(7, 5), ['checkpoint 7', 'marker 7']);
  assert.deepEqual(await stepsOfStop(6, 5), [], 'a member lags');
  assert.deepEqual(await stepsOfStop(0, 5), [], 'the leader has not told this follower');
  assert.deepEqual(await stepsOfStop(7, 1), [], 'a new member can still join by the log');
  assert.deepEqual(await stepsOfStop(7, 5, 'checkpoint 7'), ['checkpoint 7']);
});

test('a stop leaves a marker behind many small entries, once the log’s start is gone', async () => {
  const stepsOfStop = async (index: number, firstIndex: number) => {
    const { applied, done, raft, policy } = setUp({ snapshotCount: 10_000 });
    applied(index);
    Object.assign(raft, { firstIndex, replicatedIndex: index });
    await policy.stop();
    return done;
  };
  assert.deepEqual(await stepsOfStop(1_000, 2), ['checkpoint 1000', 'marker 1000']);
  assert.deepEqual(await stepsOfStop(999, 2), []);
  assert.deepEqual(await stepsOfStop(1_000, 1), []);
});

test('entries that a slow follower is still to get are held, within the bounds of a hold', () => {
  const { applied, raft } = setUp({ snapshotCount: 1e9 });
  raft.sentIndex = 2_000;
  for (const index of [2_000, 50_000, 50_001]) applied(index, index === 50_000 ? 200 : 0);
  assert.equal(raft.firstIndex, 2_001);
  for (const index of [60_000, 60_001]) applied(index, index === 60_000 ? 200 : 0);
  assert.equal(raft.firstIndex, 50_001, 'too many bytes');
  for (const index of [255_000, 255_001]) applied(index);
  assert.equal(raft.firstIndex, 55_001, 'too many entries');
});
