import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
  startMs,
} from '../../../test/support/operator/operator-fixtures.ts';
import { formed, Passes, run } from '../../../test/support/operator/reconcile-rows.ts';
import { conditionIn, isoSeconds } from '../api/conditions.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { kstatusTypes } from '../api/resource.ts';
import type { PasswordState } from './observed/users.ts';
import { blockedStatus } from './status.ts';

const cluster = clusterOf({ size: 3 }, formed);
const healthy = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const ready = { ...cluster, status: run(cluster, healthy).status };
const changed = { ...ready, metadata: { ...ready.metadata, generation: 2 } };
const paused = (one: EtcdCluster): EtcdCluster => ({
  ...one,
  metadata: { ...one.metadata, annotations: { 'etcd-ts.dev/reconcile': 'disabled' } },
});
const refused = { workload: { refusal: 'no' }, pod: false } as const;

const rows: readonly (readonly [string, string, ...Parameters<typeof run>])[] = [
  ['a healthy cluster', 'Ready', cluster, healthy],
  ['a cluster without members', 'Reconciling', clusterOf({}), {}],
  ['a cluster that grows', 'Reconciling', cluster, { 'main-0': {} }],
  [
    'a cluster with a silent member',
    'Reconciling',
    ready,
    { ...healthy, 'main-2': { report: false } },
  ],
  ['a cluster with a refused pod', 'Stalled', ready, { ...healthy, 'main-2': refused }],
  ['a ready cluster during routine work', 'Ready', ready, healthy, { objects: [] }],
  ['a changed cluster during the same work', 'Reconciling', changed, healthy, { objects: [] }],
  ['a ready cluster that is paused', 'Ready', paused(ready), healthy],
  ['a paused cluster with a changed manifest', '', paused(changed), healthy],
];

for (const [subject, expected, ...given] of rows) {
  test(`${subject} is ${expected || 'none of the three'}`, () => {
    const { conditions } = run(...given).status;
    const holding = kstatusTypes.filter((wanted) =>
      conditions.some(({ type, status }) => type === wanted && status === 'True'),
    );
    assert.equal(holding.join(), expected);
  });
}

test('a full store that nothing remedies is Stalled after ten minutes', () => {
  const full = { ...healthy, 'main-2': { report: { alarms: ['NOSPACE'], dbSizeInUse: 2 ** 31 } } };
  const { status } = run(ready, full);
  const stalledAfter = (ms: number) => {
    const lastTransitionTime = isoSeconds(startMs - ms);
    const conditions = status.conditions.map((one) => ({ ...one, lastTransitionTime }));
    return conditionIn(
      run({ ...ready, status: { ...status, conditions } }, full).status,
      'Stalled',
    );
  };
  assert.equal(stalledAfter(599_000)?.status, 'False');
  assert.match(stalledAfter(600_000)?.message ?? '', /-- compact \d+/);
});

const crashing = (more: object): MemberOptions => ({
  report: false,
  pod: {
    isReady: false,
    container: { state: 'waiting', reason: 'CrashLoopBackOff' },
    restartCount: 3,
    endedMs: 0,
    ...more,
  },
});
const killed = { lastEnd: 'OOMKilled (exit code 137)' };

for (const [what, size, member, field] of [
  ['keeps running out of memory', 3, crashing(killed), 'memory'],
  ['is alone and keeps running out of memory', 1, crashing(killed), 'memory'],
  ['is alone and has a full disk', 1, crashing({ lastOutput: 'ENOSPC' }), 'volumeSizeRequest'],
  [
    'has an invalid image',
    1,
    crashing({ container: { state: 'waiting', reason: 'InvalidImageName' } }),
    'image',
  ],
  ['was killed once', 3, crashing({ ...killed, restartCount: 1 }), undefined],
  [
    'cannot pull its image yet',
    1,
    crashing({ container: { state: 'waiting', reason: 'ErrImagePull' } }),
    undefined,
  ],
] as const) {
  test(`a member that ${what} ${field ? 'stalls the cluster at once' : 'is waited for'}`, () => {
    const passes = new Passes({ size }, size === 1 ? { 'main-0': {} } : healthy);
    passes.after(0);
    const { status } = passes.after(1, {
      'main-0': member,
      ...(size > 1 && { 'main-0': {}, 'main-1': member }),
    });
    assert.equal(conditionIn(status, 'Stalled')?.status, field ? 'True' : 'False');
    if (field)
      assert.deepEqual(
        status.remedies?.map(({ command }) => command.includes(field)),
        [true],
      );
  });
}

test('a stall for lack of memory lasts while the process tries again, and ends with a new limit', () => {
  const passes = new Passes({}, healthy);
  passes.after(0);
  passes.after(1, { 'main-1': crashing(killed) });
  const again = crashing({ ...killed, container: { state: 'running', startedMs: startMs } });
  const { status } = passes.after(1, { 'main-1': again });
  assert.match(conditionIn(status, 'Stalled')?.message ?? '', /raise spec.podTemplate/);
  assert.equal(status.remedies?.length, 1);
  const old = { templateHash: 'old' };
  const outdated = { ...again, workload: old, pod: { ...again.pod, ...old } };
  assert.equal(
    conditionIn(passes.after(1, { 'main-1': outdated }).status, 'Stalled')?.status,
    'False',
  );
});

test('a setting that keeps authentication off is Stalled at once, and a missing Secret is not', () => {
  const stalledWith = (state: PasswordState) => {
    const passes = new Passes(
      { auth: { enabled: true, rootCredentialsSecretRef: { name: 'mine' } } },
      healthy,
    );
    const passwords = new Map<string, PasswordState>([
      ['etcd-ts-operator main-operator-user/password', { kind: 'current' }],
      ['root mine/password', state],
    ]);
    const found = {
      isEnabled: false,
      roles: new Map(),
      users: new Map([['etcd-ts-operator', ['root']]]),
    };
    passes.more = { access: { roles: [], users: [], passwords, found, refused: new Map() } };
    passes.after(0);
    return conditionIn(passes.after(1).status, 'Stalled')?.status;
  };
  assert.equal(stalledWith({ kind: 'unusable', reason: 'SecretInvalid', message: '' }), 'True');
  assert.equal(stalledWith({ kind: 'missing' }), 'False');
});

test('a member that finds no leader beside a quorum points to DNS and the network', () => {
  const alone = {
    ...healthy,
    'main-2': { report: { leader: 0n, memberList: undefined }, pod: { isReady: false } },
  };
  const reasonAfter = (ms: number) => run(ready, alone, {}, startMs + ms).status.members[2]?.reason;
  assert.equal(reasonAfter(29_000), 'not ready');
  assert.match(reasonAfter(30_000) ?? '', /has no leader.*DNS/);
});

test('a crashing member whose volume is retained for its replacement gets no event of its own', () => {
  const reasonsWith = (volume: object) =>
    run(ready, {
      ...healthy,
      'main-2': { ...crashing({ restartCount: 1 }), volume },
    }).actions.flatMap((one) => (one.kind === 'emit-event' ? one.reason : []));
  assert.ok(reasonsWith({}).includes('MemberCannotStart'));
  assert.ok(
    !reasonsWith({ isRetained: true, keptUntilMs: Infinity }).includes('MemberCannotStart'),
  );
});

test('a blocker that should pass is Stalled after ten minutes, with its remedy', () => {
  const blocker = {
    reason: 'WaitingForCleanup',
    message: 'wait',
    isPassing: true,
    ifOverdue: [{ action: 'Act', command: 'now' }],
  } as const;
  let status = blockedStatus(clusterOf({}), blocker, startMs);
  const told = [599_000, 600_000, 601_000].map((ms) => {
    status = blockedStatus({ ...clusterOf({}), status }, blocker, startMs + ms);
    return conditionIn(status, 'Stalled')?.message;
  });
  assert.deepEqual(told, ['', 'wait. Act: now', 'wait. Act: now']);
});
