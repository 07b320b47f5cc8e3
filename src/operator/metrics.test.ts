import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../test/support/operator/operator-fixtures.ts';
import { type Condition, type EtcdClusterStatus } from './api/etcd-cluster.ts';
import { OperatorMetrics } from './metrics.ts';

async function linesOf(metrics: OperatorMetrics, only?: string): Promise<readonly string[]> {
  return (await metrics.text(only))
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));
}

test('gauges are read when they are scraped', async () => {
  const phases = ['Healthy', 'Healthy', 'QuorumLost'];
  const clusters = () =>
    phases.map((phase) => ({ ...clusterOf({}), status: { phase } as EtcdClusterStatus }));
  const source = { queueDepth: () => 4, clusters, isLeading: () => true };
  const metrics = new OperatorMetrics(source);
  const lines = await linesOf(metrics);
  assert.ok(lines.includes('etcd_ts_operator_queue_depth 4'));
  assert.ok(lines.includes('etcd_ts_operator_leading 1'));
  assert.ok(lines.includes('etcd_ts_operator_clusters{phase="Healthy"} 2'));
  phases.pop();
  assert.ok((await linesOf(metrics)).includes('etcd_ts_operator_clusters{phase="QuorumLost"} 0'));
});

test('passes, actions and failovers are counted by outcome', async () => {
  const source = { queueDepth: () => 0, isLeading: () => false };
  const metrics = new OperatorMetrics(source);
  metrics.pass('act', 0.2);
  metrics.action('promote-member', 'too-early');
  metrics.failover('db', 'main', 'ConnectionRefused');
  metrics.failoverEnded(0.04);
  const lines = await linesOf(metrics);
  for (const line of [
    'etcd_ts_operator_passes_total{outcome="act"} 1',
    'etcd_ts_operator_pass_seconds_count 1',
    'etcd_ts_operator_actions_total{kind="promote-member",outcome="too-early"} 1',
    'etcd_ts_operator_failovers_total{namespace="db",name="main",evidence="ConnectionRefused"} 1',
    'etcd_ts_operator_failover_seconds_bucket{le="0.05"} 1',
  ]) {
    assert.ok(lines.includes(line), line);
  }
});

test('a scrape for one cluster has its status and nothing else', async () => {
  const conditions = [{ type: 'Stalled', status: 'True', reason: 'PodRefused' } as Condition];
  const one = clusterOf({}, { status: { conditions } });
  const clusters = () => [one, { ...one, metadata: { ...one.metadata, namespace: 'other' } }];
  const metrics = new OperatorMetrics({
    queueDepth: () => 0,
    isLeading: () => true,
    clusters,
  });
  const line =
    'etcd_ts_operator_cluster_condition{namespace="db",name="main",' +
    'type="Stalled",status="True",reason="PodRefused"} 1';
  assert.deepEqual(await linesOf(metrics, 'db/main'), [line]);
  assert.ok((await linesOf(metrics)).includes(line));
});

test('a client at risk has a series for as long as the status lists it', async () => {
  const clientsAtRisk = [{ reason: 'CertificateExpired', user: 'a"b', address: '::1' } as const];
  const source = { queueDepth: () => 0, isLeading: () => true };
  const clusters = () => [clusterOf({}, { status: { clientsAtRisk } })];
  const metrics = new OperatorMetrics({ ...source, clusters });
  assert.deepEqual(await linesOf(metrics, 'db/main'), [
    'etcd_ts_operator_cluster_client_at_risk{namespace="db",name="main",' +
      'reason="CertificateExpired",user="a\\"b",address="::1"} 1',
  ]);
  clientsAtRisk.pop();
  assert.deepEqual(await linesOf(metrics, 'db/main'), []);
});
