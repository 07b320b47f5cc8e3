import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1PodTemplateSpec } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { assertGolden } from '../../../../test/support/text/golden.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { backupCronJob, backupJob, streamDeployment } from './backup-job.ts';

const metadata = { name: 'nightly', namespace: 'db', uid: 'u' };
const image = 'registry.example/etcd-ts:v1';
const members = ['http://main-0-0.main-peer.db.svc:2379'];

function yaml(object: object): string {
  return stringify(object, { lineWidth: 100, aliasDuplicateObjects: false });
}

test('a backup of a plain cluster to a volume is this Job', () => {
  const endpoints = { client: 'http://main.db.svc:2379', members };
  const cluster = clusterOf({}, { status: { endpoints } });
  const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };
  const backup = readEtcdBackup({ metadata, spec: { clusterRef: 'main', destination } });
  const job = backupJob(backup, { cluster, image, password: undefined });
  assertGolden(`${import.meta.dirname}/testdata/backup-job.yaml`, yaml(job));
});

test('a schedule for a secured cluster to S3 is this CronJob', () => {
  const endpoints = { client: 'https://main.db.svc:2379', members, secret: 'main-client-tls' };
  const podTemplate = { spec: { nodeSelector: { disk: 'any' }, imagePullPolicy: 'Always' } };
  const cluster = clusterOf({ podTemplate }, { status: { endpoints } });
  const s3 = { bucket: 'bb', endpoint: 'https://s3.example.com' };
  const template = {
    destination: { s3, secretRef: { name: 's3' } },
    retention: { keep: 7, keepWithin: '30d' },
    resources: { limits: { memory: '512Mi' } },
    serviceAccountName: 'saver',
  };
  const when = { schedule: '0 3 * * *', timeZone: 'Europe/Berlin', startingDeadlineSeconds: 600 };
  const spec = { clusterRef: 'main', ...when, template };
  const password = { name: 'main-root', key: 'password' };
  const schedule = readEtcdBackupSchedule({ metadata, spec });
  const cronJob = backupCronJob(schedule, { cluster, image, password });
  assertGolden(`${import.meta.dirname}/testdata/backup-cron-job.yaml`, yaml(cronJob));
  const { labels } = cronJob.spec?.jobTemplate.spec?.template.metadata ?? {};
  // The cluster's services select pods by this label.
  assert.equal(labels?.['etcd-ts.dev/cluster'], undefined);
});

test('a takeover’s backup reaches the old members without the destination’s proxy', () => {
  const endpoints = { client: 'https://old.db.svc.cluster.local:2379', members };
  const cluster = clusterOf({}, { status: { endpoints } });
  const destination = { s3: { bucket: 'bb', proxy: { url: 'http://proxy:3128' } } };
  const backup = readEtcdBackup({ metadata, spec: { clusterRef: 'main', destination } });
  const job = backupJob(backup, { cluster, image, password: undefined });
  const env = job.spec?.template.spec?.containers[0]?.env ?? [];
  assert.equal(env.find(({ name }) => name === 'NO_PROXY')?.value, '.svc,old.db.svc.cluster.local');
});

test('Job and stream get recipients in flags, one key of their Secret, labels and the proxy', () => {
  const serverSideEncryption = { algorithm: 'aws:kms', kmsKeyID: 'alias/k' };
  const s3 = { bucket: 'bb', serverSideEncryption, proxy: { url: 'http://proxy:3128' } };
  const template = {
    destination: { s3 },
    encryption: { recipients: ['age1one'], recipientsSecretRef: { name: 'keys' } },
    podMetadata: { labels: { team: 'db' }, annotations: { mesh: 'off' } },
  };
  const schedule = readEtcdBackupSchedule({
    metadata,
    spec: { clusterRef: 'main', schedule: '@daily', template },
  });
  assert.deepEqual(schedule.problems, []);
  const source = { cluster: clusterOf({}), image, password: undefined };
  for (const pod of [
    backupCronJob(schedule, source).spec?.jobTemplate.spec?.template,
    streamDeployment(schedule, source, 10).spec?.template,
  ]) {
    const { args = [], env = [], envFrom } = pod?.spec?.containers[0] ?? {};
    assert.deepEqual(args.slice(-5), [
      '--encrypt-to=age1one',
      '--encrypt-to=$(AGE_RECIPIENTS)',
      '--s3-sse=aws:kms',
      '--s3-sse-kms-key-id=alias/k',
      's3://bb/',
    ]);
    const secrets = env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef ?? []);
    assert.deepEqual([secrets, envFrom], [[{ name: 'keys', key: 'recipients' }], undefined]);
    const proxies = env.filter(({ name }) => name.endsWith('_PROXY')).map(({ value }) => value);
    assert.deepEqual(proxies, ['http://proxy:3128', 'http://proxy:3128', '.svc']);
    const { labels, annotations } = pod?.metadata ?? {};
    assert.deepEqual([labels?.['team'], annotations?.['mesh']], ['db', 'off']);
  }
});

test('encryption without a recipient is a problem, which keeps any Job from being made', () => {
  const spec = {
    clusterRef: 'main',
    destination: { pvc: { claimName: 'backups' } },
    encryption: {},
  };
  assert.match(readEtcdBackup({ metadata, spec }).problems.join(), /give recipients/);
});

test("Job and stream get Azure's label for an identity, unless the manifest overrides it", () => {
  const label = 'azure.workload.identity/use';
  const destination = { azure: { account: 'etcd', container: 'backups' } };
  const source = { cluster: clusterOf({}), image, password: undefined };
  for (const labels of [{}, { [label]: 'false' }]) {
    const template = { destination, podMetadata: { labels } };
    const spec = { clusterRef: 'main', schedule: '@daily', template };
    const schedule = readEtcdBackupSchedule({ metadata, spec });
    for (const pod of [
      backupCronJob(schedule, source).spec?.jobTemplate.spec?.template,
      streamDeployment(schedule, source, 10).spec?.template,
    ]) {
      assert.equal(pod?.metadata?.labels?.[label], label in labels ? 'false' : 'true');
    }
  }
});

test("a stream leaves a dead node at once, whatever the members' pods tolerate", () => {
  const unreachable = {
    key: 'node.kubernetes.io/unreachable',
    operator: 'Exists',
    effect: 'NoExecute',
  };
  const tolerations = [{ operator: 'Exists' }, { ...unreachable, tolerationSeconds: 300 }];
  const source = {
    cluster: clusterOf({ podTemplate: { spec: { tolerations } } }),
    image,
    password: undefined,
  };
  const template = { destination: { s3: { bucket: 'bb' } } };
  const spec = { clusterRef: 'main', schedule: '@daily', template };
  const schedule = readEtcdBackupSchedule({ metadata, spec });
  assert.deepEqual(streamDeployment(schedule, source, 10).spec?.template.spec?.tolerations, [
    { ...unreachable, tolerationSeconds: 0 },
    { ...unreachable, key: 'node.kubernetes.io/not-ready', tolerationSeconds: 0 },
    { operator: 'Exists' },
  ]);
});

test('kubelet finds no variable to expand in the text of a destination', () => {
  const expand = (text = '') =>
    text.replace(/\$\$|\$\([^)]*\)/g, (found) => (found === '$$' ? '$' : 'SECRET'));
  for (const prefix of ['$(password)', '$$(password)', '$$$(password)', 'a$b$', '$$']) {
    const destination = { s3: { bucket: 'bb' }, secretRef: { name: 's3' }, prefix };
    const stored = { metadata, spec: { clusterRef: 'main', destination } };
    const source = { cluster: clusterOf({}), image, password: undefined };
    const pod = backupJob(readEtcdBackup(stored), source).spec?.template.spec;
    assert.equal(expand(pod?.containers[0]?.args?.at(-1)), `s3://bb/${prefix}/`);
  }
});

test('a pod saves unencrypted beside encrypted backups only if a schedule or the user says so', () => {
  const source = { cluster: clusterOf({}), image, password: undefined };
  const destination = { pvc: { claimName: 'backups' } };
  const scheduleOf = (template: object) => {
    const spec = { clusterRef: 'main', schedule: '@daily', template: { destination, ...template } };
    return readEtcdBackupSchedule({ metadata, spec });
  };
  const encryption = { recipients: ['age1one'] };
  const [plain, encrypted] = [scheduleOf({}), scheduleOf({ encryption })];
  const elsewhere = scheduleOf({ encryption, destination: { ...destination, prefix: 'other' } });
  const told = (pod: V1PodTemplateSpec | undefined): string => {
    const { args = [], env = [] } = pod?.spec?.containers[0] ?? {};
    return [...args, ...env.map(({ name }) => name)].filter((one) => /encrypt/i.test(one)).join();
  };
  const [meant, keyed] = ['ETCD_TS_BACKUP_UNENCRYPTED', '--encrypt-to=age1one'];
  for (const [marks, schedules, expected] of [
    [{}, [], ''],
    [{}, [elsewhere], ''],
    [{}, [plain], meant],
    [{}, [plain, encrypted], keyed],
    [{ annotations: { 'etcd-ts.dev/unencrypted': 'true' } }, [encrypted], meant],
    [{ labels: { 'etcd-ts.dev/backup-schedule': 'nightly' } }, [plain, encrypted], meant],
  ] as const) {
    const spec = { clusterRef: 'main', destination };
    const backup = readEtcdBackup({ metadata: { ...metadata, ...marks }, spec });
    assert.equal(told(backupJob(backup, source, schedules).spec?.template), expected);
  }
  assert.equal(told(backupCronJob(plain, source).spec?.jobTemplate.spec?.template), meant);
  assert.equal(told(streamDeployment(plain, source, 10).spec?.template), meant);
  assert.equal(told(streamDeployment(encrypted, source, 10).spec?.template), keyed);
});
