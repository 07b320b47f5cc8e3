/** What may stand between a replica and the members of its source. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { freePort } from '../../support/network/ports.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import { openFrontDoor } from './front-door.ts';
import {
  assertEqualSites,
  caughtUp,
  promote,
  replicaCommand,
  replicaStatus,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const why = 'the proxy is the subject';
const without = { link: why, tls: why, users: why, leases: why };

/** Returns its URL. */
async function startProxy(t: TestContext, source: Site, advertises = true): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const proxy = new RunningCommand(peerProgram('etcd'), [
    'grpc-proxy',
    'start',
    `--endpoints=${source.urls}`,
    `--listen-addr=${address}`,
    `--advertise-client-url=${advertises ? address : ''}`,
    `--data-dir=${join(source.cluster.folder, `proxy-${address}`)}`,
  ]);
  t.after(() => proxy[Symbol.asyncDispose]());
  await proxy.waitFor('started gRPC proxy');
  return `http://${address}`;
}

async function assertRefused(source: Site, urls: string, reason: RegExp): Promise<void> {
  const dataDir = join(source.cluster.folder, 'refused');
  const seeded = await replicaCommand('seed', ...source.flags({ urls }), `--data-dir=${dataDir}`);
  assert.match(seeded.stderr, reason);
  assert.deepEqual([seeded.code, existsSync(dataDir)], [1, false]);
}

test('the seed refuses grpc-proxy, and a follower names it while it replays', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const urls = await startProxy(t, source);
  await assertRefused(source, urls, /grpc-proxy.*balancer of TCP connections/);
  const replica = await startReplica(t, source);
  const proxied = { source: { flags: () => source.flags({ urls }) }, replica };
  await startFollower(t, proxied).waitFor("etcd's grpc-proxy");
  await source.client().put('a', 'later');
  await caughtUp({ source, replica });
  await until('the report', async () =>
    /grpc-proxy/.test((await replicaStatus(proxied)).problems.join()),
  );
});

test('the seed refuses a balancer of calls that passes the member list on', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', size: 3, without });
  const urls = await startProxy(t, source, false);
  await assertRefused(source, urls, /sends each call to another member/);
});

test('a replica is seeded, follows and is promoted through a balancer of connections', {
  skip,
}, async (t) => {
  // No member can be reached at the URL that it advertises.
  const flags = [`--advertise-client-urls=https://127.0.0.1:${await freePort()}`];
  const direct = { link: 'it would advertise its own URLs', leases: why };
  const source = await startSource(t, { kind: 'etcd', size: 3, flags, without: direct });
  const door = await openFrontDoor(t, source);
  const { hasUsers, tls } = source;
  const balanced = {
    hasUsers,
    tls,
    flags: () => source.flags({ urls: `https://${door.endpoint}` }),
  };
  const replica = await startReplica(t, balanced);
  const sites = { source: balanced, replica };
  const follower = startFollower(t, sites);
  for (const ID of [1n, 2n, 3n]) {
    await source.client().ask(methods.Lease.LeaseGrant, { ID, TTL: 3_600 });
    await source.client().put('a', `${ID}`);
    await caughtUp({ source, replica });
    await source.client().ask(methods.KV.Compact, { revision: Number(ID) + 1, physical: true });
    await assertEqualSites({ source, replica });
    door.cut();
    door.pointAt(source);
  }
  assert.match(await promote(sites), /equal to its source at revision 4/);
  assert.doesNotMatch(follower.output, /proxy/);
});
