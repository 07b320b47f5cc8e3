/**
 * examples/production.yaml, and the defaults of a bare manifest. In the lab the example runs on XFS
 * disks. There and on kind, its namespace and the operator's deny all traffic by default. Two steps
 * leave a rule out, which shows that the policies are enforced and that the rule is needed.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { parseAllDocuments } from 'yaml';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { Application, kubectlEtcd, missingApplication, patientMembers } from '../application.ts';
import {
  api,
  applyManifest,
  command,
  image,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  operatorNamespace,
  testProcess,
  until,
} from '../kubernetes.ts';
import { isLabOrKind, missingCpu } from '../nodes.ts';
import { installMonitoringKinds } from '../prometheus.ts';
import { filesIn, missingS3Program, s3Bucket, s3Endpoint, s3Keys, startS3 } from '../s3-pod.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-production');
const { namespace } = cluster;
const s3 = { bucket: s3Bucket, endpoint: s3Endpoint };
const connection = 'main-app-connection';
const step = story();
/** Two operators request 200m each, three members 250m, and two backup pods 50m. */
const skip = missingS3Program || missingApplication || (await missingCpu(1.25));
const isLab =
  (await kubectl('get', 'storageclass/xfs', 'node/lab', '-o=name').catch(() => '')) !== '';
const missingPolicies =
  skip || (!isLabOrKind && 'needs the lab or kind, which enforce NetworkPolicies');
const application = new Application(cluster);

const s3Pod = { matchLabels: { app: 's3' } };
const applicationPods = { matchLabels: { app: 'application' } };
const objectStorage = [{ to: [{ podSelector: s3Pod }], ports: [{ port: 7070 }] }];
const clients = [{ podSelector: applicationPods }, ...testProcess];

// The next story may use the same operator.
after(() => kubectl('delete', 'networkpolicy', '-n', operatorNamespace, '--all'));

step('a bare manifest gets the default requests, which yield to a LimitRange', async () => {
  await makeNamespace(operatorNamespace);
  if (isLabOrKind) await denyAll(operatorNamespace);
  await installOperator(image, undefined, `--set=networkPolicy.enabled=${isLabOrKind}`);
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

let bootstrap: object;

step(
  'the example is admitted under a compute quota',
  async () => {
    await installMonitoringKinds();
    await makeClaim(namespace, 'unused');
    await startS3(namespace, 'unused');
    if (isLabOrKind) await closeNamespace();
    await makeQuota();
    const identity = await generateIdentity();
    const recipients = await identityToRecipient(identity);
    await make('Secret', 'backup-store', {
      stringData: { ...s3Keys, AWS_EC2_METADATA_DISABLED: 'true' },
    });
    await make('Secret', 'backup-recipients', { stringData: { recipients } });
    await make('Secret', 'backup-identity', { stringData: { identity } });
    const example = readFileSync(join(repositoryRoot, 'examples/production.yaml'), 'utf8');
    const filledIn = example.replaceAll('{ bucket: fill-in, region: fill-in }', JSON.stringify(s3));
    for (const document of parseAllDocuments(filledIn)) {
      if (document.get('kind') === 'EtcdCluster') {
        document.setIn(['spec', 'etcdOptions'], patientMembers.etcdOptions);
        document.deleteIn(['spec', 'version']);
        document.setIn(['spec', 'image'], image);
        // The next step needs members that try to form. lost-site/ tests the first start.
        bootstrap = (document.toJS() as { spec: { bootstrap: object } }).spec.bootstrap;
        document.deleteIn(['spec', 'bootstrap']);
        if (isLab) document.setIn(['spec', 'storageSpec', 'storageClassName'], 'xfs');
        if (isLabOrKind) document.setIn(['spec', 'networkPolicy'], { clients });
      }
      const object = document.toJS() as { readonly metadata: object };
      await applyManifest({ ...object, metadata: { ...object.metadata, namespace } });
    }
  },
  skip,
);

step(
  'without egress rules no cluster forms, and the status says why',
  async (t) => {
    await cluster.says(/main-0, main-1, main-2 cannot reach each other.*networkPolicy\.egress/);
    const starts = (await cluster.pods()).map(({ status }) =>
      new Date(status?.containerStatuses?.[0]?.state?.running?.startedAt ?? 0).getTime(),
    );
    t.diagnostic(`reported ${Date.now() - Math.max(...starts)} ms after the last member started`);
    await cluster.patch({ networkPolicy: { egress: { objectStorage } } });
  },
  missingPolicies,
);

step(
  'the example becomes ready, and lacks nothing',
  async (t) => {
    const kinds = ['podmonitors', 'prometheusrules'].map((one) => `${one}.monitoring.coreos.com`);
    t.after(() => kubectl('delete', 'crd', ...kinds));
    await cluster.settled(3);
    await cluster.patch({ bootstrap });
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
    await until('the check', () => command(plugin, 'status', 'main', '-n', namespace, '--check'));
  },
  skip,
);

step(
  "Prometheus' pods may scrape members and the operator, and other pods may not",
  async (t) => {
    const pod = ['-n', 'default', 'scraper'];
    await kubectl(
      'run',
      ...pod,
      `--image=${image}`,
      '--command',
      '--',
      'node',
      '-e',
      'setTimeout(() => {}, 9e5)',
    );
    t.after(() => kubectl('delete', 'pod', ...pod, '--now'));
    await kubectl('wait', 'pod', ...pod, '--for=condition=Ready', '--timeout=5m');
    const operators = await api.list<V1Pod>(resources.pod, operatorNamespace, '');
    const urls = [
      ...(await cluster.pods()).map(({ status }) => `http://${status?.podIP}:2381/metrics`),
      ...operators.items.map(({ status }) => `http://${status?.podIP}:8080/metrics`),
    ];
    const script = `for (const url of ${JSON.stringify(urls)})
      fetch(url, { signal: AbortSignal.timeout(5000) })
        .then(({ status }) => status, () => 'denied').then(console.log)`;
    const scrape = () => kubectl('exec', ...pod, '--', 'node', '-e', script);
    assert.equal(await scrape(), 'denied\n'.repeat(5));
    await kubectl('label', 'pod', ...pod, 'app.kubernetes.io/name=prometheus');
    await until('five scrapes', async () => (await scrape()) === '200\n'.repeat(5));
  },
  missingPolicies,
);

step(
  'an application works through the replacement of a member',
  async (t) => {
    await application.install();
    // The guide's quota is for etcd alone.
    await kubectl('delete', 'quota/team', '-n', namespace);
    await application.rollOut('app');
    await makeQuota();
    const report = await application.through('Replacing a member', async () => {
      const [member = assert.fail()] = (await cluster.settled(3)).members;
      await kubectlEtcd(cluster, 'replace', member.name, '--yes');
      await cluster.without(member.id);
      await cluster.settled(3);
    });
    t.diagnostic(report);
  },
  skip,
);

let restore: { readonly replaces: string; readonly [field: string]: unknown };

step(
  "the application's write is stored encrypted",
  async () => {
    await until('its Secret', async () => (await cluster.secret(connection, 'tls.key')) !== '');
    // Users are not streamed, and the first snapshot may lack the application's.
    await kubectlEtcd(cluster, 'backup', 'main');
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
    restore = { replaces, destination, toRevision, identitySecretRef };
  },
  skip,
);

step(
  'without the rule for the bucket a restore stops no member, and no Service lists its trial',
  async () => {
    const before = await cluster.podUids();
    await cluster.patch({ restore, networkPolicy: { egress: { objectStorage: [] } } });
    const here = (...words: readonly string[]) => kubectl('get', '-n', namespace, ...words);
    await cluster.says(/has stopped no member.*attempt failed/);
    const now = await cluster.podUids();
    assert.ok([...before].every((uid) => now.has(uid)));
    await until('its next attempt', async () => /trial\S+ +\S+ +Running/.test(await here('pods')));
    assert.doesNotMatch(await here('endpointslices', '-o=json'), /restore-trial/);
    assert.equal(await here('pdb/main', '-o=jsonpath={.status.expectedPods}'), '3');
    await application.journal.works();
  },
  missingPolicies,
);

step(
  'a restore brings the write back, and the application goes on',
  async (t) => {
    const report = await application.through('Restore', async () => {
      await cluster.patch({
        restore,
        ...(isLabOrKind && { networkPolicy: { egress: { objectStorage } } }),
      });
      await cluster.statusWith(
        'another id',
        (one) => one.clusterID !== restore.replaces,
        longPatienceMs,
      );
      await cluster.settled(3);
    });
    t.diagnostic(report);
    const values = await cluster.ask((client) => client.get('/app/key'), cluster.rootClient);
    assert.deepEqual(values, ['saved', 'saved', 'saved']);
    await cluster.patch({ deletionProtection: false });
    await kubectl('delete', 'namespace', namespace, '--wait=false');
  },
  skip,
);

function make(kind: string, name: string, rest: object): Promise<void> {
  return applyManifest({ apiVersion: 'v1', kind, metadata: { namespace, name }, ...rest });
}

async function makeQuota(): Promise<void> {
  const guide = readFileSync(join(repositoryRoot, 'docs/guides/production.md'), 'utf8');
  const hard = /--hard=\S+/.exec(guide)?.[0] ?? assert.fail('the guide names no quota');
  await kubectl('create', 'quota', 'team', '-n', namespace, hard);
  await kubectl('wait', 'quota/team', '-n', namespace, '--for=jsonpath={.status.used}');
}

function makePolicy(metadata: object, spec: object): Promise<void> {
  return applyManifest({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata,
    spec,
  });
}

function denyAll(where: string): Promise<void> {
  return makePolicy(
    { namespace: where, name: 'deny' },
    { podSelector: {}, policyTypes: ['Ingress', 'Egress'] },
  );
}

/** The bucket and the application open their own ends. Neither policy selects a pod of ours. */
async function closeNamespace(): Promise<void> {
  await denyAll(namespace);
  await makePolicy({ namespace, name: 's3' }, { podSelector: s3Pod, ingress: [{}] });
  await makePolicy({ namespace, name: 'app' }, { podSelector: applicationPods, egress: [{}] });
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
