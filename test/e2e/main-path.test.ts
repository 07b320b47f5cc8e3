/**
 * The operator's main path as one story, with TLS and users on: a cluster forms, scales, is rolled,
 * loses its leader and a volume, is backed up and restored. A writer outside loses nothing.
 */
import assert from 'node:assert/strict';
import { until } from './kubernetes.ts';
import { loseVolumes } from './lose-data.ts';
import { missingNodeShell, signalContainer } from './nodes.ts';
import { SecuredCluster } from './secured-cluster.ts';
import { story } from './story.ts';
import { operatorFailsOver } from './tested-cluster.ts';

const cluster = new SecuredCluster('e2e-main-path');
const { namespace, writer, application, rootClient } = cluster;
const step = story(writer);

step('a new cluster begins with certificates and users', async () => {
  await cluster.begin();
  await cluster.askOne((client) => assert.rejects(client.get('e2e/x'), /permission denied/));
});

for (const size of [5, 3]) {
  step(`it scales to ${size}`, async () => {
    await cluster.patch({ size });
    await cluster.settled(size);
  });
}

step('a changed template is rolled out to every member', async () => {
  const before = await cluster.podUids();
  await cluster.patch({
    ...operatorFailsOver,
    podTemplate: { metadata: { annotations: { 'example.com/rolled': 'yes' } } },
  });
  await cluster.settled(3);
  for (const { metadata } of await cluster.pods()) {
    assert.equal(metadata?.annotations?.['example.com/rolled'], 'yes');
    assert.ok(!before.has(metadata.uid ?? ''), 'every pod is a new one');
  }
});

step(
  'the followers of a killed leader are told to forget it',
  async () => {
    const { status, pod } = await cluster.leader(rootClient);
    await signalContainer(pod, 'KILL');
    assert.equal((await cluster.failoverAfter(status)).leader, status.leaderID);
    // The failover is recorded before a pass has seen that the member is down.
    await until('the killed member serves again', async () => {
      const client = await application(pod, 5_000);
      return await writer.ledger.complaints(client).finally(() => client.close());
    });
    await cluster.settled(3);
  },
  missingNodeShell,
);

step('a leader that lost pod and volume is replaced by a new member', async () => {
  const { status, member } = await cluster.leader(rootClient);
  await loseVolumes(namespace, [member.name]);
  await cluster.without(member.id);
  assert.equal((await cluster.settled(3)).clusterID, status.clusterID);
});

step('a backup under load is verified', () => cluster.backUpUnderLoad());

step('every acknowledged write is there, and the quorum was never said to be lost', async (t) => {
  await cluster.assertKept(t, writer, application);
  await cluster.assertQuorumWasNeverLost();
});

step('a restore brings back every write before the backup, and none after it', () =>
  cluster.restoreBackup(),
);
