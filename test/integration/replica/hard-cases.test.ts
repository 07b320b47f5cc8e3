/** What a source can do that a mirror would get wrong. The sources are Go etcd. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { utf8Bytes as b } from '../../../src/base/bytes.ts';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { WatchResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import {
  appLogin,
  assertEqualSites,
  caughtUp,
  outputOf,
  type ReplicaOptions,
  replicaCommand,
  replicaStatus,
  runReplica,
  type Site,
  type Sites,
  type SourceOptions,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl', 'etcdutl');
const { KV, Lease } = methods;

/** The source has the key `a` at revision 2. */
async function seeded(t: TestContext, options: SourceOptions = {}, own: ReplicaOptions = {}) {
  const source = await startSource(t, { kind: 'etcd', ...options });
  await source.client().put('a', 'seeded');
  return { source, replica: await startReplica(t, source, own) };
}

/** Writes 1,000 keys with each transaction. */
async function fill(site: Site, count: number, putOf: (at: number) => object): Promise<void> {
  for (let from = 0; from < count; from += 1_000) {
    const success = Array.from({ length: 1_000 }, (_, i) => ({ requestPut: putOf(from + i) }));
    await site.client().ask(KV.Txn, { success });
  }
}

async function assertStopped(t: TestContext, sites: Sites, reason: string): Promise<void> {
  const follower = startFollower(t, sites);
  assert.equal(await follower.ended(), 1, follower.output);
  assert.match(follower.output, /It keeps its data.*"etcd-ts replica seed"/);
  assert.equal((await replicaStatus(sites)).stopReason, reason);
  assert.equal(await sites.replica.client().get('a', true), 'seeded');
  assert.match((await runReplica(sites, 'promote')).stderr, /the replica has stopped/);
}

/** Resolves with the first response after the watch's creation. */
async function watchFrom(site: Site, key: string, startRevision: number) {
  const stream = site.client().watch();
  stream.on('error', () => {}).write({ createRequest: { key: b(key), startRevision } });
  const responses = stream.iterator({ destroyOnReturn: false }) as AsyncIterator<WatchResponse>;
  await responses.next();
  return { next: responses.next().then(({ value }) => value as WatchResponse) };
}

test('100,000 deletions are replayed as a range or a lease, and other shapes whole', {
  skip,
}, async (t) => {
  const flags = ['--max-txn-ops=1000', '--max-request-bytes=10000000'];
  const sites = await seeded(t, { flags });
  const { source, replica } = sites;
  startFollower(t, sites);
  const client = source.client();
  const name = (prefix: string, at: number) => b(`${prefix}/${String(at).padStart(6, '0')}`);
  const prefix = (text: string) => ({ key: b(`${text}/`), rangeEnd: b(`${text}0`) });
  await client.ask(Lease.LeaseGrant, { ID: 5n, TTL: 3_600 });
  await fill(source, 100_000, (at) => ({ key: name('range', at) }));
  await fill(source, 6_000, (at) => ({ key: name('mixed', at), lease: at % 2 === 0 ? 5n : 0n }));
  await caughtUp(sites);
  const logBytes = async (): Promise<number> => {
    const metrics = await replica.metrics();
    return Number(/^etcd_disk_wal_write_bytes_total (\S+)/m.exec(metrics)?.[1]);
  };
  const before = await logBytes();
  await client.ask(KV.DeleteRange, prefix('range'));
  await client.ask(Lease.LeaseRevoke, { ID: 5n });
  await caughtUp(sites);
  assert.ok((await logBytes()) - before < 40_000, 'no key is listed in the log');
  const marker = { requestPut: { key: b('marker') } };
  await client.ask(KV.Txn, { success: [{ requestDeleteRange: prefix('mixed') }, marker] });
  // It exceeds the replica's own --max-request-bytes.
  await client.put('large', 'x'.repeat(9_000_000));
  await assertEqualSites(sites);
});

test('a revision of more than 48 MiB stops the replica', { skip }, async (t) => {
  const sites = await seeded(t, { without: { link: '100 MB would take most of a minute' } });
  const keys = Array.from({ length: 37 }, (_, i) => `big${i}`);
  for (const key of keys) await sites.source.client().put(key, 'x'.repeat(1_400_000));
  const success = keys.map((key) => ({ requestPut: { key: b(key), ignoreValue: true } }));
  await sites.source.client().ask(KV.Txn, { success });
  await assertStopped(t, sites, 'TooLarge');
});

test('a key that one revision changes twice is replayed in order', { skip }, async (t) => {
  const sites = await seeded(t);
  const put = { requestPut: { key: b('z'), value: b('v') } };
  const openEnded = { requestDeleteRange: { key: b('y'), rangeEnd: Uint8Array.of(0) } };
  for (const success of [[put, openEnded], [put], [openEnded, put]])
    await sites.source.client().ask(KV.Txn, { success });
  startFollower(t, sites);
  await assertEqualSites(sites);
});

test('a compaction past the replica stops it, and one up to its revision does not', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const client = sites.source.client();
  await client.ask(KV.Compact, { revision: 2, physical: true });
  await client.put('b', '1');
  {
    await using _ = startFollower(t, sites);
    await assertEqualSites(sites);
  }
  for (const value of ['2', '3']) await client.put('b', value);
  await client.ask(KV.Compact, { revision: 5, physical: true });
  await assertStopped(t, sites, 'Gap');
});

test('a source that was restored under the same ids stops the replica', { skip }, async (t) => {
  const sites = await seeded(t);
  const { source } = sites;
  const member = source.cluster.member(0);
  const file = join(source.cluster.folder, 'snapshot');
  await source.etcdctl('snapshot', 'save', file);
  await source.client().put('b', 'lost');
  {
    await using _ = startFollower(t, sites);
    await caughtUp(sites);
  }
  await member.stop();
  const { dataDir } = member.config;
  rmSync(dataDir, { recursive: true });
  const ids = [`--name=${member.name}`, `--initial-cluster=${source.cluster.initialCluster()}`];
  const place = [`--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${member.peerUrl}`];
  outputOf(await source.cluster.run('etcdutl', ['snapshot', 'restore', file, ...ids, ...place]));
  await source.cluster.restart(member);
  for (const value of ['other', 'later'])
    await until('a put', () => source.client().put('b', value));
  await assertStopped(t, sites, 'OtherHistory');
});

test('a source that started empty under the same ids fails status and promote, and costs no lease', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  await source.client().ask(Lease.LeaseGrant, { ID: 5n, TTL: 3_600 });
  await source.client().put('a', 'seeded');
  const sites = { source, replica: await startReplica(t, source) };
  const leases = await source.leases();
  const member = source.cluster.member(0);
  await member.stop();
  rmSync(member.config.dataDir, { recursive: true });
  await source.cluster.restart(member);
  await until('a read', () => source.client().range({ key: b('a') }));
  assert.match((await replicaStatus(sites)).problems.join(), /behind the replica's 2/);
  assert.match((await runReplica(sites, 'promote')).stderr, /behind the replica's 2/);
  assert.deepEqual(await sites.replica.leases(), leases);
});

test('a seed names the role that its user lacks, and the side that refuses a login', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const dataDir = `--data-dir=${join(source.cluster.folder, 'refused')}`;
  const seedAs = async (login: string) =>
    (await replicaCommand('seed', ...source.flags({ login }), dataDir)).stderr;
  assert.match(await seedAs(appLogin), /needs a user of the source that has the role root/);
  assert.match(await seedAs('root:wrong'), /the source at https:.*authentication failed/);
});

test('a follower that starts while the replica has no quorum waits for it', { skip }, async (t) => {
  const sites = await seeded(t, {}, { size: 2 });
  const { cluster } = sites.replica;
  await cluster.member(1).kill('SIGKILL');
  await sites.source.client().put('b', 'meanwhile');
  await startFollower(t, sites).waitFor('trying again');
  await cluster.restart(cluster.member(1));
  await assertEqualSites(sites);
});

test('a follower that starts before its replica waits, but not with a wrong password', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const { cluster } = sites.replica;
  await cluster.member(0).kill('SIGKILL');
  const wrong = startFollower(t, sites, '--replica-user=root:wrong');
  const [right, stopped] = [startFollower(t, sites), startFollower(t, sites)];
  for (const follower of [wrong, right, stopped]) await follower.waitFor('trying again');
  assert.equal(await stopped.stop(), 0, stopped.output);
  await cluster.restart(cluster.member(0));
  await right.waitFor('following');
  assert.equal(await wrong.ended(), 2);
  assert.match(wrong.output, /authentication failed/);
});

test('a value that differs is found at the compactions, and stops the replica', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const { source, replica } = sites;
  const first = startFollower(t, sites);
  await until('the first check', async () => (await replicaStatus(sites)).verifiedRevision === 2);
  await first.stop();
  // The test plays a faulty follower.
  await source.client().put('b', 'right');
  const changes = [{ key: b('b'), value: b('wrong'), version: 1, createRevision: 3 }];
  const sourceId = (await source.client().status()).header?.clusterId ?? 0n;
  const steps = [{ revision: { revision: 3, changes } }];
  await replica.client().ask(methods.Replica.Replay, { sourceId, steps });
  await source.client().put('c', 'next');
  const next = [{ key: b('c'), value: b('next'), version: 1, createRevision: 4 }];
  const later = [{ revision: { revision: 4, changes: next } }];
  await replica.client().ask(methods.Replica.Replay, { sourceId, steps: later });
  await source.client().ask(KV.Compact, { revision: 4, physical: true });
  await assertStopped(t, sites, 'WrongHash');
});

test('a large store is verified only from kept hashes, and says unverified until then', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  for (let i = 0; i < 18; i++) await source.client().put(`big${i}`, 'x'.repeat(1_000_000));
  await until('the size', async () => (await source.client().status()).dbSize > 17_000_000);
  const sites = { source, replica: await startReplica(t, source) };
  startFollower(t, sites);
  const compact = async (revision: number) => {
    await source.client().ask(KV.Compact, { revision, physical: true });
    await until('the compaction is repeated', async () => {
      return (await sites.replica.client().hashKv(0)).compactRevision === revision;
    });
  };
  await compact(5);
  assert.match((await runReplica(sites, 'status')).stdout, /^verified +unverified, because/m);
  await compact(9);
  await until('a check', async () => (await replicaStatus(sites)).verifiedRevision === 5);
  const metrics = await source.metrics();
  assert.match(metrics, /^etcd_mvcc_hash_rev_duration_seconds_count 0$/m);
});

test('another cluster at the endpoints is named, and does not stop the replica', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const other = await startSource(t, { kind: 'etcd', flags: ['--initial-cluster-token=other'] });
  const wrong = { ...sites, source: other };
  {
    await using follower = startFollower(t, wrong);
    await follower.waitFor('correct the endpoints');
  }
  assert.match((await runReplica(wrong, 'promote')).stderr, /correct the endpoints/);
  await sites.source.client().put('b', 'later');
  startFollower(t, sites);
  await assertEqualSites(sites);
});

test('changes of root block a promotion until exactly that change is acknowledged', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const { source, replica } = sites;
  const refusedWith = async (...flags: readonly string[]): Promise<string> => {
    const { code, stderr } = await runReplica(sites, 'promote', ...flags);
    assert.equal(code, 1);
    return /--acknowledge-users=\w+/.exec(stderr)?.[0] ?? assert.fail(stderr);
  };
  await replica.etcdctl('role', 'add', 'only-here');
  assert.equal((await replicaStatus(sites)).usersMatch, true);
  await source.etcdctl('user', 'grant-role', 'root', 'app');
  assert.equal((await replicaStatus(sites)).usersMatch, false);
  const first = await refusedWith();
  await source.etcdctl('role', 'add', 'second');
  await source.etcdctl('user', 'grant-role', 'root', 'second');
  outputOf(await runReplica(sites, 'promote', await refusedWith(first)));
  const asApp = [...replica.flags({ login: appLogin }), 'put', 'app/k', 'v'];
  outputOf(await replica.cluster.run('etcdctl', asApp));
});

test('a lease or a role that appears during the quiet period is noticed', { skip }, async (t) => {
  const sites = await seeded(t);
  const { source, replica } = sites;
  const hashes = async (): Promise<string | undefined> => {
    const metrics = await source.metrics();
    return /^etcd_mvcc_hash_rev_duration_seconds_count (\S+)/m.exec(metrics)?.[1];
  };
  /** The command hashes the source halfway through the period. */
  const promoteWith = async (change: () => Promise<unknown>, ...flags: readonly string[]) => {
    const before = await hashes();
    const promoting = runReplica(sites, 'promote', '--quiet-period=10s', ...flags);
    await until('the hash', async () => (await hashes()) !== before);
    await change();
    return await promoting;
  };
  const { stderr } = await promoteWith(() => source.etcdctl('user', 'grant-role', 'root', 'app'));
  const acknowledged = /--acknowledge-users=\w+/.exec(stderr)?.[0] ?? assert.fail(stderr);
  outputOf(await promoteWith(() => source.etcdctl('lease', 'grant', '3600'), acknowledged));
  assert.deepEqual(await replica.leases(), await source.leases());
});

test('a promotion gives a new cluster id, and later puts on the source are reported', {
  skip,
}, async (t) => {
  const sites = await seeded(t);
  const { source, replica } = sites;
  await source.client().put('quiet', '1');
  await source.client().put('a', '2');
  await source.client().ask(KV.Compact, { revision: 4, physical: true });
  const fresh = { source, replica: await startReplica(t, source) };
  outputOf(await runReplica(fresh, 'promote'));
  assert.match(outputOf(await runReplica(fresh, 'promote')), /was already promoted/);
  const ids = [source, replica, fresh.replica].map((site) => site.client().status());
  assert.equal(new Set((await Promise.all(ids)).map(({ header }) => header?.clusterId)).size, 3);
  // A quiet watch ends as compacted, as it would at the source.
  assert.equal((await (await watchFrom(fresh.replica, 'quiet', 3)).next).compactRevision, 4);
  assert.deepEqual((await replicaStatus(fresh)).problems, []);
  await source.client().put('left-behind', '1');
  await source.client().ask(KV.DeleteRange, { key: b('left-behind') });
  assert.deepEqual((await replicaStatus(fresh)).latePuts, [{ revision: 5, key: 'left-behind' }]);
  assert.equal((await runReplica(fresh, 'status')).code, 1);
});

test('a forced promotion names its last revision, and no watch skips a write', {
  skip,
}, async (t) => {
  const sites = await seeded(t, {}, { size: 3 });
  const { source, replica } = sites;
  for (const value of ['1', '2']) await source.client().put('lost', value);
  await source.cluster.member(0).kill('SIGKILL');
  const waiting = await watchFrom(replica, 'lost', 5);
  const output = outputOf(await runReplica(sites, 'promote', '--force'));
  assert.match(output, /last revision from the source is 2, received at 20\d\d-/);
  const bumped = 2 + revisionBump;
  assert.equal((await waiting.next).compactRevision, bumped);
  assert.equal((await replica.client().put('lost', '3')).header?.revision, bumped + 1);
  assert.equal((await (await watchFrom(replica, 'lost', 5)).next).compactRevision, bumped);
  await replica.cluster.member(1).kill('SIGKILL');
  await replica.cluster.restart(replica.cluster.member(1));
  await replica.cluster.addMember('voter');
  await replica.cluster.assertSameState();
  assert.equal(await replica.client().get('a'), 'seeded');
});

test('a replica that has lost its quorum recovers without a bump, and follows on', {
  skip,
}, async (t) => {
  const sites = await seeded(t, {}, { size: 2 });
  const { cluster } = sites.replica;
  startFollower(t, sites);
  await sites.source.client().put('b', 'before');
  await caughtUp(sites);
  const { config } = cluster.member(0);
  for (const member of cluster.members.splice(0)) await member.kill('SIGKILL');
  await sites.source.client().put('b', 'meanwhile');
  const flags = [...config.flags, '--force-new-cluster-once=lost'];
  cluster.members.push(new MemberProcess({ ...config, flags }));
  await cluster.restart(cluster.member(0));
  await cluster.addMember('voter');
  await assertEqualSites(sites);
  await assert.rejects(sites.replica.client().put('b', 'own'), /is a replica/);
});

test('too small a quota is refused at the seed, and later only holds the replica up', {
  skip,
}, async (t) => {
  const sites = await seeded(t, {}, { flags: ['--quota-backend-bytes=4000000'] });
  const { source, replica } = sites;
  const follower = startFollower(t, sites);
  for (let i = 0; i < 8; i++) await source.client().put(`big${i}`, 'x'.repeat(1_000_000));
  await follower.waitFor('database space exceeded');
  const dataDir = `--data-dir=${join(source.cluster.folder, 'small')}`;
  const seed = await replicaCommand(
    'seed',
    ...source.flags(),
    dataDir,
    '--quota-backend-bytes=4000000',
  );
  assert.match(seed.stderr, /too much for a quota.*--quota-backend-bytes=\d+ or more/);
  const { cluster } = replica;
  await cluster.member(0).stop();
  const { config } = cluster.member(0);
  const flags = config.flags.filter((flag) => !flag.startsWith('--quota-backend-bytes'));
  cluster.members[0] = new MemberProcess({ ...config, flags });
  await cluster.restart(cluster.member(0));
  await replica.etcdctl('alarm', 'disarm');
  await assertEqualSites(sites);
});

test('the way back is a replica of the promoted cluster', { skip }, async (t) => {
  const there = await seeded(t, {}, { hasLink: true });
  outputOf(await runReplica(there, 'promote'));
  await there.replica.client().put('b', 'second site');
  const back = { source: there.replica, replica: await startReplica(t, there.replica) };
  startFollower(t, back);
  await there.replica.client().put('c', 'followed');
  await assertEqualSites(back);
  outputOf(await runReplica(back, 'promote'));
  assert.equal(await back.replica.client().get('c'), 'followed');
});

test('a follower reads a renewed password from its file', { skip }, async (t) => {
  const sites = await seeded(t);
  const { source, replica } = sites;
  await source.etcdctl('user', 'add', 'copy:first');
  await source.etcdctl('user', 'grant-role', 'copy', 'root');
  const file = join(source.cluster.folder, 'password');
  writeFileSync(file, 'first\r\n');
  const flags = () => [...source.flags({ login: 'copy' }), `--password-file=${file}`];
  const asCopy = { source: { flags }, replica };
  const follower = startFollower(t, asCopy, '--replica-user=root:root-secret');
  await follower.waitFor('following');
  await source.client().ask(methods.Auth.UserChangePassword, { name: 'copy', password: 'second' });
  await follower.waitFor('authentication failed');
  writeFileSync(file, 'second');
  await source.client().put('b', 'later');
  await caughtUp(sites);
});
