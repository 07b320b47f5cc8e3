import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { backupOf, historyOf } from '../../../../test/support/operator/stored-backups.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { startEmptyAnnotation } from '../../api/cluster/restore.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { Observed } from '../../core/observed.ts';
import { reconcile } from '../../reconcile.ts';

const saved = (revision: number, number = 1) =>
  backupOf(`b${number}`, historyOf(number, 'c0', revision));

function pass(cluster: EtcdCluster, backups: readonly object[], more: Partial<Observed> = {}) {
  const found = { backups: backups.map(readEtcdBackup), schedules: [] };
  return reconcile(
    inputOf(cluster, {
      ...observedOf(cluster, {}, { objects: settled(cluster, 0) }),
      backups: found,
      ...more,
    }),
  );
}

function annotated(value: string | undefined): EtcdCluster {
  const cluster = clusterOf({});
  const annotations = { [startEmptyAnnotation]: value ?? cluster.metadata.uid };
  return { ...cluster, metadata: { ...cluster.metadata, annotations } };
}

const startsMember = ({ actions }: ReturnType<typeof pass>): boolean =>
  actions.some(({ kind }) => kind === 'ensure-member');
const isHeld = ({ status }: ReturnType<typeof pass>): boolean =>
  status.operation?.cause === 'EarlierBackups';

test('a cluster that would begin empty beside its backups waits, and offers both ways', () => {
  const result = pass(clusterOf({}), [saved(90, 2), saved(50)]);
  assert.deepEqual([isHeld(result), startsMember(result)], [true, false]);
  assert.equal(conditionIn(result.status, 'Stalled')?.reason, 'BackupsFound');
  assert.match(
    result.status.remedies?.map(({ command }) => command).join('\n') ?? '',
    /"backupRef":\{"name":"b2"\},"latest":true.*\n.*start-empty=/,
  );
});

test('it waits for the list of backups, but not where there can be none', () => {
  assert.ok(isHeld(pass(clusterOf({}), [], { backups: undefined, isListingBackups: true })));
  assert.ok(!isHeld(pass(clusterOf({}), [], { backups: undefined })));
});

test('the annotation of an earlier EtcdCluster of this name is no choice', () => {
  assert.ok(isHeld(pass(annotated('another-uid'), [saved(90)])));
});

const source = { endpoints: ['http://primary:2379'] };
const failed = { ...saved(90), status: { phase: 'Failed', revision: 90 } };
for (const [what, cluster, backups] of [
  ['a cluster without backups', clusterOf({}), []],
  ['a cluster whose backups have failed', clusterOf({}), [failed]],
  ['the successor of a cluster that was never written to', clusterOf({}), [saved(1)]],
  ['a cluster that a person lets begin empty', annotated(undefined), [saved(90)]],
  ['a manifest that opts out', annotated('always'), [saved(90)]],
  ['a cluster in memory', clusterOf({ storageSpec: { medium: 'Memory' } }), [saved(90)]],
  ['a standby', clusterOf({ replica: { source } }), [saved(90)]],
  [
    'a takeover',
    clusterOf({ bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } }),
    [saved(90)],
  ],
  ['a restore', clusterOf({ bootstrap: { restore: { backupRef: { name: 'b1' } } } }), [saved(90)]],
  ['a cluster that has formed', clusterOf({}, formed), [saved(90)]],
] as const) {
  test(`${what} does not wait`, () => assert.ok(!isHeld(pass(cluster, backups))));
}
