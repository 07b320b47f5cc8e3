/**
 * Every node is drained and replaced under a cluster on local volumes, as in an upgrade of its node
 * pool. Nobody touches the cluster, and no write through its Service fails.
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { EtcdClient } from '../../support/etcd-client.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import { installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { missingWorkers, workers } from '../nodes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-pool');
const get = (...words: readonly string[]) => kubectl('get', '-n', cluster.namespace, ...words);
let address = '';
const writer = new ContinuousWriter(cluster, async () => new EtcdClient(`${address}:2379`, 15_000));
const step = story(writer);
const skip = await missingWorkers();

after(() => writer.stop());

step(
  'three members run on local volumes, and their budget allows no eviction',
  async () => {
    await installOperator();
    await makeNamespace(cluster.namespace);
    const binding = '{.items[?(@.volumeBindingMode=="WaitForFirstConsumer")].metadata.name}';
    const [storageClassName] = (await get('sc', `-o=jsonpath=${binding}`)).split(' ');
    await cluster.apply({
      ...{ size: 3, storageSpec: { storageClassName }, placement: { moveOffCordonedNodes: true } },
      // A stall of this machine must not depose the leader.
      etcdOptions: ['--heartbeat-interval=500', '--election-timeout=5000'],
    });
    await cluster.settled(3);
    const budget = () => get('pdb', cluster.name, '-o=jsonpath={.status.desiredHealthy}');
    await until('a budget for all members', async () => (await budget()) === '3');
    address = await get('svc', cluster.name, '-o=jsonpath={.spec.clusterIP}');
    await writer.start();
  },
  skip,
);

step(
  'each drain ends once its member has a successor, and no write fails',
  async (t) => {
    const before = await cluster.settled(3);
    const failures = await writer.failuresDuring(async () => {
      for (const node of await workers()) {
        await kubectl('cordon', node.name);
        const drain = ['--delete-emptydir-data', '--ignore-daemonsets', '--timeout=30s'];
        await until(`${node.name} is drained`, () => kubectl('drain', node.name, ...drain));
        const { members = [] } = (await cluster.status()) ?? {};
        const others = members.filter((one) => one.node !== node.name && one.phase === 'Ready');
        assert.ok(others.length >= 3, `the drain of ${node.name} did not wait for a successor`);
        await node.destroy();
        await kubectl('delete', 'node', node.name);
        await node.start();
        await until('the node is back', () => kubectl('get', 'node', node.name));
        await kubectl('wait', '--for=condition=Ready', `node/${node.name}`, '--timeout=2m');
      }
    });
    assert.deepEqual(failures, []);
    const { members, clusterID } = await cluster.settled(3);
    const stayed = members.filter(({ id }) => before.members.some((one) => one.id === id));
    assert.deepEqual([clusterID, stayed], [before.clusterID, []]);
    await cluster.assertKept(t, writer);
  },
  skip,
);
