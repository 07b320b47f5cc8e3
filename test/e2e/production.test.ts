/** examples/production.yaml as it stands but for the destination, and the defaults of a bare manifest. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { parseAllDocuments } from 'yaml';
import { readEtcdBackupSchedule } from '../../src/operator/api/backup/etcd-backup-schedule.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { repositoryRoot } from '../support/processes/peers.ts';
import {
  api,
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
} from './kubernetes.ts';
import { missingCpu } from './nodes.ts';
import { installMonitoringKinds } from './prometheus.ts';
import { filesIn, missingS3Program, s3Bucket, s3Endpoint, s3Keys, startS3 } from './s3-pod.ts';
import { story } from './story.ts';
import { longPatienceMs, TestedCluster } from './tested-cluster.ts';

const cluster = new TestedCluster('e2e-production');
const { namespace } = cluster;
const s3 = { bucket: s3Bucket, endpoint: s3Endpoint };
const connection = 'main-app-connection';
const step = story();
/** Two operators request 200m each, three members 250m, and two backup pods 50m. */
const skip = missingS3Program || (await missingCpu(1.25));

step('a bare manifest gets the default requests, which yield to a LimitRange', async () => {
  await installOperator();
  await makeNamespace(namespace);
  const requestsOf = async (name: string) => {
    const bare = new TestedCluster(namespace, name);
    await bare.apply({ size: 1 });
    await bare.settled(1);
    const [pod] = await bare.pods();
    await bare.delete();
    return { ...pod?.spec?.containers[0]?.resources?.requests };
  };
  assert.deepEqual(await requestsOf('bare'), { cpu: '50m', memory: '192Mi' });
  // The default request is above this limit, so a pod that had it would be refused.
  const limits = [{ type: 'Container', default: { memory: '160Mi' } }];
  await make('LimitRange', 'small', { spec: { limits } });
  assert.deepEqual(await requestsOf('limited'), { cpu: '50m', memory: '160Mi' });
  await kubectl('delete', 'limitrange', '-n', namespace, 'small');
});

step(
  'the example becomes ready under a compute quota, and lacks nothing',
  async (t) => {
    await installMonitoringKinds();
    const kinds = ['podmonitors', 'prometheusrules'].map((one) => `${one}.monitoring.coreos.com`);
    t.after(() => kubectl('delete', 'crd', ...kinds));
    await makeClaim(namespace, 'unused');
    await startS3(namespace, 'unused');
    const guide = readFileSync(join(repositoryRoot, 'docs/guides/production.md'), 'utf8');
    const hard = /--hard=\S+/.exec(guide)?.[0] ?? assert.fail('the guide names no quota');
    await kubectl('create', 'quota', 'team', '-n', namespace, hard);
    await kubectl('wait', 'quota/team', '-n', namespace, '--for=jsonpath={.status.used}');
    const identity = await generateIdentity();
    const recipients = await identityToRecipient(identity);
    await make('Secret', 'backup-store', { stringData: s3Keys });
    await make('Secret', 'backup-recipients', { stringData: { recipients } });
    await make('Secret', 'backup-identity', { stringData: { identity } });
    const example = readFileSync(join(repositoryRoot, 'examples/production.yaml'), 'utf8');
    const filledIn = example.replace('{ bucket: fill-in, region: fill-in }', JSON.stringify(s3));
    for (const document of parseAllDocuments(filledIn)) {
      const object = document.toJS() as { readonly metadata: object };
      await applyManifest({ ...object, metadata: { ...object.metadata, namespace } });
    }
    await cluster.settled(3);
    for (const type of ['TLSReady', 'AuthReady', 'BackupReady', 'MonitoringReady']) {
      await cluster.statusWith(
        type,
        ({ conditions }) => conditions.some((one) => one.type === type && one.status === 'True'),
        longPatienceMs,
      );
    }
    assert.deepEqual((await cluster.settled(3)).warnings, []);
    for (const { spec } of await cluster.pods())
      assert.ok(spec?.containers[0]?.args?.includes('--auto-compaction-retention=3600s'));
    const plugin = join(repositoryRoot, 'bin/kubectl-etcd');
    const shown = await command(plugin, 'status', 'main', '-n', namespace, '-o', 'json');
    const overview = JSON.parse(shown) as { productionGaps: unknown; schedules: unknown[] };
    assert.deepEqual([overview.productionGaps, overview.schedules.length], [[], 1]);
  },
  skip,
);

step(
  "the application's write is stored encrypted, and a restore brings it back",
  async () => {
    await until('its Secret', async () => (await cluster.secret(connection, 'tls.key')) !== '');
    // A snapshot from before the write leaves it to the stream alone.
    await covers(0);
    const toRevision = await until('a write', () => putAsApplication('/app/key', 'saved'));
    await assert.rejects(putAsApplication('/other', 'no'), /permission denied/);
    await covers(await putAsApplication('/app/key', 'accident'));
    const files = await filesIn(namespace, `/s3/data/${s3Bucket}/main`);
    assert.match(files.join(), /\.snapshot\.zst\.age/);

    const { clusterID: replaces } = await cluster.settled(3);
    const destination = { s3, prefix: 'main', secretRef: { name: 'backup-store' } };
    const identitySecretRef = { name: 'backup-identity' };
    await cluster.patch({ restore: { replaces, destination, toRevision, identitySecretRef } });
    await cluster.statusWith('another id', (one) => one.clusterID !== replaces, longPatienceMs);
    await cluster.settled(3);
    const values = await cluster.ask((client) => client.get('/app/key'), cluster.rootClient);
    assert.deepEqual(values, ['saved', 'saved', 'saved']);
    await kubectl('delete', 'namespace', namespace, '--wait=false');
  },
  skip,
);

function make(kind: string, name: string, rest: object): Promise<void> {
  return applyManifest({ apiVersion: 'v1', kind, metadata: { namespace, name }, ...rest });
}

/** Resolves to the revision. */
async function putAsApplication(key: string, value: string): Promise<number> {
  const { header } = await cluster.askOne(
    (client) => client.put(key, value),
    (pod) => cluster.client(pod, 20_000, connection),
  );
  return header?.revision ?? assert.fail('the answer has no header');
}

async function covers(revision: number): Promise<void> {
  await until(`the continuous backup covers revision ${revision}`, async () => {
    const found = await api.get(resources.etcdBackupSchedule, { namespace, name: 'main' });
    const status = found && readEtcdBackupSchedule(found).status;
    if ((status?.continuous?.restorable.at(-1)?.toRevision ?? -1) >= revision) return true;
    throw new Error(JSON.stringify(status));
  });
}
