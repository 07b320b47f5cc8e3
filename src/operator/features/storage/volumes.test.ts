import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import {
  formed,
  type Row,
  run,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';
import type { KeptVolume, ObservedVolume } from '../../core/observed/storage.ts';
import type { ObservedPod } from '../../core/observed.ts';

/**
 * Data and identity: volumes that are kept, emptied, lost or found again, and changes by others.
 */

const three = clusterOf({ size: 3 }, formed);
const healthy3 = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const gone: MemberOptions = { workload: false, volume: false, pod: false };
const down: MemberOptions = {
  pod: { isReady: false, container: { state: 'waiting', reason: 'ContainerCreating' } },
  report: false,
};
const expiringIn = (ms: number): MemberOptions => ({
  ...gone,
  listed: false,
  report: false,
  volume: { isRetained: true, keptUntilMs: startMs + ms },
});
const founder: MemberOptions = {
  workload: {
    bootstrap: { initialCluster: [], initialClusterState: 'new', initialClusterToken: 'uid-main' },
  },
};
const settledWorkload: MemberOptions = {
  workload: {
    bootstrap: {
      initialCluster: [],
      initialClusterState: 'existing',
      initialClusterToken: 'uid-main',
    },
  },
};
const emptied = (restartCount: number): MemberOptions => ({
  report: false,
  pod: {
    isReady: false,
    restartCount,
    container: { state: 'waiting', reason: 'CrashLoopBackOff' },
    lastOutput:
      '{"level":"info","msg":"starting"}\n' +
      '{"error":"member 2 has already been bootstrapped","exit-reason":"NoData"}\n',
  },
});
const unreadable: MemberOptions = {
  report: false,
  pod: {
    ...emptied(2).pod,
    lastOutput: '{"error":"crc mismatch","exit-reason":"DamagedData","msg":"failed to start"}\n',
  },
};
const crashing = (waitedSeconds: number, more: Partial<ObservedPod> = {}): MemberOptions => ({
  report: false,
  pod: {
    isReady: false,
    restartCount: 5,
    lastOutput: 'Segmentation fault',
    ...more,
    container: { state: 'waiting', reason: 'CrashLoopBackOff' },
    endedMs: startMs - waitedSeconds * 1_000,
  },
});
const compared = (store: 'alone' | 'as-the-others'): MemberOptions => ({ report: { store } });
const corrupt = (id: number): string => `memberID:${id} alarm:CORRUPT `;
const withVolumes = (volume: Partial<ObservedVolume>): Record<string, MemberOptions> =>
  Object.fromEntries(Object.keys(healthy3).map((name) => [name, { volume }]));
const kept = (memberName: string): KeptVolume => ({
  memberName,
  name: `data-${memberName}-0`,
  id: `disk-${memberName}`,
  clusterUid: 'uid-old',
  isInUse: false,
});
const paused = { 'etcd-ts.dev/reconcile': 'disabled' };

const rows: readonly Row[] = [
  // ---- volume retention
  [
    'a changed retention policy comes first, without a quorum, too',
    clusterOf({ size: 1, storageSpec: { volumeSizeRequest: '9Gi' } }, formed),
    {
      'main-0': { volume: { isOwned: true, sizeRequest: '4Gi' } },
      'main-1': { ...down, volume: { isOwned: true } },
      'main-2': { ...down, volume: { isOwned: false } },
    },
    'own-volume main-0, own-volume main-1',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'a changed retention policy applies to a paused cluster',
    { ...three, metadata: { ...three.metadata, annotations: paused } },
    withVolumes({ isOwned: true }),
    'own-volume main-0, own-volume main-1, own-volume main-2',
  ],
  [
    'volumes that go with the cluster get it as their owner',
    clusterOf({ size: 1, storageSpec: { retentionPolicy: { whenDeleted: 'Delete' } } }, formed),
    { 'main-0': { volume: { isOwned: false } } },
    'own-volume main-0',
  ],
  // ---- volumes that an earlier cluster left
  [
    'a cluster made again goes on with the volumes that were kept, all of them at once',
    clusterOf({ size: 1 }),
    {},
    'adopt-volume main-0, adopt-volume main-2',
    { keptVolumes: [kept('main-0'), kept('main-2')] },
  ],
  [
    'a cluster recreated with its old status adopts its volumes',
    three,
    {},
    'adopt-volume main-0, adopt-volume main-1',
    { keptVolumes: [kept('main-0'), kept('main-1')], isConfirmed: false, leader: 0n },
  ],
  [
    'an interrupted adoption is finished',
    clusterOf({ size: 3 }),
    { 'main-0': { ...gone, listed: false, report: false, volume: { origin: 'uid-old' } } },
    'adopt-volume main-2',
    { keptVolumes: [kept('main-2')], leader: 0n },
  ],
  [
    'members start on their adopted volumes',
    clusterOf({ size: 3 }),
    { 'main-0': { ...gone, listed: false, report: false, volume: { origin: 'uid-old' } } },
    'ensure-member main-0',
    { leader: 0n },
  ],
  [
    'volumes are not adopted while the earlier cluster uses them',
    clusterOf({ size: 1 }),
    {},
    'wait: data-main-0-0 is still used by main-0 of the cluster that left it',
    { keptVolumes: [{ ...kept('main-0'), isInUse: true }] },
  ],
  [
    'a user must choose between the volumes of two earlier clusters',
    clusterOf({ size: 1 }),
    {},
    'fail: earlier clusters of this name left volumes: data-main-0-0 (uid-old); data-main-1-0 ' +
      '(uid-older). The cluster starts with the data of one of them when the others are deleted ' +
      'or set aside. To set those of one cluster aside: kubectl label pvc ' +
      '-n db -l etcd-ts.dev/cluster-uid=UID etcd-ts.dev/retained=true',
    { keptVolumes: [kept('main-0'), { ...kept('main-1'), clusterUid: 'uid-older' }] },
  ],
  [
    'a cluster that has data of its own leaves them alone',
    three,
    healthy3,
    'nothing',
    { keptVolumes: [kept('main-7')] },
  ],
  // ---- changed by others
  [
    'a workload that was scaled by hand runs one process again, quorum or not',
    three,
    {
      'main-0': {},
      'main-1': { workload: { replicas: 0 }, pod: false },
      'main-2': { workload: { replicas: 0 }, pod: false },
    },
    'run-member main-1, run-member main-2',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'an image or command line changed by hand is put back, one member at a time',
    three,
    {
      'main-0': {},
      'main-1': { workload: { isAltered: true } },
      'main-2': { workload: { isAltered: true } },
    },
    'ensure-member main-2',
  ],
  [
    'nothing else happens until a reverted member has restarted',
    three,
    {
      'main-0': {},
      'main-1': { workload: { isAltered: true } },
      'main-2': { workload: { revision: 'new' }, pod: { revision: 'old' } },
    },
    'wait: the next member waits for main-2: waits for its restart',
  ],
  [
    'a foreign object with one of our names is reported and left alone',
    clusterOf({ size: 1 }),
    {},
    'fail: Service main: exists, does not belong to this EtcdCluster and is left alone. Give the cluster ' +
      'another name or, if nothing needs it, delete it: kubectl delete -n db service/main',
    { objects: [], foreignObjects: [{ kind: 'Service', name: 'main' }] },
  ],
  [
    'a member gets another name when its own is taken by others',
    clusterOf({ size: 2 }),
    {},
    'ensure-volume main-1, ensure-volume main-3',
    {
      foreignObjects: [
        { kind: 'PersistentVolumeClaim', name: 'data-main-0-0' },
        { kind: 'StatefulSet', name: 'main-2' },
      ],
    },
  ],
  // ---- lost nodes
  [
    'a node that does not answer is named with what helps',
    three,
    {
      ...healthy3,
      'main-1': { pod: { isBeingDeleted: true, endsByMs: startMs - 61_000 }, report: false },
    },
    'wait: main-1: node node-a does not confirm that its process has ended; if the node is ' +
      'permanently lost, kubectl delete node node-a reschedules or replaces the member',
  ],
  [
    'a lost quorum comes with the reason of each member',
    three,
    { 'main-0': {}, 'main-1': emptied(2), 'main-2': { ...gone, listed: false, report: false } },
    'wait: no quorum of members answers; main-1: its volume is unexpectedly empty',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'founders that cannot start say why',
    clusterOf({ size: 1 }),
    {
      'main-0': {
        report: false,
        pod: {
          container: { state: 'waiting', reason: 'ImagePullBackOff' },
          message: 'no such image',
        },
      },
    },
    'wait: main-0 is starting; main-0: waiting: ImagePullBackOff: no such image',
    { leader: 0n },
  ],
  // ---- empty disks under old claims
  [
    'founders are told to join as soon as the cluster has formed',
    three,
    { ...healthy3, 'main-1': founder, 'main-2': { ...founder, ...down } },
    'settle-member main-1, settle-member main-2',
  ],
  [
    'founders are told to join even without a quorum',
    three,
    { 'main-0': founder, 'main-1': { ...founder, ...down }, 'main-2': { ...founder, ...down } },
    'settle-member main-0, settle-member main-1, settle-member main-2',
    { isConfirmed: false, leader: 0n },
  ],
  [
    'a pod that could still found a cluster is told to join',
    three,
    { ...healthy3, 'main-1': { pod: { isFounder: true } } },
    'settle-member main-1',
  ],
  [
    'a cluster whose members were told to join is never formed anew, even without its status',
    { ...three, status: undefined },
    { 'main-0': { ...settledWorkload, ...down }, 'main-1': { ...settledWorkload, ...down } },
    'wait: no quorum of members answers',
    { isConfirmed: false, leader: 0n },
  ],
  // ---- unreadable data
  [
    'a member that says DamagedData leaves etcd',
    three,
    { ...healthy3, 'main-1': unreadable },
    'remove-member main-1',
  ],
  [
    'a member whose store differs from those of a quorum leaves etcd',
    three,
    {
      'main-0': compared('as-the-others'),
      'main-1': { report: { store: 'alone', alarms: ['CORRUPT'], errors: [corrupt(2)] } },
      'main-2': compared('as-the-others'),
    },
    'retain-volume main-1, remove-member main-1',
  ],
  [
    'an alarm that names the wrong member does not block replacing the right one',
    three,
    {
      'main-0': compared('alone'),
      'main-1': {
        report: { store: 'as-the-others', alarms: ['CORRUPT'], errors: [corrupt(2)] },
        pod: { isReady: false },
      },
      'main-2': compared('as-the-others'),
    },
    'move-leader main-0 to main-1',
  ],
  [
    'a misdirected alarm is disarmed once the differing member has left',
    three,
    {
      'main-1': {
        report: { store: 'as-the-others', alarms: ['CORRUPT'], errors: [corrupt(1)] },
        pod: { isReady: false },
      },
      'main-2': compared('as-the-others'),
    },
    'disarm-corrupt 1',
  ],
  [
    'an alarm whose member has left is disarmed',
    three,
    { ...healthy3, 'main-1': { report: { errors: [corrupt(99)] } } },
    'disarm-corrupt 99',
  ],
  [
    'an alarm stays until the correct store is known',
    three,
    { ...healthy3, 'main-1': { report: { alarms: ['CORRUPT'], errors: [corrupt(2)] } } },
    'wait: main-1: alarm CORRUPT',
  ],
  [
    'a member that keeps crashing is removed if the others are healthy on its template',
    three,
    { ...healthy3, 'main-1': crashing(40) },
    'retain-volume main-1, remove-member main-1',
  ],
  [
    'an operator killed after keeping the volume still removes the member',
    three,
    { ...healthy3, 'main-1': { ...down, volume: { isRetained: true, keptUntilMs: startMs + 1 } } },
    'remove-member main-1',
  ],
  [
    'a member that returns on its kept volume votes, so that a lost one can be removed',
    three,
    {
      ...healthy3,
      'main-1': { volume: { isRetained: true, keptUntilMs: startMs + 1 } },
      'main-2': { ...down, volume: false },
    },
    'remove-member main-2',
  ],
  [
    'a member that votes on a volume that a user has retained gets a successor first',
    three,
    { ...healthy3, 'main-1': { volume: { isRetained: true } } },
    'add-learner main-3',
  ],
  [
    'a silent member whose volume a user has retained is removed',
    three,
    { ...healthy3, 'main-1': { ...down, volume: { isRetained: true } } },
    'remove-member main-1',
  ],
  [
    'a damaged volume is not kept if the manifest says so',
    clusterOf({ size: 3, recovery: { keepDamagedVolumeFor: '0s' } }, formed),
    { ...healthy3, 'main-1': crashing(40) },
    'remove-member main-1',
  ],
  [
    'a damaged volume stays until it expires',
    three,
    { ...healthy3, 'main-3': expiringIn(1) },
    'nothing',
  ],
  [
    'a shorter keepDamagedVolumeFor does not move the date of a volume that is kept already',
    clusterOf({ size: 3, recovery: { keepDamagedVolumeFor: '0s' } }, formed),
    { ...healthy3, 'main-3': expiringIn(1) },
    'nothing',
  ],
  [
    'an expired volume is deleted',
    three,
    { ...healthy3, 'main-3': expiringIn(0) },
    'delete-volume main-3',
  ],
  [
    'an expired volume stays while its member votes',
    three,
    { ...healthy3, 'main-1': { volume: { isRetained: true, keptUntilMs: startMs } } },
    'add-learner main-3',
  ],
  [
    'an expired volume stays while a member is unhealthy',
    three,
    { ...healthy3, 'main-1': down, 'main-3': expiringIn(0) },
    'wait: main-1: waiting: ContainerCreating',
  ],
  [
    'a member that crashed twice may still recover',
    three,
    { ...healthy3, 'main-1': crashing(20) },
    'wait: main-1: waiting: CrashLoopBackOff: Segmentation fault',
  ],
  [
    'a late restart after a first crash is no crash loop',
    three,
    { ...healthy3, 'main-1': crashing(300, { restartCount: 1 }) },
    'wait: main-1: waiting: CrashLoopBackOff: Segmentation fault',
  ],
  [
    'a member that runs out of memory is not replaced',
    three,
    { ...healthy3, 'main-1': crashing(300, { lastEnd: 'OOMKilled (exit code 137)' }) },
    'wait: main-1: waiting: CrashLoopBackOff: OOMKilled: it needs more than ' +
      'spec.podTemplate.spec.resources.limits.memory',
  ],
  [
    'a member is not given up while another one is down',
    clusterOf({ size: 5 }, formed),
    { ...healthy3, 'main-1': crashing(300), 'main-3': down, 'main-4': {} },
    'wait: main-1: waiting: CrashLoopBackOff: Segmentation fault',
  ],
  [
    'a member that is refused on its emptied volume leaves etcd',
    three,
    { ...healthy3, 'main-1': emptied(2) },
    'remove-member main-1',
  ],
  [
    'one start on an empty volume is tolerated, since it may be mounted late',
    three,
    { ...healthy3, 'main-1': emptied(1) },
    'wait: main-1: waiting: CrashLoopBackOff: member 2 has already been bootstrapped',
  ],
  [
    'an emptied member stays unless the others form a quorum',
    three,
    { ...healthy3, 'main-1': emptied(9), 'main-2': down },
    'wait: main-1 cannot be removed yet: the others would have no quorum',
  ],
];

testRows(rows);

test('a key in the log never counts as damage, and never reaches the status', () => {
  for (const line of [
    '{"ts":"2026","logger":"audit","key":"MDB_CORRUPTED"}',
    '{"level":"warn","msg":"apply request took too long","request":"key:MDB_CORRUPTED"}',
    'it","key":"MDB_CORRUPTED"}',
  ]) {
    const result = run(three, {
      ...healthy3,
      'main-1': { report: false, pod: { ...emptied(2).pod, lastOutput: line } },
    });
    assert.equal(result.outcome.then, 'wait');
    assert.doesNotMatch(JSON.stringify(result.status), /MDB_/);
  }
});

test('a full heap is told as too little memory, not by its last stack frame', () => {
  const lastOutput =
    'FATAL ERROR: Allocation failed - JavaScript heap out of memory\n12: 0x1a [node]\n';
  const crashed = { report: false, pod: { ...emptied(2).pod, lastOutput } } as const;
  const { status } = run(three, { ...healthy3, 'main-1': crashed });
  assert.match(status.members[1]?.reason ?? '', /out of memory: .*limits\.memory$/);
});
