import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { reconcile } from '../../reconcile.ts';
import { restoreHash } from '../../resources/founder-restore.ts';

test('a restore waits for a pod on a dead node only until it is overdue, and avoids its name', () => {
  const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'b', replaces: 'c1' };
  const pass = (endsByMs: number, status: object, more: object = {}) => {
    const cluster = clusterOf({ size: 3, restore }, { status: { clusterID: 'c1', ...status } });
    const pod = { isBeingDeleted: true, endsByMs };
    const members = { 'main-0': { workload: false, report: false, pod } } as const;
    const around = { objects: settled(cluster, 1), volumes: [], ...more };
    return reconcile(inputOf(cluster, observedOf(cluster, members, around)));
  };
  const hash = restoreHash(clusterOf({ restore }).spec.restore ?? assert.fail());
  const trial = { uid: 'trial', hash, state: 'passed', message: '', isBeingDeleted: false };
  const { restoring } = pass(0, {}, { trial }).status;
  assert.equal(
    doing(pass(startMs + 1, { restoring })),
    'wait: main-0: the old process is stopping',
  );
  assert.equal(doing(pass(startMs - 1, { restoring })), 'ensure-volume main-1');
});
