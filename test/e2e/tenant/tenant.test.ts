/** One cluster meets the rules of a platform: what admission refuses is told, and corrections heal. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { image, installOperator, kubectl, makeClaim, makeNamespace, until } from '../kubernetes.ts';
import { declareWriter } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const namespace = 'e2e-tenant';
const cluster = new TestedCluster(namespace);
const step = story();
const here = (...words: readonly string[]) => kubectl('-n', namespace, ...words);
const resources = { requests: { memory: '64Mi' }, limits: { memory: '512Mi' } };
const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };
const additions = {
  serviceAccountName: 'etcd',
  resources,
  env: [{ name: 'TZ', value: 'Europe/Berlin' }],
  volumes: [{ name: 'agent', emptyDir: {} }],
  sidecars: [
    {
      name: 'agent',
      image,
      resources,
      command: ['sh', '-c', 'trap exit TERM; sleep 3600 & wait'],
      volumeMounts: [{ name: 'agent', mountPath: '/agent' }],
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    },
  ],
};

/** Waits until the object's condition of that type has that status and message. */
async function tells(object: string, type: string, expected: RegExp): Promise<void> {
  const condition = `.status.conditions[?(@.type=="${type}")]`;
  const path = `-o=jsonpath={${condition}.status} {${condition}.message}`;
  await until(`${type} of ${object} matches ${expected}`, async () => {
    assert.match(await here('get', object, path), expected);
    return true;
  });
}

step('a missing storage class, a quota and a missing account are named in turn', async () => {
  await installOperator();
  await makeNamespace(namespace);
  const storageSpec = { storageClassName: 'mistyped', labels: { team: 'payments' } };
  await cluster.apply({ size: 1, tls: {}, auth: { enabled: true }, storageSpec });
  await tells('etcdcluster/main', 'Stalled', /^True .*"mistyped" not found/);
  await here('create', 'quota', 'team', '--hard=limits.memory=16Gi');
  await here('wait', 'quota/team', '--for=jsonpath={.status.used}');
  await cluster.patch({ storageSpec: { storageClassName: null } });
  await tells('etcdcluster/main', 'Stalled', /^True .*failed quota: team/);
  await cluster.patch({ podTemplate: { spec: { ...additions, serviceAccountName: 'ectd' } } });
  await tells('etcdcluster/main', 'Stalled', /^True .*serviceaccount "ectd" not found/);
});

step('the corrected manifest gives a member with its sidecar, variables and labels', async () => {
  await here('create', 'serviceaccount', 'etcd');
  await cluster.patch({ podTemplate: { spec: additions } });
  await cluster.settled(1);
  const inside = (container: string, script: string) =>
    here('exec', 'main-0-0', '-c', container, '--', 'sh', '-c', script);
  assert.equal(await inside('etcd', 'echo $TZ'), 'Europe/Berlin\n');
  await inside('agent', 'test -d /agent');
  assert.match(await here('get', 'pvc', '-l', 'team=payments'), /data-main-0-0/);
});

step('the refused pods of a backup and of a stream are named', async () => {
  await makeClaim(namespace, 'backups');
  const template = { destination, serviceAccountName: 'ectd' };
  await cluster.declare('EtcdBackup', 'refused', template);
  const schedule = { schedule: '0 0 29 2 *', continuous: {}, template };
  await cluster.declare('EtcdBackupSchedule', 'always', schedule);
  for (const object of ['etcdbackup/refused', 'etcdbackupschedule/always']) {
    await tells(object, 'Stalled', /^True .*serviceaccount "ectd" not found/);
  }
  await here('delete', 'etcdbackup/refused');
});

step('all five resources become Ready, backups with a sidecar too', async () => {
  const template = { destination, ...additions };
  await declareWriter(cluster);
  await cluster.declare('EtcdBackup', 'first', template);
  const schedule = { schedule: '0 0 29 2 *', continuous: {}, template };
  await cluster.declare('EtcdBackupSchedule', 'always', schedule);
  const kinds = 'etcdclusters,etcdusers,etcdroles,etcdbackups,etcdbackupschedules';
  const objects = (await here('get', kinds, '-o=name')).trim().split('\n');
  assert.equal(new Set(objects.map((object) => object.split('/')[0])).size, 5);
  for (const object of objects) await tells(object, 'Ready', /^True/);
  await tells('etcdbackupschedule/always', 'Streaming', /^True/);
});

step("the certificate follows a load balancer, and another controller's mark stays", async () => {
  const pods = await cluster.podUids();
  await here('annotate', 'svc/main', 'example.com/mark=kept');
  await cluster.patch({ service: { type: 'LoadBalancer' }, networkPolicy: {} });
  await cluster.settled(1);
  const status = { loadBalancer: { ingress: [{ hostname: 'etcd.example.com' }] } };
  await here('patch', 'svc/main', '--subresource=status', '-p', JSON.stringify({ status }));
  await until('the certificate has the name', async () => {
    const certificate = new X509Certificate(await cluster.secret('main-server-tls', 'tls.crt'));
    return certificate.checkHost('etcd.example.com');
  });
  assert.match(await here('get', 'svc/main', '-o=jsonpath={.metadata.annotations}'), /kept/);
  const sources = '-o=jsonpath={.spec.ingress[0].from}';
  assert.match(await here('get', 'networkpolicy/main', sources), /etcd-ts\.dev\/operator/);
  assert.deepEqual(await cluster.podUids(), pods);
});

step('a refused trial of a restore is named, and the corrected one restores', async () => {
  const { clusterID } = await cluster.settled(1);
  const restore = { replaces: clusterID, backupRef: { name: 'first' } };
  await cluster.patch({ restore: { ...restore, serviceAccountName: 'ectd' } });
  await cluster.says(/serviceaccount \\"ectd\\" not found/);
  await cluster.patch({ restore: { serviceAccountName: null } });
  await cluster.statusWith('a new id', (status) => ![clusterID, ''].includes(status.clusterID));
  await cluster.settled(1);
});
