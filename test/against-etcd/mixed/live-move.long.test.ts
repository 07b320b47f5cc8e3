/**
 * Moves a running cluster from Go etcd to etcd-ts and back while clients write, read and watch.
 *
 * Snapshots are frequent, so that every new member starts from one made by the other kind. Only
 * writes make revisions, so the watches must see each number, in order.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { assertSameHash, assertUsers, Clients, makeUsers } from './clients.ts';

const skip = missingPeers('etcd', 'etcdctl');

/** Small, so that every joining member starts from a snapshot of the other kind. */
const flags = ['--snapshot-count=200', '--snapshot-catchup-entries=50'];

/** Replaces every member by one of `kind`; the new ones lead before the first of the old leaves. */
async function moveTo(
  t: TestContext,
  cluster: ProcessCluster,
  clients: Clients,
  kind: ServerKind,
): Promise<void> {
  const leaving = [...cluster.members];
  for (const _ of leaving) {
    const learner = await cluster.addMember('learner', kind);
    await cluster.promote(learner);
    clients.use(t, learner);
    await assertSameHash(cluster);
  }
  const [first] = cluster.members.slice(leaving.length);
  assert.ok(first !== undefined);
  await cluster.lead(first);
  await cluster.etcdctl('compaction', '--physical', `${Math.floor(clients.watchedRevision / 2)}`);
  await assertSameHash(cluster);
  for (const old of leaving) {
    await cluster.removeMember(old);
    await assertSameHash(cluster);
  }
  const kinds = cluster.members.map((member) => member.config.kind);
  assert.deepEqual(kinds, [kind, kind, kind]);
  t.diagnostic(`three members of ${kind} lead and serve`);
}

test('three members of Go etcd give way to three of ours, and those to Go again', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 3, kind: 'etcd', flags }, async (cluster) => {
    const clients = await Clients.start(t, cluster);
    await makeUsers(cluster);
    await moveTo(t, cluster, clients, 'etcd-ts');
    await moveTo(t, cluster, clients, 'etcd');
    await clients.judge(t);
    await assertUsers(cluster);
  });
});
