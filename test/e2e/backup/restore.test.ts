/** Restores, as one story: into a new cluster, and in place. */
import assert from 'node:assert/strict';
import type { V1PersistentVolumeClaim, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { matching, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import {
  api,
  applyManifest,
  type Cluster,
  image,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const namespace = 'e2e-restore';
const main = new TestedCluster(namespace);
const copy = new TestedCluster(namespace, 'copy');
const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };
const trial = 'main-restore-trial';
const ahead = 1_000_000_000;
const keys = 300;
let backup = { name: '', revision: 0, keys: 0 };
let former = '';
const step = story();

step('a cluster is saved to a volume, and then a key is overwritten', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await makeClaim(namespace, 'backups');
  await main.apply({ size: 3 });
  await main.settled(3);
  await main.askOne(async (client) => {
    for (let at = 0; at < keys; at += 1) await client.put(`key/${at}`, 'good');
  });
  await main.declare('EtcdBackup', 'good', { destination });
  const { status } = await until('the backup is there', async () => {
    const found = await api.get(resources.etcdBackup, { namespace, name: 'good' });
    const saved = found && readEtcdBackup(found);
    return saved?.status?.phase === 'Completed' && saved;
  });
  backup = { name: '', revision: 0, keys: 0, ...status };
  assert.equal(backup.keys, keys);
  former = (await main.settled(3)).clusterID;
  await main.askOne((client) => client.put('key/1', 'bad'));
});

step('a failed restore reports its cause, and a corrected manifest proceeds', async () => {
  const missing = { s3: { bucket: 'none' }, secretRef: { name: 'no-such-secret' } };
  await copy.apply({ size: 1, bootstrap: { restore: { destination: missing } } });
  await copy.says(/no-such-secret/);
  const unknown = { backupRef: { name: 'nowhere' } };
  await copy.apply({ size: 1, bootstrap: { restore: unknown } });
  await copy.says(/EtcdBackup nowhere does not exist/);
  const wrong = { destination, name: 'no-such-backup' };
  await copy.apply({ size: 1, bootstrap: { restore: wrong } });
  await copy.says(/no-such-backup\.snapshot is not a backup/);
  assert.equal((await copy.status())?.clusterID ?? '', '');
  await copy.apply({ size: 1, bootstrap: { restore: { destination } } });
  const { clusterID, restored } = await copy.settled(1);
  assert.notEqual(clusterID, former);
  assert.equal(restored?.backup, `pvc://backups/main/${backup.name}.snapshot`);
  await isAsSaved(copy);
});

step('a backup that is damaged stops no member', async () => {
  const before = await main.podUids();
  await applyManifest(damagingPod());
  await until('the damaged copy is written', async () => {
    const pod = await api.get<V1Pod>(resources.pod, { namespace, name: 'damage' });
    return pod?.status?.phase === 'Succeeded';
  });
  const name = `${backup.name}-damaged`;
  const restore = { destination, name, replaces: former };
  await main.apply({ size: 3, restore });
  await main.says(/has stopped no member.*its checksum is not the one/);
  await main.askOne((client) => client.put('key/2', 'bad'));
  assert.deepEqual(await main.podUids(), before);
  assert.equal((await main.status())?.clusterID, former);
});

step('a running cluster goes back to its backup, whenever its operator is killed', async () => {
  const endpoints = (await main.status())?.endpoints;
  assert.ok(endpoints);
  const restore = { backupRef: { name: 'good' }, replaces: former };
  await main.apply({ size: 3, restore });
  for (const isSoFar of [
    async () => (await main.status())?.phase === 'Restoring',
    async () => (await claimsOf(main)).some(({ metadata }) => isReplaced(metadata?.labels)),
  ]) {
    await until('the next moment for a kill', isSoFar);
    const now = ['--grace-period=0', '--force', '--wait=false'];
    await kubectl('delete', 'pod', '-n', operatorNamespace, '--all', ...now);
  }
  await until('another cluster', async () => {
    const id = (await main.status())?.clusterID ?? '';
    return id !== former;
  });
  const status = await main.settled(3);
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
  await main.askOne((client) => client.put('key/1', 'newer'));
  const { clusterID, members } = await main.settled(3);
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
  await main.without(victim.id);
  const status = await main.settled(3);
  assert.equal(status.clusterID, clusterID);
  assert.deepEqual(await main.ask((client) => client.get('key/1')), ['newer', 'newer', 'newer']);
  const sets = await api.list<V1StatefulSet>(
    resources.statefulSet,
    namespace,
    matching({ 'etcd-ts.dev/cluster': 'main' }),
  );
  for (const { spec } of sets.items) assert.equal(spec?.template.spec?.initContainers, undefined);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

/** A pod that copies the backup with one bit flipped. */
function damagingPod(): object {
  const securityContext = {
    runAsNonRoot: true,
    runAsUser: 65_532,
    fsGroup: 65_532,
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
  const selector = matching({ 'etcd-ts.dev/cluster': name });
  const found = await api.list(resources.volumeClaim, namespace, selector);
  return found.items as readonly V1PersistentVolumeClaim[];
}

/** Asserts that keys and revision match the backup, and that all members have the same hash. */
async function isAsSaved(cluster: TestedCluster): Promise<void> {
  const found = await cluster.ask(async (client) => {
    const { kvs, header } = await client.range({
      key: utf8Bytes('key/'),
      rangeEnd: utf8Bytes('key0'),
    });
    const values = new Set(kvs.map(({ value }) => Buffer.from(value).toString()));
    const { hash } = await client.hashKv(0);
    return { revision: header?.revision, count: kvs.length, values: [...values].join(), hash };
  });
  const { revision: saved, bumpedRevision: revision = 0 } =
    (await cluster.status())?.restored ?? {};
  assert.ok(saved === backup.revision && revision > saved + ahead, `${saved} to ${revision}`);
  for (const one of found) {
    assert.deepEqual(one, { revision, count: backup.keys, values: 'good', hash: found[0]?.hash });
  }
}
