import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readEtcdBackup, scheduleLabel } from './etcd-backup.ts';
import { readEtcdBackupSchedule } from './etcd-backup-schedule.ts';

const metadata = { name: 'first', namespace: 'db', uid: 'u' };
const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };

test('a backup is verified and prunes nothing by default', () => {
  const backup = readEtcdBackup({ metadata, spec: { clusterRef: 'main', destination } });
  assert.deepEqual(backup.problems, []);
  assert.equal(backup.clusterRef, 'main');
  assert.equal(backup.schedule, undefined);
  assert.deepEqual(backup.run, {
    destination: { place: { kind: 'pvc', claimName: 'backups' }, prefix: 'main/' },
    verify: true,
    timeoutSeconds: 3_600,
    retention: undefined,
    pod: undefined,
    encryption: undefined,
  });
});

test('errors that the schema cannot catch are reported as problems', () => {
  const spec = { clusterRef: 'main', destination, snapshotTimeout: '10ms' };
  const labels = { [scheduleLabel]: 'nightly' };
  const backup = readEtcdBackup({ metadata: { ...metadata, labels }, spec });
  assert.deepEqual(backup.problems, ['spec.snapshotTimeout must be at least one second']);
  assert.equal(backup.schedule, 'nightly');
});

test('a schedule passes its template on unchanged', () => {
  const template = { destination, retention: { keep: 3 } };
  const spec = { clusterRef: 'main', schedule: '0 3 * * *', immediate: true, template };
  const schedule = readEtcdBackupSchedule({ metadata, spec });
  assert.deepEqual(schedule.problems, []);
  assert.equal(schedule.template, template);
  assert.deepEqual(schedule.run.retention, { keep: 3 });
  assert.deepEqual(schedule.historyLimits, { successful: 7, failed: 3 });
  assert.deepEqual([schedule.isImmediate, schedule.isSuspended], [true, false]);
});
