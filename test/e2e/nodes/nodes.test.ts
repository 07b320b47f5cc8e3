/**
 * Machines fail and are replaced under two clusters with TLS and users, one on local volumes and
 * one on network volumes. A writer through each Service loses nothing. kind has only local volumes,
 * so there both clusters use those.
 */
import assert from 'node:assert/strict';
import { after, type TestContext } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { mentions } from '../../../src/proto/errors.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  api,
  installHastyOperator,
  kubectl,
  makeNamespace,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { ClusterNode, missingWorkers, workers } from '../nodes.ts';
import { applicationOf, declareWriter } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const local = new TestedCluster('e2e-local', 'local');
const network = new TestedCluster('e2e-network', 'network');
const clusters = [local, network];
const writers = clusters.map((cluster) => new ContinuousWriter(cluster, throughService(cluster)));
const step = story(writers[0]);
const skip = await missingWorkers();

after(() => Promise.all(writers.map((writer) => writer.stop())));

/** Clients that go through kube-proxy. Their timeout is longer than the server's own. */
function throughService(cluster: TestedCluster) {
  let address: Promise<string> | undefined;
  const service = ['svc', '-n', cluster.namespace, cluster.name, '-o=jsonpath={.spec.clusterIP}'];
  const connect = applicationOf(cluster, () => (address ??= kubectl('get', ...service)));
  return (pod: V1Pod) => connect(pod, 15_000);
}

/**
 * Asserts that every write through either Service succeeds while `body` runs. A stall of this
 * machine can depose a leader with default timeouts. `network` has longer ones and no exception;
 * for `local`, the writes that such an election has cost are printed.
 */
async function failsNoRequest(t: TestContext, body: () => Promise<unknown>): Promise<void> {
  let running: Promise<unknown> | undefined;
  const failures = writers.map((writer) => writer.failuresDuring(() => (running ??= body())));
  const [ofLocal = [], ofNetwork] = await Promise.all(failures);
  const deposed = ofLocal.filter((error) => mentions(error, 'TimeoutDueToLeaderFail'));
  t.diagnostic(`${deposed.length} writes failed in an unplanned election ${deposed.join('; ')}`);
  assert.deepEqual([ofLocal, ofNetwork], [deposed, []]);
}

const settled = () => Promise.all(clusters.map((cluster) => cluster.settled(3)));
const ids = async () => (await settled()).map(({ members }) => members.map(({ id }) => id));

async function hasLocalVolumes(cluster: TestedCluster): Promise<boolean> {
  const classesOf = async ({ namespace }: TestedCluster) =>
    (await kubectl('get', 'pvc', '-n', namespace, '-o=jsonpath={..storageClassName}')).split(' ');
  return cluster === local || (await classesOf(cluster))[0] === (await classesOf(local))[0];
}

/** Members can rejoin before their kubelet does. Until then, Kubernetes may still evict the pods. */
async function untilUntainted({ name }: ClusterNode): Promise<void> {
  await kubectl('wait', `node/${name}`, '--for=condition=Ready', '--timeout=3m');
  const taints = () => kubectl('get', 'node', name, '-o=jsonpath={.spec.taints[*].key}');
  await until(`${name} has no taint`, async () => (await taints()) === '');
}

async function writesGoOn(): Promise<void> {
  for (const { ledger } of writers) {
    const { acknowledgedCount } = ledger;
    await until('more writes', () => ledger.acknowledgedCount > acknowledgedCount + 50);
  }
}

/** Asserts that the operator takes the pod out, and not Kubernetes; returns how long that took. */
async function leavesService({ metadata }: V1Pod, fault: () => Promise<void>): Promise<string> {
  const beganMs = performance.now();
  const at = { namespace: metadata?.namespace ?? '', name: metadata?.name ?? '' };
  const marked = until('the pod is not ready', async () => {
    const { conditions } = (await api.get<V1Pod>(resources.pod, at))?.status ?? {};
    const ready = conditions?.find(({ type }) => type === 'Ready');
    return ready?.status === 'False' && { ...ready, tookMs: performance.now() - beganMs };
  });
  const [{ reason, tookMs }] = await Promise.all([marked, fault()]);
  assert.equal(reason, 'MemberSilent');
  return `not ready after ${Math.round(tookMs)} ms`;
}

step(
  'two clusters run on three nodes each, under load',
  async () => {
    await installHastyOperator();
    const binding = '{.items[?(@.volumeBindingMode=="WaitForFirstConsumer")].metadata.name}';
    const [storageClassName] = (await kubectl('get', 'sc', `-o=jsonpath=${binding}`)).split(' ');
    for (const cluster of clusters) {
      await makeNamespace(cluster.namespace);
      await declareWriter(cluster);
      await cluster.apply({
        size: 3,
        tls: {},
        auth: { enabled: true },
        placement: { replaceAfter: 'Never' },
        ...(cluster === local
          ? { storageSpec: { storageClassName } }
          : { etcdOptions: ['--heartbeat-interval=500', '--election-timeout=5000'] }),
      });
    }
    await settled();
    for (const cluster of clusters) await cluster.says(/no node and no zone holds a majority/);
    for (const writer of writers) await writer.start();
    await writesGoOn();
  },
  skip,
);

step(
  'neither a rolling change nor the removal of a member fails a request',
  (t) =>
    failsNoRequest(t, async () => {
      await network.patch({ podTemplate: { metadata: { labels: { rolled: 'once' } } } });
      await local.patch({ size: 4 });
      await local.settled(4);
      await local.patch({ size: 3 });
      await settled();
      // The status lists a removed member until its workload and volume are gone.
      await local.statusWith('no removed member', ({ members }) => members.length === 3);
    }),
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
      try {
        t.diagnostic(await leavesService(pod, () => node[begin]()));
        await writesGoOn();
        await local.says(new RegExp(`node ${node.name} has not responded`));
      } finally {
        await node[end]();
      }
      await untilUntainted(node);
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
    try {
      t.diagnostic(await leavesService(pod, () => node.losePower()));
      assert.equal(await holder(), identity, 'the passive pod did not need the lease');
      await writesGoOn();
    } finally {
      await node.start();
    }
    await untilUntainted(node);
    await settled();
  },
  skip,
);

step(
  'every node is drained and replaced in turn, the members spread again, and no request fails',
  (t) =>
    failsNoRequest(t, async () => {
      const [first = []] = await ids();
      let waitsForSuccessor = false;
      for (const node of await workers()) {
        const before = await settled();
        await kubectl('cordon', node.name);
        const drain = ['--delete-emptydir-data', '--ignore-daemonsets', '--timeout=30s'];
        await until(`${node.name} is drained`, () => kubectl('drain', node.name, ...drain));
        const { members = [] } = (await local.status()) ?? {};
        const others = members.filter((one) => one.node !== node.name && one.phase === 'Ready');
        if (waitsForSuccessor) assert.ok(others.length >= 3, `${node.name} had no successor`);
        await node.destroy();
        await kubectl('delete', 'node', node.name);
        for (const [at, cluster] of clusters.entries()) {
          const lost = before[at]?.members.find((member) => member.node === node.name);
          if (lost !== undefined && (await hasLocalVolumes(cluster)))
            await cluster.without(lost.id);
        }
        await node.start();
        await until('the node is back', () => kubectl('get', 'node', node.name));
        await untilUntainted(node);
        await writesGoOn();
        if (waitsForSuccessor || !before[0]?.members.some((one) => one.node === node.name))
          continue;
        // One member has left before it had a successor, as by default. The others must not.
        await local.patch({ placement: { moveOffCordonedNodes: true } });
        const budget = [
          'pdb',
          '-n',
          local.namespace,
          'local',
          '-o=jsonpath={.status.desiredHealthy}',
        ];
        await until('a budget for all', async () => (await kubectl('get', ...budget)) === '3');
        waitsForSuccessor = true;
      }
      await local.patch({ placement: { moveOffCordonedNodes: null } });
      for (const cluster of clusters) {
        const isSpread = async () => (await cluster.condition('FaultTolerant'))?.status === 'True';
        await until(`${cluster.name} is spread`, isSpread, 2 * longPatienceMs);
      }
      const [last = []] = await ids();
      assert.deepEqual([waitsForSuccessor, last.filter((id) => first.includes(id))], [true, []]);
    }),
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
      await kubectl('get', 'pvc', '-n', local.namespace, '-l', 'etcd-ts.dev/retained=true'),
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
