/**
 * Backups on a real Kubernetes, as one story: a cluster with certificates and users is saved to a
 * volume and to an S3 server, by hand and in time, through refusals and killed pods, and what was
 * saved is restored by Go etcd's own tool. Needs KUBECONFIG, helm and E2E_IMAGE, as
 * operator.test.ts does (run.sh).
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { after, type TestContext, test } from 'node:test';
import type { V1Job, V1Pod } from '@kubernetes/client-node';
import type { EtcdBackupStatus } from '../../src/operator/api/etcd-backup.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { missingPeers } from '../support/processes/peers.ts';
import { DbWorld } from '../support/storage/db-world.ts';
import { until } from '../support/until.ts';
import {
  applyManifest,
  clusterObject,
  connect,
  installOperator,
  kubectl,
  operatorNamespace,
} from './kubernetes.ts';
import {
  fileOf,
  filesIn,
  missingS3Program,
  s3Bucket,
  s3Endpoint,
  s3Keys,
  startS3,
} from './s3-pod.ts';

const cluster = { namespace: 'e2e-backup', name: 'main' };
const { namespace } = cluster;
const api = connect();
const volume = { pvc: { claimName: 'backups' }, prefix: 'main' };
const s3 = (prefix: string, secret = 's3'): object => ({
  s3: { bucket: s3Bucket, endpoint: s3Endpoint },
  ...{ prefix, secretRef: { name: secret } },
});
let brokenBy: string | undefined;

after(() => api.close());

function step(
  name: string,
  body: (t: TestContext) => Promise<void>,
  skip: string | false = false,
): void {
  test(name, { skip }, async (t) => {
    if (brokenBy !== undefined) assert.fail(`an earlier step failed: ${brokenBy}`);
    try {
      await body(t);
    } catch (error) {
      brokenBy = name;
      throw error;
    }
  });
}

step('a backup that is asked for with its cluster waits for it, and is proved', async () => {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await applyManifest({
    ...{ apiVersion: 'v1', kind: 'Namespace' },
    metadata: { name: namespace, labels },
  });
  await installOperator();
  await applyManifest({
    ...{ apiVersion: 'v1', kind: 'PersistentVolumeClaim' },
    metadata: { namespace, name: 'backups' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const secured = { tls: { client: { clientCertAuth: true } }, auth: { enabled: true } };
  await declare('EtcdBackup', 'first', { destination: volume });
  const template = { destination: { ...volume, prefix: 'often' }, retention: { keep: 1 } };
  await declare('EtcdBackupSchedule', 'often', { schedule: '* * * * *', template });
  await applyManifest(manifestOf('EtcdCluster', cluster.name, { size: 1, ...secured }));
  const status = await ended('first');
  assert.equal(status.phase, 'Completed', JSON.stringify(status));
  assert.equal(status.verified, true);
  assert.match(status.location ?? '', /^pvc:\/\/backups\/main\/.*\.snapshot$/);
  await until('the cluster knows of it', async () => {
    const found = (await clusterObject(api, cluster))?.status;
    const ready = found?.conditions.find(({ type }) => type === 'BackupReady');
    return ready?.status === 'True' && found?.backup?.lastVerified !== undefined;
  });
});

step(
  'a backup on S3 comes back by etcdutl with the same hash',
  async (t) => {
    await startS3(api, namespace, 'backups');
    await makeSecret('s3', s3Keys);
    for (let at = 0; at < 3; at += 1) await ctl('put', `key-${at}`, `value ${at}`);
    await ctl('del', 'key-1');
    const hash = await hashOf(await ctl('endpoint', 'hashkv', '-w', 'json'));
    await declare('EtcdBackup', 'on-s3', { destination: s3('main'), retention: { keep: 3 } });
    const status = await ended('on-s3');
    assert.equal(status.phase, 'Completed', JSON.stringify(status));
    assert.deepEqual([status.keys, status.verified], [2, true]);
    const bytes = await fileOf(namespace, `/s3/data/${s3Bucket}/main/${status.name}.snapshot`);
    assert.equal(createHash('sha256').update(bytes).digest('hex'), status.sha256);
    assert.equal(bytes.length, status.sizeBytes);

    const world = new DbWorld(t);
    const member = await world.member('etcd', 'restored');
    writeFileSync(world.path('snapshot'), bytes);
    const flags = world.restoreFlags(member);
    await world.run('etcdutl', 'snapshot', 'restore', world.path('snapshot'), ...flags);
    await world.start(member);
    const { password } = await rootLogin();
    const asked = ['endpoint', 'hashkv', '-w=json', `--endpoints=${member.endpoint}`] as const;
    const login = [`--user=root:${password}`, '--command-timeout=60s', '--dial-timeout=30s'];
    assert.deepEqual(await hashOf(await world.run('etcdctl', ...asked, ...login)), hash);
  },
  missingS3Program || missingPeers('etcd', 'etcdctl', 'etcdutl'),
);

step(
  'what is missing or refused is told, and made good when it comes',
  async () => {
    await makeSecret('wrong', { ...s3Keys, AWS_SECRET_ACCESS_KEY: 'other' });
    await declare('EtcdBackup', 'early', { destination: s3('early', 'later') });
    await declare('EtcdBackup', 'refused', { destination: s3('refused', 'wrong') });
    await declare('EtcdBackup', 'claimless', { destination: { pvc: { claimName: 'none' } } });
    await says('early', 'CreateContainerConfigError', /secret "later" not found/);
    await says('claimless', 'Unschedulable', /"none" not found/);
    await makeSecret('later', s3Keys);
    await says('refused', 'TryingAgain', /signature|403|SignatureDoesNotMatch/i);
    assert.equal((await ended('early')).phase, 'Completed');
    for (const name of ['refused', 'claimless']) {
      await kubectl('delete', 'etcdbackup', '-n', namespace, name, '--timeout=60s');
      await until(`the Job of ${name} goes with it`, async () => {
        return (await api.get(resources.job, { namespace, name })) === undefined;
      });
    }
  },
  missingS3Program,
);

step(
  'pods that are killed, of the operator too, double nothing',
  async () => {
    await declare('EtcdBackup', 'killed', { destination: s3('killed') });
    const pod = await until('its pod runs', async () => {
      const selector = 'batch.kubernetes.io/job-name=killed';
      const { items } = await api.list<V1Pod>(resources.pod, namespace, selector);
      return items.find(({ status }) => status?.phase === 'Running');
    });
    const kill = ['--force', '--grace-period=0', '--wait=false'];
    await kubectl('delete', 'pod', '-n', namespace, pod.metadata?.name ?? '', ...kill);
    await kubectl('delete', 'pod', '-n', operatorNamespace, '--all', ...kill);
    const status = await ended('killed');
    assert.equal(status.phase, 'Completed', JSON.stringify(status));
    const files = await filesIn(namespace, `/s3/data/${s3Bucket}/killed`);
    const whole = files.filter((name) => name.endsWith('.json'));
    assert.deepEqual(whole, [`${status.name}.json`]);
  },
  missingS3Program,
);

step('a schedule has made a backup in time, and removes old ones', async () => {
  const name = await until('a Job of the schedule', async () => {
    const { items } = await api.list<V1Job>(resources.job, namespace, '');
    const names = items.map(({ metadata }) => metadata?.name ?? '');
    return names.find((one) => /^often-\d+$/.test(one));
  });
  const status = await ended(name);
  assert.equal(status.phase, 'Completed', JSON.stringify(status));
  assert.equal(status.conditions.find(({ type }) => type === 'Pruned')?.status, 'True');
  const columns = await kubectl('get', 'etcdbackups,etcdbackupschedules', '-n', namespace);
  assert.match(columns, new RegExp(`${name} .*Completed .*true .*Verified`));
});

step('an EtcdBackup goes, and what it has saved stays', async () => {
  const { name } = await ended('first');
  await kubectl('delete', 'etcdbackup', '-n', namespace, 'first', '--timeout=60s');
  if (missingS3Program === false) {
    const files = await filesIn(namespace, '/claim/main');
    assert.ok(files.includes(`${name}.snapshot`));
  }
  const known = (await clusterObject(api, cluster))?.status?.backup;
  assert.ok(known?.lastSuccessful);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

function manifestOf(kind: string, name: string, spec: object): object {
  return { apiVersion: 'etcd-ts.dev/v1alpha1', kind, metadata: { namespace, name }, spec };
}

function declare(kind: string, name: string, spec: object): Promise<void> {
  return applyManifest(manifestOf(kind, name, { clusterRef: cluster.name, ...spec }));
}

function makeSecret(name: string, stringData: object): Promise<void> {
  return applyManifest({
    ...{ apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name } },
    stringData,
  });
}

async function statusOf(name: string): Promise<EtcdBackupStatus | undefined> {
  const found = await api.get(resources.etcdBackup, { namespace, name });
  return (found as { status?: EtcdBackupStatus } | undefined)?.status;
}

async function ended(name: string): Promise<EtcdBackupStatus> {
  return await until(`the end of ${name}`, async () => {
    const status = await statusOf(name);
    if (status?.phase === 'Completed' || status?.phase === 'Failed') return status;
    throw new Error(JSON.stringify(status));
  });
}

async function says(name: string, reason: string, words: RegExp): Promise<void> {
  await until(`${name} says ${reason}`, async () => {
    const told = (await statusOf(name))?.conditions[0];
    if (told?.reason === reason && words.test(told.message)) return true;
    throw new Error(JSON.stringify(told));
  });
}

async function rootLogin(): Promise<{ readonly password: string }> {
  const path = '-o=jsonpath={.data.password}';
  const text = await kubectl('get', 'secret', '-n', namespace, 'main-root', path);
  return { password: Buffer.from(text, 'base64').toString() };
}

/** In the member's pod, which has certificates for it. */
async function ctl(...args: readonly string[]): Promise<string> {
  const { password } = await rootLogin();
  const login = `--user=root:${password}`;
  return await kubectl('exec', '-n', namespace, 'main-0-0', '--', 'etcd-ts', 'ctl', login, ...args);
}

function hashOf(answer: string): { readonly hash: unknown; readonly revision: unknown } {
  const [found] = JSON.parse(answer) as [
    { HashKV: { hash: number; header: { revision: number } } },
  ];
  return { hash: found.HashKV.hash, revision: found.HashKV.header.revision };
}
