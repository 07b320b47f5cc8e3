import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  type MemberOptions,
  streamOf,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, Passes, run, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { retryAnnotation } from '../../api/cluster/upgrades.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { ObservedPod } from '../../core/observed.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import type { PlanInput } from '../../core/step.ts';
import { dataImagesOf } from '../../core/template/data-format.ts';
import { withRunningSettings } from '../../core/template/last-good.ts';

const good = { image: 'etcd-ts:v0.9.1' };
const next = { ...good, etcdOptions: ['--snapshot-count=5'] };
const noQuorum = { isConfirmed: false, leader: 0n };
/** The fixtures' time is a Sunday's midnight in UTC, so this opens after an hour. */
const maintenance = {
  windows: [{ schedule: '0 2 * * sun', duration: '1h', timeZone: 'Europe/Berlin' }],
};

/** A member with this spec's template. With `down` it does not answer. */
function on(spec: object, down?: Partial<ObservedPod>): MemberOptions {
  const template = templateOf(clusterOf(spec));
  const templateHash = hashOf(clusterOf(spec));
  return {
    workload: { template, templateHash, image: template.image },
    pod: { templateHash, isReady: down === undefined, ...down },
    ...(down && { report: false }),
  };
}

const waiting = (reason: string) => ({ container: { state: 'waiting', reason } }) as const;
const crashed = {
  container: { state: 'terminated', reason: 'Error', exitCode: 1 },
  lastEnd: 'Error (exit code 1)',
  restartCount: 2,
} as const;
const stalled = ({ status }: ReconcileResult) => {
  const found = conditionIn(status, 'Stalled');
  return found?.status === 'True' ? found.reason : 'no';
};
const planned = ({ actions }: ReconcileResult) =>
  actions.find((one) => one.kind === 'ensure-member')?.member;

/** A cluster that has run well with `from`, and whose spec is now `to`. */
function changed(to: object, from: object = good, size = 3): Passes {
  const members = Object.fromEntries(
    Array.from({ length: size }, (_, at) => [`main-${at}`, on(from)]),
  );
  const passes = new Passes({ ...from, size }, members);
  assert.equal(doing(passes.after(0)), 'nothing');
  passes.spec = { ...to, size };
  return passes;
}

/** Its last member has got the new template and crashed, and the status says so. */
function failed(to: object, from: object = good, size = 3): Passes {
  const passes = changed(to, from, size);
  passes.after(0, { [`main-${size - 1}`]: on(to, {}) });
  passes.after(5, { [`main-${size - 1}`]: on(to, crashed) });
  return passes;
}

test('a follower is the canary, the leader is last, and only then is the template good', () => {
  const passes = changed(next);
  assert.equal(doing(passes.after(0)), 'ensure-member main-2');
  passes.after(3, { 'main-2': on(next) });
  assert.match(doing(passes.after(9)), /^wait: canary main-2 must stay healthy for 10 s/);
  assert.equal(doing(passes.after(1)), 'ensure-member main-1');
  assert.equal(doing(passes.after(1, { 'main-1': on(next) })), 'move-leader main-0 to main-1');
  assert.equal(passes.cluster.status?.lastGoodTemplate?.hash, hashOf(clusterOf(good)));
  const { status } = passes.after(1, { 'main-0': on(next) });
  assert.equal(status.update, undefined);
  assert.equal(status.lastGoodTemplate?.hash, hashOf(clusterOf(next)));
});

test('a restart between two passes begins the canary time anew', () => {
  const passes = changed(next);
  passes.after(0, { 'main-2': on(next) });
  const pod = { templateHash: hashOf(clusterOf(next)), restartCount: 1 };
  assert.match(doing(passes.after(60, { 'main-2': { ...on(next), pod } })), /^wait: canary/);
});

const troubles: readonly (readonly [string, MemberOptions, seconds: number])[] = [
  ['an image that cannot be pulled', on(next, waiting('ImagePullBackOff')), 30],
  [
    'such an image for a restore',
    on(next, { ...waiting('ErrImagePull'), restoringSinceMs: 0 }),
    30,
  ],
  ['a refused pod', { workload: { ...on(next).workload, refusal: 'quota' }, pod: false }, 30],
  ['a pod without a node', on(next, waiting('Unschedulable')), 600],
  ['a process that hangs', on(next, {}), 600],
];
for (const [what, member, seconds] of troubles) {
  for (const size of [1, 3]) {
    test(`${what} is rolled back after ${seconds} s in a cluster of ${size}`, () => {
      const passes = changed(next, good, size);
      passes.after(0, { [`main-${size - 1}`]: member });
      assert.equal(passes.after(seconds - 1).status.update?.phase, 'Canary');
      assert.equal(passes.after(1).status.update?.phase, 'RolledBack');
      assert.deepEqual(planned(passes.after(0))?.etcdOptions, []);
    });
  }
}

const deadNode = { name: 'dead', labels: {}, taints: [], silentSinceMs: 1 };
const excuses: readonly (readonly [string, Record<string, MemberOptions>, Passes['more']?])[] = [
  [
    'its node is dead',
    { 'main-2': on(next, { nodeName: 'dead' }) },
    { nodes: new Map([['dead', deadNode]]) },
  ],
  ['its volume is lost', { 'main-2': { ...on(next, {}), volume: false } }],
  ['it loads a snapshot', { 'main-2': { ...on(next), report: { isLoading: true } } }],
  [
    'its old pod lingers',
    {
      'main-2': {
        ...on(next, { revision: 'old' }),
        workload: { ...on(next).workload, revision: 'new' },
      },
    },
  ],
  ['its pod is evicted', { 'main-2': on(next, { isBeingDeleted: true }) }],
  [
    'the others are down',
    { 'main-0': on(good, {}), 'main-1': on(good, {}), 'main-2': on(next) },
    noQuorum,
  ],
];
for (const [why, members, more] of excuses) {
  test(`a canary neither passes nor fails while ${why}`, () => {
    const passes = changed(next);
    passes.more = more;
    passes.after(0, members);
    assert.equal(passes.after(3_600).status.update?.phase, 'Canary');
  });
}

test('of two changed members, the one that is down is blamed for the lost quorum', () => {
  const passes = changed(next, good, 2);
  passes.more = noQuorum;
  passes.after(0, { 'main-0': on(next), 'main-1': on(next, waiting('Unschedulable')) });
  assert.equal(passes.after(600).status.update?.failedMember, 'main-1');
});

test('a learner that exits without a quorum is excused only while that quorum can return', () => {
  const phaseWith = (voter: MemberOptions) => {
    const passes = changed(next, good, 1);
    passes.after(0, { 'main-1': { ...on(next), listed: { isLearner: true } } });
    passes.more = noQuorum;
    passes.after(1, { 'main-0': voter, 'main-1': on(next, waiting('CrashLoopBackOff')) });
    return passes.after(30).status.update?.phase;
  };
  assert.equal(phaseWith(on(good, {})), 'Canary');
  assert.equal(phaseWith({ ...on(good, {}), volume: false }), 'RolledBack');
});

test('a rollback stays reported through other work, until the template changes', () => {
  const passes = failed(next);
  assert.equal(doing(passes.after(0)), 'ensure-member main-2');
  assert.match(doing(passes.after(9_999, { 'main-2': on(good) })), /^fail: .*main-2 kept crashing/);
  assert.deepEqual(withRunningSettings(passes.cluster).spec.etcdOptions, []);
  passes.spec = { ...next, size: 5 };
  const scaling = passes.after(1);
  assert.deepEqual([doing(scaling), stalled(scaling)], ['add-learner main-3', 'RolledBack']);
  passes.spec = good;
  assert.equal(conditionIn(passes.after(1).status, 'Ready')?.status, 'True');
});

test('a member that hangs gets a spec that was reverted before the deadline', () => {
  const passes = changed(next, good, 1);
  passes.after(0, { 'main-0': on(next, {}) });
  passes.spec = { ...good, size: 1 };
  assert.deepEqual(planned(passes.after(600))?.etcdOptions, []);
});

test('a member that hangs after a manual edit is put back without a quorum', () => {
  const passes = changed(good, good, 1);
  const hanging = on(good, {});
  passes.after(0, { 'main-0': { ...hanging, workload: { ...hanging.workload, isAltered: true } } });
  assert.equal(planned(passes.after(599)), undefined);
  assert.equal(doing(passes.after(1)), 'ensure-member main-0');
});

test('a damaged member that misses one answer during its rollback keeps its vote', () => {
  const passes = changed(next);
  const damaged = { ...on(next, {}), report: {} };
  const stream = (at: number) =>
    streamOf(`main-${at}`, BigInt(at + 1), 1n, at === 2 ? { damage: 'a checksum fails' } : {});
  passes.more = { streams: [0, 1, 2].map(stream) };
  passes.after(0, { 'main-2': damaged });
  assert.equal(passes.after(600).status.update?.failedMember, 'main-2');
  const stateOf = ({ status }: ReconcileResult) => status.members[2]?.state;
  assert.equal(stateOf(passes.after(1, { 'main-2': on(next, {}) })), 'Unready');
  passes.more = { streams: [0, 1].map(stream) };
  assert.equal(stateOf(passes.after(1)), 'Down');
});

test('a member that lacks only a quorum is not rolled back beside a restart under way', () => {
  const passes = changed(next);
  passes.after(0);
  passes.more = noQuorum;
  const unready = (spec: object) => ({ ...on(spec, {}), report: {} });
  const restarting = { ...unready(good), pod: on(next, {}).pod ?? {} };
  passes.after(1, { 'main-0': on(good, {}), 'main-1': restarting, 'main-2': unready(next) });
  assert.equal(passes.after(600).status.update?.failedMember, 'main-2');
  assert.equal(planned(passes.after(1)), undefined);
  assert.equal(planned(passes.after(1, { 'main-1': unready(good) }))?.name, 'main-2');

  const pod = { ...restarting.pod, isBeingDeleted: true, endsByMs: 0 };
  const besideStuckPod = passes.after(1, { 'main-1': { ...restarting, pod } });
  assert.equal(planned(besideStuckPod)?.name, 'main-2');
});

for (const [who, report, hasStream, expected] of [
  ['answers waits a minute for', {}, false, [undefined, undefined, 'main-1']],
  ['has only its stream waits a minute for', false, true, [undefined, undefined, 'main-1']],
  ['is silent does not wait for', false, false, ['main-1', 'main-1', 'main-1']],
] as const) {
  test(`the rollback of a member that ${who} another member's next pod`, () => {
    const passes = failed(next, good, 2);
    passes.after(1, { 'main-1': on(next) });
    passes.more = { ...noQuorum, streams: hasStream ? [streamOf('main-1', 2n, 0n)] : [] };
    const members = {
      'main-0': on(good, waiting('ContainerCreating')),
      'main-1': { ...on(next, {}), report },
    };
    assert.deepEqual(
      [1, 59, 1].map((seconds) => planned(passes.after(seconds, members))?.name),
      expected,
    );
  });
}

test('a refused rollback says that the old template is meant, and a corrected spec heals', () => {
  const passes = failed(next);
  passes.more = { refusedWrites: [{ what: 'starting main-2', why: 'policy', atMs: 0 }] };
  const result = passes.after(0);
  assert.equal(stalled(result), 'RollbackBlocked');
  assert.match(conditionIn(result.status, 'Stalled')?.message ?? '', /policy.*last good template/);
  passes.more = {};
  passes.spec = { ...good, etcdOptions: ['--snapshot-count=6'] };
  assert.deepEqual(planned(passes.after(0))?.etcdOptions, ['--snapshot-count=6']);
});

test('the annotation tries the same spec again', () => {
  const passes = failed(next);
  passes.after(1, { 'main-2': on(good) });
  passes.annotations = { [retryAnnotation]: '1' };
  const again = passes.after(1);
  assert.deepEqual([planned(again)?.etcdOptions, stalled(again)], [next.etcdOptions, 'no']);
});

test('without autoRollback a failure is reported until the member comes up', () => {
  const passes = failed({ ...next, updateStrategy: { autoRollback: false } });
  const result = passes.after(1, { 'main-2': on(next, { restartCount: 3 }) });
  assert.deepEqual([planned(result), stalled(result)], [undefined, 'UpdateFailed']);
  assert.equal(stalled(passes.after(1, { 'main-2': on(next) })), 'no');
});

test('a rollback does not rebuild a member for one missed answer while its stream is open', () => {
  const to = { image: 'etcd-ts:v0.99.0' };
  const passes = failed(to);
  passes.more = { streams: [streamOf('main-2', 3n, 1n, { damage: 'a record is damaged' })] };
  assert.doesNotMatch(doing(passes.after(1, { 'main-2': on(to, {}) })), /remove-member/);
});

const rebuilt = 'retain-volume main-2, remove-member main-2';
for (const [from, to, size, expected] of [
  ['v0.9.0', 'v0.9.1', 3, 'ensure-member main-2'],
  ['v0.8.0', 'v0.9.0', 3, 'ensure-member main-2'],
  ['v0.9.0', 'v0.10.0', 3, 'ensure-member main-2'],
  ['v0.7.0', 'v0.9.0', 1, 'ensure-member main-0'],
  ['v0.2.0', 'v0.9.0', 3, rebuilt],
  ['v0.9.0', 'v0.99.0', 3, rebuilt],
  ['stable', 'latest', 3, rebuilt],
  ['v0.9.0', 'v0.99.0', 1, 'RollbackBlocked'],
] as const) {
  test(`from a crashing ${to} back to ${from} in a cluster of ${size}: ${expected}`, () => {
    const result = failed({ image: `x:${to}` }, { image: `x:${from}` }, size).after(0);
    assert.equal(result.outcome.then === 'act' ? doing(result) : stalled(result), expected);
  });
}

test('a manifest that is reverted across a data format still says what to do', () => {
  const passes = failed({ image: 'x:v0.9.0' }, { image: 'x:v0.1.0' }, 1);
  passes.spec = { image: 'x:v0.1.0', size: 1 };
  const result = passes.after(1);
  assert.deepEqual([planned(result), stalled(result)], [undefined, 'RollbackBlocked']);
});

test('a founder keeps its newer image, although the operator has never learned the cluster ID', () => {
  const newer = { image: 'x:v0.99.0' };
  const imageAfter = (spec: object, down: Partial<ObservedPod>, status: object) => {
    const member = on({ ...next, ...newer }, down);
    const bootstrap = {
      initialCluster: [{ name: 'main-0', peerUrl: '' }],
      initialClusterState: 'new',
      initialClusterToken: '',
    } as const;
    const result = run(clusterOf({ ...spec, size: 1 }, { status: { ...status, clusterID: '' } }), {
      'main-0': { ...member, workload: { ...member.workload, bootstrap } },
    });
    assert.equal(result.status.phase, 'Creating');
    return planned(result)?.image;
  };
  const { spec, cluster } = failed({ ...next, ...newer }, good, 1);
  assert.equal(imageAfter(spec, crashed, { ...cluster.status }), newer.image);
  assert.equal(imageAfter({ image: 'x:v0.1.0' }, crashed, {}), newer.image);
  // A new cluster's wrong image can still be corrected.
  assert.equal(imageAfter(good, crashed, {}), good.image);
  assert.equal(imageAfter(good, waiting('ImagePullBackOff'), {}), good.image);
});

test('a rollback is not called blocked while the old options may bring the member up', () => {
  const newer = { image: 'x:v0.99.0' };
  const passes = failed({ ...next, ...newer }, good, 1);
  const after = (member: MemberOptions) => stalled(passes.after(1, { 'main-0': member }));
  assert.equal(stalled(passes.after(0)), 'RolledBack');
  assert.equal(after(on(newer, waiting('ContainerCreating'))), 'RolledBack');
  assert.equal(after(on(newer, crashed)), 'RollbackBlocked');
});

test('a pod that may start at any moment keeps its newer image', () => {
  const newer = { image: 'x:v0.99.0' };
  const passes = changed({ ...next, ...newer }, good, 1);
  passes.after(0, { 'main-0': on({ ...next, ...newer }, waiting('ContainerCreating')) });
  passes.after(600);
  assert.equal(planned(passes.after(0))?.image, newer.image);
});

test('the image of a pod that another image overtakes counts as having run', () => {
  const passes = changed({ image: 'x:v0.99.1' });
  const result = passes.after(0, {
    'main-2': on({ image: 'x:v0.99.0' }, waiting('ContainerCreating')),
  });
  assert.equal(planned(result)?.image, 'x:v0.99.1');
  const { status } = passes.after(1, {
    'main-2': on({ image: 'x:v0.99.1' }, waiting('ErrImagePull')),
  });
  assert.equal(status.dataImages?.at(-1)?.image, 'x:v0.99.0');
});

const later = { image: 'x:v9.0.0' };
const refused: MemberOptions = {
  workload: { ...on(later).workload, refusal: 'policy' },
  pod: false,
};
const pod = (uid: string, reason: string) => on(later, { uid, nodeName: 'a', ...waiting(reason) });
const deleted = on(later, {
  uid: 'first',
  isBeingDeleted: true,
  lastEnd: 'ContainerStatusUnknown (exit code 137)',
  container: { state: 'terminated', reason: 'ContainerStatusUnknown', exitCode: 137 },
});
const [starting, unpulled] = [pod('first', 'ContainerCreating'), pod('second', 'ErrImagePull')];
for (const [what, seen, isTakenBack] of [
  ['is refused', [refused], true],
  ['cannot be pulled', [starting, pod('first', 'ImageInspectError')], true],
  ['two pods cannot pull', [starting, pod('first', 'ErrImagePull'), deleted, unpulled], true],
  ['may have run before its next pod was refused', [starting, refused], false],
  ['may have run before its next pod could not pull it', [starting, unpulled], false],
] as const) {
  test(`a newer image that ${what} is ${isTakenBack ? '' : 'not '}taken back in place`, () => {
    const passes = changed(later, good, 1);
    for (const one of seen) passes.after(1, { 'main-0': one });
    passes.after(30);
    const result = passes.after(0);
    assert.deepEqual(
      [planned(result)?.image, stalled(result)],
      isTakenBack ? [good.image, 'RolledBack'] : [undefined, 'RollbackBlocked'],
    );
  });
}

for (const [from, dataFormat, size, expected] of [
  ['v0.8.0', 4, 3, 'ensure-member main-2'],
  ['stable', 4, 1, 'ensure-member main-0'],
  ['stable', 0, 3, rebuilt],
  ['v0.1.0', 0, 1, 'RollbackBlocked'],
] as const) {
  test(`from an unpulled image to ${from} of format ${dataFormat}, size ${size}: ${expected}`, () => {
    const passes = changed({ image: `x:${from}` }, { image: `x:${from}` }, size);
    passes.more = { streams: [streamOf('main-0', 1n, 1n, { dataFormat })] };
    passes.after(1);
    // The format stays known without a stream.
    passes.more = {};
    passes.after(1);
    passes.spec = { ...later, size };
    passes.after(1, { [`main-${size - 1}`]: unpulled });
    passes.after(30);
    const result = passes.after(0);
    assert.equal(result.outcome.then === 'act' ? doing(result) : stalled(result), expected);
  });
}

const refusing = { ...crashed, lastEnd: 'Error (exit code 65)' };

test('a member whose old image refuses its data is rebuilt, or the status asks for a newer', () => {
  const refusedBy = (size: number) => {
    const passes = changed(later, good, size);
    passes.after(1, { [`main-${size - 1}`]: unpulled });
    passes.after(30);
    return [passes, passes.after(1, { [`main-${size - 1}`]: on(good, refusing) })] as const;
  };
  assert.equal(doing(refusedBy(3)[1]), rebuilt);
  const [passes, result] = refusedBy(1);
  assert.equal(stalled(result), 'RollbackBlocked');
  assert.match(result.status.update?.message ?? '', /refuses the data of a newer release/);
  // A cluster that is down can give no backup.
  const updateStrategy = { backup: { scheduleRef: 'nightly' } };
  passes.spec = { image: 'x:v9.0.1', size: 1, updateStrategy };
  passes.after(1);
  assert.equal(planned(passes.after(0))?.image, 'x:v9.0.1');
});

test('refused data is reported while a hibernation waits for a recovery, and not otherwise', () => {
  const isAskedForImage = (recovery?: object): boolean => {
    const spec = {
      ...good,
      size: 1,
      hibernate: true,
      recovery: { quorumLoss: { policy: 'Automatic', graceWindow: '0s' } },
    };
    const cluster = clusterOf(spec, { status: { clusterID: 'c1', recovery } });
    const { remedies = [] } = run(cluster, { 'main-0': on(good, refusing) }).status;
    return remedies.some(({ cause }) => cause === 'NewerData');
  };
  const quorumLoss = {
    phase: 'Recovering',
    survivor: 'main-0',
    lostMembers: ['main-1'],
    keptVolumes: [],
    confirmation: 'code',
    since: '2026-11-01T00:00:00Z',
    revision: 1,
    raftTerm: 1,
    raftIndex: 1,
  };
  assert.equal(isAskedForImage({ quorumLoss }), true);
  assert.equal(isAskedForImage(), false);
});

test('an older image that the manifest names, and that refuses the data, is taken back', () => {
  const passes = changed(good, later, 1);
  passes.after(0, { 'main-0': on(good, {}) });
  passes.after(5, { 'main-0': on(good, refusing) });
  assert.equal(planned(passes.after(0))?.image, later.image);
});

test('a canary whose pods are deleted before they come up still fails in time', () => {
  const passes = changed(next);
  const stuck = on(next, waiting('ImagePullBackOff'));
  const { status } = passes.after(0, { 'main-2': stuck });
  assert.match(status.update?.message ?? '', /main-2 .* is rolled back by 2026-11-01T00:00:30Z/);
  passes.after(20, { 'main-2': on(next, { isBeingDeleted: true }) });
  assert.equal(passes.after(10, { 'main-2': stuck }).status.update?.phase, 'RolledBack');
});

test('a rollback says what it puts back, in one event, and quotes no option', () => {
  const passes = failed(
    { ...next, image: 'x:v0.9.2' },
    { ...good, etcdOptions: ['--host-whitelist=secret'] },
  );
  const { status, actions } = passes.after(1, {
    'main-2': on({ ...good, etcdOptions: ['--host-whitelist=secret'] }),
  });
  assert.match(
    status.update?.message ?? '',
    /go back to image etcd-ts:v0.9.1 and the earlier etcdOptions \(/,
  );
  assert.deepEqual(actions, []);
});

test('a pod without a node keeps its image, and gets time to start with the old template', () => {
  const passes = changed({ ...next, ...later });
  passes.after(0, { 'main-2': on({ ...next, ...later }, waiting('Unschedulable')) });
  passes.after(600);
  const plan = planned(passes.after(0));
  assert.deepEqual([plan?.image, plan?.etcdOptions], [later.image, []]);
  assert.match(doing(passes.after(2, { 'main-2': starting })), /^wait: /);
  assert.equal(doing(passes.after(2, { 'main-2': on(later) })), 'add-learner main-3');
});

test('a single member keeps the newer image, also in a new workload, until it is exchanged', () => {
  const newer = { image: 'x:v0.99.0' };
  const passes = failed({ ...next, ...newer }, good, 1);
  for (const members of [{}, { 'main-0': { workload: false, pod: false } } as const]) {
    const plan = planned(passes.after(1, members));
    assert.deepEqual([plan?.image, plan?.etcdOptions], [newer.image, []]);
  }
  assert.equal(doing(passes.after(1, { 'main-0': on(newer) })), 'add-learner main-1');
});

test('in memory the canary is a learner, which leaves when it fails', () => {
  const storageSpec = { medium: 'Memory' };
  const to = { ...next, storageSpec };
  const passes = changed(to, { ...good, storageSpec });
  passes.more = { objects: settled(passes.cluster, 4) };
  const learner = (down?: Partial<ObservedPod>) => ({
    'main-3': { ...on(to, down), listed: { isLearner: true }, volume: { isOwned: undefined } },
  });
  assert.match(doing(passes.after(0, learner())), /^wait: canary main-3/);
  passes.more = undefined;
  passes.after(5, learner(crashed));
  assert.equal(doing(passes.after(0)), 'remove-member main-3');
});

test('an update waits for its window, and once begun it outlasts it', () => {
  const passes = changed({ ...next, maintenance });
  const { status } = passes.after(3_599);
  assert.equal(status.phase, 'Healthy');
  assert.match(conditionIn(status, 'Progressing')?.message ?? '', /window at 2026-11-01T01:00:00Z/);
  passes.after(1);
  assert.equal(doing(passes.after(0)), 'ensure-member main-2');
  passes.after(1, { 'main-2': on(next) });
  assert.equal(doing(passes.after(7_200)), 'ensure-member main-1');
});

const finding = streamOf('main-2', 3n, 1n, { damage: 'a record is damaged', outage: 'Damaged' });
for (const [what, voter, streams] of [
  ['lost', { ...on(good, {}), volume: false }, []],
  ['damaged', on(good), [finding]],
] as const) {
  test(`an update waits for a ${what} voter, unless no successor could start without it`, () => {
    const phaseWith = (learner: Record<string, MemberOptions>) => {
      const passes = changed({ ...next, maintenance });
      passes.more = { streams };
      return passes.after(3_600, { 'main-2': voter, ...learner }).status.update?.phase;
    };
    const workload = { ...on(good).workload, refusal: 'policy' };
    const refused = {
      workload,
      pod: false,
      report: false,
      listed: { isLearner: true },
    } as const;
    assert.deepEqual([phaseWith({}), phaseWith({ 'main-3': refused })], ['Pending', 'Canary']);
  });
}

test('an update begins before a hibernation only if that waits for a successor that needs it', () => {
  const workload = { ...on(good).workload, refusal: 'policy' };
  const phaseWith = (state: 'bound' | 'deleting') => {
    const passes = changed({ ...next, maintenance, hibernate: true });
    passes.after(0, {
      'main-2': { ...on(good), volume: { state } },
      'main-3': { workload, pod: false, report: false, listed: { isLearner: true } },
    });
    return passes.after(3_600).status.update?.phase;
  };
  assert.deepEqual([phaseWith('bound'), phaseWith('deleting')], ['Pending', 'Canary']);
});

test('a restart that has not taken effect is repeated before any other', () => {
  const passes = changed(next);
  const silent = { ...on(good), report: false } as const;
  assert.equal(doing(passes.after(0, { 'main-1': silent })), 'ensure-member main-1');
  assert.equal(doing(passes.after(1, { 'main-1': on(good) })), 'ensure-member main-1');
});

test('a restart needs no window, and does not bring the waiting update along', () => {
  const passes = changed({ ...next, maintenance });
  passes.annotations = { 'etcd-ts.dev/restarted-at': 'now' };
  assert.deepEqual(planned(passes.after(0))?.etcdOptions, []);
});

test('a cluster that is down waits for no window, but gets no new image without its backup', () => {
  for (const [to, phase] of [
    [next, 'Canary'],
    [{ image: 'x:new' }, 'Canary'],
    [{ image: 'x:new', updateStrategy: { backup: { scheduleRef: 'nightly' } } }, 'Pending'],
  ] as const) {
    const passes = changed({ ...to, maintenance }, good, 1);
    assert.equal(passes.after(0, { 'main-0': on(good, crashed) }).status.update?.phase, phase);
  }
});

for (const [status, expected] of [
  [{ phase: 'Running' }, /^wait: the update waits for backup main-update-/],
  [{ phase: 'Failed' }, /^fail: the update has not begun: backup/],
  [{ phase: 'Completed', verified: false }, /^fail: /],
  [{ phase: 'Completed', verified: true }, /^ensure-member main-2/],
] as const) {
  test(`only a verified backup lets an update begin: ${JSON.stringify(status)}`, () => {
    const passes = changed({ ...next, updateStrategy: { backup: { scheduleRef: 'nightly' } } });
    assert.match(doing(passes.after(0)), /^fail: .*no EtcdBackupSchedule nightly/);
    const stored = {
      metadata: { name: passes.cluster.status?.update?.backup ?? '' },
      spec: { clusterRef: 'main' },
      status,
    };
    const schedule = { metadata: { name: 'nightly' }, spec: stored.spec };
    const schedules = [readEtcdBackupSchedule(schedule)];
    passes.more = { backups: { schedules, backups: [] } };
    assert.equal(doing(passes.after(1)), 'save-backup nightly');
    passes.more = { backups: { schedules, backups: [readEtcdBackup(stored)] } };
    passes.after(1);
    assert.match(doing(passes.after(0)), expected);
  });
}

test('the image of a volume is remembered while a restore may bring that volume back', () => {
  const dataImages = [{ volume: 'set-aside', image: 'etcd-ts:v0.99.0' }];
  const remembered = (status: object) => {
    const cluster = { ...clusterOf(good), status: { dataImages, ...status } };
    return dataImagesOf({ cluster, state: { members: [] } } as unknown as PlanInput);
  };
  assert.deepEqual([remembered({ restoring: {} }), remembered({})], [dataImages, []]);
});

test('a successor that awaits its first probe stays, and one that stays down leaves', () => {
  const newer = { image: 'x:v0.99.0' };
  const passes = failed(newer);
  // The canary has come up with a newer format after all, so its rollback needs a successor.
  assert.equal(doing(passes.after(0, { 'main-2': on(newer) })), 'add-learner main-3');
  const unready = { ...on(good, {}), report: {} };
  assert.match(doing(passes.after(0, { 'main-3': unready })), /^wait: waiting for main-3/);
  assert.equal(doing(passes.after(30)), 'remove-member main-3');
});

test('a failed member that has come up after all is not given up before its first probe', () => {
  const old = { image: 'etcd-ts:v0.1.0' };
  const passes = failed(good, old);
  const unready = { ...on(good), pod: { ...on(good).pod, isReady: false } };
  passes.after(1, { 'main-2': on(good) });
  const removes = (seconds: number) => doing(passes.after(seconds, { 'main-2': unready }));
  assert.doesNotMatch(removes(1), /remove-member/);
  assert.match(removes(30), /remove-member main-2/);
});
