import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import {
  bootstrapOf,
  clusterOf,
  hashOf,
  inputOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { seededRandom } from '../../../base/random.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { ObservedTrial } from '../../core/observed/restore.ts';
import type { Observed } from '../../core/observed.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { reconcile } from '../../reconcile.ts';
import { restoreHash } from '../../resources/founder-restore.ts';

/** `spec.restore` affects no member until its trial has passed. */

const destination = { pvc: { claimName: 'backups' } };
const names = ['main-0', 'main-1', 'main-2'];
const restore = { destination, name: 'b', replaces: 'c1' };

function pass(spec: object, more: Partial<Observed>, status: object = {}): ReconcileResult {
  const before = { clusterID: 'c1', ...status } as Partial<EtcdClusterStatus>;
  const cluster = clusterOf({ size: 3, ...spec }, { status: before });
  const templateHash = hashOf(cluster);
  const member = { workload: { templateHash }, pod: { templateHash } };
  const members = Object.fromEntries(names.map((name) => [name, member]));
  const objects = settled(cluster, 3);
  return reconcile(inputOf(cluster, observedOf(cluster, members, { objects, ...more })));
}

function trialOf(source: object, state: ObservedTrial['state'], message = ''): ObservedTrial {
  const parsed = clusterOf({ restore: source }).spec.restore ?? assert.fail('it was not read');
  return { uid: 'trial', hash: restoreHash(parsed), state, message, isBeingDeleted: false };
}

test('a backup is tried before any member stops, and the cluster is looked after meanwhile', () => {
  assert.equal(doing(pass({ restore }, {})), 'try-restore b');
  const trial = trialOf(restore, 'running');
  const running = pass({ restore }, { trial });
  assert.match(doing(running), /^wait: backup b is being restored as a trial/);
  assert.match(doing(pass({ restore, size: 4 }, { trial })), /add-learner|ensure/);
  assert.equal(running.status.restoring, undefined);
});

test('a failed trial reports its cause and changes nothing', () => {
  const trial = trialOf(restore, 'failed', 'its checksum is not the one');
  const { actions, status, outcome } = pass({ restore }, { trial });
  const cause =
    'spec.restore has stopped no member: backup b cannot be restored: its checksum is not the one';
  assert.ok(outcome.then === 'fail' && outcome.message === cause);
  assert.ok(status.warnings.includes(cause));
  assert.deepEqual([status.clusterID, status.ready, status.restoring], ['c1', '3/3', undefined]);
  assert.ok(actions.every(({ kind }) => kind === 'emit-event'));
});

test('the cause of a failed trial is the progress of a cluster without a quorum too', () => {
  const trial = trialOf(restore, 'failed', 'its checksum is not the one');
  const { conditions } = pass({ restore }, { trial, views: [] }).status;
  const messageOf = (wanted: string) =>
    conditions.find(({ type }) => type === wanted)?.message ?? '';
  assert.match(messageOf('Progressing'), /its checksum is not the one/);
  assert.match(messageOf('Available'), /cannot reach the members/);
});

test('a passed trial is recorded, then removed, and then the members stop', () => {
  const trial = trialOf(restore, 'passed');
  const proved = pass({ restore }, { trial });
  assert.equal(proved.requeueAfterMs, 0);
  assert.ok(proved.actions.every(({ kind }) => kind === 'emit-event'));
  // A JSON round trip, as through the API server.
  const restoring: unknown = JSON.parse(JSON.stringify(proved.status.restoring));
  assert.equal(doing(pass({ restore }, { trial }, { restoring })), 'end-trial trial');
  const stops = names.map((name) => `delete-member ${name}`).join(', ');
  assert.equal(doing(pass({ restore }, {}, { restoring })), stops);

  const other = { ...restore, name: 'c' };
  const changed = pass({ restore: other }, {}, { restoring });
  assert.match(doing(changed), /^wait: the backup has changed/);
  assert.equal(changed.status.restoring, undefined, 'the next pass tries the other one');
});

test('a trial that is no longer wanted is removed', () => {
  assert.equal(doing(pass({}, { trial: trialOf(restore, 'failed', 'x') })), 'end-trial trial');
  const trial = trialOf({ ...restore, name: 'other' }, 'passed');
  assert.equal(doing(pass({ restore }, { trial })), 'end-trial trial');
});

test('an EtcdBackup says where the backup is, once it is completed', () => {
  const named = { backupRef: { name: 'nightly' }, replaces: 'c1' };
  const backup = (phase: string) => {
    const conditions = [{ type: 'Complete', message: 'the words of its condition' }];
    const status = { phase, conditions, ...(phase === 'Completed' && { name: 'b' }) };
    const metadata = { namespace: 'db', name: 'nightly' };
    return readEtcdBackup({ metadata, spec: { clusterRef: 'main', destination }, status });
  };
  const rows = [
    [undefined, /^wait: .*EtcdBackup nightly cannot be seen/],
    [[], /^wait: .*stopped no member: EtcdBackup nightly does not exist/],
    [[backup('Running')], /^wait: .*is not finished: the words of its condition/],
    [[backup('Failed')], /^wait: .*has failed, name another one: the words/],
    [[backup('Completed')], /^try-restore b$/],
  ] as const;
  for (const [restorable, words] of rows) {
    assert.match(doing(pass({ restore: named }, { restorable })), words);
  }
  // The EtcdBackup is deleted after the members stopped; the status remembers its location.
  const trial = trialOf(restore, 'passed');
  const { restoring } = pass(
    { restore: named },
    { restorable: [backup('Completed')], trial },
  ).status;
  const cluster = clusterOf({ restore: named }, { status: { clusterID: 'c1', restoring } });
  const objects = settled(cluster, 3);
  const gone = reconcile(inputOf(cluster, observedOf(cluster, {}, { objects, restorable: [] })));
  assert.match(doing(gone), /^ensure-volume main-0/);
});

test('a restore runs as the backup at its place did, unless it is told otherwise', () => {
  const backup = (name: string, spec: object, more: object = {}) => {
    const status = { phase: 'Completed', name: 'b', savedTime: name, ...more };
    return readEtcdBackup({
      metadata: { name },
      spec: { clusterRef: 'main', destination, ...spec },
      status,
    });
  };
  const resources = { limits: { memory: '1Gi' } };
  const restorable = [
    backup('2', { serviceAccountName: 'newer', resources }),
    backup('1', { serviceAccountName: 'older' }, { encrypted: true }),
    backup('3', { serviceAccountName: 'other', destination: { ...destination, prefix: 'other' } }),
  ];
  const podOf = (source: object) => {
    const [action] = pass({ restore: source }, { restorable }).actions;
    return action?.kind === 'try-restore' && action.source.pod;
  };
  assert.deepEqual(podOf(restore), { serviceAccountName: 'newer', resources });
  const own = { serviceAccountName: 'own' };
  assert.deepEqual(podOf({ ...restore, ...own }), { ...own, resources });
  const named = { backupRef: { name: '1' }, replaces: 'c1' };
  assert.match(doing(pass({ restore: named }, { restorable })), /encrypted: .*identitySecretRef/);
  const opened = { ...named, identitySecretRef: { name: 'keys' } };
  assert.deepEqual(podOf(opened), { serviceAccountName: 'older' });
});

test('a trial that gets no pod without requests is made again with those of a member', () => {
  const trial = { ...trialOf(restore, 'running'), mayLackRequests: true };
  const [end, again] = pass({ restore }, { trial }).actions;
  assert.deepEqual(
    [end?.kind, again?.kind === 'try-restore' && again.isFullSize],
    ['end-trial', true],
  );
});

test("root's Secret is made before a founder restores", () => {
  const cluster = clusterOf({ auth: { enabled: true }, bootstrap: { restore: { destination } } });
  const first = (kind: 'missing' | 'current') => {
    const passwords = new Map([['root main-root/password', { kind }]]);
    const access = { roles: [], users: [], passwords, found: undefined, refused: new Map() };
    const observed = observedOf(cluster, {}, { objects: settled(cluster, 3), access });
    const [action] = reconcile(inputOf(cluster, observed)).actions;
    return action?.kind === 'change-access' ? action.change.do : action?.kind;
  };
  assert.deepEqual([first('missing'), first('current')], ['make-secret', 'ensure-volume']);
});

test('a founder reports the whole refusal of its restore, and that it is past its timeout', () => {
  const cluster = clusterOf({ size: 1, bootstrap: { restore: { destination, timeout: '10m' } } });
  const source = cluster.spec.bootstrap?.restore ?? assert.fail('it was not read');
  const founder = {
    listed: false as const,
    report: false as const,
    workload: { restoreHash: restoreHash(source), bootstrap: bootstrapOf(cluster, ['main-0']) },
    pod: {
      container: { state: 'waiting', reason: 'CrashLoopBackOff' } as const,
      restoringSinceMs: startMs,
      lastOutput: 'Error: choose:\n  --history=a\n  --history=b\n',
    },
  };
  const observed = observedOf(cluster, { 'main-0': founder }, { objects: settled(cluster, 1) });
  const after = (ms: number) => doing(reconcile(inputOf(cluster, observed, startMs + ms)));
  assert.match(after(600_000), /^wait: .*Error: choose: --history=a; --history=b$/);
  assert.match(after(601_000), /^fail.*within the timeout of 600 s.*--history=b$/);
});

test('a new cluster waits for the EtcdBackup that it refers to', () => {
  const cluster = clusterOf({ bootstrap: { restore: { backupRef: { name: 'nightly' } } } });
  const objects = settled(cluster, 3);
  const result = reconcile(inputOf(cluster, observedOf(cluster, {}, { objects, restorable: [] })));
  assert.equal(doing(result), 'wait: EtcdBackup nightly does not exist');
});

test('a trial proves one restore point, and the status records that point', () => {
  const at = { ...restore, toRevision: 7 };
  const trial = trialOf(at, 'passed');
  assert.deepEqual(pass({ restore: at }, { trial }).status.restoring?.source.point, {
    toRevision: 7,
  });
  assert.equal(doing(pass({ restore: { ...at, toRevision: 8 } }, { trial })), 'end-trial trial');
});

for (const field of ['bootstrap', 'restore'] as const) {
  test(`spec.${field} restores exactly once, whichever write the operator is killed at`, async () => {
    let fatal = 1;
    while (await restoreWithKill(field, fatal)) fatal += 1;
    assert.ok(fatal > 10, `only ${fatal} writes`);
  });
}

/** Kills the operator before its `fatal`th write. Returns false if the restore had fewer writes. */
async function restoreWithKill(field: 'bootstrap' | 'restore', fatal: number): Promise<boolean> {
  const source = { destination, name: 'good', toRevision: 7 };
  const spec = { size: 3, ...(field === 'bootstrap' && { bootstrap: { restore: source } }) };
  const world = new World(clusterOf(spec), seededRandom(1));
  if (field === 'restore') {
    await new Operator(world).settle();
    world.edit({ ...spec, restore: { ...source, replaces: world.cluster.status?.clusterID } });
  }
  let writes = 0;
  const operator = new Operator(world, {
    mishap: (moment) => (moment === 'before write' && ++writes === fatal ? 'killed' : undefined),
  });
  await operator.settle();
  const { ready, clusterID } = world.cluster.status ?? {};
  assert.deepEqual(
    [world.violations, world.restores, world.trials.observed, ready, clusterID, world.aside.size],
    [[], ['good'], undefined, '3/3', world.clusterId.toString(16), field === 'restore' ? 3 : 0],
    `killed at write ${fatal}`,
  );
  return operator.kills > 0;
}
