import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  startMs,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { run } from '../../../../test/support/operator/reconcile-rows.ts';
import {
  kindsOf,
  ReplicaPasses,
  source,
  verdictOf,
} from '../../../../test/support/operator/replica-passes.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { activeRestore, requestedRestore } from '../../core/active-restore.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { memberImage } from '../../core/template/image.ts';
import { isWorthWriting } from '../../kubernetes/status-writer.ts';
import { restoreHash } from '../../resources/founder-restore.ts';
import { memberPodTemplate } from '../../resources/member-pod.ts';
import { networkPolicy } from '../network/network-policy.ts';

const promotion = { revision: 9, atMs: startMs, isForced: false };
const destination = { pvc: { claimName: 'backups' } };

test('a cluster without the field has no status, condition or follower of a replica', () => {
  const cluster = new ReplicaPasses({});
  cluster.record = undefined;
  const result = cluster.settled().pass();
  assert.deepEqual([result.status.replica, verdictOf(result, 'Following')], [undefined, '']);
  assert.equal(cluster.follower, undefined);
});

test('a new replica has one founder, which seeds and can never start empty', () => {
  const spec = { replica: { source }, bootstrap: { restore: { destination, latest: true } } };
  const cluster = clusterOf(spec);
  assert.deepEqual(kindsOf(run(cluster, {})), ['ensure-volume']);
  const bare = { workload: false, pod: false, listed: false, report: false } as const;
  const creating = clusterOf(spec, { status: run(cluster, {}).status });
  const [plan] = run(creating, { 'main-0': bare }).actions.filter((one) => 'member' in one);
  const pod = memberPodTemplate(cluster, plan?.member ?? assert.fail()).spec;
  const [seed] = pod?.initContainers ?? [];
  assert.deepEqual(seed?.command, ['etcd-ts', 'replica', 'seed']);
  assert.ok(!seed?.args?.join().includes('bump'));
  assert.ok(pod?.containers[0]?.args?.includes('--initial-cluster-state=existing'));
});

test('a new cluster from the manifest of a promoted one waits, and creates no volume', () => {
  const result = run(clusterOf({ replica: { source, promote: { clusterID: 'c1' } } }), {});
  assert.deepEqual([kindsOf(result), verdictOf(result, 'Stalled')], [[], 'True SourceIsStale']);
});

test('removing the field stops the follower, and promotes nothing', () => {
  const replica = new ReplicaPasses().settled();
  replica.spec = {};
  assert.deepEqual(kindsOf(replica.pass()), ['stop-follower']);
  const result = replica.settled().pass();
  assert.deepEqual(
    [kindsOf(result), result.status.replica?.role, verdictOf(result, 'Stalled')],
    [[], 'Replica', 'True SourceRemoved'],
  );
});

test('a lost status and silent members do not stop the follower', () => {
  const replica = new ReplicaPasses().settled();
  replica.members = { report: false };
  for (const status of [replica.status, { clusterID: 'c1' }, undefined]) {
    replica.status = status;
    assert.ok(!kindsOf(replica.pass()).includes('stop-follower'));
  }
});

test('a cluster with the field is not Ready while its role is unknown', () => {
  const replica = new ReplicaPasses();
  replica.more = { role: undefined };
  const result = replica.settled().pass();
  assert.equal(verdictOf(result, 'Ready'), 'False RoleUnread');
});

test('the field is refused on a cluster with data, whose members stay', () => {
  const cluster = new ReplicaPasses();
  cluster.record = undefined;
  const result = cluster.settled().pass();
  assert.deepEqual([kindsOf(result), verdictOf(result, 'Stalled')], [[], 'True NotAReplica']);
  assert.equal(cluster.follower, undefined);
  assert.match(result.status.remedies?.at(-1)?.command ?? '', /"reseeds":"c1-primary"/);
});

for (const [role, record, reseeds, isSeeded] of [
  ['a replica', {}, 'c1', true],
  ['a replica', {}, 'c0', false],
  ['a promoted cluster', { promotion }, 'c1', false],
  ['a promoted cluster', { promotion }, 'c1-primary', true],
  ['a promoted cluster', { promotion }, 'c0-primary', false],
  ['a cluster with its own data', undefined, 'c1', false],
  ['a cluster with its own data', undefined, 'c1-primary', true],
] as const) {
  test(`reseeds: ${reseeds} ${isSeeded ? 'begins a trial on' : 'does nothing to'} ${role}`, () => {
    const cluster = new ReplicaPasses();
    cluster.record = record;
    assert.deepEqual(
      kindsOf(cluster.settled().ask({ reseeds }).pass()),
      isSeeded ? ['try-restore'] : [],
    );
  });
}

test('a new seed of a cluster that was restored counts no bump, but a backup in its place does', () => {
  const replica = new ReplicaPasses().ask({ reseeds: 'c1' });
  replica.members = { report: { revision: 3_000_000_000 } };
  const [trial] = replica
    .settled()
    .pass()
    .actions.filter((one) => one.kind === 'try-restore');
  const hash = restoreHash(trial?.source ?? assert.fail());
  replica.more = { trial: { uid: 't', hash, state: 'passed', message: '', isBeingDeleted: false } };
  replica.pass();
  const seed = activeRestore(replica.cluster);
  assert.deepEqual([seed?.replaces, seed?.bumpFrom], ['c1', undefined]);
  replica.status = { ...replica.status, replica: undefined };
  const destination = { pvc: { claimName: 'backups' } };
  replica.spec = { restore: { replaces: 'c1', name: 'good', destination } };
  assert.equal(activeRestore(replica.cluster)?.bumpFrom, 3_000_000_000);
});

test('a cluster whose role is still unknown gets no image before 0.8', () => {
  const replica = new ReplicaPasses({ image: 'etcd-ts:v0.7.0', replica: { source } });
  const imageOf = (present?: string) => memberImage(replica.cluster, 'etcd-ts:v0.9.0', present);
  assert.deepEqual(
    [imageOf('etcd-ts:v0.8.0'), imageOf(), imageOf('etcd-ts:v0.6.0')],
    ['etcd-ts:v0.8.0', 'etcd-ts:v0.9.0', 'etcd-ts:v0.6.0'],
  );
});

test('a replica without members keeps its last image in the place of a refused one', () => {
  const replica = new ReplicaPasses({ image: 'etcd-ts:v0.8.0', replica: { source } }).settled();
  replica.spec = { ...replica.spec, image: 'etcd-ts:v0.7.0' };
  assert.equal(memberImage(replica.cluster, 'etcd-ts:v0.9.0', undefined), 'etcd-ts:v0.8.0');
});

test('reseeds stops no member of a cluster on an image before 0.8, even after a passed trial', () => {
  const outcomeOn = (version: string) => {
    const cluster = new ReplicaPasses({ version, replica: { source } });
    cluster.record = undefined;
    const plain = clusterOf({ version });
    const [template, templateHash] = [templateOf(plain), hashOf(plain)];
    const workload = { template, templateHash, image: template.image };
    cluster.members = { workload, pod: { templateHash } };
    const asked = cluster.settled().ask({ reseeds: 'c1-primary' }).pass();
    const hash = restoreHash(requestedRestore(cluster.cluster) ?? assert.fail());
    const trial = { uid: 't', hash, state: 'passed', message: '', isBeingDeleted: false } as const;
    cluster.more = { trial };
    const isRefused = verdictOf(asked, 'Stalled') === 'True RefusedForReplica';
    return [kindsOf(asked), isRefused, cluster.pass().status.restoring?.replaces];
  };
  assert.deepEqual(outcomeOn('v0.7.2'), [[], true, undefined]);
  assert.deepEqual(outcomeOn('v0.8.0'), [['try-restore'], false, 'c1']);
});

test('a new seed whose trial has failed is Stalled, with the command that withdraws it', () => {
  const replica = new ReplicaPasses().settled().ask({ reseeds: 'c1' });
  const [trial] = replica.pass().actions.filter((one) => one.kind === 'try-restore');
  const hash = restoreHash(trial?.source ?? assert.fail());
  replica.more = {
    trial: { uid: 't', hash, state: 'failed', message: 'no', isBeingDeleted: false },
  };
  const result = replica.pass();
  assert.deepEqual([kindsOf(result), verdictOf(result, 'Stalled')], [[], 'True Restoring']);
  assert.match(result.status.remedies?.[0]?.command ?? '', /"reseeds":null/);
});

test('reseeds does nothing to a replica whose promotion may have gone unseen', () => {
  const replica = new ReplicaPasses().settled().ask({ promote: { clusterID: 'c1', force: true } });
  replica.pass();
  replica.members = { report: false };
  replica.ask({ reseeds: 'c1' }).pass();
  assert.ok(!kindsOf(replica.pass()).includes('try-restore'));
});

for (const [what, spec, isTakenLater] of [
  ['a restore', { restore: { replaces: 'c1', name: 'good', destination } }, true],
  ['an image before 0.8', { version: 'v0.7.2' }, false],
] as const) {
  const later = isTakenLater ? 'but not after' : 'and after';
  test(`${what} is refused for a replica, also without the field, ${later} its promotion`, () => {
    const replica = new ReplicaPasses().settled();
    replica.spec = { ...replica.spec, ...spec };
    const result = replica.pass();
    assert.deepEqual(
      [kindsOf(result), verdictOf(result, 'Stalled')],
      [[], 'True RefusedForReplica'],
    );
    replica.spec = spec;
    const takesEffect = (one: ReconcileResult): boolean =>
      kindsOf(one).includes('try-restore') || one.state.template.image.endsWith('v0.7.2');
    assert.deepEqual([result, replica.settled().pass()].map(takesEffect), [false, false]);
    replica.record = { promotion };
    replica.pass();
    assert.equal(takesEffect(replica.pass()), isTakenLater);
  });
}

test('a full replica is not compacted', () => {
  const replica = new ReplicaPasses({ replica: { source }, maintenance: { nospace: 'Remediate' } });
  const sizes = { dbSize: 2 ** 31, dbSizeInUse: 2 ** 31 };
  replica.members = {
    report: { ...sizes, alarms: ['NOSPACE'], errors: ['memberID:1 alarm:NOSPACE '] },
  };
  assert.ok(!kindsOf(replica.settled().pass(100)).includes('compact'));
  replica.record = { promotion };
  replica.pass();
  assert.ok(kindsOf(replica.pass()).includes('compact'));
});

for (const [when, lagSeconds, record, verdict] of [
  ['with trouble for a moment', 20, { problem: 'no leader' }, 'True Following'],
  ['with lasting trouble', 40, { problem: 'wrong password' }, 'False FollowerFailing'],
  ['that catches up', 40, {}, 'False Lagging'],
  ['whose follower is silent', 40, { reportMs: startMs - 40_000 }, 'Unknown FollowerStarting'],
  ['whose first follower starts', 5, { reportMs: 0 }, 'Unknown FollowerStarting'],
  ['that has stopped', 0, { stop: { reason: 'Gap', message: 'gone' } }, 'False ReplicaStopped'],
] as const) {
  test(`Following of a replica ${when} is ${verdict}`, () => {
    const replica = new ReplicaPasses().settled();
    replica.record = { ...record, completeMs: replica.nowMs - lagSeconds * 1_000 };
    const result = replica.pass(0);
    assert.equal(verdictOf(result, 'Following'), verdict);
    assert.equal(verdictOf(result, 'Ready').startsWith('True'), verdict.startsWith('True'));
  });
}

test('a stopped replica gives no command before its cluster ID is recorded', () => {
  const replica = new ReplicaPasses();
  replica.status = undefined;
  replica.record = { stop: { reason: 'Gap', message: 'gone' } };
  const commands = () => (replica.pass().status.remedies ?? []).map((one) => one.command).join();
  assert.doesNotMatch(commands(), /reseeds/);
  assert.match(commands(), /"reseeds":"c1"/);
});

test('a changing lag is written once a minute, and a condition at once', () => {
  const replica = new ReplicaPasses().settled();
  const before = replica.status as EtcdClusterStatus;
  replica.record = { completeMs: replica.nowMs - 9_000, sourceRevision: 99 };
  const { status } = replica.pass();
  assert.equal(status.replica?.lagSeconds, 10);
  assert.deepEqual(
    [59_000, 60_000].map((ms) => isWorthWriting(before, status, ms)),
    [false, true],
  );
  assert.ok(isWorthWriting(before, replica.pass(30).status, 1_000));
});

test('a put at the former source is reported until the field is removed', () => {
  const cluster = new ReplicaPasses().ask({ promote: { clusterID: 'c1' } });
  cluster.record = { promotion };
  const reasons = (report: object) => {
    cluster.follower &&= { ...cluster.follower, report: { problem: '', ...report } };
    return cluster.pass().status.warningDetails?.map(({ reason }) => reason) ?? [];
  };
  cluster.settled();
  assert.deepEqual(reasons({ formerSource: 'gone' }), []);
  cluster.follower &&= { ...cluster.follower, blocker: 'no such Secret' };
  assert.deepEqual(reasons({}), ['SourceNotWatched']);
  cluster.follower &&= { ...cluster.follower, blocker: '' };
  assert.deepEqual(reasons({ formerSource: 'runs' }), ['SourceStillRuns']);
  assert.deepEqual(reasons({ formerSource: 'refuses' }), ['SourceStillRuns']);
  assert.match(cluster.pass().status.warnings.join(), /refuses the follower's credentials/);
  assert.deepEqual(reasons({ formerSource: 'runs', latePutRevision: 10 }), ['SourceTakesPuts']);
  assert.deepEqual(reasons({ formerSource: 'gone' }), ['SourceTakesPuts']);
  cluster.spec = {};
  assert.deepEqual(reasons({}), []);
});

test('members may reach the source only until they have formed, and other clusters never', () => {
  const reaches = (spec: object, clusterID: string, pods: 'members' | 'backups'): boolean => {
    const cluster = clusterOf(
      { ...spec, networkPolicy: { egress: {} } },
      { status: { clusterID } },
    );
    const { egress = [] } = networkPolicy(cluster, 'operator', pods).spec ?? {};
    return egress.some(
      ({ to, ports }) => !to && ports?.some(({ port }) => port === 32_379 || port === 2_379),
    );
  };
  const replica = { replica: { source } };
  assert.deepEqual(
    [
      reaches(replica, '', 'members'),
      reaches(replica, 'c1', 'members'),
      reaches(replica, 'c1', 'backups'),
    ],
    [true, false, true],
  );
  assert.deepEqual([reaches({}, '', 'members'), reaches({}, 'c1', 'backups')], [false, false]);
});

test("a follower's clock that is ahead of the operator's hides no lag", () => {
  const replica = new ReplicaPasses().settled();
  const aheadMs = replica.nowMs + 7_200_000;
  const passAfter = (silentMs: number) => {
    replica.record = { completeMs: aheadMs, reportMs: aheadMs, reportClockMs: aheadMs + silentMs };
    const result = replica.pass();
    return [verdictOf(result, 'Ready').split(' ')[0], result.status.replica?.lagSeconds];
  };
  assert.deepEqual(passAfter(1_000), ['True', 0]);
  assert.deepEqual(passAfter(600_000), ['False', 600]);
});

test('a standby warns of the flags that it lacks, also while no member answers', () => {
  const replica = new ReplicaPasses().settled();
  const warning = () =>
    replica.pass().status.warningDetails?.find(({ reason }) => reason === 'FlagsUnlikeSource');
  assert.equal(warning(), undefined);
  replica.record = { flagAdvice: ['raise one', 'raise another'] };
  assert.equal(warning()?.message, 'raise one; raise another');
  replica.members = { report: false };
  assert.equal(warning()?.message, 'raise one; raise another');
  [replica.members, replica.record] = [{}, { flagAdvice: [] }];
  assert.equal(warning(), undefined);
});
