import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import {
  clusterOf,
  inputOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { repositoryRoot } from '../../../../test/support/processes/peers.ts';
import type { EtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { alertNames } from '../../api/cluster/monitoring.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { toMs } from '../../api/schema.ts';
import type { Observed } from '../../core/observed.ts';
import { networkPolicy } from '../network/network-policy.ts';
import { alertRules } from './alerts.ts';
import { dashboard } from './dashboard.ts';
import { deadlinesOf } from './deadlines.ts';
import { monitoringObjects } from './objects.ts';

function rendered(namespace: string, monitoring: object = {}) {
  const plain = clusterOf({ monitoring });
  const cluster = { ...plain, metadata: { ...plain.metadata, namespace } };
  assert.ok(cluster.spec.monitoring);
  const rules = alertRules(cluster, cluster.spec.monitoring).groups.flatMap((group) => group.rules);
  const map = monitoringObjects(cluster, 'system').at(-1)?.wanted as { data: object };
  return {
    rules,
    file: Object.keys(map.data).join(),
    ...dashboard(cluster, cluster.spec.monitoring),
  };
}

test('clusters of one name in two namespaces share no series and no dashboard', () => {
  const [one, other] = [rendered('a'), rendered('b')];
  for (const key of ['file', 'uid', 'title'] as const) assert.notEqual(one[key], other[key]);
  for (const { expr } of [...one.rules, ...one.panels.flatMap(({ targets }) => targets)]) {
    assert.doesNotMatch(
      expr,
      /\b(up|(etcd|grpc_server|process|nodejs)_\w+)\b(?!\{namespace="a",(job="a\/main-members"|name="main"))/,
    );
  }
});

test("the operator's series get the cluster's namespace also without honorLabels", () => {
  const monitor = monitoringObjects(clusterOf({ monitoring: {} }), 'system')[1]?.wanted;
  const relabelings = [{ targetLabel: 'namespace', replacement: 'db' }];
  assert.partialDeepStrictEqual(monitor, { spec: { podMetricsEndpoints: [{ relabelings }] } });
});

test("where etcd's own rules select the jobs, one pod that is down is no lost quorum", () => {
  const plain = clusterOf({ monitoring: {} });
  const relabelingsOf = (names: object) =>
    monitoringObjects({ ...plain, metadata: { ...plain.metadata, ...names } }, 'system')
      .slice(0, 2)
      .map(({ wanted }) => wanted as { spec: { podMetricsEndpoints: [{ relabelings: object }] } })
      .map(({ spec }) => JSON.stringify(spec.podMetricsEndpoints[0].relabelings));
  for (const names of [{ name: 'my-etcd' }, { namespace: 'etcd' }]) {
    const [members = '', operator = ''] = relabelingsOf(names);
    assert.doesNotMatch(members, /targetLabel/);
    assert.match(operator, /pod_ready/);
  }
  assert.match(relabelingsOf({}).join(), /"targetLabel":"member"/);
});

/** The PrometheusRule and the dashboard's ConfigMap of a cluster with these further fields. */
function objectsWith(spec: object, status?: object) {
  const plain = clusterOf({ monitoring: {} }, { status: {} });
  const cluster = {
    ...plain,
    spec: { ...plain.spec, ...spec },
    status: { ...plain.status, ...status } as EtcdClusterStatus,
  };
  return monitoringObjects(cluster, 'system')
    .slice(2)
    .map(({ wanted }) => JSON.stringify(wanted));
}

test('a cluster that never was a replica keeps its alerts and dashboard byte for byte', () => {
  // Renew these only with a change that is meant for every cluster.
  const digests = ['6277e94e0b94e921', '1d2a30de39034f03'];
  const digestOf = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 16);
  for (const fields of [{}, { replica: undefined }])
    assert.deepEqual(objectsWith(fields, fields).map(digestOf), digests);
});

test('a replica has its alerts and tiles, also once only its status tells of it', () => {
  for (const objects of [
    objectsWith({ replica: { source: { endpoints: ['source:2379'] } } }),
    objectsWith({}, { replica: {} }),
  ])
    for (const text of objects) assert.match(text, /etcd_ts_replica_lag_seconds/);
});

test("no panel of a replica's dashboard covers another", () => {
  const plain = clusterOf({ monitoring: {} });
  const spec = { ...plain.spec, replica: { source: { endpoints: ['source:2379'] } } };
  const { panels } = dashboard({ ...plain, spec }, spec.monitoring ?? assert.fail());
  const cells = panels.flatMap(({ gridPos: { x, y, w, h } }) =>
    Array.from({ length: w * h }, (_, at) => `${x + (at % w)},${y + Math.floor(at / w)}`),
  );
  assert.equal(new Set(cells).size, cells.length);
});

const read = (path: string) => readFileSync(join(repositoryRoot, path), 'utf8');

test('every alert has a section of the manual with a command', () => {
  const ofChart = read('charts/etcd-operator/templates/alerts.yaml').match(/(?<=- alert: )\w+/g);
  const sections = read('docs/monitoring.md').split('\n### ');
  const found = sections.slice(1).filter((text) => /^ {4}kubectl /m.test(text));
  assert.deepEqual(
    found.map((text) => text.split('\n')[0]),
    [...alertNames, ...(ofChart ?? [])],
  );
});

test('alerts link to the repository that publishes the image', () => {
  const repository = /ghcr\.io\/(\S+)/.exec(read('charts/etcd-operator/values.yaml'))?.[1];
  assert.equal(
    rendered('a').rules[0]?.annotations.runbook_url,
    `https://github.com/${repository}/blob/main/docs/monitoring.md#etcdquorumlost`,
  );
});

test('an alert can be left out, and wrong settings are refused by name', () => {
  const { rules } = rendered('a', { disabledAlerts: alertNames.slice(1) });
  assert.deepEqual(
    rules.map(({ alert }) => alert),
    ['EtcdQuorumLost'],
  );
  const wrong = { disabledAlerts: ['EtcdSlowDisc'], interval: '5m', runbookUrl: 'https://a/{{.}}' };
  for (const [field, value] of Object.entries(wrong))
    assert.throws(() => rendered('a', { [field]: value }), new RegExp(`monitoring.${field}`));
});

test('the NetworkPolicy admits Prometheus, unless it names its own sources', () => {
  const admits = (spec: object) =>
    JSON.stringify(networkPolicy(clusterOf(spec), 'system')).includes('prometheus');
  assert.ok(admits({ monitoring: {}, networkPolicy: {} }));
  assert.ok(!admits({ monitoring: { enabled: false }, networkPolicy: {} }));
  assert.ok(!admits({ monitoring: {}, networkPolicy: { metrics: [] } }));
});

test('outside Kubernetes the field is only a warning', () => {
  const { status } = run(clusterOf({ size: 1, monitoring: {} }, formed), { 'main-0': {} });
  assert.match(status.warnings.join(), /spec.monitoring has no effect/);
  assert.deepEqual([status.phase, status.monitoring], ['Healthy', undefined]);
});

function deadlines(spec: object, more: Partial<Observed>, status: object = {}) {
  const cluster = clusterOf({ monitoring: {}, ...spec });
  return deadlinesOf(
    inputOf(cluster, { ...observedOf(cluster, {}), ...more }),
    status as EtcdClusterStatus,
  );
}

test('a backup is due only with a schedule, also if none ever succeeded', () => {
  const schedule = { metadata: { createdAt: '2026-01-01T00:00:00Z' } } as EtcdBackupSchedule;
  const saved = { backup: { lastSuccessful: { time: '2026-02-01T00:00:00Z' } } };
  const due = (schedules: EtcdBackupSchedule[], status: object) =>
    deadlines({}, { backups: { backups: [], schedules } }, status).backupDueTime;
  assert.equal(due([], saved), undefined);
  assert.equal(due([schedule], {}), '2026-01-02T02:00:00Z');
  assert.equal(due([schedule], saved), '2026-02-02T02:00:00Z');
});

test('the shortest certificate is overdue halfway between its renewal and its end', () => {
  const tls = { client: {}, peer: { auto: { duration: '30d', renewBefore: '2d' } } };
  const world = new CertificateWorld(clusterOf({ tls }));
  for (let passes = 0; passes < 3; passes += 1) world.pass();
  const { certificate } = deadlines(
    { tls },
    { tls: { secrets: [...world.secrets.values()], managed: [] } },
  );
  assert.equal(certificate?.secret, 'main-peer-tls');
  assert.equal(Date.parse(certificate.overdueTime), startMs + toMs('29d'));
});
