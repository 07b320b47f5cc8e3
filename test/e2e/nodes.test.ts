/**
 * Machines fail under a cluster with a member on each of three nodes, and volumes that belong to
 * their nodes. A writer outside loses nothing.
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { ContinuousWriter } from './continuous-writer.ts';
import { installOperator, kubectl, makeNamespace, until } from './kubernetes.ts';
import { loseVolumes } from './lose-data.ts';
import { ClusterNode, missingWorkers } from './nodes.ts';
import { story } from './story.ts';
import { TestedCluster } from './tested-cluster.ts';

const cluster = new TestedCluster('e2e-nodes');
const writer = new ContinuousWriter(cluster);
const step = story(writer);
const skip = await missingWorkers();

after(() => writer.stop());

step(
  'three members run on three nodes, under load',
  async () => {
    await installOperator();
    await makeNamespace(cluster.namespace);
    const binding = '{.items[?(@.volumeBindingMode=="WaitForFirstConsumer")].metadata.name}';
    const [storageClassName] = (await kubectl('get', 'sc', `-o=jsonpath=${binding}`)).split(' ');
    await cluster.apply({ size: 3, storageSpec: { storageClassName } });
    await cluster.settled(3);
    assert.equal(new Set((await cluster.pods()).map(({ spec }) => spec?.nodeName)).size, 3);
    await writer.start();
  },
  skip,
);

for (const [fault, begin, end] of [
  ['loses power', 'losePower', 'start'],
  ['is cut off', 'cutOff', 'reconnect'],
] as const) {
  step(
    `writes go on while the leader's node ${fault}, and its member comes back with its data`,
    async () => {
      const { status, member, pod } = await cluster.leader();
      const node = new ClusterNode(pod.spec?.nodeName ?? '');
      await node[begin]();
      try {
        const { acknowledgedCount } = writer.ledger;
        await until('more writes', () => writer.ledger.acknowledgedCount > acknowledgedCount + 100);
        await cluster.statusWith(
          'another leader and two ready members',
          ({ leaderID, ready }) => ![member.id, ''].includes(leaderID) && ready === '2/3',
        );
      } finally {
        await node[end]();
      }
      const ids = ({ members }: typeof status) => new Set(members.map(({ id }) => id));
      assert.deepEqual(ids(await cluster.settled(3)), ids(status));
    },
    skip,
  );
}

step(
  'the member of a replaced node is replaced once its claim is deleted',
  async () => {
    const { status, member, pod } = await cluster.leader();
    await new ClusterNode(pod.spec?.nodeName ?? '').replace();
    await loseVolumes(cluster.namespace, [member.name]);
    await cluster.without(member.id);
    assert.equal((await cluster.settled(3)).clusterID, status.clusterID);
  },
  skip,
);

step('every acknowledged write is there', (t) => cluster.assertKept(t, writer), skip);
