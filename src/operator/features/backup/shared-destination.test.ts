import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { run } from '../../../../test/support/operator/reconcile-rows.ts';
import { historyOf, scheduleWith } from '../../../../test/support/operator/stored-backups.ts';
import type { HistorySummary } from '../../../base/reports/history-summary.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { clusterMetrics } from '../../cluster-metrics.ts';

const destination = { pvc: { claimName: 'backups' } };
const rebuilds = { bootstrap: { restore: { destination, latest: true } } };
const old = historyOf(1, 'c0', 90, { site: 'old/main' });
const own = historyOf(2, 'c1', 7, { site: 'db/main', began: 'restored' });
const live = (one: HistorySummary) => ({ ...one, isConcurrent: true });
const givenUp = (one: HistorySummary) => ({ ...one, isGivenUp: true, givenUpAt: one.time });

function pass(histories?: readonly HistorySummary[], spec = {}, before?: EtcdClusterStatus) {
  const cluster = clusterOf({ size: 1, ...spec }, { status: { clusterID: 'c1', ...before } });
  const schedules = histories && [readEtcdBackupSchedule(scheduleWith(histories))];
  return run(cluster, { 'main-0': {} }, { backups: schedules && { schedules, backups: [] } });
}

function warned(histories: readonly HistorySummary[], spec = {}) {
  return (pass(histories, spec).status.warningDetails ?? []).map(({ reason, remedies = [] }) => [
    reason,
    ...remedies.map(({ command }) => command.replace(/.* --history /, '')),
  ]);
}

test('two running clusters are reported, with a command for either decision', async () => {
  assert.deepEqual(warned([live(old), live(own)]), [['SharedDestination', '0001abcd', '0002abcd']]);
  const { status } = pass([live(old), live(own)]);
  assert.match(status.warnings.join(), /cluster c0 \(history 0001abcd, in old\/main/);
  const metrics = await clusterMetrics([{ ...clusterOf({}), status }]);
  assert.match(metrics, /_cluster_warning\{.*reason="SharedDestination"\} 1/);
});

test('the warning outlasts a decision while the other cluster still runs', () => {
  assert.deepEqual(warned([live(givenUp(old)), live(own)]), [['SharedDestination']]);
  assert.deepEqual(warned([live(old), live(givenUp(own))]), [
    ['SharedDestination', '0002abcd --undo'],
  ]);
  assert.deepEqual(warned([old, givenUp(own)]), [['HistoryGivenUp', '0002abcd --undo']]);
});

test('the warning and its event do not change with writes, or with a new operator', () => {
  const { status } = pass([live(old), live(own)]);
  const later = [live({ ...old, revision: 99, time: own.time }), live(own)];
  for (const histories of [later, undefined]) {
    const next = pass(histories, {}, status);
    assert.deepEqual(next.status.warnings, status.warnings);
    assert.doesNotMatch(JSON.stringify(next.actions), /SharedDestination/);
  }
});

test("a moved cluster is warned while a rebuild would take its source's data", () => {
  const elsewhere = { destination: { pvc: { claimName: 'source' } } };
  const guest = { ...own, movedFrom: 'c0' };
  for (const [history, restore, words] of [
    [own, { ...elsewhere, keys: { prefix: '/a/' } }, /would copy the prefix/],
    [guest, { destination }, /all keys of cluster c0.* another prefix/],
    [guest, { destination, clusterID: 'c1' }, /^$/],
    [own, { destination }, /^$/],
  ] as const) {
    const { warningDetails = [] } = pass([history], { bootstrap: { restore } }).status;
    const found = warningDetails.filter(({ reason }) => reason === 'RebuildFromSource');
    assert.match(found.map(({ message }) => message).join(), words);
  }
  assert.deepEqual(
    warned([], { bootstrap: { restore: { ...elsewhere, keys: { prefix: '/a/' } } } }),
    [],
  );
});

test('a fork is reported only to a cluster whose rebuild would wait at it', () => {
  assert.deepEqual(warned([old, own], rebuilds), [['HistoryFork', '0001abcd', '0002abcd']]);
  for (const restore of [
    { destination, latest: true, history: own.id },
    { destination, name: 'one' },
    { destination: { pvc: { claimName: 'another' } }, latest: true },
  ]) {
    assert.deepEqual(warned([old, own], { bootstrap: { restore } }), []);
  }
  assert.deepEqual(warned([old, own]), []);
});

test('one line, a resolved fork and reports without a site raise nothing', () => {
  const { site: _, ...siteless } = own;
  for (const histories of [
    [],
    [own],
    [{ ...old, isGivenUp: true }, own],
    [givenUp(old), own],
    [old, siteless],
  ]) {
    assert.deepEqual(warned(histories, rebuilds), []);
  }
});
