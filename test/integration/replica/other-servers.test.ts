/** Go etcd does not know the role, so it must never get a replica's data. */
import assert from 'node:assert/strict';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { tryProgram } from '../../support/processes/run-program.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import {
  caughtUp,
  outputOf,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl', 'etcdutl');
const isBare = 'a learner or a restored member is started, and read, with no flags';
const without = { tls: isBare, users: isBare };

const formatFile = ({ config }: MemberProcess): string => join(config.dataDir, 'member/format');

async function newMember({ cluster }: Site, kind: ServerKind): Promise<MemberProcess> {
  const dataDir = join(cluster.folder, kind);
  const ports = { clientPort: await freePort(), peerPort: await freePort() };
  return new MemberProcess({
    kind,
    name: 'default',
    dataDir,
    logPath: `${dataDir}.log`,
    ...ports,
    flags: [],
  });
}

test('a learner of Go etcd gets nothing from a replica until it is promoted', {
  skip,
}, async (t) => {
  const source = await startSource(t, { without });
  await source.client().put('a', 'kept');
  const replica = await startReplica(t, source);
  const { cluster } = replica;
  const old = await newMember(replica, 'etcd');
  const added = { peerURLs: [old.peerUrl], isLearner: true };
  await replica.client().ask(methods.Cluster.MemberAdd, added);
  cluster.members.push(old);
  old.start(cluster.initialCluster(), 'existing');
  // Each side has refused the other's requests.
  await cluster.member(0).logs(/refused a peer that cannot be a replica/);
  await old.logs(/failed version compatibility check|failed to check version compatibility/);
  const metrics = await replica.metrics();
  assert.doesNotMatch(metrics, /^etcd_network_peer_received_bytes_total\S* [1-9]/m);
  assert.deepEqual(globSync(join(old.config.dataDir, 'member/snap/*.snap*')), []);
  assert.doesNotMatch(old.logText(), /ready to serve client requests/);
  const only = { urls: cluster.member(0).clientUrl, tlsFlags: [] };
  outputOf(await runReplica({ source, replica: only }, 'promote'));
  await old.ready();
  assert.equal(await cluster.client(old).get('a', true), 'kept');
});

test('the data of a replica has format 4 until its promotion', {
  skip,
}, async (t) => {
  const source = await startSource(t);
  const sites = { source, replica: await startReplica(t, source, { size: 3 }) };
  const { cluster } = sites.replica;
  startFollower(t, sites);
  await source.client().put('a', 'replayed');
  await caughtUp(sites);
  assert.ok(!existsSync(formatFile(source.cluster.member(0))));
  for (const member of cluster.members)
    assert.equal(readFileSync(formatFile(member), 'utf8'), '4\n');
  outputOf(await runReplica(sites, 'promote'));
  await sites.replica.client().put('b', 'own');
  await until('format 3', () => !cluster.members.some((one) => existsSync(formatFile(one))));
  for (const member of cluster.members) {
    await member.kill('SIGKILL');
    await cluster.restart(member);
  }
  await until('a put', () => cluster.client(cluster.member(0)).put('c', 'restarted'));
  await cluster.assertSameState();
  assert.equal(await cluster.client(cluster.member(2)).get('a'), 'replayed');
});

test("a replica's snapshots and streamed backups restore as ordinary clusters", {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const sites = { source, replica: await startReplica(t, source) };
  const { replica } = sites;
  const { folder } = replica.cluster;
  const [file, backups] = [join(folder, 'snapshot'), join(folder, 'backups/')];
  startFollower(t, sites);
  await using stream = new RunningCommand(etcdTs, [
    'backup',
    'stream',
    '--max-lag=1s',
    ...replica.flags(),
    backups,
  ]);
  await stream.waitFor('following');
  await source.client().put('a', 'streamed');
  await caughtUp(sites);
  await replica.etcdctl('snapshot', 'save', file);
  const listed = async () => outputOf(await tryProgram(etcdTs, ['backup', 'list', backups], {}));
  await until('the change is stored', async () => /revisions? 1 to 2|to 2\b/.test(await listed()));
  const byEtcdutl = (to: string) =>
    replica.cluster.run('etcdutl', ['snapshot', 'restore', file, to]);
  const latest = (to: string) =>
    tryProgram(etcdTs, ['backup', 'restore', backups, '--latest', to], {});
  const assertOrdinary = async (kind: ServerKind, restore: typeof latest, value: string) => {
    const cluster = await ProcessCluster.start({ kind, size: 0 });
    t.after(() => cluster.close());
    const { config } = await newMember({ cluster } as Site, kind);
    const member = new MemberProcess(config);
    outputOf(await restore(`--data-dir=${config.dataDir}`));
    cluster.members.push(member);
    await cluster.restart(member);
    await until('a put', () => cluster.client(member).put('b', 'own'));
    assert.equal(await cluster.client(member).get('a'), value);
    assert.ok(!existsSync(formatFile(member)));
    await cluster.close();
  };
  await assertOrdinary('etcd', byEtcdutl, 'streamed');
  await assertOrdinary('etcd-ts', byEtcdutl, 'streamed');
  await assertOrdinary('etcd-ts', latest, 'streamed');
  // After a forced promotion, the newest data is restored without a question.
  outputOf(await runReplica(sites, 'promote', '--force'));
  await replica.client().put('a', 'promoted');
  await until('the new history is stored', async () => /1000000003/.test(await listed()));
  await assertOrdinary('etcd-ts', latest, 'promoted');
});
