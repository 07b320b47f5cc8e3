/** The source's users reach its replica, from every kind of source. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { missingRelease, releasedProgram } from '../../support/processes/released.ts';
import { tryProgram } from '../../support/processes/run-program.ts';
import { until } from '../../support/until.ts';
import {
  appLogin,
  outputOf,
  replicaStatus,
  runReplica,
  type Site,
  type Sites,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl') || missingRelease();
const without = { leases: 'no user has a lease' };

async function seeded(t: TestContext, kind: ServerKind): Promise<Sites> {
  const source = await startSource(t, { kind, without });
  return { source, replica: await startReplica(t, source) };
}

/** Waits until reading `key` as this user gives `outcome`. */
async function reads(
  site: Site,
  login: string,
  key: string,
  outcome: RegExp,
  urls = site.urls,
): Promise<void> {
  const flags = site.flags({ urls, login });
  const read = async (): Promise<true> => {
    const { code, stderr } = await site.cluster.run('etcdctl', [
      ...flags,
      'get',
      '--consistency=s',
      key,
    ]);
    assert.match(code === 0 ? 'allowed' : stderr, outcome);
    return true;
  };
  await until(`${login} reads ${key}: ${outcome}`, read, { pauseMs: 250 });
}

const [allowed, denied, unknown] = [/^allowed$/, /permission denied/, /authentication failed/];

async function usersMatch(sites: Sites): Promise<void> {
  await until('the users match', async () => (await replicaStatus(sites)).usersMatch);
}

for (const kind of [
  'etcd-ts',
  'etcd',
  'etcd-3.4',
  'etcd-3.5',
  'etcd-3.6',
  'etcd-ts-0.8.0',
] as const) {
  const missing = skip || (kind !== 'etcd-ts' && kind !== 'etcd-ts-0.8.0' && missingPeers(kind));
  test(`changes of users on ${kind} are copied once`, { skip: missing }, async (t) => {
    const sites = await seeded(t, kind);
    const { source, replica } = sites;
    const { Auth } = methods;
    const revisionOf = async (site: Site) => await site.client().ask(Auth.AuthStatus, {});
    if (kind !== 'etcd-3.4')
      assert.equal(
        (await revisionOf(replica)).authRevision,
        (await revisionOf(source)).authRevision,
      );
    // The seed has recorded the users, so a change before the first follower counts.
    await replica.etcdctl('user', 'add', 'local:local-secret');
    await source.etcdctl('user', 'add', 'bob:bob-secret');
    await source.etcdctl('user', 'grant-role', 'bob', 'app');
    await source.etcdctl('user', 'delete', 'app');
    if (kind !== 'etcd-3.4')
      await source.client().ask(Auth.UserChangePassword, { name: 'bob', password: 'bob-secret' });
    assert.equal((await replicaStatus(sites)).usersMatch, false);
    await reads(replica, appLogin, 'app/k', allowed);
    startFollower(t, sites);
    await reads(replica, appLogin, 'app/k', unknown);
    await reads(replica, 'bob:bob-secret', 'app/k', allowed);
    await source.etcdctl('role', 'revoke-permission', 'app', '--prefix', 'app/');
    await reads(replica, 'bob:bob-secret', 'app/k', denied);
    await usersMatch(sites);
    outputOf(await runReplica(sites, 'promote'));
    await reads(replica, 'local:local-secret', 'app/k', denied);
  });
}

test("a new password on Go etcd replaces the replica's, and root's is only reported", {
  skip,
}, async (t) => {
  const sites = await seeded(t, 'etcd');
  const { source, replica } = sites;
  const passwd = (name: string, password: string) =>
    source.client().ask(methods.Auth.UserChangePassword, { name, password });
  await passwd('app', 'renewed');
  // The same password has another hash.
  await passwd('root', 'root-secret');
  const refused = await runReplica(sites, 'promote');
  assert.match(refused.stderr, /may have changed a password .*--acknowledge-users=\w{8}/);
  startFollower(t, sites);
  await reads(replica, 'app:renewed', 'app/k', allowed);
  const named = /has a new password for "root" \(root is never copied/;
  await until('the follower reports root', async () => {
    const { record } = await replica.client().ask(methods.Replica.ReplicaState, {});
    return named.test(record?.report?.usersLeft ?? '');
  });
  assert.match((await runReplica(sites, 'promote')).stderr, named);
  await source.cluster.member(0).kill('SIGKILL');
  assert.match((await replicaStatus(sites)).notes.join(), named);
  const forced = await runReplica(sites, 'promote', '--force');
  assert.match(outputOf(forced) + forced.stderr, named);
  assert.match((await replicaStatus(sites)).notes.join(), named);
});

test('a switch of authentication at the source is reported, and not copied', {
  skip,
}, async (t) => {
  const sites = await seeded(t, 'etcd-ts');
  await sites.source.etcdctl('auth', 'disable');
  assert.match((await runReplica(sites, 'promote')).stderr, /has authentication disabled/);
  await reads(sites.replica, appLogin, 'other', denied);
});

test('a replica that 0.8 has seeded goes on, and its member of 0.9 gets the same users', {
  skip,
}, async (t) => {
  const sites = await seeded(t, 'etcd-ts');
  const { source, replica } = sites;
  const first = replica.cluster.member(0);
  const { name, dataDir } = first.config;
  await first.kill('SIGKILL');
  rmSync(dataDir, { recursive: true });
  const own = [`--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${first.peerUrl}`];
  const seeding = ['replica', 'seed', ...source.flags({ urls: source.urls }), `--name=${name}`];
  outputOf(await tryProgram(releasedProgram('0.8.0'), [...seeding, ...own]));
  await replica.cluster.restart(first);
  const old = await replica.cluster.addMember('voter', 'etcd-ts-0.9.0');
  await source.etcdctl('user', 'add', 'bob:bob-secret');
  await source.etcdctl('user', 'grant-role', 'bob', 'app');
  startFollower(t, sites);
  await reads(replica, 'bob:bob-secret', 'app/k', allowed, old.clientUrl);
  await source.etcdctl('user', 'delete', 'bob');
  await reads(replica, 'bob:bob-secret', 'app/k', unknown, old.clientUrl);
});
