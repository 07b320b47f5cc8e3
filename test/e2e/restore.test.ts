/**
 * Restores on a real Kubernetes, as one scenario: into a new cluster, and in place. Needs
 * KUBECONFIG, helm and E2E_IMAGE (run.sh).
 */

import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1PersistentVolumeClaim, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { readEtcdBackup } from '../../src/operator/api/etcd-backup.ts';
import type { EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { until } from '../support/until.ts';
import {
  applyManifest,
  type Cluster,
  clusterObject,
  connect,
  image,
  installOperator,
  kubectl,
  operatorNamespace,
  podsOf,
} from './kubernetes.ts';
import { story } from './story.ts';

const namespace = 'e2e-restore';
const main: Cluster = { namespace, name: 'main' };
const copy: Cluster = { namespace, name: 'copy' };
const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };
const trial = 'main-restore-trial';
const ahead = 1_000_000_000;
const keys = 300;
const api = connect();
let backup = { name: '', revision: 0, keys: 0 };
let former = '';
const step = story();

after(() => api.close());

step('a cluster is saved to a volume, and then a key is overwritten', async () => {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await applyManifest({
    ...{ apiVersion: 'v1', kind: 'Namespace' },
    metadata: { name: namespace, labels },
  });
  await installOperator();
  await applyManifest(claim('backups'));
  await applyManifest(manifestOf(main, { size: 3 }));
  await settled(main, 3);
  await withClient(main, async (client) => {
    for (let at = 0; at < keys; at += 1) await client.put(`key/${at}`, 'good');
  });
  await applyManifest(savedAs('good', { clusterRef: 'main', destination }));
  const { status } = await until('the backup is there', async () => {
    const found = await api.get(resources.etcdBackup, { namespace, name: 'good' });
    const saved = found && readEtcdBackup(found);
    return saved?.status?.phase === 'Completed' && saved;
  });
  backup = { name: '', revision: 0, keys: 0, ...status };
  assert.equal(backup.keys, keys);
  former = (await settled(main, 3)).clusterID;
  await withClient(main, (client) => client.put('key/1', 'bad'));
});

step('a failed restore reports its cause, and a corrected manifest proceeds', async () => {
  const missing = { s3: { bucket: 'none' }, secretRef: { name: 'no-such-secret' } };
  await applyManifest(
    manifestOf(copy, { size: 1, bootstrap: { restore: { destination: missing } } }),
  );
  await told(copy, /no-such-secret/);
  const unknown = { backupRef: { name: 'nowhere' } };
  await applyManifest(manifestOf(copy, { size: 1, bootstrap: { restore: unknown } }));
  await told(copy, /EtcdBackup nowhere is not there/);
  const wrong = { destination, name: 'no-such-backup' };
  await applyManifest(manifestOf(copy, { size: 1, bootstrap: { restore: wrong } }));
  await told(copy, /no-such-backup\.snapshot is not a backup/);
  assert.equal((await clusterObject(api, copy))?.status?.clusterID ?? '', '');
  await applyManifest(manifestOf(copy, { size: 1, bootstrap: { restore: { destination } } }));
  const { clusterID, restored } = await settled(copy, 1);
  assert.notEqual(clusterID, former);
  assert.equal(restored?.backup, `pvc://backups/main/${backup.name}.snapshot`);
  await isAsSaved(copy);
});

step('a backup that is damaged stops no member', async () => {
  const uidsOf = async () =>
    new Set((await podsOf(api, main)).map(({ metadata }) => metadata?.uid));
  const before = await uidsOf();
  await applyManifest(damagingPod());
  await until('the damaged copy is written', async () => {
    const pod = await api.get<V1Pod>(resources.pod, { namespace, name: 'damage' });
    return pod?.status?.phase === 'Succeeded';
  });
  const name = `${backup.name}-damaged`;
  const restore = { destination, name, replaces: former };
  await applyManifest(manifestOf(main, { size: 3, restore }));
  await told(main, /has stopped no member.*its checksum is not the one/);
  await withClient(main, (client) => client.put('key/2', 'bad'));
  assert.deepEqual(await uidsOf(), before);
  assert.equal((await clusterObject(api, main))?.status?.clusterID, former);
});

step('a running cluster goes back to its backup, whenever its operator is killed', async () => {
  const endpoints = (await clusterObject(api, main))?.status?.endpoints;
  assert.ok(endpoints);
  const restore = { backupRef: { name: 'good' }, replaces: former };
  await applyManifest(manifestOf(main, { size: 3, restore }));
  for (const isSoFar of [
    async () => (await clusterObject(api, main))?.status?.phase === 'Restoring',
    async () => (await claimsOf(main)).some(({ metadata }) => isReplaced(metadata?.labels)),
  ]) {
    await until('the next moment for a kill', isSoFar);
    const now = ['--grace-period=0', '--force', '--wait=false'];
    await kubectl('delete', 'pod', '-n', operatorNamespace, '--all', ...now);
  }
  await until('another cluster', async () => {
    const id = (await clusterObject(api, main))?.status?.clusterID ?? '';
    return id !== former;
  });
  const status = await settled(main, 3);
  assert.deepEqual(new Set(status.endpoints.members), new Set(endpoints.members));
  assert.equal(status.endpoints.client, endpoints.client);
  await isAsSaved(main);
  await until('its trial is removed', async () => {
    const left = await kubectl(
      'get',
      'job,pod',
      '-n',
      namespace,
      '-l',
      `job-name=${trial}`,
      '-o',
      'name',
    );
    return left.trim() === '';
  });
  const kept = (await claimsOf(main)).filter(({ metadata }) => isReplaced(metadata?.labels));
  assert.equal(kept.length, 3);
  const removal = `kubectl delete pvc -n ${namespace} -l etcd-ts.dev/replaced=${former}`;
  assert.ok(
    status.warnings.some((warning) => warning.includes(removal)),
    String(status.warnings),
  );
});

step('a member that loses its volume gets current data, not the backup', async () => {
  await withClient(main, (client) => client.put('key/1', 'newer'));
  const { clusterID, members } = await settled(main, 3);
  const name = 'main-0';
  const victim = members.find((member) => member.name === name);
  assert.ok(victim !== undefined);
  const lost = (await claimsOf(main)).find(
    ({ metadata }) =>
      metadata?.labels?.['etcd-ts.dev/member'] === name && !isReplaced(metadata.labels),
  );
  const before = lost?.metadata?.uid;
  await kubectl('delete', 'pvc', '-n', namespace, lost?.metadata?.name ?? '', '--wait=false');
  await kubectl('delete', 'pod', '-n', namespace, `${name}-0`, '--wait=false');
  await until('the volume is gone', async () => {
    return (await claimsOf(main)).every(({ metadata }) => metadata?.uid !== before);
  });
  // The status may still be the healthy one from before the loss.
  await until('another member in its place', async () => {
    return (await clusterObject(api, main))?.status?.members.every(({ id }) => id !== victim.id);
  });
  const status = await settled(main, 3);
  assert.equal(status.clusterID, clusterID);
  for (const value of await valuesOf(main, 'key/1')) assert.equal(value, 'newer');
  const sets = await api.list<V1StatefulSet>(
    resources.statefulSet,
    namespace,
    `etcd-ts.dev/cluster=main`,
  );
  for (const { spec } of sets.items) assert.equal(spec?.template.spec?.initContainers, undefined);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

function manifestOf({ name }: Cluster, spec: object): object {
  const apiVersion = 'etcd-ts.dev/v1alpha1';
  return { apiVersion, kind: 'EtcdCluster', metadata: { namespace, name }, spec };
}

function claim(name: string): object {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { namespace, name }, spec };
}

function savedAs(name: string, spec: object): object {
  const apiVersion = 'etcd-ts.dev/v1alpha1';
  return { apiVersion, kind: 'EtcdBackup', metadata: { namespace, name }, spec };
}

/** A pod that copies the backup with one bit flipped. */
function damagingPod(): object {
  const securityContext = {
    ...{ runAsNonRoot: true, runAsUser: 65_532, fsGroup: 65_532 },
    seccompProfile: { type: 'RuntimeDefault' },
  };
  const program = `
    const fs = require('node:fs');
    const [from, to] = ['', '-damaged'].map((end) => '/backups/main/${backup.name}' + end);
    const bytes = fs.readFileSync(from + '.snapshot');
    bytes[5000] ^= 1;
    fs.writeFileSync(to + '.snapshot', bytes);
    fs.copyFileSync(from + '.json', to + '.json');`;
  const container = {
    name: 'damage',
    image,
    command: ['node', '-e', program],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [{ name: 'backups', mountPath: '/backups' }],
  };
  const volumes = [{ name: 'backups', persistentVolumeClaim: { claimName: 'backups' } }];
  const spec = { restartPolicy: 'OnFailure', securityContext, containers: [container], volumes };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name: 'damage' }, spec };
}

function isReplaced(labels: Readonly<Record<string, string>> = {}): boolean {
  return labels['etcd-ts.dev/replaced'] === former;
}

async function claimsOf({ name }: Cluster): Promise<readonly V1PersistentVolumeClaim[]> {
  const selector = `etcd-ts.dev/cluster=${name}`;
  const found = await api.list(resources.volumeClaim, namespace, selector);
  return found.items as readonly V1PersistentVolumeClaim[];
}

async function told(cluster: Cluster, words: RegExp): Promise<void> {
  await until(`the status says ${words}`, async () => {
    const status = (await clusterObject(api, cluster))?.status;
    const text = JSON.stringify(status?.conditions);
    if (words.test(text)) return true;
    throw new Error(text);
  });
}

/** Asserts that keys and revision match the backup, and that all members have the same hash. */
async function isAsSaved(cluster: Cluster): Promise<void> {
  const found = await withClients(cluster, async (client) => {
    const { kvs, header } = await client.range({
      key: utf8Bytes('key/'),
      rangeEnd: utf8Bytes('key0'),
    });
    const values = new Set(kvs.map(({ value }) => Buffer.from(value).toString()));
    const { hash } = await client.hashKv(0);
    return { revision: header?.revision, count: kvs.length, values: [...values].join(), hash };
  });
  const revision = backup.revision + ahead;
  for (const one of found) {
    assert.deepEqual(one, { revision, count: backup.keys, values: 'good', hash: found[0]?.hash });
  }
}

async function valuesOf(cluster: Cluster, key: string): Promise<readonly (string | undefined)[]> {
  return await withClients(cluster, (client) => client.get(key));
}

async function withClients<T>(
  cluster: Cluster,
  body: (client: EtcdClient) => Promise<T>,
): Promise<readonly T[]> {
  const pods = await podsOf(api, cluster);
  const results: T[] = [];
  for (const { status } of pods) {
    const client = new EtcdClient(`${status?.podIP}:2379`, 20_000);
    try {
      results.push(await body(client));
    } finally {
      client.close();
    }
  }
  return results;
}

async function withClient(
  cluster: Cluster,
  body: (client: EtcdClient) => Promise<unknown>,
): Promise<void> {
  const [pod] = await podsOf(api, cluster);
  const client = new EtcdClient(`${pod?.status?.podIP}:2379`, 20_000);
  try {
    await body(client);
  } finally {
    client.close();
  }
}

async function settled(cluster: Cluster, size: number): Promise<EtcdClusterStatus> {
  let last = '';
  const ask = async (): Promise<EtcdClusterStatus | false> => {
    const object = await clusterObject(api, cluster);
    const status = object?.status;
    last = `${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`;
    const isSettled =
      status?.phase === 'Healthy' &&
      status.observedGeneration === object?.metadata?.generation &&
      status.ready === `${size}/${size}` &&
      status.memberCount === size;
    return isSettled && status;
  };
  try {
    return await until(`${cluster.name} is healthy with ${size} members`, ask);
  } catch (error) {
    throw new Error(`it did not settle; last: ${last}`, { cause: error });
  }
}
