/**
 * Storage, as one story: a file that is larger than its data, a store that is full, and claims that
 * cannot grow, with a writer outside.
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { Condition, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import { applyManifest, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-storage');
const { namespace, name } = cluster;
const classes = { fixed: 'e2e-fixed', growing: 'e2e-growing' };
const mib = 1_024 ** 2;
const writers: ContinuousWriter[] = [];
const step = story();

after(() => Promise.all(writers.map((writer) => writer.stop())));

step('members have a quota that fits their volumes', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await makeClasses();
  const storageSpec = { storageClassName: classes.fixed, volumeSizeRequest: '40Mi' };
  await cluster.apply({ size: 3, storageSpec });
  await cluster.settled(3);
  assert.deepEqual(await quotas(), [32 * mib, 32 * mib, 32 * mib]);
});

step('a defragmentation of every member costs no write', async (t) => {
  const revision = await cluster.askOne((client) => fill(client, 16));
  await etcdctl('compact', `${revision}`, '--physical');
  const writer = await write();
  await cluster.patch({ maintenance: { defrag: { freeSpaceAbove: '8Mi' } } });
  const { members } = await cluster.statusWith('every member defragmented', (status) =>
    status.members.every(({ defragmentedTime }) => defragmentedTime !== undefined),
  );
  assert.equal(members.length, 3);
  await until('small files', async () => {
    const sizes = await cluster.ask(async (client) => (await client.status()).dbSize);
    return sizes.every((size) => size < 8 * mib);
  });
  t.diagnostic(`longest time without an acknowledged write: ${writer.takeLongestGapMs()} ms`);
  await writer.stop();
  assert.equal(writer.refusals(), '');
  await keeps(writer);
});

step('a store that is full stays full as long as it is only to be reported', async () => {
  await cluster.askOne((client) => assert.rejects(fill(client, 40), /database space exceeded/));
  const { message } = await condition('Available', ({ reason }) => reason === 'AlarmNoSpace');
  assert.match(message, /alarm NOSPACE/);
});

step('a full store is remedied and writes resume', async (t) => {
  const writer = await write();
  await cluster.patch({ maintenance: { nospace: 'Remediate' } });
  const { maintenance } = await cluster.statusWith(
    'a healthy cluster after its remedy',
    ({ phase, maintenance: done }) => phase === 'Healthy' && done?.disarmedTime !== undefined,
  );
  assert.ok((maintenance?.compactedRevision ?? 0) > 0);
  writer.takeLongestGapMs();
  const { acknowledgedCount } = writer.ledger;
  await until('more writes', () => writer.ledger.acknowledgedCount > acknowledgedCount + 50);
  await writer.stop();
  t.diagnostic(`refused while it was full: ${writer.refusals()}`);
  await keeps(writer);
  const events = await kubectl('get', 'events', '-n', namespace, '-o', 'jsonpath={..reason}');
  for (const reason of ['Defragmented', 'Compacted', 'AlarmDisarmed']) {
    assert.ok(events.includes(reason), reason);
  }
});

step('a claim that cannot grow says why, and the cluster goes on', async () => {
  const writer = await write();
  await cluster.patch({ storageSpec: { volumeSizeRequest: '80Mi' } });
  const isRefused = ({ reason }: Condition): boolean => reason === 'VolumeCannotGrow';
  const { message } = await condition('StorageHealthy', isRefused);
  assert.match(message, /data-main-0-0: .*resize/);
  await cluster.patch({ storageSpec: { volumeSizeRequest: '40Mi' } });
  await condition('StorageHealthy', (one) => !isRefused(one));
  await cluster.settled(3);
  await writer.stop();
  assert.equal(writer.refusals(), '');
  await keeps(writer);
});

step('volumes grow with the data, and then members have a larger quota', async (t) => {
  await cluster.delete();
  await kubectl('delete', 'pvc', '-n', namespace, '--all', '--wait');
  const autoGrow = { max: '200Mi', whenUsedAbove: '50%', step: '100%' };
  const storageSpec = { storageClassName: classes.growing, volumeSizeRequest: '40Mi', autoGrow };
  await cluster.apply({ size: 3, storageSpec });
  await cluster.settled(3);
  const writer = await write();
  await cluster.askOne((client) => fill(client, 20));
  await until('larger claims', async () => (await claims()).every((size) => size === '80Mi'));
  await growDisks('80Mi');
  await until('larger quotas', async () => {
    assert.deepEqual(await quotas(), [64 * mib, 64 * mib, 64 * mib]);
    return true;
  });
  await cluster.settled(3);
  t.diagnostic(`longest time without an acknowledged write: ${writer.takeLongestGapMs()} ms`);
  await writer.stop();
  await keeps(writer);
});

function quotas(): Promise<readonly number[]> {
  return cluster.ask(async (client) => (await client.status()).dbSizeQuota);
}

/** Creates two copies of the default storage class, with and without volume expansion. */
async function makeClasses(): Promise<void> {
  type Class = { readonly metadata: { readonly annotations?: Readonly<Record<string, string>> } };
  const { items } = JSON.parse(await kubectl('get', 'sc', '-o', 'json')) as { items: Class[] };
  const key = 'storageclass.kubernetes.io/is-default-class';
  const standard = items.find(({ metadata }) => metadata.annotations?.[key] === 'true');
  assert.ok(standard !== undefined, 'a default storage class');
  const [fixed, growing] = [classes.fixed, classes.growing].map((name) => ({ name }));
  await applyManifest({ ...standard, metadata: fixed, allowVolumeExpansion: false });
  await applyManifest({ ...standard, metadata: growing, allowVolumeExpansion: true });
}

async function claims(): Promise<readonly string[]> {
  const path = 'jsonpath={.items[*].spec.resources.requests.storage}';
  return (await kubectl('get', 'pvc', '-n', namespace, '-o', path)).split(' ');
}

/**
 * Stands in for a driver that expands volumes. Host-path volumes have no real size, so only the
 * reported capacity changes.
 */
async function growDisks(storage: string): Promise<void> {
  const names = await kubectl('get', 'pvc', '-n', namespace, '-o', 'name');
  const patch = JSON.stringify({ status: { capacity: { storage } } });
  for (const one of names.trim().split('\n')) {
    const how = ['--subresource=status', '--type=merge', '-p', patch];
    await kubectl('patch', '-n', namespace, one, ...how);
  }
}

/** Fills the store with old versions of one key, and resolves to the revision. */
async function fill(client: EtcdClient, count: number): Promise<number> {
  let revision = 0;
  for (let at = 0; at < count; at += 1) {
    const answer = await client.put('filler', `${at}`.padEnd(mib, 'x'));
    revision = answer.header?.revision ?? 0;
  }
  return revision;
}

async function write(): Promise<ContinuousWriter> {
  const writer = new ContinuousWriter(cluster);
  writers.push(writer);
  await writer.start();
  return writer;
}

async function keeps({ ledger }: ContinuousWriter): Promise<void> {
  assert.ok(ledger.acknowledgedCount > 0, 'the writer wrote');
  assert.deepEqual(await cluster.ask((client) => ledger.complaints(client)), [[], [], []]);
}

function etcdctl(...words: readonly string[]): Promise<string> {
  return kubectl('exec', '-n', namespace, `${name}-0-0`, '--', 'etcdctl', ...words);
}

async function condition(
  type: Condition['type'],
  isWanted: (one: Condition) => boolean,
): Promise<Condition> {
  const find = ({ conditions }: EtcdClusterStatus): Condition | undefined =>
    conditions.find((one) => one.type === type && isWanted(one));
  const found = find(
    await cluster.statusWith(`another ${type}`, (status) => find(status) !== undefined),
  );
  assert.ok(found !== undefined);
  return found;
}
