/** A mixed cluster of Go etcd and etcd-ts must converge after its members are killed under load. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Churn } from '../../faults/churn.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { RegisterLoad } from '../../faults/register-load.ts';
import { faultRandom, faultRounds } from '../../faults/rounds.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';

const skip = missingPeers('etcd');

/** Forces snapshots between the two servers, in both directions. */
const flags = ['--snapshot-count=50', '--snapshot-catchup-entries=10'];

for (const kinds of [
  ['etcd', 'etcd', 'etcd-ts'],
  ['etcd-ts', 'etcd-ts', 'etcd'],
] as const) {
  test(`${kinds.join(', ')}: killed in turn under load they stay one cluster`, {
    skip,
  }, async (t) => {
    const random = faultRandom(t);
    await withCluster(t, { size: 3, kinds, flags }, async (cluster) => {
      const registers = new RegisterLoad({ random, clientsPerMember: 1 });
      registers.start(t, cluster.members);
      const ledger = new Ledger('w/');
      const clients = cluster.members.map((member) => new EtcdClient(member.endpoint, 4_000));
      const load = new Load(ledger, () => clients, random);
      load.start(4);
      t.after(() => load.stop());
      const churn = new Churn(t, cluster.members, random);
      for (let round = 0; round < faultRounds; round += 1) {
        for (const member of cluster.members) {
          await member.kill('SIGKILL');
          await sleep(random.below(1_500));
          await cluster.restart(member);
          await cluster.leader();
          const before = ledger.acknowledgedCount;
          await until('writes go on', () => ledger.acknowledgedCount > before + 30);
        }
      }
      await load.stop();
      for (const client of clients) client.close();
      await registers.assertLinearizable(t, cluster.member(0));
      for (const member of cluster.members) {
        // Linearizable reads make each member apply everything before the comparison.
        const complaints = await ledger.complaints(cluster.client(member));
        assert.deepEqual(complaints.slice(0, 5), [], member.name);
      }
      await churn.finish(t);
      t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged`);
    });
  });
}
