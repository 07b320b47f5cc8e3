import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { historyOf } from '../../../../test/support/operator/stored-backups.ts';
import type { RestoreRefusal } from '../../../base/reports/restore-refusal.ts';
import { startEmptyAnnotation } from '../../api/cluster/restore.ts';
import { conditionIn } from '../../api/conditions.ts';
import { readRestored } from '../../core/observed/restore.ts';
import { reconcile } from '../../reconcile.ts';
import { restoreFlags, restoreHash } from '../../resources/founder-restore.ts';
import { serverFlags } from '../../resources/server-flags.ts';

const restore = { destination: { pvc: { claimName: 'backups' } }, latest: true };
const choices = [historyOf(3, 'c3', 7), historyOf(2, 'c2', 8), historyOf(1, 'c1', 90)].map(
  (history) => ({ history }),
);

function refused(refusal: Partial<RestoreRefusal>, spec = {}, annotations = {}) {
  const plain = clusterOf({ bootstrap: { restore }, ...spec });
  const cluster = { ...plain, metadata: { ...plain.metadata, annotations } };
  const restoreRefusal = { refusal: 'it says why', choices: [], ...refusal };
  const founder = {
    listed: false as const,
    report: false as const,
    workload: { restoreHash: restoreHash(cluster.spec.bootstrap?.restore ?? assert.fail()) },
    pod: { restoreRefusal, restoringSinceMs: startMs, isReady: false },
  };
  const observed = observedOf(cluster, { 'main-0': founder }, { objects: settled(cluster, 3) });
  const { status, actions } = reconcile(inputOf(cluster, observed));
  const { status: isStalled, reason, message = '' } = conditionIn(status, 'Stalled') ?? {};
  return {
    stall: isStalled === 'True' && reason,
    message,
    commands: status.remedies?.map(({ command }) => command),
    plans: actions.flatMap((one) => (one.kind === 'ensure-member' ? [one.member] : [])),
  };
}

test('at a fork, each choice has a command that gives up the others and pins nothing', () => {
  const { stall, commands } = refused({ code: 'fork', choices });
  assert.equal(stall, 'Bootstrapping');
  assert.deepEqual(
    commands,
    ['0002abcd,0001abcd', '0003abcd,0001abcd', '0003abcd,0002abcd'].map(
      (ids) => `kubectl etcd give-up -n db main --history ${ids}`,
    ),
  );
});

test('if every history was given up, the commands take that back', () => {
  assert.deepEqual(refused({ code: 'all-given-up', choices: choices.slice(-1) }).commands, [
    'kubectl etcd give-up -n db main --history 0001abcd --undo',
  ]);
});

test('without a code, the manifest names the history', () => {
  const { stall, message, commands } = refused({ choices });
  assert.equal(stall, 'Bootstrapping');
  assert.match(message, /choose spec.bootstrap.restore.history/);
  assert.deepEqual(
    commands?.map((command) => /"history":"(\w+)"/.exec(command)?.[1]),
    ['0003abcd', '0002abcd', '0001abcd'],
  );
});

test("an empty destination waits, and only this object's UID allows an empty start", () => {
  const { uid } = clusterOf({}).metadata;
  for (const annotations of [
    {},
    ...['true', '', 'of-the-lost-site'].map((value) => ({ [startEmptyAnnotation]: value })),
  ]) {
    const { stall, commands, plans } = refused({ code: 'empty' }, {}, annotations);
    assert.deepEqual([stall, plans], ['NoBackupFound', []]);
    assert.ok(commands?.[0]?.endsWith(` ${startEmptyAnnotation}=${uid}`));
  }
  const [plan] = refused({ code: 'empty' }, {}, { [startEmptyAnnotation]: uid }).plans;
  const flags = restoreFlags(plan ?? assert.fail(), { dataDir: '', state: '', resultFile: '' });
  assert.ok(flags.includes('--allow-empty'));
  const place = { dataDir: '', listenPeerUrl: '', listenClientUrl: '', listenMetricsUrl: '' };
  assert.ok(serverFlags(plan ?? assert.fail(), place).includes('--initial-cluster-state=new'));
  assert.equal(readRestored('{"clusterId":"c1","beganEmpty":true}'), undefined);
});

test('a cluster with a key prefix never starts empty', () => {
  const spec = { bootstrap: { restore: { ...restore, keys: { prefix: '/a/' } } } };
  const annotations = { [startEmptyAnnotation]: clusterOf({}).metadata.uid };
  const { stall, commands = [], plans } = refused({ code: 'empty' }, spec, annotations);
  assert.deepEqual([stall, plans], ['NoBackupFound', []]);
  assert.doesNotMatch(commands.join(), /start-empty/);
});

test('a backup that does not fit names a size, and never a smaller one than was requested', () => {
  const noSpace = { code: 'no-space', storeBytes: 10 * 1_024 ** 3 } as const;
  const small = refused(noSpace);
  assert.equal(small.stall, 'BackupDoesNotFit');
  assert.match(small.commands?.[0] ?? '', /"volumeSizeRequest":"32768Mi"/);
  const large = refused(noSpace, { storageSpec: { volumeSizeRequest: '64Gi' } });
  assert.doesNotMatch(JSON.stringify(large.commands ?? []), /volumeSizeRequest/);
});

test('the size for a small backup also lets further members join', () => {
  const tiny = refused(
    { code: 'no-space', storeBytes: 5e6 },
    { storageSpec: { volumeSizeRequest: '4Mi' } },
  );
  assert.match(tiny.commands?.[0] ?? '', /"volumeSizeRequest":"256Mi"/);
});
