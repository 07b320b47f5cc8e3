import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, run, testRows } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { reconcile } from '../../reconcile.ts';

const stopped = { workload: false, pod: false, report: false } as const;
const down = { report: false, pod: { isReady: false } } as const;
const three = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const none = { 'main-0': stopped, 'main-1': stopped, 'main-2': stopped };
const noQuorum = { isConfirmed: false, leader: 0n };
const asleep = clusterOf({ hibernate: true }, formed);
const fencing = (...fencedMembers: string[]) => clusterOf({ fencedMembers }, formed);
const fenced = (more: object = {}) =>
  clusterOf(
    { fencedMembers: ['main-1'], ...more },
    { status: { clusterID: 'c1', fencedMembers: ['main-1'] } },
  );
const leaving = { volume: { state: 'deleting' } } as const;

testRows([
  ['a follower stops first', asleep, three, 'delete-member main-2'],
  [
    'the follower with the shortest log stops first',
    asleep,
    { ...three, 'main-1': { report: { raftIndex: 1 } } },
    'delete-member main-1',
  ],
  [
    'the next member waits for the end of the last',
    asleep,
    { ...three, 'main-2': { ...stopped, pod: {} } },
    'wait: main-2 is stopping',
  ],
  ['the leader stops last', asleep, { ...three, 'main-2': stopped }, 'delete-member main-1'],
  [
    'a founder is told to join before any member stops',
    asleep,
    { ...three, 'main-1': { pod: { isFounder: true } } },
    'settle-member main-1',
  ],
  ['a hibernated cluster is left alone', asleep, none, 'nothing'],
  ['a new cluster that hibernates is not formed', clusterOf({ hibernate: true }), {}, 'nothing'],
  [
    'a member whose claim was deleted is exchanged first',
    asleep,
    { ...three, 'main-1': leaving },
    'add-learner main-3',
  ],
  [
    'waking starts the members on their volumes',
    clusterOf({}, formed),
    none,
    'ensure-member main-0',
  ],
  [
    'a pod on a dead node does not keep the cluster from waking',
    clusterOf({}, formed),
    { ...none, 'main-0': { ...stopped, pod: { isBeingDeleted: true, endsByMs: 0 } } },
    'ensure-member main-0',
  ],
  ['a fenced follower stops', fencing('main-1'), three, 'delete-member main-1'],
  ['a fenced leader hands over first', fencing('main-0'), three, 'move-leader main-0 to main-1'],
  [
    'no removal counts on a fenced member whose pod still answers',
    fenced({ size: 2 }),
    { ...three, 'main-1': { workload: false } },
    'wait: main-1 is stopping',
  ],
  ['a fenced member stays stopped', fenced(), { ...three, 'main-1': stopped }, 'nothing'],
  [
    'a second fence would cost the quorum',
    fenced({ fencedMembers: ['main-2', 'main-1'] }),
    { ...three, 'main-1': stopped },
    'nothing',
  ],
  [
    'so would a fence beside a member that is down',
    fenced(),
    { ...three, 'main-2': down },
    'wait: main-2: does not answer: connection refused',
  ],
  [
    'of two fences, an unhealthy member gets the one that the quorum allows',
    fencing('main-1', 'main-2'),
    { ...three, 'main-2': down },
    'delete-member main-2',
  ],
  [
    'a member that is down may be fenced',
    fencing('main-2'),
    { ...three, 'main-2': down },
    'delete-member main-2',
  ],
  [
    'a smaller size never takes a fenced member',
    fenced({ size: 2 }),
    { ...three, 'main-1': stopped },
    'wait: waiting for main-1 before removing a member',
  ],
  [
    'a fence that is set during a hibernation holds',
    fencing('main-0'),
    none,
    'ensure-member main-1',
  ],
  [
    'the end of a fence starts the member',
    clusterOf({}, formed),
    { ...three, 'main-1': stopped },
    'ensure-member main-1',
  ],
]);

function summary({ phase, conditions }: EtcdClusterStatus): string {
  const shown = conditions.filter(({ type }) => type !== 'StorageHealthy');
  return [phase, ...shown.map(({ type, status, reason }) => `${type}=${status}/${reason}`)].join(
    ' ',
  );
}

test('a hibernated cluster is neither available nor degraded, and waking is no lost quorum', () => {
  const { status } = run(asleep, none);
  assert.equal(
    summary(status),
    'Hibernated Available=False/Hibernated Progressing=False/ClusterStable Degraded=False/Hibernated Hibernated=True/Hibernated ' +
      'Ready=True/Hibernated Reconciling=False/Hibernated Stalled=False/Hibernated',
  );
  const waking = run(clusterOf({}, { status }), none).status;
  assert.match(summary(waking), /^Progressing Available=False\/Waking .* Degraded=True\/Waking/);
  const late = inputOf(
    clusterOf({}, { status: waking }),
    observedOf(asleep, none),
    startMs + 60_000,
  );
  assert.equal(reconcile(late).status.phase, 'QuorumLost');
});

test('a fence shows as Degraded, and a lost quorum names it', () => {
  const { status } = run(fenced(), { ...three, 'main-1': stopped });
  assert.equal(
    summary(status),
    'Degraded Available=True/ClusterAvailable Progressing=False/ClusterStable Degraded=True/MembersUnhealthy Fenced=True/Fenced ' +
      'Ready=False/MembersUnhealthy Reconciling=True/MembersUnhealthy Stalled=False/MembersUnhealthy',
  );
  const lost = run(fenced(), { ...three, 'main-1': stopped, 'main-2': down }, noQuorum);
  assert.equal(lost.outcome.then, 'wait');
  assert.match(
    conditionIn(lost.status, 'Available')?.message ?? '',
    /main-1: is fenced: remove it from spec/,
  );
});

test('a refused fence says why, in one event', () => {
  const spec = { fencedMembers: ['main-1', 'main-2', 'mian-0'] };
  const events = ({ actions }: ReconcileResult) =>
    actions.filter((one) => one.kind === 'emit-event' && one.reason === 'FenceRefused').length;
  const first = run(clusterOf(spec, formed), three);
  assert.equal(
    conditionIn(first.status, 'Fenced')?.message,
    'main-1 is fenced; main-2 is not fenced: the other members would have no quorum; ' +
      'mian-0 is not fenced: the cluster has no such member',
  );
  assert.deepEqual([events(first), events(run(clusterOf(spec, first), three))], [1, 0]);
});

test('a learner is never fenced, and counts for no quorum after a hibernation', () => {
  const joining = { ...three, 'main-2': { listed: { isLearner: true } } };
  const refusal = (result: ReconcileResult) => conditionIn(result.status, 'Fenced')?.message;
  const awake = run(fencing('main-2'), joining);
  assert.equal(refusal(awake), 'main-2 is not fenced: it is not a voter');
  assert.equal(
    refusal(run(clusterOf({ fencedMembers: ['main-1'] }, awake), none)),
    'main-1 is not fenced: the other members would have no quorum',
  );
});

test('members in memory are never stopped', () => {
  for (const stop of [{ hibernate: true }, { fencedMembers: ['main-0'] }]) {
    assert.throws(() => clusterOf({ storageSpec: { medium: 'Memory' }, ...stop }), /need volumes/);
  }
});

test('a pod that holds a deleted claim is not stopped for one missed answer', () => {
  const last = { 'main-0': { volume: { state: 'deleting' }, report: false } } as const;
  const { actions } = run(clusterOf({ size: 1, hibernate: true }, formed), last);
  assert.deepEqual(
    actions.filter(({ kind }) => kind === 'delete-member'),
    [],
  );
});
