/** This version opens, whole, what each release has stored. No release runs here. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { resourceOf, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { etcdTsVersion } from '../../../src/version.ts';
import { serveApi } from '../../support/operator/fake-api-http.ts';
import { FakeApiServer } from '../../support/operator/fake-api-server.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { releases } from '../../support/processes/released.ts';
import { UpCluster, withClient } from '../../support/processes/up-cluster.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { listed, patience } from '../backup/backup-commands.ts';
import { startStream, untilWritten } from '../backup/streamed-writes.ts';
import { contentsOf, type Expected, unpackFixture, upPort } from './fixtures.ts';
import { imageOf, named, OneNode } from './one-node.ts';

const skip =
  process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingPeers('etcdctl');

for (const { version, format } of releases) {
  const check = (name: string, body: (world: DbWorld, expected: Expected) => Promise<void>) =>
    void test(`${version}: ${name}`, { skip }, (t: TestContext) => {
      const world = new DbWorld(t);
      return body(world, unpackFixture(world, version));
    });
  check('the store, log and snapshot file of a killed member open whole', opensData);
  check('`up` resumes its folder', resumesFolder);
  check('the operator takes its resources over, and updates the member', managesResources);
  // 0.1.0 made no backups.
  if (format > 1) check('its backup and changes are restored and continued', restoresBackups);
  if (format >= 4) check('its replica opens whole, and stays a replica', opensReplica);
}

/** Starts a member on the folder `name`, which `etcd-ts COMMAND…` restores first. */
async function opened(world: DbWorld, name: string, ...command: string[]): Promise<MemberProcess> {
  const member = await world.member('etcd-ts', name);
  if (command.length > 0) await world.run('etcd-ts', ...command, ...world.restoreFlags(member));
  await world.start(member);
  return member;
}

async function opensData(world: DbWorld, { saved, last }: Expected): Promise<void> {
  const member = await opened(world, 'member');
  assert.deepEqual(await contentsOf(world, member), last);
  await world.etcdctl(member, 'put', 'after', 'x');
  const copy = await opened(world, 'copy', 'db', 'restore', 'snapshot.db');
  assert.deepEqual(await contentsOf(world, copy), saved);
}

async function opensReplica(world: DbWorld, { replica }: Expected): Promise<void> {
  assert.equal(readFileSync(world.path('replica/member/format'), 'utf8').trim(), '4');
  const member = await opened(world, 'replica');
  assert.deepEqual(await contentsOf(world, member), replica);
  const put = await world.try('etcdctl', `--endpoints=${member.endpoint}`, 'put', 'after', 'x');
  assert.match(put.stderr, /replica/);
}

async function restoresBackups(world: DbWorld, { saved, last }: Expected): Promise<void> {
  const place = world.path('backups');
  const restored = async (name: string) => {
    await world.run('etcd-ts', 'backup', 'verify', place);
    const copy = await opened(world, name, 'backup', 'restore', place, '--bump-revision=0');
    return await contentsOf(world, copy);
  };
  const [backup] = await listed(world, place);
  assert.deepEqual([backup?.revision, backup?.hash], [saved.revision, saved.hash]);
  assert.deepEqual(await restored('copy'), last);

  const member = await opened(world, 'member');
  await using stream = startStream(member.endpoint, place);
  await world.etcdctl(member, 'put', 'after', '1');
  await untilWritten(place, last.revision + 1);
  const to = [`--endpoints=${member.endpoint}`, ...patience];
  await world.run('etcd-ts', 'backup', 'save', '--verify', '--keep=1', ...to, place);
  await world.etcdctl(member, 'put', 'after', '2');
  await untilWritten(place, last.revision + 2);
  assert.equal(await stream.stop(), 0, stream.output);
  assert.deepEqual(
    (await listed(world, place)).map(({ history }) => history),
    [backup?.history],
  );
  assert.deepEqual(await restored('later'), await contentsOf(world, member));
}

async function resumesFolder(world: DbWorld): Promise<void> {
  const up = await UpCluster.start({ size: 3, port: upPort, from: world.path('up') });
  try {
    await withClient(up, (client) => client.put('after', 'x'));
    assert.equal(await withClient(up, (client) => client.get('before')), 'kept');
    const names = up.status().members.map(({ name }) => name);
    assert.deepEqual(names, ['up-0', 'up-1', 'up-2']);
  } finally {
    await up.close();
  }
}

type Stored = KubernetesObject & Pick<V1Secret, 'data'> & { readonly status?: EtcdClusterStatus };

async function managesResources(world: DbWorld): Promise<void> {
  const stored = JSON.parse(readFileSync(world.path('resources.json'), 'utf8')) as Stored[];
  const api = new FakeApiServer();
  for (const object of stored) api.store(resourceOf(object.kind), object);
  const before = stored.find(({ kind }) => kind === 'EtcdCluster');
  await using served = await serveApi(api);
  await using node = new OneNode(api, world, etcdTs);
  await node.startOperator(served.kubeconfig, etcdTsVersion);
  const change = async (generation: number, spec: object) => {
    const patch = { metadata: { generation }, spec };
    await api.mergePatch(resources.etcdCluster, named('main'), patch);
    return await node.runUntil(`generation ${generation} is ready`, (status) => {
      const ready = conditionIn(status, 'Ready');
      return ready?.status === 'True' && ready.observedGeneration === generation;
    });
  };
  await node.runUntil('a read', () => node.etcdctl('get', 'before'));
  await change(2, { updateStrategy: { canaryDuration: '1s' } });
  const status = await change(3, { version: `v${etcdTsVersion}` });
  assert.equal(status.lastGoodTemplate?.image, imageOf(etcdTsVersion));
  assert.equal(await node.etcdctl('get', 'before'), 'before\nkept\n');
  assert.equal(status.clusterID, before?.status?.clusterID);
  assert.equal(status.members[0]?.id, before?.status?.members[0]?.id);
  for (const { kind, metadata, data } of stored) {
    const now = await api.get<Stored>(resourceOf(kind), named(metadata?.name ?? ''));
    const what = `${kind} ${metadata?.name}`;
    assert.equal(now?.metadata?.uid, metadata?.uid, what);
    if (kind === 'Secret') assert.deepEqual(now?.data, { ...now?.data, ...data }, what);
    if (kind?.startsWith('Etcd')) {
      assert.ok(now?.status?.conditions.length, what);
      assert.doesNotMatch(JSON.stringify(now.status), /Invalid/, what);
    }
  }
}
