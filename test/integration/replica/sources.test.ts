import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { until } from '../../support/until.ts';
import { MixedLoad } from './mixed-load.ts';
import {
  appLogin,
  assertEqualSites,
  caughtUp,
  outputOf,
  promote,
  replicaStatus,
  type Site,
  type Sites,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const operationsPerStep = 100;
for (const kind of ['etcd-3.4', 'etcd-3.5', 'etcd', 'etcd-ts'] as const) {
  const skip = missingPeers('etcdctl', ...(kind === 'etcd-ts' ? [] : [kind]));

  test(`a replica of ${kind} ends equal to it, though followers and leaders are killed`, {
    skip,
  }, async (t) => {
    const seed = testSeed();
    t.diagnostic(`SEED=${seed}`);
    const source = await startSource(t, { kind, size: 3 });
    const load = new MixedLoad(t, source, seededRandom(seed));
    await load.goOn(operationsPerStep);
    const replica = await startReplica(t, source, { size: 3, hasOwnAuthority: true });
    const sites = { source, replica };
    const goOn = async (): Promise<number> => {
      await load.goOn(operationsPerStep);
      return await compactBehind(sites);
    };
    const follow = () => startFollower(t, sites);

    const first = follow();
    await goOn();
    await first[Symbol.asyncDispose]();
    await load.goOn(operationsPerStep);
    const followers = [follow(), follow()];
    for (const follower of followers) await follower.waitFor('following ');
    const compacted = await goOn();
    await withoutLeader(source, goOn);
    await withoutLeader(replica, goOn);
    await followers[0]?.[Symbol.asyncDispose]();
    await goOn();
    await load.settle();

    await assertEqualSites(sites);
    assert.notDeepEqual(await replica.leases(), []);
    const status = await until('a verification after the kills', async () => {
      const now = await replicaStatus(sites);
      assert.deepEqual(now.problems, []);
      assert.ok((now.verifiedRevision ?? 0) > compacted, JSON.stringify(now));
      return now;
    });
    const revision = await source.revision();
    assert.deepEqual(
      [status.role, status.revision, status.usersMatch],
      ['replica', revision, true],
    );
    t.diagnostic(`revision ${revision}, verified at ${status.verifiedRevision}`);

    assert.match(await promote(sites), new RegExp(`equal to its source at revision ${revision}\n`));
    assert.equal(await followers[1]?.ended(), 0);
    const put = (key: string) =>
      replica.cluster.run('etcdctl', [
        ...replica.flags({ login: appLogin }),
        'put',
        key,
        'new',
        '-w',
        'fields',
      ]);
    assert.match(outputOf(await put('app/after')), new RegExp(`"Revision" : ${revision + 1}\n`));
    assert.match((await put('other')).stderr, /permission denied/);
  });
}

/** Compacts the source well behind what the replica has, so that no pace can cause a gap. */
async function compactBehind(sites: Sites): Promise<number> {
  const { source, replica } = sites;
  await caughtUp(sites);
  const revision = (await replica.revision(await replica.leader())) - 30;
  await until(`a compaction at ${revision}`, async () => {
    const client = source.client(await source.leader());
    await client.ask(methods.KV.Compact, { revision, physical: true }).catch((error: unknown) => {
      // An earlier answer was lost.
      if (!String(error).includes('has been compacted')) throw error;
    });
    return true;
  });
  return revision;
}

async function withoutLeader(site: Site, meanwhile: () => Promise<unknown>): Promise<void> {
  const leader = await site.leader();
  await leader.kill('SIGKILL');
  await meanwhile();
  await site.cluster.restart(leader);
}
