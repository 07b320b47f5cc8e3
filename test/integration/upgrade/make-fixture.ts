/**
 * Packs what a release stores, by running that release from the history:
 *
 *   npx node test/integration/upgrade/make-fixture.ts 0.8.0
 *
 * It needs etcdctl and the lab's kube-apiserver. Run it once, right after the release: the release
 * runs on this checkout's packages, which later commits may remove.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KubeConfig } from '@kubernetes/client-node';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { KubernetesClient } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { resourceOf, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { releasedProgram, releasedTree, releases } from '../../support/processes/released.ts';
import { runProgram } from '../../support/processes/run-program.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { UpCluster, withClient } from '../../support/processes/up-cluster.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed } from '../backup/backup-commands.ts';
import { untilWritten } from '../backup/streamed-writes.ts';
import { archiveOf, contentsOf, type Expected, upPort } from './fixtures.ts';
import { named, OneNode } from './one-node.ts';

const { version, format } =
  releases.find((one) => one.version === process.argv[2]) ?? assert.fail('name a release');
const program = releasedProgram(version);
/** 0.1.0 has no TLS, users or backups. */
const isFirst = format === 1;

test(`the fixture of ${version} is made`, async (t) => {
  const world = new DbWorld(t);
  writeFileSync(world.path('expected.json'), JSON.stringify(await storeData(world)));
  await storeUp(world);
  await storeResources(world);
  const parts = ['expected.json', 'member', 'snapshot.db', 'up', 'resources.json', 'pods'];
  if (!isFirst) parts.push('backups');
  if (format >= 4) parts.push('replica');
  const left = ['log', '*.log'].map((pattern) => `--exclude=${pattern}`);
  const anonymous = ['--owner=0', '--group=0', '--numeric-owner'];
  const pack = ['-cSf', archiveOf(version), '-I', 'gzip -9n', '-C', world.folder];
  execFileSync('tar', [...pack, ...left, ...anonymous, ...parts]);
});

async function storeData(world: DbWorld): Promise<Expected> {
  // The log is cut behind a snapshot, so that older writes are in the store alone.
  const flags = ['--snapshot-count=100', '--snapshot-catchup-entries=10'];
  const member = await world.member(`etcd-ts-${version}`, 'member', { flags });
  await world.start(member);
  const ctl = (...args: readonly string[]) => world.etcdctl(member, ...args);
  const client = new EtcdClient(member.endpoint);
  const write = async (from: number, to: number): Promise<void> => {
    // Some keys are written twice, and some values need pages of their own.
    for (let at = from; at < to; at += 1)
      await client.put(`key/${at % 200}`, `value ${at} `.repeat(at % 50 === 0 ? 1_000 : 5));
    await ctl('del', `key/${to % 200}`);
  };
  await write(0, 300);
  const [, lease = ''] = (await ctl('lease', 'grant', '2000000000')).split(' ');
  await ctl('put', 'leased', 'x', `--lease=${lease}`);
  await ctl('compaction', '--physical', '150');
  if (!isFirst) {
    await ctl('role', 'add', 'reader');
    await ctl('user', 'add', 'ann:word');
    await ctl('user', 'grant-role', 'ann', 'reader');
  }
  await ctl('snapshot', 'save', 'snapshot.db');
  const saved = await contentsOf(world, member);
  const [to, place] = [`--endpoints=${member.endpoint}`, world.path('backups')];
  const args = ['backup', 'stream', to, '--max-lag=1s', place];
  await using stream = isFirst ? undefined : new RunningCommand(program, args);
  if (stream)
    await until('a backup', async () => (await listed(world, place)).some((one) => one.isWhole));
  await write(300, 330);
  client.close();
  const last = await contentsOf(world, member);
  if (stream) await untilWritten(place, last.revision);
  await stream?.stop();
  const replica = format >= 4 && { replica: await storeReplica(world, to) };
  await member.kill('SIGKILL');
  return { saved, last, ...replica };
}

async function storeReplica(world: DbWorld, source: string) {
  const member = await world.member(`etcd-ts-${version}`, 'replica');
  const { dataDir } = member.config;
  const own = [`--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${member.peerUrl}`];
  await runProgram(program, ['replica', 'seed', source, '--name=m', ...own]);
  await world.start(member);
  const contents = await contentsOf(world, member);
  await member.kill('SIGKILL');
  return contents;
}

async function storeUp(world: DbWorld): Promise<void> {
  const up = await UpCluster.start({ size: 3, release: version, port: upPort });
  try {
    await withClient(up, (client) => client.put('before', 'kept'));
    await up.stop();
    cpSync(join(up.folder, 'data'), world.path('up'), { recursive: true, verbatimSymlinks: true });
  } finally {
    await up.close();
  }
}

/** A real API server stores them, with the defaults of the release's own CRDs. */
async function storeResources(world: DbWorld): Promise<void> {
  const plugins = 'ServiceAccount,StorageObjectInUseProtection';
  await using server = await startLoneApiServer([`--disable-admission-plugins=${plugins}`]);
  server.shell(`kubectl create namespace db
    kubectl create -f '${releasedTree(version)}/crds'
    kubectl wait --for=condition=Established crd --all --timeout=3m`);
  const config = new KubeConfig();
  const cluster = { name: 'a', server: server.url, caFile: server.caFile, skipTLSVerify: false };
  config.loadFromClusterAndUser(cluster, { name: 'a', token: server.token });
  const times = { callMs: 120_000, watchSilenceMs: 120_000, watchMs: 120_000 };
  const api = new KubernetesClient(config, times, 'kubectl');
  for (const manifest of manifests()) await api.create(resourceOf(manifest.kind), manifest);
  await using node = new OneNode(api, world, program);
  await node.startOperator(config.exportConfig(), version);
  await node.runUntil('a write', () => node.etcdctl('put', 'before', 'kept'));
  await node.runUntil('a cluster at rest', ({ phase, conditions }) => {
    const progressing = conditions.find(({ type }) => type === 'Progressing');
    return phase === 'Healthy' && progressing?.status === 'False';
  });
  const kinds = Object.values(resources).filter(
    ({ isNamespaced, kind }) => isNamespaced && !['Pod', 'Event', 'Lease'].includes(kind),
  );
  const objects = [];
  for (const resource of kinds) {
    const { kind } = resource;
    // The CRDs of later releases and of other projects are not installed.
    const { items } = await api.list(resource, 'db', '').catch(() => ({ items: [] }));
    objects.push(...items.map((item) => ({ ...item, kind })));
  }
  writeFileSync(world.path('resources.json'), JSON.stringify(objects));
}

function manifests() {
  const own = (kind: string, name: string, spec: object) => ({
    apiVersion,
    kind,
    metadata: named(name),
    spec: kind === 'EtcdCluster' ? { size: 1, ...spec } : { clusterRef: 'main', ...spec },
  });
  if (isFirst) return [own('EtcdCluster', 'main', {})];
  // The member must start with these certificates for years to come.
  const port = { auto: { duration: '80000h' } };
  const destination = { pvc: { claimName: 'backups' } };
  const login = { apiVersion: 'v1', kind: 'Secret', metadata: named('ann-login') };
  return [
    { ...login, stringData: { password: 'word' } },
    own('EtcdCluster', 'main', {
      tls: { peer: port, client: port },
      auth: { enabled: true },
    }),
    own('EtcdRole', 'writer', { permissions: [{ prefix: 'b', access: 'ReadWrite' }] }),
    own('EtcdUser', 'ann', { roles: ['writer'], passwordSecretRef: { name: 'ann-login' } }),
    own('EtcdBackup', 'first', { destination }),
    own('EtcdBackupSchedule', 'nightly', { schedule: '0 3 * * *', template: { destination } }),
  ];
}
