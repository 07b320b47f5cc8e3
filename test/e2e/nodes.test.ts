/**
 * Machines fail and are replaced under two clusters with TLS and users, one on local volumes and
 * one on network volumes. A writer through each Service loses nothing.
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { EtcdClient } from '../support/etcd-client.ts';
import { ContinuousWriter } from './continuous-writer.ts';
import { installOperator, kubectl, makeNamespace, operatorNamespace, until } from './kubernetes.ts';
import { ClusterNode, missingWorkers, workers } from './nodes.ts';
import { story } from './story.ts';
import { longPatienceMs, TestedCluster } from './tested-cluster.ts';

const namespace = 'e2e-nodes';
const local = new TestedCluster(namespace, 'local');
const network = new TestedCluster(namespace, 'network');
const clusters = [local, network];
const writers = clusters.map((cluster) => new ContinuousWriter(cluster, throughService(cluster)));
const step = story(writers[0]);
const skip = await missingWorkers();

after(() => Promise.all(writers.map((writer) => writer.stop())));

/** A client that goes through kube-proxy, with a login of its own. */
function throughService(cluster: TestedCluster) {
  let known: Promise<readonly [string, string]> | undefined;
  const service = ['svc', '-n', namespace, cluster.name, '-o=jsonpath={.spec.clusterIP}'];
  return async (pod: V1Pod, timeoutMs: number): Promise<EtcdClient> => {
    known ??= Promise.all([
      kubectl('get', ...service),
      cluster.secret(`${cluster.name}-root`, 'password'),
    ]);
    const [address, password] = await known;
    const client = new EtcdClient(`${address}:2379`, timeoutMs, await cluster.security(pod));
    await client.login('root', password).catch((error: unknown) => {
      client.close();
      throw error;
    });
    return client;
  };
}

const settled = () => Promise.all(clusters.map((cluster) => cluster.settled(3)));
const ids = async () => (await settled()).map(({ members }) => members.map(({ id }) => id));

async function writesGoOn(): Promise<void> {
  for (const { ledger } of writers) {
    const { acknowledgedCount } = ledger;
    await until('more writes', () => ledger.acknowledgedCount > acknowledgedCount + 50);
  }
}

async function leavesService({ metadata }: V1Pod): Promise<string> {
  const beganMs = performance.now();
  const unready = ['--for=condition=Ready=false', '--timeout=2m'];
  await kubectl('wait', `pod/${metadata?.name}`, '-n', namespace, ...unready);
  return `out of the Service after ${Math.round(performance.now() - beganMs)} ms`;
}

step(
  'two clusters run on three nodes each, under load',
  async () => {
    await installOperator();
    await makeNamespace(namespace);
    const binding = '{.items[?(@.volumeBindingMode=="WaitForFirstConsumer")].metadata.name}';
    const [storageClassName] = (await kubectl('get', 'sc', `-o=jsonpath=${binding}`)).split(' ');
    for (const cluster of clusters) {
      await cluster.apply({
        ...{ size: 3, tls: {}, auth: { enabled: true }, placement: { replaceAfter: 'Never' } },
        storageSpec: cluster === local ? { storageClassName } : {},
      });
    }
    await settled();
    for (const cluster of clusters) await cluster.says(/no node and no zone holds a majority/);
    for (const writer of writers) await writer.start();
  },
  skip,
);

for (const [fault, begin, end] of [
  ['loses power', 'losePower', 'start'],
  ['is cut off', 'cutOff', 'reconnect'],
] as const) {
  step(
    `writes go on while a leader's node ${fault}, and its members come back with their data`,
    async (t) => {
      const before = await ids();
      const { pod } = await local.leader(local.rootClient);
      const node = new ClusterNode(pod.spec?.nodeName ?? '');
      await node[begin]();
      try {
        t.diagnostic(await leavesService(pod));
        await writesGoOn();
        await local.says(new RegExp(`node ${node.name} has not responded`));
      } finally {
        await node[end]();
      }
      assert.deepEqual(await ids(), before);
    },
    skip,
  );
}

step(
  'a member leaves the Service although the acting operator has died with it',
  async (t) => {
    const inOperator = ['-n', operatorNamespace];
    const holder = () =>
      kubectl('get', 'lease/etcd-operator', ...inOperator, '-o=jsonpath={.spec.holderIdentity}');
    const { pod, identity } = await until('the operator acts on the node of a member', async () => {
      await kubectl('rollout', 'status', 'deployment/etcd-operator', ...inOperator);
      const identity = await holder();
      const acting = [`pod/${identity.split('_')[0]}`, ...inOperator];
      const node = await kubectl('get', ...acting, '-o=jsonpath={.spec.nodeName}');
      const pods = [...(await local.pods()), ...(await network.pods())];
      const pod = pods.find(({ spec }) => spec?.nodeName === node);
      if (pod === undefined) await kubectl('delete', ...acting);
      return pod && { pod, identity };
    });
    await settled();
    await writesGoOn();
    const node = new ClusterNode(pod.spec?.nodeName ?? '');
    await node.losePower();
    try {
      t.diagnostic(await leavesService(pod));
      assert.equal(await holder(), identity, 'the standby did not need the lease');
      await writesGoOn();
    } finally {
      await node.start();
    }
    await settled();
  },
  skip,
);

step(
  'every node is drained and replaced in turn',
  async (t) => {
    for (const node of await workers()) {
      const [before] = await settled();
      const refusals = writers.map((writer) => writer.refusals());
      await kubectl(
        'drain',
        node.name,
        '--ignore-daemonsets',
        '--delete-emptydir-data',
        '--timeout=5m',
      );
      const since = writers.map((one) => one.refusals());
      t.diagnostic(`${node.name}: refused before ${refusals.join('|')}; after ${since.join('|')}`);
      await node.destroy();
      await kubectl('delete', 'node', node.name);
      const lost = before?.members.find((member) => member.node === node.name);
      if (lost !== undefined) await local.without(lost.id);
      await node.start();
      await until('the node is back', () => kubectl('get', 'node', node.name));
      await writesGoOn();
    }
  },
  skip,
);

step(
  'the members are spread again',
  async () => {
    for (const cluster of clusters) {
      const isSpread = async () => (await cluster.condition('FaultTolerant'))?.status === 'True';
      await until(`${cluster.name} is spread`, isSpread, 2 * longPatienceMs);
    }
    await settled();
  },
  skip,
);

step(
  'the member of a node that never returns is replaced, and its claim is kept',
  async () => {
    for (const cluster of clusters)
      await cluster.patch({ placement: { replaceAfter: '20s', rebalance: false } });
    const { status, member } = await local.leader(local.rootClient);
    await new ClusterNode(member.node).destroy();
    for (const cluster of clusters) {
      await cluster.statusWith(
        'three healthy voters on other nodes',
        ({ members, phase }) => {
          const healthy = members.filter(
            ({ isHealthy, node }) => isHealthy && node !== member.node,
          );
          return phase === 'Healthy' && healthy.length === 3;
        },
        longPatienceMs,
      );
    }
    assert.equal((await local.status())?.clusterID, status.clusterID);
    assert.match(
      await kubectl('get', 'pvc', '-n', namespace, '-l', 'etcd-ts.dev/retained=true'),
      new RegExp(member.volume),
    );
    // Only the end of its Node ends the pods of a dead node.
    await kubectl('delete', 'node', member.node);
    await settled();
  },
  skip,
);

step(
  'every acknowledged write is there',
  async (t) => {
    for (const [at, cluster] of clusters.entries()) {
      await cluster.assertKept(t, writers[at] ?? assert.fail(), cluster.rootClient);
    }
  },
  skip,
);
