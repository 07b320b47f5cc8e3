import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
  observedOf,
  podSettings,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import type { MemberStatus } from '../../api/etcd-cluster.ts';
import { stateOf } from '../../core/derive-state.ts';
import type { ListedMember, MemberView } from '../../core/observed.ts';
import { lostQuorumOf, unresponsiveMembers } from './lost-quorum.ts';

const lost: MemberOptions = { volume: false, report: false };
const silent: MemberOptions = { report: false };

type Seen = MemberOptions & { readonly log?: readonly [term: number, index: number] };

const found = (members: readonly Seen[], isConfirmed = false) =>
  lostQuorumOf(...seen(members, isConfirmed));

function seen(members: readonly Seen[], isConfirmed = false, recorded: MemberStatus[] = []) {
  const cluster = clusterOf({ size: 3 }, { status: { clusterID: 'c1', members: recorded } });
  const named = Object.fromEntries(members.map((member, at) => [`main-${at}`, member]));
  const streams = members.map(({ log: [lastTerm, lastIndex] = [2, 100] }, at) =>
    streamOf(`main-${at}`, BigInt(at + 1), 0n, { lastTerm, lastIndex }),
  );
  const leader = isConfirmed ? 1n : 0n;
  const observed = observedOf(cluster, named, { isConfirmed, leader, streams });
  const input = { cluster, observed, nowMs: startMs, settings: podSettings };
  return [stateOf(input), cluster] as const;
}

test('a quorum is lost for good when too few voters have data, and the furthest log is named', () => {
  assert.deepEqual(found([{}, lost, lost]), {
    voterCount: 3,
    lost: ['main-1', 'main-2'],
    best: 'main-0',
    logEnd: { term: 2, index: 100 },
    revision: 50,
    others: [],
  });
  const longest = found([lost, { log: [2, 900] }, lost, { log: [2, 901] }, lost]);
  assert.deepEqual([longest?.best, longest?.others], ['main-3', ['main-1']]);
  const newest = found([lost, { log: [3, 200] }, lost, { log: [2, 900] }, lost]);
  assert.equal(newest?.best, 'main-1', 'a later term stands above more entries');
  const learner = { listed: { isLearner: true }, log: [2, 901] } as const;
  assert.equal(found([lost, lost, { log: [2, 900] }, learner])?.best, 'main-3', 'data is data');
});

test('a learner that was added a moment before, and never began, holds nothing up', () => {
  const unstarted = { listed: { isLearner: true, name: '' }, report: false } as const;
  assert.equal(found([{}, lost, lost, unstarted])?.best, 'main-0');
  const withoutWorkload = { ...unstarted, workload: false, pod: false } as const;
  assert.equal(found([{}, lost, lost, withoutWorkload])?.best, 'main-0');
});

test('a member whose store differs still votes, and is never the survivor', () => {
  const differing = { report: { store: 'alone' }, log: [2, 901] } as const;
  assert.equal(found([{}, lost, differing]), undefined);
  const loss = found([{}, lost, lost, differing]);
  assert.deepEqual([loss?.best, loss?.lost], ['main-0', ['main-1', 'main-2', 'main-3']]);
});

test('a quorum that could come back is never called lost for good', () => {
  assert.equal(found([{}, {}, lost]), undefined, 'two of three have data');
  assert.equal(found([{}, silent, silent]), undefined, 'they only do not answer');
  assert.equal(found([{}, silent, lost, lost, lost]), undefined, 'a longer log may be there');
  assert.equal(found([lost, lost, lost]), undefined, 'nothing is left to go on with');
  assert.equal(found([{}, lost, lost], true), undefined, 'a quorum has answered');
  const unnamed = { ...silent, listed: { name: '' } };
  assert.deepEqual(
    unresponsiveMembers(...seen([{}, unnamed, lost])),
    [],
    'it may be the silent one',
  );
  const led = { report: { leader: 2n } };
  assert.equal(found([led, lost, lost]), undefined, 'a member still hears a leader');
  const learner = { listed: { isLearner: true }, volume: false, report: false } as const;
  assert.equal(found([{}, {}, lost, learner]), undefined, 'a learner has no vote');
  const foreign = { listed: { name: 'elsewhere' }, ...lost, workload: false, pod: false };
  assert.equal(found([{}, lost, foreign as Seen]), undefined, 'one that others run may be well');
});

test('a running pod that holds its deleted claim has not lost its data by missing an answer', () => {
  const leaving = { volume: { state: 'deleting' }, pod: { isReady: false } } as const;
  assert.equal(found([{}, { ...silent, ...leaving }, lost]), undefined);
});

// The status has none of the lost voters, so the survivor's list may be behind.
const givenUp = (...members: readonly Seen[]) =>
  unresponsiveMembers(...seen(members)).map(({ name }) => name);

test('a silent learner without a workload does not promise a quorum', () => {
  const learner = { ...silent, listed: { isLearner: true } };
  assert.deepEqual(givenUp({}, lost, learner), []);
  assert.deepEqual(givenUp({}, lost, { ...learner, workload: false, pod: false }), ['main-2']);
});

test('a silent member that exits as removed does not promise a quorum', () => {
  const container = { state: 'waiting', reason: 'CrashLoopBackOff' } as const;
  const exiting = (code: number) => ({
    ...silent,
    pod: { container, isReady: false, lastEnd: `Completed (exit code ${code})` },
  });
  assert.deepEqual(givenUp({}, exiting(1), lost, lost), []);
  assert.deepEqual(givenUp({}, exiting(0), lost, lost), ['main-1']);
});

test('a silent voter is not given up for a list that still has a removed member', () => {
  const [state, cluster] = seen([{}, silent, lost, lost]);
  const withStatus = (...ids: readonly string[]) => {
    const members = ids.map((id) => ({ id }) as MemberStatus);
    const status = cluster.status && { ...cluster.status, members };
    return unresponsiveMembers(state, { ...cluster, status }).map(({ name }) => name);
  };
  assert.deepEqual(withStatus('1', '2', '3', '4'), ['main-1'], 'two of four are lost');
  assert.deepEqual(withStatus('1', '2', '3'), [], 'the operator has seen the fourth leave');
});

for (const [learner, name] of [
  ['a learner', 'main-2'],
  ['a learner that has never started', ''],
] as const) {
  test(`a silent voter is not given up because the survivor still lists it as ${learner}`, () => {
    const recorded = [1, 2, 3].map(
      (id) => ({ name: `main-${id - 1}`, id: `${id}`, isLearner: false }) as MemberStatus,
    );
    const input = seen(
      [{}, lost, { ...silent, listed: { isLearner: true, name } }],
      false,
      recorded,
    );
    assert.deepEqual([lostQuorumOf(...input), unresponsiveMembers(...input)], [undefined, []]);
  });
}

test('a learner that has run may have been promoted unseen, so no recovery goes on without it', () => {
  const recorded = [1, 2, 3].map(
    (id) =>
      ({
        name: `main-${id - 1}`,
        id: `${id}`,
        isLearner: id === 3,
        version: '3.7.0',
      }) as MemberStatus,
  );
  const input = seen(
    [{}, lost, { ...silent, listed: { isLearner: true, name: '' } }],
    false,
    recorded,
  );
  assert.equal(lostQuorumOf(...input), undefined);
  assert.deepEqual(
    unresponsiveMembers(...input).map(({ name }) => name),
    ['main-2'],
  );
});

test('a removed member that the survivor still lists does not keep a lost quorum from a verdict', () => {
  const container = { state: 'waiting', reason: 'CrashLoopBackOff' } as const;
  const ended = { container, isReady: false, restartCount: 5, lastEnd: 'Completed (exit code 0)' };
  const awaited = (phase: MemberStatus['phase']) => {
    const recorded = [1, 2, 3].map(
      (id) =>
        ({
          name: `main-${id - 1}`,
          id: `${id}`,
          phase: id === 3 ? phase : 'Ready',
        }) as MemberStatus,
    );
    const input = seen([{}, lost, { report: false, pod: ended }], false, recorded);
    assert.equal(lostQuorumOf(...input), undefined, 'a liveness probe may have ended a voter');
    return unresponsiveMembers(...input).map(({ name }) => name);
  };
  assert.deepEqual(awaited('Removing'), ['main-2']);
  assert.deepEqual(awaited('Pending'), ['main-2'], 'the status has missed the removal too');
});

test('lost voters are named in their order, and one without a name yet still counts', () => {
  const cluster = clusterOf({ size: 3 }, { status: { clusterID: 'c1' } });
  const listing = (change: (members: readonly ListedMember[]) => readonly ListedMember[]) => {
    const named = { 'main-0': {}, 'main-1': lost, 'main-2': lost, 'main-10': lost };
    const streams = [streamOf('main-0', 1n, 0n)];
    const observed = observedOf(cluster, named, { isConfirmed: false, leader: 0n, streams });
    const views = observed.views.map((view): MemberView => {
      if (view.kind !== 'reported' || view.report.memberList === undefined) return view;
      const { memberList } = view.report;
      const members = change(memberList.members);
      return { ...view, report: { ...view.report, memberList: { ...memberList, members } } };
    });
    const seen = { cluster, observed: { ...observed, views }, nowMs: startMs };
    return lostQuorumOf(stateOf({ ...seen, settings: podSettings }), cluster)?.lost;
  };
  const inOrder = ['main-1', 'main-2', 'main-10'];
  assert.deepEqual(
    listing((members) => members),
    inOrder,
  );
  assert.deepEqual(
    listing((members) => members.toReversed()),
    inOrder,
  );
  const unnamed = listing((members) => members.map((one) => ({ ...one, name: '' }))) ?? [];
  assert.equal(unnamed.length, 3);
  assert.match(unnamed.join(), /main-1\b.*main-2\b.*main-10\b/);
});

test('a voter whose rebuild has only kept its volume is awaited, if it can restore the quorum', () => {
  const kept = { ...silent, volume: { isRetained: true, keptUntilMs: startMs + 1 } };
  assert.equal(found([{}, lost, kept]), undefined);
  assert.deepEqual(unresponsiveMembers(...seen([{}, lost, kept])), []);
  assert.equal(found([{}, lost, lost, lost, kept])?.best, 'main-0', 'it cannot restore it');
  const givenUp = { ...silent, volume: { isRetained: true } };
  assert.equal(found([{}, lost, givenUp])?.best, 'main-0', 'a user has given it up');
});
