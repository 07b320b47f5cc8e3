/** Upgrades from the first release: opening its data, and rolling its members under load. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import { Ledger } from '../faults/crash/ledger.ts';
import { Load } from '../faults/crash/load.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { MemberProcess } from '../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { missingRelease } from '../support/processes/released.ts';
import { UpCluster } from '../support/processes/up-cluster.ts';
import { testSeed } from '../support/seed.ts';
import { until } from '../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingRelease();

/** Restarts the member on its data with the current version. */
async function upgrade(cluster: ProcessCluster, index: number): Promise<MemberProcess> {
  const member = new MemberProcess({ ...cluster.member(index).config, kind: 'etcd-ts' });
  cluster.members[index] = member;
  await cluster.restart(member);
  return member;
}

test('three released members are rolled to this version under load', { skip }, async (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  // Truncate the log often, so that a restarted member may need a snapshot.
  const flags = ['--snapshot-count=200', '--snapshot-catchup-entries=50'];
  await withCluster(t, { size: 3, kind: 'etcd-ts-released', flags }, async (cluster) => {
    const ledger = new Ledger('w/');
    const clients = cluster.members.map(({ endpoint }) => new EtcdClient(endpoint, 4_000));
    const load = new Load(ledger, () => clients, random);
    load.start(4);
    t.after(async () => {
      await load.stop();
      for (const client of clients) client.close();
    });
    const more = async (): Promise<void> => {
      const before = ledger.acknowledgedCount;
      await until('writes are acknowledged', () => ledger.acknowledgedCount > before + 100);
    };
    await more();
    for (const [index, signal] of (['SIGTERM', 'SIGKILL', 'SIGTERM'] as const).entries()) {
      await cluster.member(index).kill(signal);
      await more();
      const member = await upgrade(cluster, index);
      await more();
      t.diagnostic(`${member.name}, ended by ${signal}, goes on as this version`);
    }
    await load.stop();
    await cluster.assertSameState();
    for (const member of cluster.members) {
      const complaints = await ledger.complaints(cluster.client(member));
      assert.deepEqual(complaints.slice(0, 5), [], member.name);
    }
    t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged, all there`);
  });
});

test('a released member that was killed alone has all of its data in this version', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 1, kind: 'etcd-ts-released' }, async (cluster) => {
    const ledger = new Ledger('w/');
    const client = cluster.client(cluster.member(0));
    for (let i = 0; i < 300; i += 1) await ledger.writeNext(client, 500);
    const { hash } = await client.hashKv(0);
    await cluster.member(0).kill('SIGKILL');
    const member = await upgrade(cluster, 0);
    assert.deepEqual(await ledger.complaints(cluster.client(member)), []);
    assert.equal((await cluster.client(member).hashKv(0)).hash, hash);
  });
});

test("this version's `up` resumes the folder of a released one", { skip }, async () => {
  const up = await UpCluster.start({ size: 3, isReleased: true });
  try {
    const put = async (key: string): Promise<void> => {
      const client = new EtcdClient(new URL(up.status().endpoints[0] ?? '').host, 10_000);
      await until(`${key} is written`, () => client.put(key, 'v').then(() => true));
      assert.equal(await client.get('before'), 'v');
      client.close();
    };
    await put('before');
    const names = up.status().members.map(({ name }) => name);
    await up.stop();
    await up.run([]);
    await up.settled(3);
    await put('after');
    assert.deepEqual(
      up.status().members.map(({ name }) => name),
      names,
    );
  } catch (error) {
    throw new Error(`etcd-ts up said:\n${up.outputTail()}`, { cause: error });
  } finally {
    await up.close();
  }
});
