import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { startMs } from '../../test/support/operator/operator-fixtures.ts';
import { destination, healthy, refuse, world } from '../../test/support/operator/plugin-world.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import type { StoredObject } from './cluster.ts';

const example = readFileSync(join(import.meta.dirname, '../../examples/production.yaml'), 'utf8');
const objects = [...parseAllDocuments(example)].map((one) => one.toJS() as Required<StoredObject>);
const specOf = (kind: string) => objects.find((one) => one.kind === kind)?.spec;

const holding = (...types: readonly string[]) =>
  types.map((type) => ({ type, status: 'True', reason: 'Fine', message: '' }));
const saved = {
  name: 'good',
  time: new Date(startMs - 7_200_000).toISOString(),
  revision: 7,
  location: '',
};
const conditions = holding('FaultTolerant', 'StorageHealthy', 'MonitoringReady', 'BackupReady');
const running = { conditions, backup: { lastSuccessful: saved, lastVerified: saved } };

function production(cluster: object = {}, schedule: object = {}, status: object = {}) {
  const found = world({ ...specOf('EtcdCluster'), ...cluster }, { ...running, ...status });
  found.put('etcdBackupSchedule', 'main', {
    spec: { ...specOf('EtcdBackupSchedule'), ...schedule },
    status: { conditions: holding('Streaming') },
  });
  return found;
}

async function lacking(...changes: Parameters<typeof production>): Promise<string> {
  const output = await production(...changes).plugin('status --check');
  const [, section = ''] = /for production\n((?: .*\n?)*)/.exec(output) ?? [];
  assert.equal(output[0], section === '' ? '0' : '1', output);
  return section.replace(/^ +(.*?) {2}.*\n?/gm, '$1;');
}

test('status --check names what a cluster lacks of the checklist, and exits with 1', async () => {
  const bare = { deletionProtection: false, version: undefined, bootstrap: undefined };
  const unverified = { backup: { lastSuccessful: saved } };
  for (const [cluster, schedule, status, expected] of [
    [{}, {}, {}, ''],
    [{ size: 1, storageSpec: { medium: 'Memory' } }, {}, {}, 'three members;disks;'],
    [{ podTemplate: {} }, {}, {}, 'requests;a memory limit;'],
    [{ tls: { client: {} } }, {}, {}, 'TLS between members;client certificates;'],
    [{ auth: { enabled: false }, monitoring: { enabled: false } }, {}, {}, 'users;monitoring;'],
    [{ maintenance: {} }, { suspend: true }, {}, 'compaction;continuous backups;'],
    [{ maintenance: {}, etcdOptions: ['--auto-compaction-retention=8'] }, {}, {}, ''],
    [{}, { template: { destination } }, {}, 'encrypted backups;backups outside Kubernetes;'],
    [bare, {}, {}, 'protection from deletion;a fixed version;a way to rebuild the site;'],
    [{}, {}, unverified, 'a verified backup;'],
    [
      {},
      {},
      { conditions: [] },
      'a good backup;spread members;healthy storage;monitors and alerts;',
    ],
  ] as const)
    assert.equal(await lacking(cluster, schedule, status), expected);
});

test('without --check a lack is no failure, and with it a stream that is behind is one', async () => {
  const { plugin, put } = production();
  put('etcdBackupSchedule', 'main', { spec: specOf('EtcdBackupSchedule') });
  assert.match(await plugin('status'), /^0 .*a stream that keeps up/s);
  assert.match(await plugin('status --check'), /^1 .*main lacks a stream that keeps up\.$/s);
});

test('schedules that cannot be read do not pass the check', async () => {
  const { plugin, api } = production();
  const list = api.list.bind(api);
  api.list = (resource, ...rest) =>
    resource === resources.etcdBackupSchedule
      ? Promise.resolve().then(refuse(403))
      : list(resource, ...rest);
  assert.match(await plugin('status --check'), /^1 .*lacks the permission to read/s);
});

test('status -A lists the clusters of all namespaces with their release and last backup', async () => {
  const withImage = (image: string) => ({
    lastGoodTemplate: { ...healthy.lastGoodTemplate, image },
  });
  const { plugin, put } = production({}, {}, withImage('registry:5000/etcd-ts:v0.9.0'));
  const status = { ...healthy, ...withImage(`registry:5000/etcd-ts@sha256:${'ab'.repeat(32)}`) };
  put('etcdCluster', 'other', { spec: {}, status }, { namespace: 'team' });
  const lines = (await plugin('status -A')).split('\n').map((line) => line.replace(/ +/g, ' '));
  assert.deepEqual(lines, [
    '0 NAMESPACE NAME RELEASE PHASE READY LAST BACKUP',
    `db main v0.9.0 ${healthy.phase} 3/3 2 hours ago`,
    `team other abababababab ${healthy.phase} 3/3 none`,
  ]);
  assert.match(await plugin('status -A --check'), /^1 .*give only one of/);
});
