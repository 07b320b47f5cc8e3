import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bootstrapOf,
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { MemberView, PublicReport } from '../../core/observed.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { voters } from '../../core/state.ts';
import { reconcile } from '../../reconcile.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { disruptionBudget } from '../membership/disruption-budget.ts';
import { clientService, peerService } from '../membership/services.ts';

const names = ['main-0', 'main-1', 'main-2'];
const all = Object.fromEntries(names.map((name) => [name, {}]));

/** The status recorded before authentication was enabled; main-0 leads. */
const status: EtcdClusterStatus = (() => {
  const formed = clusterOf({ size: 3 }, { status: { clusterID: 'c1' } });
  return reconcile(inputOf(formed, observedOf(formed, all))).status;
})();

function guarded(name: string, more: Partial<PublicReport> = {}) {
  const at = names.indexOf(name);
  const report = {
    memberId: BigInt(at + 1),
    hasQuorum: true,
    hasLeader: true,
    isLeader: at === 0,
    isLearner: false,
    raftIndex: 200,
    raftAppliedIndex: 200,
    revision: 70,
    version: '3.7.0',
    dbSize: 1_000,
    dbSizeInUse: 900,
    alarms: [],
    errors: [],
    ...more,
  };
  return { kind: 'public', memberName: name, report } as const;
}

function reconciled(
  spec: object,
  views: readonly MemberView[] = names.map((name) => guarded(name)),
  members: Readonly<Record<string, MemberOptions>> = all,
  recorded = status,
): ReconcileResult {
  const cluster = clusterOf({ size: 3, ...spec }, { status: recorded });
  const made = [
    peerService(cluster),
    clientService(cluster),
    disruptionBudget(cluster, cluster.spec.size),
  ];
  const objects = made.map((object) => ({
    kind: object.kind ?? '',
    name: object.metadata?.name ?? '',
    uid: 'uid',
    hash: contentHash(object),
    content: object,
    isBeingDeleted: false,
  }));
  return reconcile(inputOf(cluster, observedOf(cluster, members, { objects, views })));
}

test('a serving cluster with authentication on has ready members, and its status says what waits', () => {
  const { status: after } = reconciled({});
  assert.deepEqual([after.phase, after.ready, after.leaderID], ['Progressing', '3/3', '1']);
  assert.equal(after.members[1]?.revision, 70);
  assert.match(after.warnings.join(), /etcd requires authentication and rejects the operator/);
});

test('a cluster with authentication on is unhealthy when its members are', () => {
  const lonely = { hasQuorum: false, hasLeader: false, isLeader: false };
  const lost = reconciled(
    {},
    names.map((name) => guarded(name, lonely)),
  );
  assert.equal(lost.status.phase, 'QuorumLost');
  const [first, second] = names.map((name) => guarded(name));
  const silent: MemberView = { kind: 'unreachable', memberName: 'main-2', reason: 'refused' };
  const degraded = reconciled(
    {},
    [first, second, silent].filter((view) => view !== undefined),
  );
  assert.deepEqual([degraded.status.phase, degraded.status.ready], ['Degraded', '2/3']);
});

test('a different member at one of our addresses counts as foreign', () => {
  const views = names.map((name) => guarded(name, name === 'main-2' ? { memberId: 0xffn } : {}));
  const { members } = reconciled({}, views).status;
  assert.match(members[2]?.reason ?? '', /member ff answers at its address/);
});

test('a founder whose workload is newer than the status is not taken for removed', () => {
  const bootstrap = {
    initialCluster: names.map((name) => ({ name, peerUrl: '' })),
    initialClusterState: 'new',
    initialClusterToken: '',
  } as const;
  const { state } = reconciled(
    {},
    [guarded('main-0'), guarded('main-1')],
    { ...all, 'main-2': { workload: { bootstrap } } },
    { ...status, members: status.members.slice(0, 2) },
  );
  assert.deepEqual(
    state.members.map(({ isRemoved }) => isRemoved),
    [false, false, false],
  );
});

test('a founder of which nothing is left counts as a voter while a member knows one more', () => {
  const bootstrap = bootstrapOf(clusterOf({}), names);
  const founder = { workload: { bootstrap } };
  const { state } = reconciled(
    {},
    ['main-0', 'main-1'].map((name) => guarded(name, { voterIds: [1n, 2n, 3n] })),
    { 'main-0': founder, 'main-1': founder },
    { ...status, members: status.members.slice(0, 2) },
  );
  assert.deepEqual(
    voters(state).map(({ name }) => name),
    names,
  );
});

const listed = (...ids: readonly number[]) =>
  ids.map((id) => ({ id: BigInt(id), name: `main-${id - 1}`, peerUrls: [], isLearner: false }));

for (const [claim, shown, expected] of [
  [
    'the peer port says who votes, and who is removed',
    { members: listed(1, 2) },
    'voter voter removed',
  ],
  ['behind a closed port the metrics say who votes', { voterIds: [1n, 2n] }, 'voter voter learner'],
  ['the status stands in only for a member that shows neither', {}, 'voter voter voter'],
] as const) {
  test(`without a login, ${claim}`, () => {
    const { state } = reconciled({}, [guarded('main-0', shown), guarded('main-1', shown)]);
    const roles = state.members.map((one) =>
      one.isRemoved ? 'removed' : one.isLearner ? 'learner' : 'voter',
    );
    assert.equal(roles.join(' '), expected);
  });
}

test('one open peer port outweighs the guesses for the other members', () => {
  const open = guarded('main-1', { members: listed(1, 2), raftAppliedIndex: 199 });
  const { membership } = reconciled({}, [guarded('main-0'), open]).state;
  assert.deepEqual(membership, { kind: 'confirmed', members: listed(1, 2), isGuessed: false });
});

test('behind a closed port, a member that an old status lacks keeps its volume', () => {
  const views = ['main-0', 'main-1'].map((name) => guarded(name, { voterIds: [1n, 2n, 3n] }));
  const { state } = reconciled({}, views, all, { ...status, members: status.members.slice(0, 2) });
  assert.equal(voters(state).at(-1)?.name, 'main-2');
});

test('without a login an alarm stays with the member that has raised it', () => {
  const errors = ['memberID:2 alarm:NOSPACE'];
  const views = names.map((name) =>
    guarded(name, { errors, alarms: name === 'main-1' ? ['NOSPACE'] : [] }),
  );
  const { state } = reconciled({}, views);
  assert.deepEqual(state.members[0]?.report?.errors, errors);
});

test('a recreated cluster with users is offered a recovery before its first quorum', () => {
  const leaderless = {
    ...guarded('main-0', { hasQuorum: false, hasLeader: false, isLeader: false }).report,
    voterIds: [1n, 2n, 3n],
    logEnd: { term: 2, index: 200 },
  };
  const view = { kind: 'unreachable', memberName: 'main-0', reason: '', leaderless } as const;
  const adopted = { 'main-0': { volume: { origin: 'earlier' } } };
  const { recovery } = reconciled({}, [view], adopted, { ...status, clusterID: '' }).status;
  assert.equal(recovery?.quorumLoss?.survivor, 'main-0');
});

test('members are updated one by one, and the leader hands over by itself', () => {
  const spec = { etcdOptions: ['--snapshot-count=5000'], updateStrategy: { canaryDuration: '0s' } };
  const hash = hashOf(clusterOf(spec));
  const updated = { workload: { templateHash: hash }, pod: { templateHash: hash } };
  const old = hashOf(clusterOf({}));
  const outdated = { workload: { templateHash: old }, pod: { templateHash: old } };
  const next = (...members: readonly MemberOptions[]): unknown => {
    const byName = Object.fromEntries(names.map((name, at) => [name, members[at] ?? {}]));
    const [action] = reconciled(spec, undefined, byName).actions;
    return action?.kind === 'ensure-member' ? action.member.name : action;
  };
  assert.equal(next(outdated, outdated, outdated), 'main-2');
  assert.equal(next(outdated, updated, updated), 'main-0');
});

test('actions that need root are skipped, and the status says what to do', () => {
  const { outcome, actions } = reconciled({ size: 5 });
  assert.equal(outcome.then === 'fail' && outcome.reason, 'AuthenticationOn');
  assert.match(outcome.then === 'fail' ? outcome.message : '', /adding learner main-3.*AuthReady/);
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ['emit-event'],
  );
});
