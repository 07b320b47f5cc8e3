import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  Passes,
  run,
  settled,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { replaceAnnotation } from '../../core/operations/remedy.ts';

const three = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const four = { ...three, 'main-3': {} };
const learning = { ...three, 'main-3': { listed: { isLearner: true } } };
const down = { report: false, pod: { isReady: false } } as const;
const oneDown = { ...three, 'main-1': down };

function asking(id: string, cluster = clusterOf({}, formed)): EtcdCluster {
  return {
    ...cluster,
    metadata: { ...cluster.metadata, annotations: { [replaceAnnotation]: id } },
  };
}

/** Asks for main-1, which the status has shown as down for that long. */
function downFor(ms: number, more: object = {}): EtcdCluster {
  const { status } = run(clusterOf({}, formed), oneDown);
  const members = status.members.map((one) => ({
    ...one,
    since: isoSeconds(startMs - ms),
  }));
  return asking('2', clusterOf({}, { status: { ...status, members, ...more } }));
}

testRows([
  ['the successor joins first', asking('2'), three, 'add-learner main-3'],
  [
    'it is promoted before the member leaves',
    asking('2'),
    learning,
    'promote-member main-3',
    { objects: settled(asking('2'), 4) },
  ],
  ['then the named member leaves', asking('02'), four, 'remove-member main-1'],
  [
    'an outdated member does not leave in its place',
    asking('2'),
    { ...four, 'main-2': { workload: { isRestartAsked: true } } },
    'remove-member main-1',
  ],
  [
    'nor does one that is down',
    asking('2'),
    { ...four, 'main-2': down },
    'wait: waiting for main-2 before removing a member',
  ],
  ['a leader hands over first', asking('1'), four, 'move-leader main-0 to main-1'],
  [
    'the only member gets a successor too',
    asking('1', clusterOf({ size: 1 }, formed)),
    { 'main-0': {} },
    'add-learner main-1',
  ],
  ['the ID of a member that has left does nothing', asking('9'), three, 'nothing'],
  [
    'a withdrawn request takes its learner back',
    asking(''),
    learning,
    'remove-member main-3',
    { objects: settled(asking(''), 4) },
  ],
  ['a member that is back is exchanged', downFor(60_000), three, 'add-learner main-3'],
  [
    'one that stays silent leaves first',
    downFor(60_000),
    oneDown,
    'retain-volume main-1, remove-member main-1',
  ],
  [
    'one whose stream has just opened does not',
    downFor(60_000),
    oneDown,
    'add-learner main-3',
    { streams: [streamOf('main-1', 2n, 1n)] },
  ],
]);

test('a member leaves first only if it stays down and the others are a quorum', () => {
  const result = run(downFor(30_000), oneDown);
  assert.match(doing(result), /remove-member main-1/);
  assert.ok(
    result.actions.some((one) => 'message' in one && one.message.includes('was requested')),
  );
  assert.doesNotMatch(doing(run(downFor(5_000), oneDown)), /remove-member/);
  assert.doesNotMatch(doing(run(downFor(30_000), { ...oneDown, 'main-2': down })), /remove-member/);
  assert.doesNotMatch(doing(run(downFor(30_000, { leaderID: '' }), oneDown)), /remove-member/);
  assert.doesNotMatch(doing(run(asking('3'), oneDown)), /remove-member/);
});

/** The only member is being replaced, and its successor has just been promoted. */
function promoted(): Passes {
  const passes = new Passes(
    { size: 1 },
    { 'main-0': {}, 'main-1': { listed: { isLearner: true } } },
  );
  passes.annotations = { [replaceAnnotation]: '1' };
  passes.after(1);
  assert.match(doing(passes.after(1, { 'main-1': {} })), /^wait: main-0 leaves at .* sync their/);
  return passes;
}

test('the last member that clients know stays until they have synced their endpoints', () => {
  const passes = promoted();
  assert.match(doing(passes.after(69)), /^wait: main-0 leaves at/);
  assert.equal(doing(passes.after(1)), 'move-leader main-0 to main-1');
});

test('clients that sync less often get the time that the operator’s flag sets', () => {
  const passes = promoted();
  passes.settings = { endpointSyncMs: 300_000 };
  assert.match(doing(passes.after(299)), /^wait: main-0 leaves at/);
  assert.equal(doing(passes.after(1)), 'move-leader main-0 to main-1');
});

test('a member on a deleted claim does not wait for clients', () => {
  const deleted = { 'main-0': { volume: { state: 'deleting' } } } as const;
  assert.equal(doing(promoted().after(1, deleted)), 'move-leader main-0 to main-1');
});

test('no member waits for clients while another one that they know stays', () => {
  const passes = new Passes({}, learning);
  passes.annotations = { [replaceAnnotation]: '2' };
  passes.after(1);
  assert.equal(doing(passes.after(1, four)), 'remove-member main-1');
});
