import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { RegisterLoad } from '../../faults/register-load.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { testSeed } from '../../support/seed.ts';
import { until } from '../../support/until.ts';
import { openFrontDoor } from './front-door.ts';
import {
  appLogin,
  assertEqualSites,
  caughtUp,
  promote,
  renewed,
  replicaStatus,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
/** The switch must fit into two thirds of this, and the test waits a third for a renewal. */
const ttlSeconds = 60;

test('a history across a planned promotion is linearizable', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', size: 3 });
  const door = await openFrontDoor(t, source);
  const load = startLoad(t, source, door.endpoint, 6);
  await moreWrites(load);
  const replica = await startReplica(t, source, { size: 3 });
  const sites = { source, replica };
  startFollower(t, sites);
  await caughtUp(sites);
  await moreWrites(load);

  door.cut();
  await promote(sites);
  door.pointAt(replica);

  await moreWrites(load);
  await load.assertLinearizable(t, replica.cluster.member(0));
  const { role, promotedRevision, latePuts } = await replicaStatus(sites);
  assert.deepEqual([role, promotedRevision, latePuts], ['promoted', await source.revision(), []]);
});

test('a promotion beside a client that still writes is refused, and the replica follows on', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const replica = await startReplica(t, source);
  const sites = { source, replica };
  startFollower(t, sites);
  const load = startLoad(t, source, source.cluster.member(0).endpoint, 1);
  await moreWrites(load);

  // The period is so long that even a starved client writes within it.
  const refused = await runReplica(sites, 'promote', '--quiet-period=6s');

  assert.equal(refused.code, 1, refused.stdout);
  assert.match(refused.stderr, /a client still writes to the source: \S+ at revision \d+/);
  await assert.rejects(replica.client().put('key', 'value'), /replica/);
  await moreWrites(load);
  await load.stop();
  await assertEqualSites(sites);
  assert.equal((await replicaStatus(sites)).role, 'replica');
  assert.match(await promote(sites), /equal to its source/);
});

test('etcdctl keeps its watch, its lease and its lock through the switch', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const replica = await startReplica(t, source);
  const sites = { source, replica };
  startFollower(t, sites);
  const door = await openFrontDoor(t, source);
  const flags = source.flags({ urls: `https://${door.endpoint}`, login: appLogin });
  const etcdctl = (...args: readonly string[]) =>
    new RunningCommand(peerProgram('etcdctl'), [...flags, '--dial-timeout=30s', ...args]);
  const { ID } = await source.client().ask(methods.Lease.LeaseGrant, { TTL: ttlSeconds });
  await using renewer = etcdctl('lease', 'keep-alive', ID.toString(16));
  await using holder = etcdctl('lock', `--ttl=${ttlSeconds}`, 'app/lock');
  await using watcher = etcdctl('watch', '--prefix', 'app/event/', '--rev=1');
  const written: string[] = [];
  const write = async (site: Site): Promise<string> => {
    const key = `app/event/${written.length}`;
    await site.client().put(key, 'value');
    written.push(key);
    return key;
  };
  await watcher.waitFor(await write(source));
  await renewer.waitFor('keepalived');
  await holder.waitFor('app/lock/');
  const held = await source.keysUnder('app/lock');
  await caughtUp(sites);

  door.cut();
  // The watcher is away for one event of each side.
  await write(source);
  await promote(sites);
  await write(replica);
  const renewals = (): number => renewer.output.split('keepalived').length;
  const renewedBefore = renewals();
  door.pointAt(replica);
  await source.cluster.member(0).stop();

  await watcher.waitFor(await write(replica));
  assert.deepEqual(watcher.output.match(/^app\/event\/\d+$/gm), written);
  await Promise.all([ID, held[0]?.lease ?? 0n].map((lease) => renewed(replica, lease)));
  await until('etcdctl reports the renewal', () => renewals() > renewedBefore);
  assert.deepEqual(await replica.keysUnder('app/lock'), held);
  await using rival = etcdctl('lock', 'app/lock');
  await until('the rival waits', async () => (await replica.keysUnder('app/lock')).length === 2);
  assert.doesNotMatch(rival.output, /app\/lock\//);
  assert.equal(await holder.stop(), 0, holder.output);
  await rival.waitFor('app/lock/');
});

function startLoad(
  t: TestContext,
  { security }: Site,
  endpoint: string,
  clientsPerMember: number,
): RegisterLoad {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const options = { random: seededRandom(seed), clientsPerMember, pauseMs: 10, security };
  return new RegisterLoad(options).start(t, [{ endpoint }]);
}

async function moreWrites(load: RegisterLoad): Promise<void> {
  const wanted = load.acknowledgedWrites + 100;
  await until(`${wanted} writes`, () => load.acknowledgedWrites >= wanted);
}
