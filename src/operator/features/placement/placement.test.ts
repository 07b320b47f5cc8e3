import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, run, testRows } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn, isoSeconds } from '../../api/conditions.ts';
import type { MemberStatus } from '../../api/etcd-cluster.ts';
import type { ObservedNode } from '../../core/observed/placement.ts';

const minute = 60_000;
const zoneLabel = 'topology.kubernetes.io/zone';
const names = ['main-0', 'main-1', 'main-2'];

/** `a1` is node 1 of zone a. */
function nodes(all: string, changes: Readonly<Record<string, Partial<ObservedNode>>> = {}) {
  const nodeOf = (name: string): ObservedNode => {
    const labels = { 'kubernetes.io/hostname': name, [zoneLabel]: name[0] ?? '' };
    return { name, labels, taints: [], silentSinceMs: undefined, ...changes[name] };
  };
  return {
    nodes: new Map(all.split(' ').map((name) => [name, nodeOf(name)])),
    volumeAffinities: new Map(),
  };
}

function on(all: string, more: Readonly<Record<string, MemberOptions>> = {}) {
  const placed = all.split(' ').map((nodeName, at) => {
    const options = more[`main-${at}`] ?? {};
    const pod = { nodeName, ...options.pod };
    return [`main-${at}`, { ...options, pod }];
  });
  return Object.fromEntries(placed) as Record<string, MemberOptions>;
}

/** A cluster whose members have been as they are for an hour. */
function cluster(spec: object = {}, ill: readonly string[] = [], status: object = {}) {
  const lastTransitionTime = isoSeconds(startMs - 60 * minute);
  const members = names.map(
    (name) =>
      ({
        name,
        id: '',
        isHealthy: !ill.includes(name),
        lastTransitionTime,
        ...(ill.includes(name) && { strandedSince: lastTransitionTime }),
      }) as MemberStatus,
  );
  return clusterOf(spec, { status: { clusterID: 'c1', members, ...status } });
}

const pinned = (key: string, value: string) => ({
  volumeAffinities: new Map([
    ['disk-main-1', [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }]],
  ]),
});
const silent = (minutes: number) => ({ silentSinceMs: startMs - minutes * minute });
const cordoned = { taints: [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }] };
const tainted = {
  taints: [{ key: 'ToBeDeletedByClusterAutoscaler', value: '1', effect: 'NoSchedule' }],
};
const unschedulable = {
  nodeName: '',
  isReady: false,
  container: { state: 'waiting', reason: 'Unschedulable' },
} as const;
const claim = { isOwned: false, selectedNode: 'b1' };
const dead = on('a1 b1 c1', { 'main-1': { report: false, volume: claim } });
const pending = on('a1 b1 c1', {
  'main-1': { report: false, volume: claim, pod: unschedulable },
});
const ill = cluster({}, ['main-1']);
const replaced = 'retain-volume main-1, remove-member main-1';
const named = (minutes: number) =>
  `wait: main-1: node b1 has not responded since ${isoSeconds(startMs - minutes * minute)}`;
const unreachable = 'wait: main-1: no ready node can reach its volume data-main-1-0';
const tolerant = { podTemplate: { spec: { tolerations: [{ operator: 'Exists' }] } } };

testRows([
  [
    'a silent node is named and waited for',
    ill,
    dead,
    named(9),
    nodes('a1 b1 c1', { b1: silent(9) }),
  ],
  [
    'after the stated time its member is replaced, and the volume kept',
    ill,
    dead,
    replaced,
    nodes('a1 b1 c1', { b1: silent(10) }),
  ],
  [
    'a node’s wrong clock shortens no wait',
    cluster(),
    dead,
    named(90),
    nodes('a1 b1 c1', { b1: silent(90) }),
  ],
  [
    'that can be turned off',
    cluster({ placement: { replaceAfter: 'Never' } }, ['main-1']),
    dead,
    named(50),
    nodes('a1 b1 c1', { b1: silent(50) }),
  ],
  [
    'never while many nodes are silent at once',
    ill,
    dead,
    named(50),
    nodes('a1 b1 b2 c1 c2', { b1: silent(50), b2: silent(49) }),
  ],
  [
    'a node that died long ago does not count',
    ill,
    dead,
    replaced,
    nodes('a1 b1 b2 c1 c2', { b1: silent(50), b2: silent(5_000) }),
  ],
  [
    'never below the quorum',
    ill,
    { ...dead, 'main-2': { pod: { nodeName: 'c1', isReady: false } } },
    named(50),
    nodes('a1 b1 c1', { b1: silent(50) }),
  ],
  [
    'a local volume is lost with its Node, whatever taints there are',
    cluster(),
    pending,
    replaced,
    { ...nodes('a1 c1 d1', { d1: tainted }), ...pinned('kubernetes.io/hostname', 'b1') },
  ],
  [
    'also by a storage driver’s own label',
    cluster(),
    pending,
    replaced,
    { ...nodes('a1 c1'), ...pinned('topology.topolvm.io/node', 'b1') },
  ],
  [
    'but not while its member answers',
    cluster(),
    on('a1 b1 c1'),
    'nothing',
    { ...nodes('a1 c1'), ...pinned('kubernetes.io/hostname', 'b1') },
  ],
  [
    'a zone’s disk outlives its node',
    cluster(),
    pending,
    unreachable,
    { ...nodes('a1 c1'), ...pinned(zoneLabel, 'b') },
  ],
  ['so does one whose affinity may not be read', cluster(), pending, unreachable, nodes('a1 c1')],
  [
    'the wait for such a zone has a bound',
    ill,
    pending,
    replaced,
    { ...nodes('a1 c1'), ...pinned(zoneLabel, 'b') },
  ],
  [
    'that wait begins with the trouble, however long the member was stopped before',
    cluster({}, [], {
      members: ill.status?.members.map((one) => ({ ...one, strandedSince: undefined })),
    }),
    pending,
    unreachable,
    { ...nodes('a1 c1'), ...pinned(zoneLabel, 'b') },
  ],
  [
    'a pod that waits for one of many silent nodes is not replaced either',
    ill,
    pending,
    `${unreachable}: node b2 does not respond`,
    { ...nodes('a1 b1 b2 c1', { b1: silent(90), b2: silent(89) }), ...pinned(zoneLabel, 'b') },
  ],
  [
    'a full node is no dead one',
    ill,
    pending,
    'wait: main-1: waiting: Unschedulable',
    { ...nodes('a1 b2 c1'), ...pinned(zoneLabel, 'b') },
  ],
  [
    'the pod of a removed member on a dead node is not waited for',
    cluster(),
    on('a1 b1 c1', {
      'main-1': {
        listed: false,
        workload: false,
        report: false,
        volume: { state: 'deleting' },
        pod: { isBeingDeleted: true, endsByMs: startMs - 1 },
      },
    }),
    'add-learner main-3',
  ],
  [
    'the leadership leaves a cordoned node',
    cluster(),
    on('a1 b1 c1'),
    'move-leader main-0 to main-2',
    nodes('a1 b1 c1', { a1: cordoned, b1: tainted }),
  ],
  [
    'but not for another one',
    cluster(),
    on('a1 b1 c1'),
    'nothing',
    nodes('a1 b1 c1', { a1: cordoned, b1: cordoned, c1: tainted }),
  ],
  [
    'a taint that members tolerate is no drain',
    cluster(tolerant),
    on('a1 b1 c1'),
    'nothing',
    nodes('a1 b1 c1', { a1: tainted }),
  ],
  [
    'a majority on one node is ended by an exchange',
    cluster(),
    on('a1 a1 c1'),
    'add-learner main-3',
    nodes('a1 b1 c1'),
  ],
  ['so is one in a zone', cluster(), on('a1 a2 c1'), 'add-learner main-3', nodes('a1 a2 b1 c1')],
  [
    'not while the free node is cordoned',
    cluster(),
    on('a1 a1 c1'),
    'nothing',
    nodes('a1 b1 c1', { b1: cordoned }),
  ],
  [
    'nor to a node that the spec excludes',
    cluster({ podTemplate: { spec: { nodeSelector: { [zoneLabel]: 'a' } } } }),
    on('a1 a1 a2'),
    'nothing',
    nodes('a1 a2 b1 c1'),
  ],
  [
    'nor when that is turned off',
    cluster({ placement: { rebalance: false } }),
    on('a1 a1 c1'),
    'nothing',
    nodes('a1 b1 c1'),
  ],
  [
    'nor soon after a move that did not help',
    cluster({}, [], { placement: { moves: 2, lastMoveTime: isoSeconds(startMs - 15 * minute) } }),
    on('a1 a1 c1'),
    'nothing',
    nodes('a1 b1 c1'),
  ],
]);

test('the moved member leaves when its successor votes, and a successor without a node is given up', () => {
  const { status } = run(cluster(), on('a1 a1 c1'), nodes('a1 b1 c1'));
  const moving = (minutes: number) =>
    cluster({}, [], {
      placement: { ...status.placement, lastMoveTime: isoSeconds(startMs - minutes * minute) },
    });
  assert.equal(doing(run(moving(1), on('a1 a1 c1 b1'), nodes('a1 b1 c1'))), 'remove-member main-1');
  const old = { templateHash: 'old' };
  const outdated = on('a1 a1 c1 b1', {
    'main-2': { workload: old, pod: { ...old, nodeName: 'c1' } },
  });
  assert.equal(doing(run(moving(1), outdated, nodes('a1 b1 c1'))), 'remove-member main-1');
  const caughtUp = on('a1 a1 c1 b1', { 'main-3': { listed: { isLearner: true } } });
  assert.equal(
    doing(run(moving(1), caughtUp, nodes('a1 b1 c1'))),
    'apply-object PodDisruptionBudget main',
    'the budget is for four voters before there are four',
  );
  const stuck = on('a1 a1 c1 b1', {
    'main-3': { listed: { isLearner: true }, report: false, pod: unschedulable },
  });
  assert.match(doing(run(moving(1), stuck, nodes('a1 b1 c1'))), /^wait: learner main-3/);
  assert.equal(doing(run(moving(6), stuck, nodes('a1 b1 c1'))), 'remove-member main-3');
});

for (const [placed, all, expected] of [
  ['a1 b1 c1', 'a1 b1 c1', 'True Spread: no node and no zone holds a majority'],
  [
    'a1 a1 c1',
    'a1 b1 c1',
    'False NeedlessMajority: the failure of node a1 would stop the cluster: it has main-0, main-1',
  ],
  ['a1 a1 a1', 'a1', 'False TooFewNodes: the failure of node a1'],
  ['a1 a2 b1', 'a1 a2 b1', 'False TooFewZones: the failure of zone a'],
] as const) {
  test(`members on ${placed} of ${all}: ${expected}`, () => {
    const { status, reason, message } =
      conditionIn(run(cluster(), on(placed), nodes(all)).status, 'FaultTolerant') ?? {};
    assert.equal(`${status} ${reason}: ${message}`.slice(0, expected.length), expected);
  });
}

test('a cluster with a voter on a silent node is not called fault tolerant', () => {
  const { status } = run(ill, dead, nodes('a1 b1 c1', { b1: silent(1) }));
  assert.equal(conditionIn(status, 'FaultTolerant')?.reason, 'NotPlaced');
});

test('without a login, a silent learner leaves the number of voters unknown', () => {
  const members = on('a1 b1 c1', {
    'main-0': { report: { isLoginRefused: true } },
    'main-2': { listed: { isLearner: true }, report: false, pod: { isReady: false } },
  });
  const { status } = run(ill, members, nodes('a1 b1 c1'));
  assert.equal(conditionIn(status, 'FaultTolerant')?.reason, 'NotPlaced');
});

test('voters that are being stopped get no verdict on their spread', () => {
  const members = on('a1 a1 b1', { 'main-0': { workload: false } });
  const { status } = run(ill, members, nodes('a1 b1'));
  assert.equal(conditionIn(status, 'FaultTolerant')?.reason, 'NotPlaced');
});

test('without a quorum the status names the command that declares a node lost', () => {
  const members = on('a1 b1 b1', { 'main-1': { report: false }, 'main-2': { report: false } });
  const more = { ...nodes('a1 b1', { b1: silent(1) }), isConfirmed: false, leader: 0n };
  assert.match(run(ill, members, more).status.warnings.join(), /kubectl delete node b1/);
});

test('zones that wait for nodes are no lost quorum', () => {
  const waiting = { report: false, pod: unschedulable, volume: claim } as const;
  const streams = [streamOf('main-2', 3n, 0n)];
  const more = {
    ...nodes('c1'),
    ...pinned(zoneLabel, 'b'),
    isConfirmed: false,
    leader: 0n,
    streams,
  };
  const { status } = run(
    cluster({}, names),
    on('a1 b1 c1', { 'main-0': waiting, 'main-1': waiting }),
    more,
  );
  assert.equal(conditionIn(status, 'QuorumLost'), undefined);
  assert.doesNotMatch(conditionIn(status, 'Available')?.message ?? '', /permanently/);
});

test('the status says when a member is replaced, and fewer voters than the size are Degraded', () => {
  const { warnings } = run(ill, dead, nodes('a1 b1 c1', { b1: silent(9) })).status;
  assert.match(
    warnings.join(),
    new RegExp(`node b1 .*; it is replaced at ${isoSeconds(startMs + minute)}`),
  );
  const { status, reason } = conditionIn(run(cluster(), on('a1 c1')).status, 'Degraded') ?? {};
  assert.deepEqual([status, reason], ['True', 'MembersMissing']);
});

test('a member whose node dies during its move is replaced at the stated time', () => {
  const storage = {
    storageClassName: 'fast',
    volumeSizeRequest: '10Gi',
    otherClass: ['disk-main-1'],
    tooLarge: [],
    moving: 'disk-main-1',
  };
  const moving = cluster(
    { storageSpec: { storageClassName: 'fast', volumeSizeRequest: '10Gi' } },
    ['main-1'],
    { storage },
  );
  const members = on('a1 b1 c1', {
    'main-1': { report: false, volume: { ...claim, className: 'slow' } },
  });
  const after = (minutes: number) =>
    doing(run(moving, members, nodes('a1 b1 c1 d1', { b1: silent(minutes) })));
  assert.equal(after(9), 'add-learner main-3');
  assert.equal(after(10), replaced);
});

test('the founder of a restore leaves no time on a silent node to the member of its name', () => {
  const source = { name: 'b', destination: { s3: { bucket: 'backups' } } };
  const spec = { restore: { replaces: 'c1', ...source } };
  const restoring = cluster(spec, [], { restoring: { replaces: 'c1', source: {} } });
  const sinceOf = (its: typeof restoring) =>
    run(its, dead, nodes('a1 b1 c1', { b1: silent(1) })).status.members[1]?.strandedSince;
  assert.equal(sinceOf(cluster()), isoSeconds(startMs));
  assert.equal(sinceOf(restoring), undefined);
});

test('the reason of a pending member names the node that its volume waits for', () => {
  const { status } = run(ill, pending, nodes('a1 b1 c1', { b1: silent(1) }));
  assert.match(status.members[1]?.reason ?? '', /^no ready node can reach .*: node b1 does not/);
  assert.match(conditionIn(status, 'Degraded')?.message ?? '', /node b1 does not respond/);
});

test('a member that another keeps off its only node is replaced, or the status frees the node', () => {
  const pass = (matchLabels: object, all: string, more: object = {}) => {
    const rule = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels } };
    const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [rule] };
    const apart = cluster({ podTemplate: { spec: { affinity: { podAntiAffinity } } } }, ['main-1']);
    const members = { ...pending, 'main-2': { pod: { nodeName: 'b1' } } };
    return run(apart, members, {
      ...nodes(all),
      ...pinned('kubernetes.io/hostname', 'b1'),
      ...more,
    });
  };
  const ours = { 'etcd-ts.dev/cluster': 'main' };
  const waits = 'wait: main-1: waiting: Unschedulable';
  assert.equal(doing(pass(ours, 'a1 b1 c1')), replaced);
  assert.equal(doing(pass(ours, 'a1 b1')), waits, 'a successor would find no node');
  assert.equal(doing(pass({ app: 'other' }, 'a1 b1 c1')), waits, 'the rule is about other pods');
  const { warnings } = pass(ours, 'a1 b1 c1', { isConfirmed: false, leader: 0n }).status;
  assert.match(warnings.join(), /kubectl delete pod -n db main-2-0/);
});

const outdated = { workload: { templateHash: 'old' }, pod: { templateHash: 'old' } };
const lastToUpdate = on('a1 b1 c1', { 'main-1': outdated });
const localDisk = pinned('kubernetes.io/hostname', 'b1');
const notRestarted = (why: string) =>
  `wait: main-1 is not restarted: node b1 ${why}, and no other node can take its pod and volume`;
const oneEach = {
  topologyKey: 'kubernetes.io/hostname',
  labelSelector: { matchLabels: { 'etcd-ts.dev/cluster': 'main' } },
};
const oneEachSpec = {
  podTemplate: {
    spec: {
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [oneEach] } },
    },
  },
};
const admitted = { pod: { tolerations: tainted.taints } };

testRows([
  [
    'a member whose only node is cordoned is not restarted',
    cluster(),
    lastToUpdate,
    notRestarted('is cordoned'),
    { ...nodes('a1 b1 c1', { b1: cordoned }), ...localDisk },
  ],
  [
    'nor is one whose nodes or volumes have not been read yet',
    cluster(),
    lastToUpdate,
    'wait: main-1 is not restarted until the nodes and PersistentVolumes have been read',
    { isPlacementUnread: true },
  ],
  [
    'nor is one whose only node has a new taint',
    cluster(),
    lastToUpdate,
    notRestarted('has the taint ToBeDeletedByClusterAutoscaler'),
    { ...nodes('a1 b1 c1', { b1: tainted }), ...localDisk },
  ],
  [
    'nor one that its anti-affinity keeps off the other nodes',
    cluster(oneEachSpec),
    lastToUpdate,
    notRestarted('is cordoned'),
    nodes('a1 b1 c1', { b1: cordoned }),
  ],
  [
    'a member restarts if another node reaches its volume',
    cluster(),
    lastToUpdate,
    'ensure-member main-1',
    { ...nodes('a1 b1 b2 c1', { b1: cordoned }), ...pinned(zoneLabel, 'b') },
  ],
  [
    'a member restarts if its pod tolerates the cordon',
    cluster(tolerant),
    lastToUpdate,
    'ensure-member main-1',
    { ...nodes('a1 b1 c1', { b1: cordoned }), ...localDisk },
  ],
  [
    'the other members are updated while one waits for its node',
    cluster(),
    on('a1 b1 c1', { 'main-0': outdated, 'main-1': outdated }),
    'move-leader main-0 to main-2',
    { ...nodes('a1 b1 c1', { b1: cordoned }), ...localDisk },
  ],
  [
    'a successor joins first if the new template excludes the node with the volume',
    cluster({ podTemplate: { spec: { nodeSelector: { [zoneLabel]: 'a' } } } }),
    lastToUpdate,
    'add-learner main-3',
    { ...nodes('a1 b1 c1'), ...localDisk },
  ],
  [
    'a successor joins first if a new anti-affinity parts two members with one node',
    cluster(oneEachSpec),
    on('a1 b1 b1', { 'main-1': outdated }),
    'add-learner main-3',
    { ...nodes('a1 b1 c1'), ...localDisk },
  ],
  [
    'a taint does not count if the platform has added its toleration to the pods',
    cluster({ placement: { rebalance: true } }),
    on('a1 a1 a1', { 'main-0': admitted }),
    'add-learner main-3',
    nodes('a1 b1 c1', { a1: tainted, b1: tainted, c1: tainted }),
  ],
]);
