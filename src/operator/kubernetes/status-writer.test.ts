import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import { reconcile } from '../reconcile.ts';
import {
  isWorthWriting,
  STATS_INTERVAL_MS,
  type StatusClient,
  writeStatus,
} from './status-writer.ts';

const cluster = clusterOf({});
const observed = observedOf(cluster, { 'main-0': {}, 'main-1': {}, 'main-2': {} });
const { status } = reconcile(inputOf(cluster, observed));

function withRevision(from: EtcdClusterStatus, revision: number): EtcdClusterStatus {
  return { ...from, members: from.members.map((member) => ({ ...member, revision })) };
}

test('the first status is written, an equal one is not', () => {
  assert.equal(isWorthWriting(undefined, status, 0), true);
  assert.equal(isWorthWriting(status, structuredClone(status), Infinity), false);
});

test('undefined fields do not count as a difference', () => {
  const stored = JSON.parse(JSON.stringify(status)) as EtcdClusterStatus;
  assert.equal(isWorthWriting(stored, status, Infinity), false);
});

test('changed figures are written later, other changes at once', () => {
  const busier = withRevision(status, 51);
  assert.equal(isWorthWriting(status, busier, STATS_INTERVAL_MS - 1), false);
  assert.equal(isWorthWriting(status, busier, STATS_INTERVAL_MS), true);
  assert.equal(isWorthWriting(status, { ...busier, phase: 'Degraded' }, 0), true);
});

test('log indexes alone are never written', () => {
  const members = status.members.map((one) => ({ ...one, raftIndex: 101, raftAppliedIndex: 101 }));
  assert.equal(isWorthWriting(status, { ...status, members }, Infinity), false);
});

test('sizes are written only when they change by a page', () => {
  const sized = (dbSize: number) => ({
    ...status,
    members: status.members.map((one) => ({ ...one, dbSize, dbSizeInUse: dbSize })),
  });
  assert.equal(isWorthWriting(sized(32_768), sized(32_908), Infinity), false);
  assert.equal(isWorthWriting(sized(32_768), sized(36_864), Infinity), true);
});

test('a status patch names its resource version and clears removed fields', async () => {
  const calls: unknown[] = [];
  const client = {
    mergePatch: async (...args: unknown[]) => {
      calls.push(args.slice(1));
      return {};
    },
  };
  const stored = JSON.parse(JSON.stringify(status)) as EtcdClusterStatus;
  const { client: url, members } = status.endpoints;
  const endpoints = { client: url, members, secret: 'main-client-tls' };
  const restoring = { replaces: 'a1', source: { name: 'one' } };
  const known = {
    metadata: { resourceVersion: '17' },
    status: { ...stored, endpoints, restoring, failover: {} },
  };
  await writeStatus(client as StatusClient, cluster, known, { ...status, failover: undefined });
  const [[name, patch, subresource]] = calls as [[object, Record<string, never>, string]];
  assert.deepEqual(name, { namespace: 'db', name: 'main' });
  assert.deepEqual(patch['metadata'], { uid: 'uid-main', resourceVersion: '17' });
  assert.deepEqual(patch['status'], {
    ...stored,
    failover: null,
    restoring: null,
    endpoints: { client: url, members, secret: null },
  });
  assert.equal(subresource, 'status');
});

test('a cluster that has gone needs no status', async () => {
  for (const code of [404, 409]) {
    const client = { mergePatch: () => Promise.reject(new KubernetesError(code, '', 'no')) };
    assert.equal(await writeStatus(client, cluster, {}, status), undefined);
  }
});
