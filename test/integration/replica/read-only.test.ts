import assert from 'node:assert/strict';
import { test } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { freePort } from '../../support/network/ports.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { type RecordedCall, startRecordingProxy } from './recording-proxy.ts';
import {
  assertEqualSites,
  outputOf,
  promote,
  replicaStatus,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const { Auth, Cluster, Data, KV, Lease, Maintenance, Watch } = methods;

/** Alarm can also write, so `isReading` looks at its request. */
const readingMethods = [
  Auth.Authenticate,
  Auth.AuthStatus,
  Auth.UserList,
  Auth.UserGet,
  Auth.RoleList,
  Auth.RoleGet,
  Cluster.MemberList,
  Data.Origin,
  Data.Access,
  KV.Range,
  Lease.LeaseLeases,
  Lease.LeaseTimeToLive,
  Maintenance.Status,
  Maintenance.HashKV,
  Maintenance.Snapshot,
  Watch.Watch,
];
const alarmActions = { get: 0, activate: 1 };
const noSpace = 1;
const grpcHeaderBytes = 5;
const changeRevisions = 5;
const without = { tls: 'the proxy reads each call', link: 'the source advertises the proxy' };

// etcd 3.4 is asked for its users in another way, and etcd-ts has methods of its own.
for (const kind of ['etcd-3.4', 'etcd', 'etcd-ts'] as const) {
  const skip = missingPeers('etcdctl', ...(kind === 'etcd-ts' ? [] : [kind]));

  test(`seed, follow, status and promote only read from ${kind}`, { skip }, async (t) => {
    const port = await freePort();
    const urls = `http://127.0.0.1:${port}`;
    const flags = [`--advertise-client-urls=${urls}`];
    const source = await startSource(t, { kind, flags, without });
    const calls = await startRecordingProxy(t, port, source.urls);
    const { members } = await source.client().memberList();
    assert.deepEqual(
      members.flatMap(({ clientURLs }) => clientURLs),
      [urls],
    );
    const proxied = { hasUsers: true, tls: undefined, flags: () => source.flags({ urls }) };

    await change(source);
    const atSeed = await stateOf(source);
    const replica = await startReplica(t, proxied);
    assert.deepEqual(await stateOf(source), atSeed);

    const sites = { source: proxied, replica };
    const follower = startFollower(t, sites);
    // The second compaction makes the follower compare the hashes of the first.
    for (let round = 0; round < 2; round += 1) {
      const revision = await change(source);
      await assertEqualSites({ source, replica });
      await source.client().ask(KV.Compact, { revision: revision - 1, physical: true });
      await assertEqualSites({ source, replica });
    }
    const alarm = { action: alarmActions.activate, alarm: noSpace, memberID: members[0]?.ID ?? 0n };
    await source.client().ask(Maintenance.Alarm, alarm);
    const atLastChange = await stateOf(source);
    assert.equal(atLastChange.revision, atSeed.revision + 2 * changeRevisions);
    assert.deepEqual(atLastChange.users, atSeed.users);
    await until('a verification', async () => (await replicaStatus(sites)).verifiedRevision !== 0);
    await promote(sites);
    assert.equal(await follower.ended(), 0);
    assert.match(outputOf(await runReplica(sites, 'status')), /has taken no write/);

    assert.deepEqual(await stateOf(source), atLastChange);
    const others = calls.filter((call) => !isReading(call)).map(({ path }) => path);
    assert.deepEqual([...new Set(others)], []);
    const seen = new Set(calls.map(({ path }) => path));
    for (const { path } of [
      Maintenance.Snapshot,
      Watch.Watch,
      Maintenance.HashKV,
      Lease.LeaseLeases,
    ])
      assert.ok(seen.has(path), `the proxy saw no ${path}`);
    t.diagnostic([...seen].sort().join(' '));
  });
}

function isReading({ path, chunks }: RecordedCall): boolean {
  if (path !== Maintenance.Alarm.path) return readingMethods.some((method) => method.path === path);
  const message = Buffer.concat(chunks).subarray(grpcHeaderBytes);
  return Maintenance.Alarm.decodeRequest(message).action === alarmActions.get;
}

/** Adds a lease with keys and one without, and returns the revision. */
async function change(source: Site): Promise<number> {
  const client = source.client();
  await client.ask(Lease.LeaseGrant, { TTL: 7_200 });
  const { ID: lease } = await client.ask(Lease.LeaseGrant, { TTL: 3_600 });
  for (let i = 0; i < changeRevisions; i += 1)
    await client.ask(KV.Put, { key: Buffer.from(`app/${i % 2}`), lease });
  return await source.revision();
}

async function stateOf(source: Site) {
  const client = source.client();
  const users = [];
  for (const name of (await client.ask(Auth.UserList, {})).users)
    users.push({ name, roles: (await client.ask(Auth.UserGet, { name })).roles });
  const { alarms } = await client.ask(Maintenance.Alarm, { action: alarmActions.get });
  const [hashes, leases] = [await source.hashes(), await source.leases()];
  return { revision: await source.revision(), hashes, leases, users, alarms };
}
