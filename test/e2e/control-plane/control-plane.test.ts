/**
 * examples/control-plane.yaml as it stands, but for the API server's image and node. One
 * kube-apiserver process serves a writer and an informer through all that happens to its store.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext } from 'node:test';
import type { V1Deployment, V1Pod } from '@kubernetes/client-node';
import { parseAllDocuments } from 'yaml';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { matching, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { missingKubeApiserver } from '../../bench/load/kube-apiserver.ts';
import { hasStaticBusybox } from '../../run/tools.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import {
  api,
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  missingLoader,
  until,
} from '../kubernetes.ts';
import { KubernetesUser, type Versions } from '../kubernetes-user.ts';
import { ClusterNode, missingWorkers, workers } from '../nodes.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const namespace = 'e2e-control-plane';
const cluster = new TestedCluster(namespace, 'store');
const example = readFileSync(join(repositoryRoot, 'examples/control-plane.yaml'), 'utf8');
const image = 'localhost/kube-apiserver:e2e';
const folder = mkdtempSync(join(tmpdir(), 'e2e-control-plane-'));
const tenant = new KubernetesUser();
const step = story(tenant);
const skip =
  missingLoader ||
  missingKubeApiserver() ||
  (!hasStaticBusybox() && 'needs a statically linked busybox: the package busybox-static') ||
  (await missingWorkers(3));
/** A restore raises the revision by this much. */
const bump = 1_000_000_000;
let firstContainer = '';

after(async () => {
  await tenant.stop();
  rmSync(folder, { recursive: true });
});

step(
  "kube-apiserver starts on the example's cluster, with its client certificate",
  async (t) => {
    await Promise.all([installOperator(), command('test/e2e/control-plane/image.sh', image)]);
    await makeNamespace(namespace);
    const commands = example.match(/(?<=^# {3}).*/gm) ?? [];
    const inNamespace = `kubectl() { command kubectl -n ${namespace} "$@"; }`;
    await command('bash', '-ec', [`cd "${folder}"`, inNamespace, ...commands].join('\n'));
    const [store, deployment] = parseAllDocuments(example).map((one) => {
      const object = one.toJS() as V1Deployment;
      return { ...object, metadata: { ...object.metadata, namespace } };
    });
    const pod = deployment?.spec?.template.spec;
    assert.ok(store && deployment && pod?.containers[0]);
    await applyManifest(store);
    await cluster.settled(3);
    await cluster.says(/no node and no zone holds a majority/);
    pod.containers[0].image = image;
    pod.nodeName = await nodeThatStays();
    await applyManifest(deployment);

    const { status } = await until('the API server is ready', async () => {
      const pod = await apiServer();
      if (pod.status?.containerStatuses?.[0]?.ready) return pod;
      throw new Error(`${JSON.stringify(pod.status)}\n${await onApiServer('logs', '--tail=20')}`);
    });
    firstContainer = status?.containerStatuses?.[0]?.containerID ?? assert.fail('no container');
    const [token = ''] = readFileSync(join(folder, 'tokens.csv'), 'utf8').split(',');
    tenant.connect(`https://${status?.podIP}:6443`, token);
    await until('the namespace default', () => tenant.put('changed', 'saved'));
    await tenant.start();
    assert.deepEqual((await writers()).users, ['kube-apiserver']);
    await assertKept(t);
  },
  skip,
);

step(
  'certificates are renewed, and after a rolling update the API server presents its new one',
  async (t) => {
    // Another name has both certificates reissued, and lets the members tell new from old.
    const pods = await cluster.podUids();
    await cluster.patch({ tls: { client: { commonName: 'renewed' } } });
    let count = 0;
    await until('the pod has the new certificate', async () => {
      // A change of the pod makes kubelet refresh its volumes now, not within a minute.
      await onApiServer('annotate', '--overwrite', `refresh=${(count += 1)}`);
      const mounted = await onApiServer('exec', '--', 'cat', '/etc/etcd/tls.crt');
      return new X509Certificate(mounted).subject.includes('CN=renewed');
    });
    await cluster.settled(3);
    assert.deepEqual(await cluster.podUids(), pods);
    await assertKept(t);

    await cluster.patch({ podTemplate: { metadata: { labels: { rolled: 'once' } } } });
    await cluster.settled(3);
    for (const uid of await cluster.podUids()) assert.ok(!pods.has(uid));
    await assertKept(t);
    assert.deepEqual((await writers()).users, ['renewed']);
  },
  skip,
);

step(
  'writes and the informer go on while the node of the member that serves them is dead',
  async (t) => {
    const { busiestMember } = await writers();
    const { members } = await cluster.settled(3);
    const member = members.find(({ name }) => name === busiestMember) ?? assert.fail(busiestMember);
    t.diagnostic(`${member.name} is ${member.isLeader ? 'the leader' : 'a follower'}`);
    const node = new ClusterNode(member.node);
    try {
      await node.losePower();
      await writesGoOn();
      await informerCatchesUp();
    } finally {
      await node.start();
    }
    await until('its member has restarted', async () => {
      return (await cluster.ask((client) => client.status())).length === 3;
    });
    await cluster.settled(3);
    await assertKept(t);
  },
  skip,
);

step(
  'after a restore the informer has the restored state, and the API server has not restarted',
  async (t) => {
    const saved = new Map([
      ['changed', await tenant.put('changed', 'saved')],
      ['deleted', await tenant.put('deleted', 'saved')],
    ]);
    const revision = await backUp('good');
    const accident = await tenant.put('changed', 'accident');
    await tenant.delete('deleted');
    await assertKept(t);
    assert.deepEqual(markedValues(), ['accident', undefined]);

    const { clusterID: replaces } = await cluster.settled(3);
    const { informerLists } = tenant;
    await cluster.patch({ restore: { replaces, backupRef: { name: 'good' } } });
    await cluster.statusWith('another id', (one) => one.clusterID !== replaces, longPatienceMs);
    await cluster.settled(3);
    await writesGoOn();
    t.diagnostic(`longest time without an acknowledged write: ${tenant.takeLongestGapMs()} ms`);
    await tenant.stopWriting();

    const [stored = new Map(), ...others] = await storedVersions();
    assert.deepEqual(others, [stored, stored]);
    // A snapshot can include changes made just after its revision, but none after its upload.
    const restored = Math.max(revision, ...[...stored.values()].filter((one) => one < accident));
    const isUndone = (version: number): boolean => version > restored && version < bump;
    const acknowledged = [...saved, ...tenant.acknowledged];
    const kept = new Map(acknowledged.filter(([, version]) => !isUndone(version)));
    t.diagnostic(`${acknowledged.length - kept.size} writes after the backup were undone`);
    assert.ok(kept.size < acknowledged.length);
    assert.deepEqual(missingFrom(stored, kept), []);
    assert.deepEqual([...stored.values()].filter(isUndone), []);
    await until('the informer and a list have what the members have', async () => {
      assert.deepEqual([tenant.informed(), await tenant.listed()], [stored, stored]);
      return true;
    });
    assert.deepEqual(markedValues(), ['saved', 'saved']);
    assert.ok(tenant.informerLists > informerLists, 'its resourceVersion has expired');
    await until('the API server is ready', async () => {
      const [container] = (await apiServer()).status?.containerStatuses ?? [];
      assert.equal(container?.containerID, firstContainer);
      return container?.ready;
    });
    await kubectl('delete', 'namespace', namespace, '--wait=false');
  },
  skip,
);

function markedValues(): readonly (string | undefined)[] {
  return ['changed', 'deleted'].map((name) => tenant.informedValue(name));
}

/** The node of the outer control plane, which the story does not make fail. */
async function nodeThatStays(): Promise<string> {
  const all = await kubectl('get', 'nodes', '-o=jsonpath={.items[*].metadata.name}');
  const failing = (await workers()).map(({ name }) => name);
  return all.split(' ').find((name) => !failing.includes(name)) ?? assert.fail(all);
}

async function apiServer(): Promise<V1Pod> {
  const selector = matching({ app: 'kube-apiserver' });
  const { items } = await api.list<V1Pod>(resources.pod, namespace, selector);
  return items[0] ?? assert.fail('kube-apiserver has no pod');
}

async function onApiServer(verb: string, ...words: readonly string[]): Promise<string> {
  return await kubectl(
    verb,
    '-n',
    namespace,
    `pod/${(await apiServer()).metadata?.name}`,
    ...words,
  );
}

/** What the members say: the common names that write, and which member gets the most writes. */
async function writers() {
  type Rows = readonly { readonly name: string; readonly writes: number }[];
  const top = ['top', cluster.name, '-n', namespace, '--duration=3s', '-w', 'json'];
  return await until('top sees writes', async () => {
    const shown = await command(join(repositoryRoot, 'bin/kubectl-etcd'), ...top);
    const { traffic } = JSON.parse(shown) as { traffic: { users: Rows; members: Rows } };
    const users = traffic.users.filter(({ writes }) => writes > 0).map(({ name }) => name);
    const [busiest] = traffic.members.toSorted((a, b) => b.writes - a.writes);
    return users.length > 0 && { users, busiestMember: busiest?.name };
  });
}

/** Resolves to the backup's revision. */
async function backUp(name: string): Promise<number> {
  await makeClaim(namespace, 'backups');
  await cluster.declare('EtcdBackup', name, { destination: { pvc: { claimName: 'backups' } } });
  return await until('the backup is there', async () => {
    const found = await api.get(resources.etcdBackup, { namespace, name });
    const status = found && readEtcdBackup(found).status;
    return status?.phase === 'Completed' && status.revision;
  });
}

/** Asks each member, because the API server may answer a list from its cache. */
function storedVersions(): Promise<readonly Versions[]> {
  const prefix = '/registry/configmaps/default';
  const range = { key: utf8Bytes(`${prefix}/`), rangeEnd: utf8Bytes(`${prefix}0`), keysOnly: true };
  return cluster.ask(async (client) => {
    const { kvs } = await client.range(range);
    return new Map(kvs.map((kv) => [utf8Text(kv.key).slice(prefix.length + 1), kv.modRevision]));
  });
}

function missingFrom(found: Versions, wanted: Versions): readonly string[] {
  return [...wanted].flatMap(([name, version]) => (found.get(name) === version ? [] : [name]));
}

async function writesGoOn(): Promise<void> {
  const { size } = tenant.acknowledged;
  await until('more writes', () => {
    if (tenant.acknowledged.size >= size + 10) return true;
    throw new Error(tenant.failures.at(-1));
  });
}

async function informerCatchesUp(): Promise<void> {
  const acknowledged = new Map(tenant.acknowledged);
  await until('the informer has every acknowledged write', () => {
    assert.deepEqual(missingFrom(tenant.informed(), acknowledged), []);
    return true;
  });
}

/** Asserts that writes go on, and that all members and the informer have those acknowledged. */
async function assertKept(t: TestContext): Promise<void> {
  await writesGoOn();
  const acknowledged = new Map(tenant.acknowledged);
  const missing = (await storedVersions()).map((stored) => missingFrom(stored, acknowledged));
  assert.deepEqual(missing, [[], [], []]);
  await informerCatchesUp();
  const failures = tenant.failures.splice(0);
  const kinds = [...new Set(failures)].join('; ');
  t.diagnostic(`${acknowledged.size} writes kept so far; ${failures.length} more failed ${kinds}`);
}
