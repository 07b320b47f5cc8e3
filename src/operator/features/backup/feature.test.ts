import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { type BackupPhase, type EtcdBackup, readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { backupSamples } from '../../backup-samples.ts';
import { backupReady, clusterBackups } from './feature.ts';

const clusterID = 'cdf8';

/** A backup that ended on this day of November. */
function backup(day: number, phase: BackupPhase, more: object = {}): EtcdBackup {
  const time = `2026-11-0${day}T03:00:00Z`;
  const message = phase === 'Failed' ? 'no such bucket' : 'revision 7';
  const condition = { type: 'Complete', status: 'x', reason: 'DestinationFailed', message };
  const saved = { savedTime: time, revision: day, location: `s3://b/${day}`, verified: true };
  const ended = { completionTime: time, conditions: [condition], clusterID };
  return readEtcdBackup({
    metadata: { name: `day-${day}`, namespace: 'db' },
    status: { phase, ...ended, ...(phase === 'Completed' && saved), ...more },
  });
}

const cluster = clusterOf({}, { status: { clusterID } });
const told = (backups: readonly EtcdBackup[], of = cluster): string => {
  const verdict = backupReady(of, { backups, schedules: [] });
  return `${verdict?.status} ${verdict?.reason}: ${verdict?.message}`;
};

test('a cluster without backups has no BackupReady condition', () => {
  assert.equal(backupReady(cluster, { backups: [], schedules: [] }), undefined);
  assert.equal(backupReady(cluster, undefined), undefined);
  assert.equal(clusterBackups(cluster, undefined), undefined);
});

test('the latest result decides readiness, and the last good backup is always named', () => {
  const good = backup(2, 'Completed');
  const last = 'the last good one is day-2 of 2026-11-02T03:00:00Z';
  assert.equal(told([backup(1, 'Pending')]), 'Unknown NoneYet: there is no backup yet');
  assert.equal(told([backup(1, 'Failed'), good]), `True BackedUp: ${last}`);
  const failure = 'False DestinationFailed: EtcdBackup day-3: no such bucket';
  assert.equal(told([backup(3, 'Failed'), good]), `${failure}; ${last}`);
  assert.equal(told([backup(3, 'Failed')]), `${failure}; there is no good backup`);
});

test('a backup counts only for its own cluster, and as verified only if it is', () => {
  const other = backup(5, 'Completed', { clusterID: 'of an earlier one' });
  const unproved = backup(3, 'Completed', { verified: false });
  const found = clusterBackups(cluster, {
    backups: [other, unproved, backup(2, 'Completed')],
    schedules: [],
  });
  assert.deepEqual([found?.lastSuccessful.name, found?.lastVerified?.name], ['day-3', 'day-2']);
});

test('a good backup stays known when its EtcdBackup is deleted, and its age is measured', () => {
  const known = clusterBackups(cluster, { backups: [backup(2, 'Completed')], schedules: [] });
  const status: Partial<EtcdClusterStatus> = { clusterID, backup: known };
  const later = clusterOf({}, { status });
  assert.deepEqual(clusterBackups(later, { backups: [], schedules: [] }), known);
  assert.match(told([backup(1, 'Failed')], later), /^True BackedUp: the last good one is day-2/);

  const verdict = backupReady(later, { backups: [backup(3, 'Failed')], schedules: [] });
  assert.ok(verdict);
  const times = { observedGeneration: 1, lastTransitionTime: '' };
  const shown = clusterOf({}, { status: { ...status, conditions: [{ ...verdict, ...times }] } });
  assert.deepEqual(backupSamples([shown, clusterOf({})], Date.parse('2026-11-02T04:00:00Z')), [
    {
      namespace: 'db',
      name: 'main',
      isReady: false,
      successfulAgeSeconds: 3_600,
      verifiedAgeSeconds: 3_600,
    },
  ]);
});

test('an operator that has not listed the backups yet leaves BackupReady as it is', () => {
  const verdict = backupReady(cluster, { backups: [backup(3, 'Failed')], schedules: [] });
  assert.ok(verdict);
  const conditions = [{ ...verdict, observedGeneration: 1, lastTransitionTime: '' }];
  assert.deepEqual(backupReady(clusterOf({}, { status: { conditions } }), undefined), verdict);
});
