/**
 * Backups on a real Kubernetes, as one scenario. A cluster with TLS and users is saved to a volume
 * and to S3: manually, on a schedule and continuously, through failures and killed pods. The
 * operator and Go etcd's tool restore the results.
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { V1Job, V1Pod } from '@kubernetes/client-node';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import type { HistoryRange } from '../../../src/base/reports/stream-report.ts';
import type { EtcdBackupStatus } from '../../../src/operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { matching, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  api,
  applyManifest,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import {
  failNextUpload,
  fileOf,
  filesIn,
  missingS3Program,
  restartS3,
  s3Bucket,
  s3Endpoint,
  s3Keys,
  startS3,
  unfinishedUploads,
  withS3Held,
} from '../s3-pod.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-backup');
const { namespace } = cluster;
const volume = { pvc: { claimName: 'backups' }, prefix: 'main' };
const s3 = (prefix: string, secret = 's3'): object => ({
  s3: { bucket: s3Bucket, endpoint: s3Endpoint },
  prefix,
  secretRef: { name: secret },
});
const secured = { tls: { client: { clientCertAuth: true } }, auth: { enabled: true } };
const streamed = s3('continuous');
const step = story();

step('a backup created together with its cluster waits for it, and is verified', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await makeClaim(namespace, 'backups');
  await cluster.declare('EtcdBackup', 'first', { destination: volume });
  const template = { destination: { ...volume, prefix: 'often' }, retention: { keep: 1 } };
  await cluster.declare('EtcdBackupSchedule', 'often', { schedule: '* * * * *', template });
  await declareCluster({});
  const status = await ended('first');
  assert.equal(status.phase, 'Completed', JSON.stringify(status));
  assert.equal(status.verified, true);
  assert.match(status.location ?? '', /^pvc:\/\/backups\/main\/.*\.snapshot$/);
  await until('the cluster knows of it', async () => {
    const found = await cluster.status();
    const ready = found?.conditions.find(({ type }) => type === 'BackupReady');
    return ready?.status === 'True' && found?.backup?.lastVerified !== undefined;
  });
});

step(
  'a backup on S3 comes back by etcdutl with the same hash',
  async (t) => {
    await startS3(namespace, 'backups');
    await makeSecret('s3', s3Keys);
    for (let at = 0; at < 3; at += 1) await ctl('put', `key-${at}`, `value ${at}`);
    await ctl('del', 'key-1');
    const hash = await hashOf(await ctl('endpoint', 'hashkv', '-w', 'json'));
    await cluster.declare('EtcdBackup', 'on-s3', {
      destination: s3('main'),
      retention: { keep: 3 },
    });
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
    const password = await cluster.secret('main-root', 'password');
    const asked = ['endpoint', 'hashkv', '-w=json', `--endpoints=${member.endpoint}`] as const;
    const login = [`--user=root:${password}`, '--command-timeout=60s', '--dial-timeout=30s'];
    assert.deepEqual(await hashOf(await world.run('etcdctl', ...asked, ...login)), hash);
  },
  missingS3Program || missingPeers('etcd', 'etcdctl', 'etcdutl'),
);

step(
  'missing or rejected resources are reported, and the backup proceeds once they exist',
  async () => {
    await makeSecret('wrong', { ...s3Keys, AWS_SECRET_ACCESS_KEY: 'other' });
    await cluster.declare('EtcdBackup', 'early', { destination: s3('early', 'later') });
    await cluster.declare('EtcdBackup', 'refused', { destination: s3('refused', 'wrong') });
    await cluster.declare('EtcdBackup', 'claimless', {
      destination: { pvc: { claimName: 'none' } },
    });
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
  'pods that are killed, including the operator, cause no duplicate',
  async () => {
    await withS3Held(namespace, async () => {
      await cluster.declare('EtcdBackup', 'killed', { destination: s3('killed') });
      const pod = await until('its pod runs', async () => {
        const selector = matching({ 'batch.kubernetes.io/job-name': 'killed' });
        const { items } = await api.list<V1Pod>(resources.pod, namespace, selector);
        return items.find(({ status }) => status?.phase === 'Running');
      });
      const kill = ['--force', '--grace-period=0', '--wait=false'];
      await kubectl('delete', 'pod', '-n', namespace, pod.metadata?.name ?? '', ...kill);
      await kubectl('delete', 'pod', '-n', operatorNamespace, '--all', ...kill);
      await until('its Job has counted the pod as failed', async () => {
        const job = await api.get<V1Job>(resources.job, { namespace, name: 'killed' });
        return (job?.status?.failed ?? 0) > 0;
      });
    });
    const status = await ended('killed');
    assert.equal(status.phase, 'Completed', JSON.stringify(status));
    const files = await filesIn(namespace, `/s3/data/${s3Bucket}/killed`);
    const whole = files.filter((name) => name.endsWith('.json'));
    assert.deepEqual(whole, [`${status.name}.json`]);
  },
  missingS3Program,
);

step('a schedule makes a backup on time, and prunes old ones', async () => {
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

step(
  'a continuous backup brings back a deleted key and every write before it',
  async (t) => {
    await kubectl('delete', 'etcdbackupschedule', '-n', namespace, 'often');
    await cluster.declare('EtcdBackupSchedule', 'always', {
      schedule: '0 0 29 2 *',
      continuous: { maxLagSeconds: 1 },
      template: { destination: streamed },
    });
    const { clusterID: replaces } = await covered(() => true);
    const writer = new ContinuousWriter(cluster, cluster.rootClient);
    t.after(() => writer.stop());
    await writer.start();
    await until('some writes', () => writer.ledger.acknowledgedCount > 20);
    const stream = ['-l', 'etcd-ts.dev/stream-of', '--wait=false'];
    await kubectl('delete', 'pod', '-n', namespace, ...stream);
    const good = await put('precious', 'kept');
    const { toTime } = await covered(({ toRevision }) => toRevision >= good);
    await ctl('del', 'precious');
    const bad = await put('accident', 'happened');
    await covered(({ toRevision }) => toRevision >= bad);
    await writer.stop();

    await declareCluster({ restore: { replaces, destination: streamed, toTime } });
    const { restored, clusterID } = await successorOf(replaces);
    const revision = restored?.revision ?? 0;
    assert.ok(revision >= good && revision < bad, JSON.stringify({ good, restored, bad }));
    await asRoot(async (client) => {
      assert.deepEqual(
        [await client.get('precious'), await client.get('accident')],
        ['kept', undefined],
      );
      const later = writer.ledger.lostAfter(revision);
      assert.deepEqual(await writer.ledger.complaints(client), later);
      t.diagnostic(
        `${writer.ledger.acknowledgedCount} writes, ${later.length} after the restore point`,
      );
    });
    await covered((range) => range.clusterID === clusterID);
  },
  missingS3Program,
);

step(
  'an unreachable revision stops no member, and a reachable one is restored',
  async () => {
    const toRevision = await put('precious', 'second');
    const last = await put('precious', 'third');
    const { clusterID: replaces } = await covered((range) => range.toRevision >= last);
    const restore = { replaces, destination: streamed, toRevision };
    await assert.rejects(declareCluster({ restore: { ...restore, latest: true } }), /only one of/);
    const [before] = await cluster.pods();
    await declareCluster({ restore: { ...restore, toRevision: last + 1 } });
    await cluster.says(new RegExp(`stopped no member.* that can is ${last}`));
    assert.equal((await cluster.pods())[0]?.metadata?.uid, before?.metadata?.uid);
    await declareCluster({ restore });
    const { restored, clusterID } = await successorOf(replaces);
    assert.equal(restored?.revision, toRevision);
    assert.equal(await asRoot((client) => client.get('precious')), 'second');
    await covered((range) => range.clusterID === clusterID);
  },
  missingS3Program,
);

step(
  'an S3 server that dies in mid-upload is reported, and nothing leaks or is lost',
  async () => {
    await asRoot(async (client) => {
      for (let at = 0; at < 18; at += 1) await client.put(`large/${at}`, 'x'.repeat(1_000_000));
    });
    // A Job that was deleted with its schedule leaves a failed backup, and the cluster's condition
    // would name that instead of the stream.
    const all = await kubectl('get', 'etcdbackups', '-n', namespace, '-o=name');
    const scheduled = all.split('\n').filter((name) => name.includes('/often-'));
    if (scheduled.length > 0) await kubectl('delete', '-n', namespace, ...scheduled);
    await failNextUpload(namespace);
    await cluster.declare('EtcdBackup', 'torn', { destination: s3('main') });
    await says('torn', 'TryingAgain', /s3:\/\/backups\/main\//);
    assert.equal(await unfinishedUploads(namespace), 1);
    const revision = await put('precious', 'during the outage');
    await cluster.says(/StreamStalled/);
    await restartS3(namespace);
    const [earlier, torn] = [await ended('on-s3'), await ended('torn')];
    assert.equal(torn.verified, true, JSON.stringify(torn));
    assert.equal(await unfinishedUploads(namespace), 0);
    const folder = `/s3/data/${s3Bucket}/main`;
    const files = [earlier, torn].flatMap(({ name }) => [`${name}.json`, `${name}.snapshot`]);
    // The cluster was restored between the two backups.
    const histories = ['0001.history', '0002.history'];
    assert.deepEqual(await filesIn(namespace, folder), [...histories, ...files]);
    const bytes = await fileOf(namespace, `${folder}/${earlier.name}.snapshot`);
    assert.equal(createHash('sha256').update(bytes).digest('hex'), earlier.sha256);
    await covered(({ toRevision }) => toRevision >= revision);
  },
  missingS3Program,
);

step(
  'a deleted cluster comes back from its location with the last change',
  async () => {
    await cluster.delete();
    const { clusterID = '' } = (await scheduleStatus())?.continuous?.restorable.at(-1) ?? {};
    await kubectl('delete', 'pvc,secret', '-n', namespace, '-l', 'etcd-ts.dev/cluster=main');
    await declareCluster({
      bootstrap: { restore: { destination: streamed, clusterID } },
    });
    await successorOf(clusterID);
    await asRoot(async (client) => {
      assert.equal(await client.get('precious'), 'during the outage');
      const large = { key: utf8Bytes('large/'), rangeEnd: utf8Bytes('large0'), countOnly: true };
      assert.equal((await client.range(large)).count, 18);
    });
    await cluster.declare('EtcdBackup', 'afterwards', { destination: streamed });
    const saved = await ended('afterwards');
    assert.equal(saved.verified, true, JSON.stringify(saved));
    await covered((range) => range.clusterID === saved.clusterID);
    await cluster.says(/BackedUp/);
  },
  missingS3Program,
);

step(
  'deleting an EtcdBackup keeps its stored data',
  async () => {
    const { name } = await ended('first');
    await kubectl('delete', 'etcdbackup', '-n', namespace, 'first', '--timeout=60s');
    assert.ok((await filesIn(namespace, '/claim/main')).includes(`${name}.snapshot`));
    assert.ok((await cluster.status())?.backup?.lastSuccessful);
    await kubectl('delete', 'namespace', namespace, '--wait=false');
  },
  missingS3Program,
);

function makeSecret(name: string, stringData: object): Promise<void> {
  return applyManifest({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { namespace, name },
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

/** Runs the client in the member's pod, which has the certificates. */
async function ctl(...args: readonly string[]): Promise<string> {
  const password = await cluster.secret('main-root', 'password');
  const login = `--user=root:${password}`;
  return await kubectl('exec', '-n', namespace, 'main-0-0', '--', 'etcd-ts', 'ctl', login, ...args);
}

function hashOf(answer: string): { readonly hash: unknown; readonly revision: unknown } {
  const [found] = JSON.parse(answer) as [
    { HashKV: { hash: number; header: { revision: number } } },
  ];
  return { hash: found.HashKV.hash, revision: found.HashKV.header.revision };
}

function declareCluster(more: object): Promise<void> {
  return cluster.apply({ size: 1, ...secured, ...more });
}

async function scheduleStatus() {
  const found = await api.get(resources.etcdBackupSchedule, { namespace, name: 'always' });
  return found && readEtcdBackupSchedule(found).status;
}

/** Waits until the stream is healthy, has no gap, and its newest range satisfies `isEnough`. */
function covered(isEnough: (range: HistoryRange) => boolean): Promise<HistoryRange> {
  return until('the continuous backup covers it', async () => {
    const status = await scheduleStatus();
    const range = status?.continuous?.restorable.at(-1);
    const isStreaming = status?.conditions.some(({ reason }) => reason === 'Streaming');
    if (isStreaming && range !== undefined && isEnough(range)) return range;
    throw new Error(JSON.stringify(status));
  });
}

function successorOf(former: string): Promise<EtcdClusterStatus> {
  return until('the restored cluster is healthy', async () => {
    const status = await cluster.status();
    if (status?.phase === 'Healthy' && status.clusterID !== former) return status;
    throw new Error(JSON.stringify(status));
  });
}

function asRoot<T>(body: (client: EtcdClient) => Promise<T>): Promise<T> {
  return cluster.askOne(body, cluster.rootClient);
}

/** Returns the revision of the write. */
async function put(key: string, value: string): Promise<number> {
  return (await asRoot((client) => client.put(key, value))).header?.revision ?? 0;
}
