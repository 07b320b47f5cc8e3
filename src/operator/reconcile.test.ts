import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  addressOf,
  bootstrapOf,
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  podSettings,
} from '../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  type Row,
  run,
  settled,
  testRows,
} from '../../test/support/operator/reconcile-rows.ts';
import type { EtcdCluster } from './api/etcd-cluster.ts';
import type { ObservedVolume } from './core/observed/storage.ts';
import { reconcile } from './reconcile.ts';

/** Each row has a claim, an observation and the expected actions, without events. */

const three = clusterOf({ size: 3 }, formed);
const removal = { kind: 'Scale', cause: 'Size', member: 'main-3', memberID: '4' } as const;
const operation = { ...removal, phase: 'Leaving', startTime: '', message: '' } as const;
const scalingDown = clusterOf({ size: 3 }, { status: { ...formed.status, operation } });
const healthy3 = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const newer = clusterOf({ size: 3, version: 'v0.9.1' }, formed);
const updated: MemberOptions = {
  workload: { templateHash: hashOf(newer) },
  pod: { templateHash: hashOf(newer) },
};
const outdated: MemberOptions = {
  workload: { templateHash: hashOf(three) },
  pod: { templateHash: hashOf(three) },
};
const lost: MemberOptions = { volume: false, pod: false };
const gone: MemberOptions = { workload: false, volume: false, pod: false };
const leftBehind: MemberOptions = { listed: false, report: false };
const down: MemberOptions = {
  pod: { isReady: false, container: { state: 'waiting', reason: 'ContainerCreating' } },
  report: false,
};
const withVolumes = (volume: Partial<ObservedVolume>): Record<string, MemberOptions> =>
  Object.fromEntries(Object.keys(healthy3).map((name) => [name, { volume }]));
const learner = (more: MemberOptions = {}): MemberOptions => ({
  ...more,
  listed: { isLearner: true, ...more.listed },
});
const memory = (spec: object): EtcdCluster =>
  clusterOf({ size: 3, storageSpec: { medium: 'Memory' }, ...spec }, formed);

const rows: readonly Row[] = [
  ['a cluster as specified is left alone', three, healthy3, 'nothing'],
  [
    'a new cluster gets its services first',
    clusterOf({ size: 3 }),
    {},
    'apply-object Service main-peer, apply-object Service main',
    { objects: [] },
  ],
  [
    'a new cluster gets all its volumes',
    clusterOf({ size: 3 }),
    {},
    'ensure-volume main-0, ensure-volume main-1, ensure-volume main-2',
  ],
  [
    'a new cluster avoids names whose volumes were left by an earlier one',
    clusterOf({ size: 1 }),
    {},
    'ensure-volume main-2',
    { takenNames: ['main-0', 'main-1'] },
  ],
  [
    'founders start together once their volumes exist',
    clusterOf({ size: 2 }, { status: { phase: 'Creating' } }),
    {
      'main-0': { listed: false, workload: false, pod: false },
      'main-1': { listed: false, workload: false, pod: false },
    },
    'ensure-member main-0, ensure-member main-1',
    { leader: 0n },
  ],
  [
    'the size at the first attempt counts until the cluster has formed',
    clusterOf({ size: 1 }),
    {
      'main-0': { listed: false, report: false },
      'main-1': { listed: false, workload: false, pod: false },
      'main-2': { listed: false, workload: false, pod: false },
    },
    'ensure-member main-1, ensure-member main-2',
  ],
  [
    'founders that start are waited for',
    clusterOf({ size: 3 }),
    { 'main-0': { report: false }, 'main-1': { report: false }, 'main-2': { report: false } },
    'wait: 3 members are starting',
  ],
  [
    'nothing is done to a formed cluster before its id is recorded',
    clusterOf({ size: 5 }),
    healthy3,
    'wait: the cluster has formed; its id is being recorded',
  ],
  [
    'a paused cluster is left alone whatever it needs',
    {
      ...clusterOf({ size: 5 }, formed),
      metadata: { ...three.metadata, annotations: { 'etcd-ts.dev/reconcile': 'disabled' } },
    },
    healthy3,
    'wait: annotation etcd-ts.dev/reconcile: disabled',
  ],
  [
    'a cluster that is being deleted gets no children',
    { ...three, metadata: { ...three.metadata, isBeingDeleted: true } },
    {},
    'wait: the cluster is being deleted',
  ],
  [
    'without a quorum nothing is changed',
    clusterOf({ size: 5 }, formed),
    { 'main-0': {}, 'main-1': down, 'main-2': down },
    'wait: no quorum of members answers',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'two cluster ids stop everything',
    clusterOf({ size: 5 }, formed),
    { ...healthy3, 'main-2': { report: { clusterId: 0xc2n } } },
    'fail: members report different cluster IDs: c1, c2',
  ],
  // ---- scale out
  [
    'to grow, etcd learns of the learner first',
    clusterOf({ size: 5 }, formed),
    healthy3,
    'add-learner main-3',
  ],
  [
    'a name whose volume was kept is not used again',
    clusterOf({ size: 5 }, formed),
    {
      ...healthy3,
      'main-3': { listed: false, workload: false, pod: false, volume: { isRetained: true } },
    },
    'add-learner main-4',
  ],
  [
    'a listed learner without anything gets its volume',
    clusterOf({ size: 4 }, formed),
    { ...healthy3, 'main-3': learner({ ...gone, listed: { name: '' } }) },
    'ensure-volume main-3',
  ],
  [
    'a learner that has its volume gets its process',
    clusterOf({ size: 4 }, formed),
    { ...healthy3, 'main-3': learner({ workload: false, pod: false, listed: { name: '' } }) },
    'ensure-member main-3',
  ],
  [
    'a learner that catches up is waited for',
    clusterOf({ size: 4 }, formed),
    { ...healthy3, 'main-3': learner({ report: { raftAppliedIndex: 50 } }) },
    'wait: learner main-3 is catching up',
  ],
  [
    'a learner that has caught up is promoted, ready or not',
    clusterOf({ size: 4 }, formed),
    { ...healthy3, 'main-3': learner({ pod: { isReady: false } }) },
    'promote-member main-3',
  ],
  [
    'a learner is not promoted when the quorum would hang on it alone',
    clusterOf({ size: 4 }, formed),
    { 'main-0': {}, 'main-1': {}, 'main-2': down, 'main-3': learner({ report: { leader: 0n } }) },
    'wait: learner main-3: knows no leader',
  ],
  [
    'no member is added while too few are healthy',
    clusterOf({ size: 5 }, formed),
    { 'main-0': {}, 'main-1': down, 'main-2': down },
    'wait: too many voters are unhealthy to add a member',
  ],
  // ---- scale in
  [
    'to shrink, the highest ordinal is removed from etcd first',
    clusterOf({ size: 1 }, formed),
    healthy3,
    'remove-member main-2',
  ],
  [
    'the leader hands over before it is removed',
    clusterOf({ size: 1 }, formed),
    { 'main-0': {}, 'main-1': {}, 'main-2': {} },
    'move-leader main-2 to main-0',
    { leader: 3n },
  ],
  [
    'a member that is down is removed before healthy ones',
    clusterOf({ size: 1 }, formed),
    { 'main-0': {}, 'main-1': down, 'main-2': {} },
    'remove-member main-1',
  ],
  [
    'a surplus learner is removed first',
    three,
    { ...healthy3, 'main-3': learner() },
    'remove-member main-3',
    { objects: settled(three, 4) },
  ],
  [
    'a healthy member stays until the others are well',
    clusterOf({ size: 3 }, formed),
    { 'main-0': {}, 'main-1': {}, 'main-2': {}, 'main-3': down, 'main-4': down },
    'remove-member main-4',
  ],
  [
    'a removed member loses its workload',
    three,
    { ...healthy3, 'main-3': leftBehind },
    'delete-member main-3',
  ],
  [
    'the claim of a removed member is deleted at once, since Kubernetes waits for its pod',
    scalingDown,
    { ...healthy3, 'main-3': { ...leftBehind, workload: false } },
    'delete-volume main-3',
  ],
  [
    'the directory of a removed member waits for the end of its process',
    three,
    { ...healthy3, 'main-3': { ...leftBehind, workload: false, volume: { isOwned: undefined } } },
    'wait: the process of main-3 is stopping',
  ],
  [
    'the volume of a stopped, removed member is deleted',
    scalingDown,
    { ...healthy3, 'main-3': { ...leftBehind, workload: false, pod: false } },
    'delete-volume main-3',
  ],
  [
    'the claim of a member that the operator has not removed may hold newer data, and is kept',
    scalingDown,
    { ...healthy3, 'main-4': { ...leftBehind, workload: false, pod: false } },
    'retain-volume main-4',
  ],
  [
    'the volume of a removed member is kept if the policy says so',
    clusterOf({ size: 3, storageSpec: { retentionPolicy: { whenScaled: 'Retain' } } }, formed),
    { ...healthy3, 'main-3': { ...leftBehind, workload: false, pod: false } },
    'retain-volume main-3',
  ],
  // ---- lost volumes and workloads
  [
    'a member that lost its volume leaves etcd',
    three,
    { ...healthy3, 'main-1': lost },
    'remove-member main-1',
  ],
  [
    'a member with another volume than its own has lost it',
    three,
    { ...healthy3, 'main-1': { volume: { id: 'disk-new' }, report: false } },
    'remove-member main-1',
  ],
  [
    'a member whose workload and volume are gone leaves etcd',
    three,
    { ...healthy3, 'main-1': gone },
    'remove-member main-1',
  ],
  [
    'a member whose claim is deleted gets a successor while its pod still runs',
    three,
    { ...healthy3, 'main-1': { volume: { state: 'deleting' } } },
    'add-learner main-3',
  ],
  [
    'a single member whose claim is deleted gets a successor too',
    clusterOf({ size: 1 }, formed),
    { 'main-0': { volume: { state: 'deleting' } } },
    'add-learner main-1',
  ],
  [
    'a member whose claim is deleted leaves once its successor votes',
    three,
    { ...healthy3, 'main-1': { volume: { state: 'deleting' } }, 'main-3': {} },
    'remove-member main-1',
  ],
  [
    'a leader whose claim is deleted hands over first',
    three,
    { ...healthy3, 'main-0': { volume: { state: 'deleting' } }, 'main-3': {} },
    'move-leader main-0 to main-1',
  ],
  [
    'a member whose claim is deleted stays while another is down',
    three,
    { 'main-0': {}, 'main-1': { volume: { state: 'deleting' } }, 'main-2': down, 'main-3': {} },
    'wait: waiting for main-2 before removing a member',
  ],
  [
    'a lost member is not removed unless the others form a quorum',
    three,
    { 'main-0': {}, 'main-1': lost, 'main-2': down },
    'wait: main-1 cannot be removed yet: the others would have no quorum',
  ],
  [
    'a deleted workload is recreated on its volume',
    three,
    { ...healthy3, 'main-1': { workload: false, pod: false } },
    'ensure-member main-1',
  ],
  [
    'a deleted workload is recreated even without a quorum',
    three,
    {
      'main-0': {},
      'main-1': { workload: false, pod: false },
      'main-2': { workload: false, pod: false },
    },
    'ensure-member main-1',
    { isConfirmed: false, leader: 0n },
  ],
  // ---- roll-out
  [
    'a new template starts with the highest follower',
    newer,
    { 'main-0': outdated, 'main-1': outdated, 'main-2': outdated },
    'ensure-member main-2',
  ],
  [
    'a member that does not take part goes first',
    newer,
    {
      'main-0': outdated,
      'main-1': { ...outdated, report: { leader: 0n } },
      'main-2': outdated,
    },
    'ensure-member main-1',
  ],
  [
    'the next waits until the last one runs its new template',
    newer,
    {
      'main-0': outdated,
      'main-1': outdated,
      'main-2': {
        workload: { templateHash: hashOf(newer) },
        pod: { templateHash: hashOf(three) },
      },
    },
    'wait: the next member waits for main-2: waits for its restart',
  ],
  [
    'the next waits until the last one has caught up',
    newer,
    { 'main-0': outdated, 'main-1': outdated, 'main-2': { ...updated, report: { leader: 0n } } },
    'wait: the next member waits for main-2: knows no leader',
  ],
  [
    'the leader hands over to an updated member when its turn comes',
    newer,
    { 'main-0': outdated, 'main-1': updated, 'main-2': updated },
    'move-leader main-0 to main-1',
  ],
  [
    'the former leader is updated like any other member',
    newer,
    { 'main-0': outdated, 'main-1': updated, 'main-2': updated },
    'ensure-member main-0',
    { leader: 2n },
  ],
  [
    'a single member is updated without a handover',
    clusterOf({ size: 1, version: 'v0.9.1' }, formed),
    { 'main-0': outdated },
    'ensure-member main-0',
  ],
  [
    'a member that cannot start gets its new template even without a quorum',
    newer,
    {
      'main-0': outdated,
      'main-1': {
        ...outdated,
        ...down,
        pod: { container: { state: 'waiting', reason: 'CrashLoopBackOff' } },
      },
      'main-2': { ...outdated, ...down },
    },
    'ensure-member main-1',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'size comes before template',
    clusterOf({ size: 5, version: 'v0.9.1' }, formed),
    { 'main-0': outdated, 'main-1': outdated, 'main-2': outdated },
    'add-learner main-3',
  ],
  // ---- memory
  [
    'a pod in memory is tied to its member before it runs',
    memory({}),
    { ...healthy3, 'main-1': { workload: { volumeId: '' }, pod: { isGated: true } } },
    'record-volume main-1',
  ],
  [
    'then it may run',
    memory({}),
    {
      ...healthy3,
      'main-1': {
        workload: { volumeId: 'pod-main-1' },
        volume: { id: 'pod-main-1' },
        pod: { isGated: true },
      },
    },
    'start-instance main-1',
  ],
  [
    'a second pod of the same member stays at the gate and the member is replaced',
    memory({}),
    {
      ...healthy3,
      'main-1': {
        volume: { id: 'pod-newer' },
        pod: { uid: 'pod-newer', isGated: true },
        report: false,
      },
    },
    'remove-member main-1',
  ],
  [
    'members in memory are exchanged, not restarted: one more comes first',
    memory({ version: 'v0.9.1' }),
    { 'main-0': outdated, 'main-1': outdated, 'main-2': outdated },
    'add-learner main-3',
  ],
  [
    'an outdated member in memory is removed once its successor votes',
    memory({ version: 'v0.9.1' }),
    {
      'main-0': outdated,
      'main-1': outdated,
      'main-2': outdated,
      'main-3': {
        workload: { templateHash: hashOf(memory({ version: 'v0.9.1' })) },
        pod: { templateHash: hashOf(memory({ version: 'v0.9.1' })) },
      },
    },
    'remove-member main-2',
  ],
  // ---- the rest
  [
    'a larger size request reaches the claims, one at a time and last',
    clusterOf({ size: 3, storageSpec: { volumeSizeRequest: '9Gi' } }, formed),
    withVolumes({ sizeRequest: '4Gi' }),
    'grow-volume main-0',
  ],
  [
    'a refused expansion is reported with its remedy, and retried',
    clusterOf({ size: 3, storageSpec: { volumeSizeRequest: '9Gi' } }, formed),
    withVolumes({ sizeRequest: '4Gi', refusedSize: { size: '9Gi', why: 'cannot expand' } }),
    'fail: volumes cannot grow to 9Gi (data-main-0-0 stays at 4Gi: cannot expand). Set ' +
      'allowVolumeExpansion on their storage class, or set volumeSizeRequest back to what they have: ' +
      'kubectl patch etcdcluster -n db main --type=merge -p ' +
      `'{"spec":{"storageSpec":{"volumeSizeRequest":"4Gi"}}}'`,
  ],
  [
    'the old size, and any smaller one, leaves the volumes as they are',
    clusterOf({ size: 3, storageSpec: { volumeSizeRequest: '4096Mi' } }, formed),
    withVolumes({ sizeRequest: '4Gi', refusedSize: { size: '9Gi', why: 'cannot expand' } }),
    'nothing',
  ],
  [
    'a member that others added is neither counted nor touched',
    three,
    {
      ...healthy3,
      foreign: {
        listed: { name: 'foreign', peerUrls: ['http://elsewhere:2380'] },
        workload: false,
        volume: false,
        pod: false,
      },
    },
    'wait: foreign: has no workload',
  ],
  [
    'an unready voter is waited for',
    three,
    { ...healthy3, 'main-2': { pod: { isReady: false } } },
    'wait: main-2: not ready',
  ],
];

testRows(rows);

test('a workload keeps the birth and the volume of its member when its template changes', () => {
  const { outcome } = run(newer, { 'main-0': outdated, 'main-1': outdated, 'main-2': outdated });
  const action = outcome.then === 'act' ? outcome.actions[0] : undefined;
  assert.ok(action?.kind === 'ensure-member');
  assert.deepEqual(action.member.bootstrap, bootstrapOf(newer, ['main-0', 'main-1', 'main-2']));
  assert.equal(action.member.volumeId, 'disk-main-2');
  assert.equal(action.member.image, 'registry.example/etcd-ts:v0.9.1');
});

test('a joining member gets the full member list and state existing', () => {
  const cluster = clusterOf({ size: 4 }, formed);
  const joining = learner({ workload: false, pod: false, listed: { name: '' } });
  const { outcome } = run(cluster, { ...healthy3, 'main-3': joining });
  const action = outcome.then === 'act' ? outcome.actions[0] : undefined;
  assert.ok(action?.kind === 'ensure-member');
  const { bootstrap } = action.member;
  assert.equal(bootstrap.initialClusterState, 'existing');
  assert.deepEqual(
    bootstrap.initialCluster,
    ['main-0', 'main-1', 'main-2', 'main-3'].map((name) => ({
      name,
      peerUrl: addressOf(cluster, name).peerUrl,
    })),
  );
});

test('membership changes are asked of voters that have a quorum, the leader first', () => {
  const { outcome } = run(clusterOf({ size: 5 }, formed), healthy3, { leader: 2n });
  const action = outcome.then === 'act' ? outcome.actions[0] : undefined;
  assert.ok(action?.kind === 'add-learner');
  assert.deepEqual(action.via, ['main-1', 'main-0', 'main-2']);
});

test('a new operator image restarts no member, even in a cluster of one', () => {
  const settings = { ...podSettings, defaultImage: 'registry.example/etcd-ts:v0.9.0' };
  for (const cluster of [three, clusterOf({ size: 1 }, formed)]) {
    const members = cluster.spec.size === 1 ? { 'main-0': {} } : healthy3;
    const objects = settled(cluster, cluster.spec.size);
    const input = inputOf(cluster, observedOf(cluster, members, { objects }));
    assert.equal(doing(reconcile({ ...input, settings })), 'nothing');
  }
});

test('an even size is warned of once for each generation', () => {
  const warned = (status: object): boolean =>
    run(clusterOf({ size: 2 }, { status }), { 'main-0': {}, 'main-1': {} }).actions.some(
      (action) => action.kind === 'emit-event' && action.reason === 'EvenSize',
    );
  assert.equal(warned({ clusterID: 'c1', observedGeneration: 0 }), true);
  assert.equal(warned({ clusterID: 'c1', observedGeneration: 1 }), false);
});

test('an ignored setting causes one event per generation', () => {
  const told = (observedGeneration: number, warnings = ['not an image of ours']) => {
    const cluster = clusterOf({}, { status: { clusterID: 'c1', observedGeneration, warnings } });
    const { actions } = run({ ...cluster, warnings: ['not an image of ours'] }, healthy3);
    return actions.flatMap((action) =>
      action.kind === 'emit-event' && action.reason === 'PassedOver' ? [action.message] : [],
    );
  };
  assert.deepEqual([told(0), told(1)], [['not an image of ours'], []]);
  assert.deepEqual(told(1, []), told(0), 'a new warning needs no new generation');
});

test('a pass without anything to do changes neither status nor time of transition', () => {
  const first = run(three, healthy3).status;
  const again = run({ ...three, status: first }, healthy3);
  assert.deepEqual(again.status, first);
  assert.deepEqual(again.actions, []);
});
