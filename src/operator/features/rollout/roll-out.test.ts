import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  inputOf,
  observedOf,
  podSettings,
  startMs,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, run, testRows } from '../../../../test/support/operator/reconcile-rows.ts';
import { stateOf } from '../../core/derive-state.ts';

const three = clusterOf({ size: 3 }, formed);
const one = clusterOf({ size: 1 }, formed);
const all = <T>(member: T) => ({ 'main-0': member, 'main-1': member, 'main-2': member });
const asked = { workload: { isRestartAsked: true } };
const rolling = (revision: string) => ({
  workload: { isRolling: true, revision: 'new' },
  pod: { revision },
});
const old = { templateHash: 'old' };
const heldBy = 'container agent is not ready';
const held = { workload: old, pod: { ...old, isReady: false, heldBy } };
const container = { state: 'waiting', reason: 'ContainerCreating' } as const;
const waiting = (ms: number) => ({
  'main-0': {
    workload: old,
    report: false,
    pod: { ...old, container, waitingSinceMs: startMs - ms },
  } as const,
});

testRows([
  ['kubectl rollout restart begins with one follower', three, all(asked), 'ensure-member main-2'],
  [
    'the next restart waits, and a workload stays rolling until its pod is new',
    three,
    { ...all(asked), 'main-2': rolling('old') },
    'wait: the next member waits for main-2: waits for its restart',
  ],
  [
    'a workload whose pod is new holds further restarts',
    one,
    { 'main-0': rolling('new') },
    'settle-member main-0',
  ],
  [
    'a correction reaches members that a sidecar keeps unready',
    three,
    all(held),
    'ensure-member main-2',
  ],
  [
    'such a member is not restarted while another does not vote',
    three,
    { ...all(held), 'main-1': { ...held, report: false } },
    'wait: the next member waits for main-1: does not answer: connection refused',
  ],
  [
    'a correction reaches a member whose mount never comes',
    one,
    waiting(60_000),
    'ensure-member main-0',
  ],
  [
    'a member that has just been created is left to start',
    one,
    waiting(1_000),
    'wait: no quorum of members answers',
  ],
]);

test('the annotation restarts members once, and its removal does not', () => {
  const annotations = { 'etcd-ts.dev/restarted-at': 'noon' };
  const annotated = { ...one, metadata: { ...one.metadata, annotations } };
  assert.equal(doing(run(annotated, { 'main-0': {} })), 'ensure-member main-0');
  const templateHash = hashOf(one, { restartedAt: 'noon' });
  const template = { ...templateOf(one), restartedAt: 'noon' };
  const restarted = {
    'main-0': { workload: { templateHash, template }, pod: { templateHash } },
  };
  assert.equal(doing(run(annotated, restarted)), 'nothing');
  assert.equal(doing(run(one, restarted)), 'nothing');
});

test('an event says what a member gets, without the values of options', () => {
  const had = { image: 'etcd-ts:0.3.0', etcdOptions: [] };
  const templateHash = hashOf(one, had);
  const workload = { templateHash, template: { ...templateOf(one), ...had } };
  const told = (spec: object) => {
    const cluster = clusterOf({ size: 1, ...had, ...spec }, formed);
    const { actions } = run(cluster, { 'main-0': { workload, pod: { templateHash } } });
    const [notice] = actions.filter((action) => action.kind === 'emit-event');
    return notice?.message.replace(/ \(template \w+\)$/, '');
  };
  const etcdOptions = ['--snapshot-count=5000'];
  assert.equal(told({ etcdOptions }), 'main-0 gets other etcdOptions');
  assert.equal(
    told({ etcdOptions, image: 'etcd-ts:0.3.1' }),
    'main-0 gets image etcd-ts:0.3.1 and other etcdOptions',
  );
});

test('only a cluster that has not run follows the setting for assigned user IDs', () => {
  const assigned = (cluster: typeof one, assignedUserIds: boolean) => {
    const input = inputOf(cluster, observedOf(cluster, { 'main-0': {} }));
    return stateOf({ ...input, settings: { ...podSettings, assignedUserIds } }).template
      .assignedUserIds;
  };
  assert.equal(assigned(clusterOf({ size: 1 }), true), true);
  assert.equal(assigned(one, true), undefined);
  assert.equal(
    assigned(clusterOf({}, { status: { clusterID: 'c1', assignedUserIds: true } }), false),
    true,
  );
});
