/** One switch monitors a running cluster with TLS and users, and a real Prometheus reads it. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1ConfigMap } from '@kubernetes/client-node';
import type { dashboard } from '../../../src/operator/features/monitoring/dashboard.ts';
import { matching, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { hasProgram } from '../../run/tools.ts';
import { patienceMs } from '../../support/until.ts';
import { api, kubectl, until } from '../kubernetes.ts';
import { installMonitoringKinds, type Prometheus, startPrometheus } from '../prometheus.ts';
import { SecuredCluster } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

type Rules = { groups: { rules: { name: string; query: string; health: string }[] }[] };

/** kube-prometheus-stack's rules for etcd select jobs with "etcd" in their name. */
const cluster = new SecuredCluster('e2e-etcd-monitoring');
const { namespace } = cluster;
/** It has the same name, and an account that does not exist, so it never gets a pod. */
const twin = new TestedCluster('default');
const monitoring = { interval: '3s', labels: { release: 'e2e' } };
const step = story();
const skip = !hasProgram('prometheus') && 'needs prometheus';
let prometheus: Prometheus;
let pods: ReadonlySet<string>;
const cleanUp = new AsyncDisposableStack();

after(() => cleanUp.disposeAsync());

function eventually(what: string, check: () => Promise<void>): Promise<boolean> {
  return until(what, () => check().then(() => true), patienceMs);
}

/** Pending alerts count too: their waiting times are tested with promtool. */
function alertsAre(of: TestedCluster, ...wanted: readonly string[]): Promise<boolean> {
  // These depend on the test machine's nodes, disk and load.
  const others = 'alertname!~"EtcdNotFaultTolerant|EtcdSlowDisk|EtcdFrequentElections"';
  return eventually(`the alerts of ${of.namespace}`, async () => {
    const found = await prometheus.query(`ALERTS{namespace="${of.namespace}",${others}}`);
    assert.deepEqual(new Set(found.map(({ metric }) => metric['alertname'])), new Set(wanted));
  });
}

step(
  "without Prometheus' CRDs the cluster stays ready, and the status says what is missing",
  async () => {
    await cluster.begin();
    pods = await cluster.podUids();
    const template = { destination: { pvc: { claimName: 'backups' } } };
    await cluster.declare('EtcdBackupSchedule', 'rare', {
      schedule: '@yearly',
      suspend: true,
      template,
    });
    await cluster.patch({ monitoring });
    await cluster.says(/PrometheusOperatorMissing/);
    await cluster.says(/ClusterReady/);
  },
);

step('the objects follow the CRDs, and no member restarts', async () => {
  await installMonitoringKinds();
  cleanUp.defer(async () => {
    await kubectl(
      'delete',
      'crd',
      'podmonitors.monitoring.coreos.com',
      'prometheusrules.monitoring.coreos.com',
    );
  });
  await twin.apply({ size: 1, monitoring, podTemplate: { spec: { serviceAccountName: 'none' } } });
  for (const one of [cluster, twin]) await one.says(/"Applied"/);
  assert.deepEqual(await cluster.podUids(), pods);
  await cluster.assertNoRestarts();
});

step(
  'every query of the dashboard returns data',
  async (t) => {
    prometheus = cleanUp.use(await startPrometheus(matching({ release: 'e2e' })));
    const map = await api.get<V1ConfigMap>(resources.configMap, {
      namespace,
      name: 'main-dashboard',
    });
    const { panels } = JSON.parse(Object.values(map?.data ?? {}).join()) as ReturnType<
      typeof dashboard
    >;
    assert.match(panels.map(({ title }) => title).join(), /Certificate.*Backup/);
    // Members without a memory limit report 0, for which the dashboard draws no line.
    const queries = panels.flatMap(({ targets }) =>
      targets.map(({ expr, legendFormat }) =>
        legendFormat === 'limit' ? expr.replace('> 0', '>= 0') : expr,
      ),
    );
    for (const expr of queries) {
      await eventually(expr, async () => {
        const samples = await prometheus.query(expr.replaceAll('$__rate_interval', '1m'));
        assert.ok(samples.some(({ value }) => Number.isFinite(Number(value[1]))));
      });
    }
    t.diagnostic(`${queries.length} queries in ${panels.length} panels`);
  },
  skip,
);

step(
  'every rule runs on metrics that exist, and only the twin has an alert',
  async () => {
    await alertsAre(twin, 'EtcdOperationStalled');
    await alertsAre(cluster);
    const rules = (await prometheus.ask<Rules>('rules')).groups.flatMap((group) => group.rules);
    assert.deepEqual(
      rules.filter(({ health }) => health !== 'ok'),
      [],
    );
    const used = new Set(rules.flatMap(({ query }) => query.match(/\w+(?=\{)/g) ?? []));
    const known = new Set(await prometheus.ask<string[]>('label/__name__/values'));
    // These have a series only for each client at risk, alarm, bad store or warning.
    assert.deepEqual(
      [...used].filter((name) => !known.has(name)),
      [
        'etcd_ts_operator_cluster_client_at_risk',
        'etcd_debugging_server_alarms',
        'etcd_ts_operator_cluster_damaged_store',
        'etcd_ts_member_differs',
        'etcd_ts_operator_cluster_warning',
      ],
    );
  },
  skip,
);

step(
  "the members are one cluster to etcd's own rules, and keep their names for ours",
  async () => {
    const groups = await prometheus.query('count without (instance, pod) (up{container="etcd"})');
    assert.deepEqual(
      groups.map(({ value }) => value[1]),
      ['3'],
    );
    const named = await prometheus.query('etcd_server_has_leader');
    assert.deepEqual(
      new Set(named.map(({ metric }) => metric['member'])),
      new Set(['main-0', 'main-1', 'main-2']),
    );
    // Those rules also page when 5 % of a method's calls fail, as a probe of the operator might.
    const codes = 'Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss';
    const failed = `grpc_server_handled_total{grpc_code=~"${codes}|DeadlineExceeded"}`;
    await eventually('a minute without a failed call', async () => {
      const [sum] = await prometheus.query(`sum(${failed}) - sum(${failed} offset 1m)`);
      assert.equal(sum?.value[1], '0');
    });
  },
  skip,
);

step(
  'a hibernation raises no alert, and one without pods to wake is a lost quorum',
  async () => {
    await cluster.writer.stop();
    await cluster.patch({ hibernate: true });
    await cluster.statusWith('no pods', ({ phase }) => phase === 'Hibernated');
    await eventually('failed scrapes', async () => {
      assert.equal((await prometheus.query('up{container="etcd"} == 0')).length, 3);
    });
    await alertsAre(cluster);
    await kubectl('create', 'quota', 'none', '--hard=pods=0', '-n', namespace);
    await cluster.patch({ hibernate: false });
    await alertsAre(cluster, 'EtcdQuorumLost', 'EtcdOperationStalled');
  },
  skip,
);

step('switching off removes the objects, and so does deleting the cluster', async () => {
  await cluster.patch({ monitoring: null });
  await twin.delete();
  await cluster.statusWith('no monitoring', (status) => status.monitoring === undefined);
  await eventually('no objects', async () => {
    for (const kind of [resources.podMonitor, resources.prometheusRule, resources.configMap])
      assert.equal(
        (await api.list(kind, '', matching({ release: 'e2e' }))).items.length,
        0,
        kind.kind,
      );
  });
});
