/** The operator's life cycle with plain clusters, from the chart's installation to its removal. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { failoverBounds } from '../../../src/operator/features/failover/rate-limit.ts';
import { matching, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { apiServerClaims } from '../../support/operator/api-server-contract.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  api,
  type Cluster,
  command,
  installOperator,
  kubectl,
  makeNamespace,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { missingNodeShell, signalContainer } from '../nodes.ts';
import { story } from '../story.ts';
import { operatorFailsOver, TestedCluster } from '../tested-cluster.ts';

const quickstart = new TestedCluster('e2e', 'quickstart');
const inMemory = new TestedCluster('e2e', 'in-memory');
const kept = new TestedCluster('e2e', 'kept');
const writer = new ContinuousWriter(quickstart);
const step = story(writer);
const failoverCounts: { readonly atMs: number; readonly count: number }[] = [];

after(() => writer.stop());

step('the chart installs two operators that become ready', async () => {
  await makeNamespace(quickstart.namespace);
  await installOperator();
});

for (const [claim, check] of Object.entries(apiServerClaims)) {
  step(`the API server: ${claim}`, () => check(api, quickstart.namespace));
}

step('the quickstart becomes three ready members under restricted pod security', async () => {
  await kubectl('apply', '-n', quickstart.namespace, '-f', 'examples/quickstart.yaml');
  await quickstart.settled(3);
  await writer.start();
});

step('once formed its founders join from then on, and none was restarted for it', async () => {
  const key = 'etcd-ts.dev/initial-cluster-state';
  const members = await until('founders that were told to join', async () => {
    const sets = await statefulSetsOf(quickstart);
    return sets.every(({ metadata }) => metadata?.annotations?.[key] === 'existing') && sets;
  });
  for (const { spec } of members) assert.equal(spec?.updateStrategy?.type, 'OnDelete');
  // The operator patches each pod after its StatefulSet.
  const pods = await until('pods that were told to join', async () => {
    const found = await quickstart.pods();
    return found.every(({ metadata }) => metadata?.annotations?.[key] === 'existing') && found;
  });
  for (const pod of pods) {
    assert.equal(pod.status?.containerStatuses?.[0]?.restartCount, 0);
    assert.match(nameOf(pod), /^quickstart-[012]-0$/);
  }
});

step('manual changes to its objects are reverted', async () => {
  const { namespace, name } = quickstart;
  const weaker = JSON.stringify({ spec: { minAvailable: 0 } });
  await kubectl('patch', 'pdb', '-n', namespace, name, '--type=merge', '-p', weaker);
  await kubectl('scale', 'statefulset', '-n', namespace, `${name}-1`, '--replicas=0');
  await until('replicas and budget as they were', async () => {
    const path = ['-o', 'jsonpath={.spec.minAvailable}'];
    const floor = await kubectl('get', 'pdb', '-n', namespace, name, ...path);
    const sets = await statefulSetsOf(quickstart);
    return floor === '2' && sets.every(({ spec }) => spec?.replicas === 1);
  });
  await quickstart.settled(3);
});

step('a volume that comes back empty after a full stop is replaced', async () => {
  const { status } = await quickstart.leader();
  const victim = status.members.find(({ isLeader }) => !isLeader);
  assert.ok(victim !== undefined);
  const { namespace } = quickstart;
  const empty = "fs.rmSync('/var/lib/etcd/data', { recursive: true, force: true })";
  await kubectl('exec', '-n', namespace, `${victim.name}-0`, '--', 'node', '-e', empty);
  const pods = (await quickstart.pods()).map(nameOf);
  await kubectl('delete', 'pod', '-n', namespace, ...pods, '--grace-period=0', '--force');
  await quickstart.without(victim.id);
  const after = await quickstart.settled(3);
  assert.equal(after.clusterID, status.clusterID);
});

for (const size of [1, 4, 3]) {
  step(`it scales to ${size} while a client writes`, async () => {
    await quickstart.patch({ size, ...operatorFailsOver });
    await quickstart.settled(size);
  });
}

step(
  'a leader that only falls silent is forgotten, and comes back as a follower',
  async () => {
    await mayFailOver();
    const { status, pod } = await quickstart.leader();
    await signalContainer(pod, 'STOP');
    try {
      const failover = await quickstart.failoverAfter(status);
      assert.deepEqual([failover.leader, failover.evidence], [status.leaderID, 'Silent']);
    } finally {
      await signalContainer(pod, 'CONT');
    }
    assert.notEqual((await quickstart.leader()).status.leaderID, status.leaderID);
  },
  missingNodeShell,
);

for (const [how, ...flags] of [['with grace'], ['without grace', '--grace-period=0', '--force']]) {
  step(`the leader's pod is deleted ${how}, and its member comes back`, async () => {
    const { member, pod } = await quickstart.leader();
    await kubectl('delete', 'pod', '-n', quickstart.namespace, nameOf(pod), ...flags);
    const { members } = await quickstart.settled(3);
    assert.ok(members.some(({ id }) => id === member.id));
    assert.ok(!(await quickstart.podUids()).has(pod.metadata?.uid ?? ''));
  });
}

step('a follower that lost pod and volume is replaced by a new member', async () => {
  const { status } = await quickstart.leader();
  const victim = status.members.find(({ isLeader }) => !isLeader);
  assert.ok(victim !== undefined);
  await kubectl('delete', 'pvc', '-n', quickstart.namespace, victim.volume, '--wait=false');
  await kubectl('delete', 'pod', '-n', quickstart.namespace, `${victim.name}-0`);
  await quickstart.without(victim.id);
  assert.equal((await quickstart.settled(3)).clusterID, status.clusterID);
});

step(
  'the acting operator is killed in the middle of a scale-out and another finishes it',
  async () => {
    await quickstart.patch({ size: 5 });
    await until('a member being added', async () => {
      const status = await quickstart.status();
      return status?.members.some(({ isLearner, phase }) => isLearner || phase === 'Joining');
    });
    await signalContainer(await actingOperator(), 'KILL');
    await quickstart.settled(5);
    await quickstart.patch({ size: 3 });
    await quickstart.settled(3);
  },
  missingNodeShell,
);

step('every acknowledged write is there, and all members agree', async (t) => {
  // Its reads are linearizable: afterwards every member has applied everything.
  await quickstart.assertKept(t, writer);
  const states = await quickstart.ask((client) => client.status());
  const revision = Math.max(...states.map(({ header }) => header?.revision ?? 0));
  const hashes = await quickstart.ask((client) => client.hashKv(revision));
  const facts = hashes.map(({ hash, compactRevision }) => `${hash} ${compactRevision}`);
  assert.equal(new Set(facts).size, 1, facts.join(', '));
});

step('a deleted cluster leaves nothing behind', async () => {
  await quickstart.delete();
  await until('all children gone', async () => (await childrenOf(quickstart)) === '');
});

step('members in memory form a cluster, and one that lost its pod is replaced', async () => {
  await inMemory.apply({ size: 3, storageSpec: { medium: 'Memory', volumeSizeRequest: '64Mi' } });
  const before = await inMemory.settled(3);
  const victim = before.members.find(({ isLeader }) => !isLeader);
  assert.ok(victim !== undefined);
  await kubectl('delete', 'pod', '-n', inMemory.namespace, `${victim.name}-0`);
  await inMemory.without(victim.id);
  const after = await inMemory.settled(3);
  assert.equal(after.clusterID, before.clusterID);
  await inMemory.delete();
  await until('all children gone', async () => (await childrenOf(inMemory)) === '');
});

step(
  'a deleted cluster leaves its volumes when it is told to, and made again has its data',
  async () => {
    const spec = { size: 1, storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } };
    const volume = 'persistentvolumeclaim/data-kept-0-0';
    const deleteIt = async (): Promise<void> => {
      await kept.delete();
      await until('only its volume left', async () => (await childrenOf(kept)) === volume);
    };
    await kept.apply(spec);
    const { clusterID } = await kept.settled(1);
    await kept.askOne((client) => client.put('precious', 'data'));
    await deleteIt();
    await kept.apply(spec);
    assert.equal((await kept.settled(1)).clusterID, clusterID);
    assert.equal(await kept.askOne((client) => client.get('precious')), 'data');
    await deleteIt();
    await kubectl('delete', '-n', kept.namespace, volume);
  },
);

step('uninstalling removes the operator and keeps the CRD', async () => {
  await command('helm', 'uninstall', 'etcd-operator', '-n', operatorNamespace, '--wait');
  await kubectl('get', 'crd', 'etcdclusters.etcd-ts.dev');
  await kubectl('delete', 'namespace', quickstart.namespace, operatorNamespace, '--wait=false');
});

/** Waits until the operator's rate limit allows another failover. Deleted leader pods count too. */
async function mayFailOver(): Promise<void> {
  const { failoversPerWindow, windowMs } = failoverBounds;
  await until('the operator may forget another leader', async () => {
    const count = (await quickstart.status())?.failover?.count ?? 0;
    const nowMs = Date.now();
    failoverCounts.push({ atMs: nowMs, count });
    const before = failoverCounts.findLast(({ atMs }) => atMs <= nowMs - windowMs);
    return count - (before?.count ?? 0) < failoversPerWindow;
  });
}

async function statefulSetsOf({ namespace, name }: Cluster): Promise<readonly V1StatefulSet[]> {
  const selector = matching({ 'etcd-ts.dev/cluster': name });
  return (await api.list<V1StatefulSet>(resources.statefulSet, namespace, selector)).items;
}

async function actingOperator(): Promise<V1Pod> {
  const lease = await kubectl(
    'get',
    'lease',
    '-n',
    operatorNamespace,
    'etcd-operator',
    '-o',
    'jsonpath={.spec.holderIdentity}',
  );
  const pods = JSON.parse(await kubectl('get', 'pods', '-n', operatorNamespace, '-o', 'json')) as {
    items: V1Pod[];
  };
  const acting = pods.items.find((pod) => lease.startsWith(`${nameOf(pod)}_`));
  assert.ok(acting !== undefined, `the operator that holds the lease: ${lease}`);
  return acting;
}

/** Names of everything that carries the cluster's label, sorted. */
async function childrenOf({ namespace, name }: Cluster): Promise<string> {
  const kinds = 'statefulsets,pods,persistentvolumeclaims,services,poddisruptionbudgets';
  const selector = matching({ 'etcd-ts.dev/cluster': name });
  const names = await kubectl('get', kinds, '-n', namespace, '-l', selector, '-o', 'name');
  return names.trim().split('\n').sort().join(' ');
}

function nameOf(pod: V1Pod): string {
  return pod.metadata?.name ?? '';
}
