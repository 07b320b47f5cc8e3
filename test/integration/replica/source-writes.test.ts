/** What a promotion makes of the changes that its source goes on making. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import {
  assertEqualSites,
  caughtUp,
  forAll,
  outputOf,
  replicaStatus,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const { LeaseGrant, LeaseRevoke, LeaseTimeToLive } = methods.Lease;
const without = { link: 'the two seconds must suffice on a busy machine too' };

async function startSites(t: TestContext, kind: ServerKind = 'etcd') {
  const source = await startSource(t, { kind });
  return { source, replica: await startReplica(t, source) };
}

async function putLeased(site: Site, key: string, ID: bigint, TTL: number): Promise<void> {
  await site.client().ask(LeaseGrant, { ID, TTL });
  await site.client().ask(methods.KV.Put, { key: Buffer.from(key), lease: ID });
}

const remove = (site: Site, key: string) =>
  site.client().ask(methods.KV.DeleteRange, { key: Buffer.from(key) });

const leaseAt = (site: Site, ID: bigint) => site.client().ask(LeaseTimeToLive, { ID, keys: true });

for (const kind of ['etcd', 'etcd-ts'] as const) {
  test(`leases of ${kind} that end all the time refuse no promotion`, { skip }, async (t) => {
    const sites = await startSites(t, kind);
    const { source, replica } = sites;
    const ids = Array.from({ length: 6_000 }, (_, at) => BigInt(at + 1));
    await forAll(ids, (ID) => putLeased(source, `held/${ID}`, ID, 3_600));
    startFollower(t, sites);
    outputOf(await runReplica(sites, 'check'));
    // A watch shows a revocation like an expiry, and these leave no gap in which to promote.
    const left = [...ids];
    const promoted = new AbortController();
    const ending = (async () => {
      while (!promoted.signal.aborted && left.length > 0)
        await source.client().ask(LeaseRevoke, { ID: left.pop() ?? 0n });
    })();

    const result = await runReplica(sites, 'promote').finally(() => promoted.abort());
    await ending;

    assert.match(outputOf(result), /equal to its source/);
    assert.doesNotMatch(result.stderr, /comparing the hashes|Warning/);
    assert.ok(left.length > 0, 'the leases ran out before the promotion');
    const kept = (await forAll(ids, (ID) => leaseAt(replica, ID))).filter(({ TTL }) => TTL >= 0);
    assert.ok(kept.length > left.length && kept.length < ids.length, `${kept.length} leases`);
    // A lease without its key would let two clients hold one lock.
    const odd = kept.filter(({ keys, grantedTTL }) => keys.length !== 1 || grantedTTL !== 3_600);
    assert.deepEqual(odd, []);
    assert.deepEqual((await replicaStatus(sites)).problems, []);
  });
}

test('deletions of keys without a lease refuse a promotion, and are reported after one', {
  skip,
}, async (t) => {
  const sites = await startSites(t);
  const { source } = sites;
  const keys = Array.from({ length: 2_000 }, (_, at) => `doomed/${at}`);
  await forAll([...keys, 'token'], (key) => source.client().put(key, ''));
  await putLeased(source, 'session', 7n, 3_600);
  startFollower(t, sites);
  await caughtUp(sites);

  // The period is so long that even a starved client deletes within it.
  const refusing = runReplica(sites, 'promote', '--quiet-period=4s');
  const refused = await until('the refusal', async () => {
    await remove(source, keys.pop() ?? '');
    return await Promise.race([refusing, Promise.resolve(undefined)]);
  });
  assert.match(refused.stderr, /still writes to the source: doomed\/\d+ deleted at revision/);
  assert.match(outputOf(await runReplica(sites, 'promote')), /equal to its source/);

  await source.client().ask(LeaseRevoke, { ID: 7n });
  assert.match(outputOf(await runReplica(sites, 'status')), /has taken no write/);
  const { header } = await remove(source, 'token');
  const late = await runReplica(sites, 'status', '-w', 'json');
  assert.equal(late.code, 1);
  const { lateDeletions } = JSON.parse(late.stdout) as { lateDeletions: unknown };
  assert.deepEqual(lateDeletions, [{ revision: header?.revision, key: 'token' }]);
});

test('a lease that is granted again gets its new TTL: with its key, or by the check', {
  skip,
}, async (t) => {
  const sites = await startSites(t);
  const { source, replica } = sites;
  await putLeased(source, 'node', 7n, 600);
  await source.client().ask(LeaseGrant, { ID: 8n, TTL: 600 });
  const follower = startFollower(t, sites);
  await assertEqualSites(sites);

  // No list of the follower misses the leases.
  follower.signal('SIGSTOP');
  for (const ID of [7n, 8n]) await source.client().ask(LeaseRevoke, { ID });
  await putLeased(source, 'node', 7n, 3_600);
  await source.client().ask(LeaseGrant, { ID: 8n, TTL: 3_600 });
  follower.signal('SIGCONT');

  await until('the new TTL', async () => (await leaseAt(replica, 7n)).grantedTTL === 3_600);
  assert.match(outputOf(await runReplica(sites, 'check')), /equals its source .* 5002 leases/);
  assert.equal((await leaseAt(replica, 8n)).grantedTTL, 3_600);
});

test('a forced promotion gives up writes that the source shows only with a flag', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const sites = { source, replica: await startReplica(t, source) };
  await source.client().put('early', '');
  const refusal = async () => (await runReplica(sites, 'promote', '--force')).stderr;
  assert.match(await refusal(), /replica lacks: early at revision 2\. .* --accept-loss/);
  await source.client().put('later', '');
  await source.etcdctl('compact', '--physical', '3');
  assert.match(await refusal(), /replica lacks: later at revision 3\./);
  assert.equal((await replicaStatus(sites)).role, 'replica');

  const forced = await runReplica(sites, 'promote', '--force', '--accept-loss');
  assert.match(outputOf(forced), /promoted by force/);
  assert.match(outputOf(await runReplica(sites, 'promote', '--force')), /already promoted/);
  assert.match((await replicaStatus(sites)).problems.join(), /before or after the promotion/);
});

test('a forced promotion is refused if the source refuses the password', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const sites = { source, replica: await startReplica(t, source) };
  await changePassword(source);
  const { stderr } = await runReplica(sites, 'promote', '--force');
  assert.match(stderr, /the source answers, .* refuses the credentials .* --accept-loss/);
  const forced = await runReplica(sites, 'promote', '--force', '--accept-loss');
  assert.match(outputOf(forced), /promoted by force/);
});

test('a forced promotion is refused if the source has compacted what the replica lacks', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  await putLeased(source, 'session', 7n, 3_600);
  const sites = { source, replica: await startReplica(t, source) };
  await source.client().put('unseen', '');
  await putLeased(source, 'other', 8n, 3_600);
  await source.client().ask(LeaseRevoke, { ID: 8n });
  await source.etcdctl('compact', '--physical', '5');

  const forced = await runReplica(sites, 'promote', '--force');

  assert.match(forced.stderr, /has 3 revisions that the replica lacks, .* --accept-loss/);
});

test('a forced promotion waits for changes that are slow to arrive', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const sites = { source, replica: await startReplica(t, source) };
  await source.client().put('large', 'v'.repeat(1_000_000));
  // The source answers at once, and the value takes four seconds.
  source.link.shape = { roundTripMs: 0, bitsPerSecond: 2_000_000 };

  const forced = await runReplica(sites, 'promote', '--force');

  assert.match(forced.stderr, /replica lacks: large at revision 2\./);
});

test('without its source, each command says what it does not know', { skip }, async (t) => {
  const sites = await startSites(t);
  sites.source.link.fault = 'cut';
  const status = await runReplica(sites, 'status');
  assert.match(status.stdout, /at least 0 revisions behind.*deadline exceeded \(127\.0\.0\.1:/s);
  const planned = await runReplica(sites, 'promote');
  assert.match(planned.stderr, /Nothing was promoted\. Only if the source is lost, add --force/);
});

for (const state of ['has only lost leases', 'is silent'] as const) {
  test(`a forced promotion goes on if the source ${state}`, { skip }, async (t) => {
    const source = await startSource(t, { kind: 'etcd' });
    await putLeased(source, 'session', 7n, 3_600);
    const sites = { source, replica: await startReplica(t, source) };
    await source.client().ask(LeaseRevoke, { ID: 7n });
    if (state !== 'has only lost leases') await source.client().put('unseen', '');
    if (state === 'is silent') source.link.fault = 'silent';

    const forced = await runReplica(sites, 'promote', '--force');

    assert.match(outputOf(forced), /promoted by force/);
    if (state !== 'has only lost leases') assert.match(forced.stderr, /without the source/);
  });
}

test('a former source that refuses the password does not count as gone', { skip }, async (t) => {
  const sites = await startSites(t);
  const { source, replica } = sites;
  outputOf(await runReplica(sites, 'promote'));
  await changePassword(source);
  const file = join(replica.cluster.folder, 'follower-status');
  startFollower(t, sites, `--status-file=${file}`);
  const reports = (state: string) =>
    until(state, () => readFileSync(file, 'utf8').includes(`"formerSource":"${state}"`));

  await reports('refuses');
  const status = await runReplica(sites, 'status');
  assert.deepEqual([status.code, /could not be checked/.test(status.stdout)], [1, true]);

  await source.cluster.member(0).stop();
  await reports('gone');
  outputOf(await runReplica(sites, 'status'));
});

test('a silent former source does not hold up the end of the follower', { skip }, async (t) => {
  const sites = await startSites(t);
  outputOf(await runReplica(sites, 'promote'));
  sites.source.link.fault = 'silent';
  const file = join(sites.replica.cluster.folder, 'follower-status');
  const patient = ['--dial-timeout=1h', '--command-timeout=1h'];
  const follower = startFollower(t, sites, `--status-file=${file}`, ...patient);
  await follower.waitFor('the replica was promoted');
  await until('its status', () => readFileSync(file, 'utf8'));

  let code: number | undefined;
  void follower.stop().then((ended) => (code = ended));

  await until('its end', () => code !== undefined);
  assert.equal(code, 0, follower.output);
  assert.doesNotMatch(readFileSync(file, 'utf8'), /gone/);
});

async function changePassword(site: Site): Promise<void> {
  await site.client().ask(methods.Auth.UserChangePassword, { name: 'root', password: 'another' });
}
