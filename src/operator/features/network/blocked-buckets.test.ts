import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
  podSettings,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed } from '../../../../test/support/operator/reconcile-rows.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { reconcile } from '../../reconcile.ts';

const s3 = (fields: object) => ({ s3: { bucket: 'backups', ...fields } });
const minio = s3({ endpoint: 'http://minio.db.svc:9000' });
const closed = { networkPolicy: { egress: {} } };

/** Without `destinations`, the schedules have not been listed. */
function statusOf(cluster: EtcdCluster, destinations?: readonly object[]) {
  const schedules = destinations?.map((destination) => {
    const spec = { clusterRef: 'main', schedule: '@daily', template: { destination } };
    return readEtcdBackupSchedule({ metadata: { name: 'nightly' }, spec });
  });
  const observed = observedOf(cluster, {}, schedules && { backups: { backups: [], schedules } });
  const settings = { ...podSettings, operatorNamespace: 'system' };
  const { status } = reconcile({ ...inputOf(cluster, observed), settings });
  const ports = status.warnings.flatMap(
    (text) => /port (\d+) .*objectStorage/.exec(text)?.[1] ?? [],
  );
  return { status, ports: ports.join() };
}

const rows: readonly (readonly [string, object, object, string])[] = [
  ['an endpoint with a port', closed, minio, '9000'],
  ['an http endpoint', closed, s3({ endpoint: 'http://minio' }), '80'],
  ['a proxy', closed, s3({ proxy: { url: 'http://proxy:3128' } }), '3128'],
  ['an https endpoint', closed, s3({ endpoint: 'https://minio' }), ''],
  ['AWS', closed, s3({}), ''],
  ['a volume', closed, { pvc: { claimName: 'backups' } }, ''],
  ['open egress', { networkPolicy: {} }, minio, ''],
  ['a disabled policy', { networkPolicy: { enabled: false, egress: {} } }, minio, ''],
  ["the manifest's own rules", { networkPolicy: { egress: { objectStorage: [] } } }, minio, ''],
];

for (const [what, spec, destination, port] of rows) {
  test(`${what}: ${port ? `a warning about port ${port}` : 'no warning'}`, () => {
    assert.equal(statusOf(clusterOf(spec, formed), [destination]).ports, port);
  });
}

test('the bucket of a restore counts until the cluster has formed', () => {
  const spec = { ...closed, bootstrap: { restore: { destination: minio, latest: true } } };
  assert.equal(statusOf(clusterOf(spec), []).ports, '9000');
  assert.equal(statusOf(clusterOf(spec, formed), []).ports, '');
});

test('the warning stays while the schedules are unknown, and goes with its schedule', () => {
  const cluster = clusterOf(closed, formed);
  const warned = { ...cluster, status: statusOf(cluster, [minio]).status };
  assert.deepEqual([statusOf(warned).ports, statusOf(warned, []).ports], ['9000', '']);
});
