import assert from 'node:assert/strict';
import { test } from 'node:test';
import { damagedMessage } from '../../proto/errors.ts';
import type { StatusResponse } from '../../proto/generated/etcdserverpb.ts';
import {
  type ClusterView,
  lagOf,
  leaderOf,
  type MemberView,
  managedByUpAdvice,
  notesOf,
  problemsOf,
} from './cluster-view.ts';

const mib = 1024 * 1024;

function status(id: bigint, more: Partial<StatusResponse> = {}): StatusResponse {
  return {
    header: { clusterId: 9n, memberId: id, revision: 100, raftTerm: 2 },
    version: '3.7.0',
    dbSize: 20 * mib,
    dbSizeInUse: 19 * mib,
    dbSizeQuota: 2048 * mib,
    leader: 1n,
    raftIndex: 10_000,
    raftTerm: 2,
    raftAppliedIndex: 10_000,
    errors: [],
    isLearner: false,
    storageVersion: '3.7.0',
    downgradeInfo: undefined,
    ...more,
  };
}

function member(id: bigint, more: Partial<MemberView> = {}): MemberView {
  return {
    id,
    name: `m${id}`,
    isLearner: false,
    endpoint: `http://m${id}:2379`,
    status: status(id),
    error: '',
    alarms: [],
    ...more,
  };
}

const away = { status: undefined, error: 'refused' };

/** Three healthy members, with optional overrides for each. */
function cluster(...changes: readonly Partial<MemberView>[]): ClusterView {
  const members = [1n, 2n, 3n].map((id, at) => member(id, changes[at]));
  return { clusterId: 9n, members };
}

test('a healthy cluster has no findings', () => {
  const view = cluster();
  assert.deepEqual([...problemsOf(view), ...notesOf(view)], []);
  assert.equal(leaderOf(view)?.name, 'm1');
});

const problems: readonly (readonly [what: string, ClusterView, readonly RegExp[]])[] = [
  ['a member is away', cluster({}, {}, away), [/^m3 does not answer at http:\/\/m3:2379: refused/]],
  [
    'the quorum is away',
    cluster({}, away, away),
    [/^1 of 3 voting members answer, but writes need 2/, /^m2 does not answer/, /^m3 does not/],
  ],
  [
    'there is no leader',
    cluster(
      ...[1n, 2n, 3n].map((id) => ({ status: status(id, { leader: 0n }), error: 'no leader' })),
    ),
    [/^there is no leader/],
  ],
  [
    'the quota is reached',
    cluster({ alarms: ['NOSPACE'], status: status(1n, { dbSize: 2048 * mib }) }),
    [/^the database of m1 has reached/],
  ],
  ['the volume is full', cluster({ alarms: ['NOSPACE'] }), [/^m1 has raised NOSPACE well below/]],
  [
    'a store differs',
    cluster({}, { alarms: ['CORRUPT'] }),
    [/^m2 has different data from the rest/],
  ],
  [
    'a member was added and not started',
    cluster({}, {}, { name: '', ...away }),
    [/^member 3 was added and has never started/],
  ],
  [
    'a member is far behind',
    cluster({}, {}, { status: status(3n, { raftAppliedIndex: 1_000 }) }),
    [/^m3 is 9000 entries behind/],
  ],
  ['a member refuses', cluster({}, { error: 'too many requests' }), [/^m2 does not serve: too/]],
];

for (const [what, view, expected] of problems) {
  test(`a problem: ${what}`, () => {
    const found = problemsOf(view);
    assert.equal(found.length, expected.length, JSON.stringify(found));
    for (const [at, pattern] of expected.entries()) assert.match(found[at]!.what, pattern);
    for (const { next } of found) assert.notEqual(next, '');
  });
}

const notes: readonly (readonly [what: string, ClusterView, RegExp])[] = [
  ['a learner', cluster({}, {}, { isLearner: true }), /^m3 is a learner/],
  [
    'two versions',
    cluster({}, { status: status(2n, { version: '3.6.1' }) }),
    /different versions: 3\.6\.1, 3\.7\.0$/,
  ],
  [
    'a store that is nearly full',
    cluster({ status: status(1n, { dbSize: 90, dbSizeInUse: 90, dbSizeQuota: 100 }) }),
    /^the database of m1 is at 90% of its quota/,
  ],
  [
    'a file that is mostly unused',
    cluster({ status: status(1n, { dbSize: 500 * mib, dbSizeInUse: 100 * mib }) }),
    /^most of the database file of m1 is unused/,
  ],
];

for (const [what, view, expected] of notes) {
  test(`a note rather than a problem: ${what}`, () => {
    assert.deepEqual(problemsOf(view), []);
    const found = notesOf(view);
    assert.equal(found.length, 1, JSON.stringify(found));
    assert.match(found[0]!.what, expected);
  });
}

test('a lag of a few entries is shown but is not a problem', () => {
  const late = member(3n, { status: status(3n, { raftAppliedIndex: 9_990 }) });
  const view = { clusterId: 9n, members: [member(1n), member(2n), late] };
  assert.deepEqual(lagOf(view, late), { entries: 10, revisions: 0 });
  assert.deepEqual(problemsOf(view), []);
  assert.equal(lagOf(view, member(4n, away)), undefined);
});

test('under up, no advice is to start, remove, replace or promote a member by hand', () => {
  const manualAdvice = /\b(start (it|the)|restart|remove|replace|promote|force-new-cluster)\b/;
  const adviceOn = (view: ClusterView) =>
    [...problemsOf(view), ...notesOf(view)].map(({ next }) => next);
  const views = [...problems, ...notes].map(([, view]) => view);
  assert.ok(views.flatMap(adviceOn).some((next) => manualAdvice.test(next)));
  for (const view of views) {
    const expected = adviceOn(view).map((next) =>
      manualAdvice.test(next) ? managedByUpAdvice : next,
    );
    assert.deepEqual(adviceOn({ ...view, isManaged: true }), expected);
  }
});

test('a damaged member is to be replaced only while a voter has a sound copy', () => {
  const damaged = (id: bigint) => member(id, { status: status(id, { errors: [damagedMessage] }) });
  const advice = (...members: MemberView[]): string =>
    problemsOf({ clusterId: 9n, members })
      .map(({ what, next }) => `${what}: ${next}`)
      .join();
  assert.match(advice(member(1n), damaged(2n)), /^m2 has found damage.*member remove 2"/);
  for (const others of [[], [damaged(2n)], [member(2n, { isLearner: true })]]) {
    assert.match(advice(damaged(1n), ...others), /^m1 has found damage.*restore a backup/);
    assert.doesNotMatch(advice(damaged(1n), ...others), /remove/);
  }
});
