import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runPair } from '../../../../test/sim/operator/pairs.ts';
import {
  clusterOf,
  hashOf,
  type MemberOptions,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, Passes } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import { reconcileAnnotation } from '../../api/etcd-cluster.ts';
import type { ReconcileResult } from '../pass.ts';
import { replaceAnnotation } from './remedy.ts';
import { operationsIn } from './request.ts';

const three = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const waiting = (reason: string, more: object = {}) =>
  ({
    report: false,
    pod: { isReady: false, container: { state: 'waiting', reason }, ...more },
  }) as const;
const unplaced = { ...waiting('Unschedulable'), listed: { isLearner: true } };
const lost = { volume: false, pod: false } as const;

function line({ status }: ReconcileResult): readonly string[] {
  return operationsIn(status).map(({ kind, member, successor, phase }) =>
    [kind, member, phase, successor].filter(Boolean).join(' '),
  );
}

function stall({ status }: ReconcileResult): string | undefined {
  const { status: value, reason, message } = conditionIn(status, 'Stalled') ?? {};
  return value === 'True' ? `${reason}: ${message}` : undefined;
}

test('a cluster at rest has no operation', () => {
  assert.deepEqual(line(new Passes({}, three).after(0)), []);
});

test('a replacement keeps its record from the first learner to the last leftover', () => {
  const passes = new Passes({}, three);
  passes.annotations = { [replaceAnnotation]: '2' };
  const first = passes.after(0);
  assert.deepEqual(line(first), ['Replace main-1 Joining main-3']);
  assert.deepEqual(line(passes.after(9, { 'main-3': {} })), ['Replace main-1 Leaving main-3']);
  const last = passes.after(9, { 'main-1': { listed: false, report: false } });
  assert.deepEqual(
    [doing(last), ...line(last)],
    ['delete-member main-1', 'Replace main-1 Leaving main-3'],
  );
  assert.equal(last.status.operation?.startTime, first.status.operation?.startTime);
});

test('a lost member interrupts a scale-out, which waits in the queue with its learner', () => {
  const passes = new Passes({ size: 5 }, { ...three, 'main-3': unplaced });
  passes.after(0);
  assert.deepEqual(line(passes.after(1, { 'main-1': lost })), [
    'Rebuild main-1 Leaving',
    'Scale Joining main-3',
  ]);
});

test('volumes grow while a learner waits for a node', () => {
  const passes = new Passes(
    { size: 5, storageSpec: { volumeSizeRequest: '99Gi' } },
    { ...three, 'main-0': { volume: { sizeRequest: '8Gi' } }, 'main-3': unplaced },
  );
  const result = passes.after(0);
  assert.deepEqual(
    [doing(result), ...line(result)],
    ['grow-volume main-0', 'Scale Joining main-3'],
  );
});

test('voters get a new template beside a learner without a node, and not beside one that crashes', () => {
  const old = { workload: { templateHash: 'old' }, pod: { templateHash: 'old' } };
  const beside = (learner: MemberOptions) =>
    doing(new Passes({ size: 5 }, { ...three, 'main-2': old, 'main-3': learner }).after(0));
  assert.equal(beside(unplaced), 'ensure-member main-2');
  assert.match(beside({ ...unplaced, ...waiting('CrashLoopBackOff') }), /^wait: learner main-3/);
});

test('a cluster is told to start over only if all its members have lost their data', () => {
  const adviceFor = (last: MemberOptions) => {
    const passes = new Passes({}, three);
    passes.after(0);
    passes.after(1, { 'main-0': lost, 'main-1': lost, 'main-2': last });
    return stall(passes.after(601)) ?? '';
  };
  assert.match(adviceFor(lost), /^NeedsRestore: no member has usable data/);
  assert.match(adviceFor({ pod: false }), /Let the members reach each other/);
});

test('at its deadline a wait stalls the cluster with the cause and a command, and one event', () => {
  const passes = new Passes({ size: 5 }, { ...three, 'main-3': unplaced });
  passes.after(0);
  assert.equal(stall(passes.after(599)), undefined);
  const [late, later] = [passes.after(1), passes.after(1)];
  assert.match(
    stall(later) ?? '',
    /^DeadlineExceeded: Scale is overdue: learner main-3: waiting: Unschedulable.*add a node.*set spec.size to 3: kubectl patch etcdcluster -n db main --type=merge -p '{"spec":{"size":3}}'$/,
  );
  const isReported = ({ actions }: ReconcileResult) =>
    actions.some((one) => 'reason' in one && one.reason === 'DeadlineExceeded');
  assert.deepEqual([late, later].map(isReported), [true, false]);
});

test('a crash loop restarts neither clock, and a member without memory is never replaced', () => {
  const killed = waiting('CrashLoopBackOff', {
    lastEnd: 'OOMKilled (exit code 137)',
    restartCount: 9,
    endedMs: 0,
  });
  const passes = new Passes({}, { ...three, 'main-1': killed });
  const first = passes.after(0);
  passes.after(300, { 'main-1': { report: false, pod: { isReady: false } } });
  const last = passes.after(300, { 'main-1': killed });
  const { state, cause, since } = last.status.members[1] ?? {};
  assert.deepEqual([state, cause, since], ['Down', 'Memory', first.status.members[1]?.since]);
  assert.match(
    stall(last) ?? '',
    /For main-1, raise spec.podTemplate.spec.resources.limits.memory/,
  );
  assert.match(doing(last), /^wait/);
});

test('one of two voters is restarted for an unschedulable learner only if it may repel it', () => {
  const doingWith = (spec: object) => {
    const before = clusterOf({ podTemplate: { spec } });
    const templateHash = hashOf(before);
    const old = {
      workload: { templateHash, template: templateOf(before) },
      pod: { templateHash },
    };
    return doing(new Passes({}, { 'main-0': old, 'main-1': old, 'main-2': unplaced }).after(0));
  };
  assert.match(doingWith({ priorityClassName: 'high' }), /^wait/);
  assert.equal(doingWith({ affinity: { podAntiAffinity: {} } }), 'ensure-member main-1');
});

test('a crashing member is replaced, but not while its restart is under way', () => {
  const crashing = waiting('CrashLoopBackOff', { restartCount: 9, endedMs: 0, revision: 'a' });
  const doingAt = (revision: string) =>
    doing(new Passes({}, { ...three, 'main-1': { ...crashing, workload: { revision } } }).after(0));
  assert.match(doingAt('a'), /remove-member main-1/);
  assert.match(doingAt('b'), /^wait/);
});

test('a pause does not count against a deadline', () => {
  const passes = new Passes({ size: 5 }, { ...three, 'main-3': unplaced });
  passes.after(0);
  passes.annotations = { [reconcileAnnotation]: 'disabled' };
  passes.after(1);
  passes.annotations = {};
  assert.equal(stall(passes.after(3_600)), undefined);
});

test('a removed member does not count against the quorum that a ready pod shows', () => {
  const phaseWith = (lastEnd: string) => {
    const container = { state: 'waiting', reason: 'CrashLoopBackOff' } as const;
    const learner = { isLearner: true, leader: 0n, memberList: undefined };
    const members = {
      'main-0': { report: false, pod: { isReady: false, container, lastEnd } },
      'main-1': { report: false },
      'main-2': { report: learner, pod: { isReady: false } },
    } as const;
    return new Passes({ size: 1 }, members).after(60).status.phase;
  };
  assert.equal(phaseWith('Completed (exit code 0)'), 'Degraded');
  assert.equal(phaseWith('Error (exit code 1)'), 'QuorumLost');
});

test('an operator that reaches no ready pod claims no lost quorum', () => {
  const passes = new Passes({}, three);
  passes.after(0);
  passes.more = { views: [] };
  const { status } = passes.after(60);
  const { status: value, reason } = conditionIn(status, 'Available') ?? {};
  assert.deepEqual([status.phase, value, reason], ['Degraded', 'Unknown', 'MembersUnreachable']);
  assert.deepEqual(
    status.members.map(({ state }) => state),
    ['Unseen', 'Unseen', 'Unseen'],
  );
});

for (const story of ['replace on three nodes', 'move on three nodes']) {
  test(`${story} needs no fourth node and no person`, async () => {
    const { happened } = await runPair({ story });
    assert.ok(happened.includes('left before its successor'));
    assert.deepEqual(
      happened.filter((one) => ['add a node', 'DeadlineExceeded'].includes(one)),
      [],
    );
  });
}

// `npm run sim:pairs` runs all of these.
for (const [story, point, event] of [
  ['dead node', 'Rebuild Leaving act', 'a volume is lost'],
  ['restore', 'Restore Stopping wait', 'the status is lost'],
  ['restore', 'Restore Starting act', 'the status is lost'],
  ['move', 'Move Joining wait', 'the operator was 0.3.0 until now'],
  ['scale in', 'Scale Leaving act', 'a volume is lost'],
  ['recover', 'Recover Starting wait', 'a disk is full'],
  ['rebalance', 'Move Leaving wait', 'memory is short'],
  ['move on three nodes', 'Move Leaving act', 'a disk is full'],
] as const) {
  test(`${story} ends at the spec if ${event} at ${point}`, async () => {
    assert.ok((await runPair({ story, point, event })).hasMet);
  });
}

test("a successor may share its predecessor's node, unless it is to leave that node", async () => {
  const mayShare = async (story: string) => {
    const { workloads } = (await runPair({ story })).world;
    return [...workloads.values()].some(({ manifest }) =>
      JSON.stringify(manifest.spec).includes('NotIn'),
    );
  };
  assert.deepEqual([await mayShare('replace'), await mayShare('rebalance')], [true, false]);
});
