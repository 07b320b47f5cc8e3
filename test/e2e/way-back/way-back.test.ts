/**
 * The way back needs nothing that the loss took. A cluster with TLS and users, in a namespace with
 * a quota and a LimitRange, loses every volume, and then its Secrets.
 */
import assert from 'node:assert/strict';
import type { V1Pod } from '@kubernetes/client-node';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import {
  api,
  applyManifest,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
  whileOperatorIsDown,
} from '../kubernetes.ts';
import { security } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-way-back');
const { namespace } = cluster;
const size = { requests: { memory: '64Mi' }, limits: { memory: '1Gi' } };
const spec = { size: 3, ...security, podTemplate: { spec: { resources: size } } };
const destination = { pvc: { claimName: 'backups' } };
const identitySecretRef = { name: 'keys' };
const step = story();

step('a backup waits for its public key, and is encrypted under its own account', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await makeClaim(namespace, 'backups');
  await make('ServiceAccount', 'saver', {});
  await make('ResourceQuota', 'memory', { spec: { hard: { 'requests.memory': '8Gi' } } });
  await make('LimitRange', 'memory', {
    spec: { limits: [{ type: 'Pod', min: { memory: '32Mi' } }] },
  });
  await cluster.apply(spec);
  await cluster.settled(3);
  await cluster.askOne((client) => client.put('precious', 'saved'), cluster.rootClient);
  await cluster.declare('EtcdBackup', 'good', {
    destination,
    serviceAccountName: 'saver',
    resources: size,
    podMetadata: { labels: { team: 'backup' } },
    encryption: { recipientsSecretRef: { name: 'keys' } },
  });
  await backupSays(/secret \\"keys\\" not found/);
  const identity = await generateIdentity();
  const recipients = `# ours\n${await identityToRecipient(identity)}\n`;
  await make('Secret', 'keys', { stringData: { recipients, identity } });
  await backupSays(/"encrypted":true.*\.snapshot\.zst\.age.*"phase":"Completed"/);
});

step('with every volume lost, a backup from before the new passwords comes back', async () => {
  const { clusterID: replaces } = await cluster.settled(3);
  await cluster.askOne((client) => client.put('precious', 'later'), cluster.rootClient);
  const stringData = { password: 'changed' };
  // One at a time: the operator needs one login that works to set the other.
  for (const name of ['main-root', 'main-operator-user']) {
    await kubectl('patch', 'secret', '-n', namespace, name, '-p', JSON.stringify({ stringData }));
    const user = await cluster.secret(name, 'username');
    await until(`${user} has it`, () => cluster.askOne((client) => client.login(user, 'changed')));
  }
  await whileOperatorIsDown(async () => {
    await kubectl(
      'delete',
      'pvc',
      '-n',
      namespace,
      '-l',
      'etcd-ts.dev/cluster=main',
      '--wait=false',
    );
    await kubectl('delete', 'pod', '-n', namespace, '-l', 'etcd-ts.dev/cluster=main');
  });
  const restore = { replaces, backupRef: { name: 'good' } };
  await cluster.apply({ ...spec, restore });
  await cluster.says(/is encrypted: .*identitySecretRef/);
  await cluster.apply({ ...spec, restore: { ...restore, identitySecretRef } });
  await until('a founder runs as the backup did', async () =>
    (await cluster.pods()).some(isAsBackup),
  );
  await cluster.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
  await cluster.settled(3);
  assert.equal(await precious(), 'saved');
  for (const { metadata, spec: pod } of await cluster.pods()) {
    assert.deepEqual([pod?.serviceAccountName, metadata?.labels?.['team']], ['default', undefined]);
  }
});

step('a cluster that is gone with its Secrets opens with a new password', async () => {
  await cluster.delete();
  await kubectl('delete', 'pvc,secret', '-n', namespace, '-l', 'etcd-ts.dev/cluster=main');
  const bootstrap = { restore: { destination, identitySecretRef } };
  await cluster.apply({ ...spec, size: 1, bootstrap });
  await cluster.settled(1);
  assert.notEqual(await cluster.secret('main-root', 'password'), 'changed');
  assert.equal(await precious(), 'saved');
});

step('a trial finds its way under the LimitRange without an EtcdBackup', async () => {
  const { clusterID: replaces } = await cluster.settled(1);
  const name = (await backupStatus())?.name;
  await kubectl('delete', 'etcdbackup', '-n', namespace, 'good');
  await cluster.apply({
    ...spec,
    size: 1,
    restore: { replaces, destination, name, identitySecretRef },
  });
  await cluster.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

function make(kind: string, name: string, rest: object): Promise<void> {
  return applyManifest({ apiVersion: 'v1', kind, metadata: { namespace, name }, ...rest });
}

function precious(): Promise<string | undefined> {
  return cluster.askOne((client) => client.get('precious'), cluster.rootClient);
}

function isAsBackup({ metadata, spec: pod }: V1Pod): boolean {
  return pod?.serviceAccountName === 'saver' && metadata?.labels?.['team'] === 'backup';
}

async function backupStatus() {
  const found = await api.get(resources.etcdBackup, { namespace, name: 'good' });
  return found && readEtcdBackup(found).status;
}

async function backupSays(words: RegExp): Promise<void> {
  await until(`the backup's status matches ${words}`, async () => {
    assert.match(JSON.stringify(await backupStatus()), words);
    return true;
  });
}
