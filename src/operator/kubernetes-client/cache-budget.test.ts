import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { declared, Tenants } from '../../../test/support/operator/tenants.ts';
import { backupLabel, labelKeys } from '../resources/labels.ts';
import { CacheBudget } from './cache-budget.ts';
import { ObjectCache } from './object-cache.ts';
import { type Resource, resources } from './resources.ts';

const budgetBytes = 1_000_000;

function ballast({ apiVersion, kind }: Resource, name: string, bytes: number, namespace = 'db') {
  const labels = { [labelKeys.cluster]: 'none', [backupLabel]: 'none' };
  const annotations = { a: 'x'.repeat(bytes) };
  return { apiVersion, kind, metadata: { namespace, name, labels, annotations } };
}

const cachedKinds = [
  'etcdCluster',
  'etcdUser',
  'etcdRole',
  'etcdBackup',
  'etcdBackupSchedule',
  'job',
  'cronJob',
  'statefulSet',
  'pod',
  'volumeClaim',
  'service',
  'disruptionBudget',
  'networkPolicy',
] as const;

for (const resource of cachedKinds.map((kind) => resources[kind])) {
  test(`too many ${resource.plural} stop only their namespace, until they shrink`, async () => {
    const large = (bytes: number) => ['a', 'b', 'c'].map((name) => ballast(resource, name, bytes));
    for (const isListed of [true, false]) {
      const objects = [
        declared('EtcdCluster', { size: 1 }),
        declared('EtcdUser', { clusterRef: 'main' }),
      ];
      await using tenants = new Tenants(
        [...objects, ...(isListed ? large(200_000) : [])],
        budgetBytes,
      );
      const { server } = tenants;
      if (!isListed) await tenants.pass(5);
      server.writes.length = 0;
      if (!isListed) for (const object of large(200_000)) tenants.store(object);
      await tenants.pass(5);
      assert.deepEqual(
        server.writes.filter((write) => !/^status Etcd[CB]| Event /.test(write)),
        [],
      );
      if (resource !== resources.etcdCluster)
        assert.match(
          tenants.statusOf('EtcdCluster'),
          new RegExp(`NamespaceTooLarge.*the ${resource.plural} of`),
        );
      else if (!isListed)
        assert.ok(server.notes.some(({ reason }) => reason === 'NamespaceTooLarge'));
      assert.ok(await tenants.servesNeighbour());

      await tenants.pass(60);
      for (const object of large(1)) tenants.store(object);
      await tenants.pass(3);
      assert.ok(tenants.controller.clusters.some(({ metadata }) => metadata.name === 'main'));
      assert.doesNotMatch(tenants.statusOf('EtcdCluster'), /NamespaceTooLarge/);
    }
  });
}

function pod(namespace: string, bytes: number, version = 1): KubernetesObject {
  const { metadata } = ballast(resources.pod, 'p', bytes, namespace);
  return { metadata: { ...metadata, uid: namespace, resourceVersion: `${version}` } };
}

test('the largest namespace is evicted, and its objects never pass for deleted', () => {
  const cache = new ObjectCache(({ after }) => assert.ok(after), new CacheBudget(budgetBytes));
  cache.put(pod('large', 450_000));
  assert.ok(cache.get('large', 'p'));
  cache.put(pod('small', 150_000));
  assert.deepEqual([...cache.values()], [pod('small', 150_000)]);
  assert.throws(() => cache.get('large', 'p'), /do not fit/);
  assert.throws(() => cache.ofCluster('large/none'), /do not fit/);
});

test('a list that may lack one of our writes does not bring a namespace back', () => {
  const cache = new ObjectCache(() => {});
  cache.evict('db');
  const since = cache.moment;
  cache.put(pod('db', 1, 2));
  cache.replaceAll([], '1', since);
  assert.ok(cache.isEvicted('db'));
  cache.replaceAll([pod('db', 1, 2)], '2');
  assert.ok(cache.get('db', 'p'));
});

test('an object that is replaced or deleted no longer counts', () => {
  const cache = new ObjectCache(() => {}, new CacheBudget(budgetBytes));
  for (let version = 1; version < 20; version += 1) {
    cache.put(pod('db', 400_000, version));
    if (version % 3 === 0) cache.remove('db', 'p', 'db', `${version}`);
    if (version % 5 === 0) cache.replaceAll([], `${version}`);
  }
  assert.ok(cache.get('db', 'p'));
});
