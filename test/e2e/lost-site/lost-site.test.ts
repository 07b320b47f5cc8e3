/**
 * docs/guides/lost-site.md with its example. A site is a namespace, the bucket is in another, and
 * the client is etcdctl outside Kubernetes, with the certificate and the address of the first site.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { type Document, parseAllDocuments } from 'yaml';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { missingPeers, peerProgram, repositoryRoot } from '../../support/processes/peers.ts';
import { kubectlEtcd, patientMembers } from '../application.ts';
import {
  api,
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
} from '../kubernetes.ts';
import { missingS3Program, s3Bucket, s3Keys, startS3 } from '../s3-pod.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const [first, second, drill] = ['e2e-site-a', 'e2e-site-b', 'e2e-drill'].map(
  (namespace) => new TestedCluster(namespace),
) as [TestedCluster, TestedCluster, TestedCluster];
const step = story();
const skip = missingS3Program || missingPeers('etcdctl');
const folder = mkdtempSync(join(tmpdir(), 'lost-site-'));
after(() => rmSync(folder, { recursive: true }));

const identity = await generateIdentity();
const address = await kubectl(
  'get',
  'nodes',
  '-o=jsonpath={.items[0].status.addresses[0].address}',
);
const s3 = { bucket: s3Bucket, endpoint: 'http://s3.e2e-bucket.svc:7070' };
const manifests = readFileSync(join(repositoryRoot, 'examples/lost-site.yaml'), 'utf8')
  .replaceAll('{ bucket: fill-in, region: fill-in }', JSON.stringify(s3))
  .replace('etcd.example.com', address)
  .replace('  size: 3\n', `$&  etcdOptions: ${JSON.stringify(patientMembers.etcdOptions)}\n`);

step(
  'the first start waits at the empty bucket, until its one command is run',
  async () => {
    await installOperator();
    await makeNamespace('e2e-bucket');
    await makeClaim('e2e-bucket', 'unused');
    await startS3('e2e-bucket', 'unused');
    await command(
      'openssl',
      'req',
      '-x509',
      '-newkey',
      'rsa:2048',
      '-nodes',
      '-days',
      '365',
      '-subj',
      '/CN=clients',
      '-keyout',
      join(folder, 'authority.key'),
      '-out',
      join(folder, 'authority.crt'),
    );
    await build(first);
    await type((await stalled(first, 'NoBackupFound')).remedies?.[0]?.command);
    assert.equal((await first.settled(3)).restored, undefined);
    for (const file of ['ca.crt', 'tls.crt', 'tls.key']) {
      const text = await until(
        file,
        async () => (await first.secret('main-app-connection', file)) || false,
      );
      writeFileSync(join(folder, file), text);
    }
    await write(first, '0');
  },
  skip,
);

for (const loss of [1, 2]) {
  step(
    `after loss ${loss} the same manifests give the newest write to the same client`,
    async (t) => {
      await destroy(first);
      t.diagnostic(`the client read again after ${await rebuild(first, `${loss - 1}`)} s`);
      await write(first, `${loss}`);
      assertNoWarning((await first.status()) ?? assert.fail('no status'));
    },
    skip,
  );
}

step(
  'after loss 3, in which the site is only unreachable, so does another site',
  async () => {
    // Two namespaces share the node ports, so the silent site has to let go of its own.
    await first.patch({ service: null });
    await kubectlEtcd(first, 'hibernate');
    await rebuild(second, '2');
    await write(second, '3');
    assertNoWarning(await second.settled(3));
  },
  skip,
);

step(
  'when the old site returns both report it, until it is deleted and given up',
  async () => {
    await kubectlEtcd(first, 'wake');
    await kubectlEtcd(first, 'ctl', 'put', '/app/orders', 'of the old site');
    const [old, own] = [
      await warning(first, 'SharedDestination'),
      await warning(second, 'SharedDestination'),
    ];
    assert.match(old.message, /in e2e-site-b\/main/);
    assert.match(own.message, /in e2e-site-a\/main/);
    await destroy(first);
    await type(own.remedies?.[0]?.command);
    await second.statusWith('no warning', ({ warnings }) => warnings.length === 0, longPatienceMs);
  },
  skip,
);

step(
  'a drill on too small a volume is Stalled with a size, on which it then restores',
  async () => {
    // A member's directory takes less than the volume below, and these keys take more.
    for (let key = 0; key < 40; key += 1)
      await etcdctl('put', `/app/ballast/${key}`, randomBytes(90_000).toString('base64'));
    await write(second, '3');
    await build(drill, (cluster) => {
      cluster.deleteIn(['spec', 'service']);
      cluster.setIn(['spec', 'storageSpec'], { medium: 'Memory', volumeSizeRequest: '4Mi' });
    });
    await type((await stalled(drill, 'BackupDoesNotFit')).remedies?.[0]?.command);
    await drill.settled(3);
    assert.equal(
      await kubectlEtcd(drill, 'ctl', 'get', '/app/orders', '--print-value-only'),
      '3\n',
    );
  },
  skip,
);

step(
  'production is idle, and reports the drill that backs up into its prefix',
  async () => {
    const answer = await kubectlEtcd(drill, 'ctl', 'put', '/app/orders', 'of the drill', '-w=json');
    await stored(drill, answer);
    assert.match((await warning(second, 'SharedDestination')).message, /in e2e-drill\/main/);
    await destroy(drill);
  },
  skip,
);

step(
  'the fourth rebuild waits at that fork, and after one command has the data of production',
  async () => {
    await destroy(second);
    await build(second);
    const { remedies = [] } = await stalled(second, 'Bootstrapping');
    assert.equal(remedies.length, 2);
    await type(remedies.find(({ action }) => action.includes('in e2e-site-b/main'))?.command);
    assert.equal(await read(), '3');
    await write(second, '4');
    assertNoWarning(await second.settled(3));
  },
  skip,
);

step(
  'volumes that another site has continued wait for a choice, and one command restores its data',
  async () => {
    await kubectl(
      'delete',
      '-n',
      second.namespace,
      'etcdbackupschedule',
      'main',
      '--cascade=foreground',
    );
    await kubectl('delete', '-n', second.namespace, 'etcdcluster', 'main', '--cascade=foreground');
    await rebuild(first, '4');
    await write(first, '5');
    await destroy(first);
    await build(second);
    const { remedies = [] } = await stalled(second, 'VolumesOutdated');
    assert.equal(remedies.length, 2);
    await type(remedies[0]?.command);
    // A copy at another site never replaces this site's own history by itself.
    const { remedies: choices = [] } = await stalled(second, 'Bootstrapping');
    await type(choices.find(({ action }) => action.includes('in e2e-site-a/main'))?.command);
    assert.equal(await read(), '5');
  },
  skip,
);

/** Creates the namespace with what the guide says to keep. */
async function build(
  { namespace }: TestedCluster,
  edit?: (cluster: Document) => void,
): Promise<void> {
  await makeNamespace(namespace);
  const file = (name: string) => readFileSync(join(folder, name), 'utf8');
  for (const [name, stringData] of Object.entries({
    'backup-store': { ...s3Keys, AWS_EC2_METADATA_DISABLED: 'true' },
    'backup-keys': { identity, recipients: await identityToRecipient(identity) },
    'client-authority': { 'tls.crt': file('authority.crt'), 'tls.key': file('authority.key') },
  })) {
    await applyManifest({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace, name },
      stringData,
    });
  }
  for (const document of parseAllDocuments(manifests)) {
    if (document.get('kind') === 'EtcdCluster') edit?.(document);
    document.setIn(['metadata', 'namespace'], namespace);
    await applyManifest(document.toJS() as object);
  }
}

/** Resolves to the seconds until the client has read that value. */
async function rebuild(site: TestedCluster, value: string): Promise<number> {
  const startMs = Date.now();
  await build(site);
  assert.equal(await read(), value);
  return Math.round((Date.now() - startMs) / 1_000);
}

async function destroy({ namespace }: TestedCluster): Promise<void> {
  await kubectl('delete', 'namespace', namespace);
}

function etcdctl(...args: readonly string[]): Promise<string> {
  const files = Object.entries({ cacert: 'ca.crt', cert: 'tls.crt', key: 'tls.key' });
  const flags = files.map(([flag, name]) => `--${flag}=${join(folder, name)}`);
  const endpoint = `--endpoints=https://${address}:32379`;
  return until(
    'the client is served',
    () => command(peerProgram('etcdctl'), endpoint, ...flags, ...args),
    longPatienceMs,
  );
}

async function read(): Promise<string> {
  return (await etcdctl('get', '/app/orders', '--print-value-only')).trim();
}

async function write(site: TestedCluster, value: string): Promise<void> {
  await stored(site, await etcdctl('put', '/app/orders', value, '-w=json'));
}

/** Waits until the site's schedule says that the put with this answer can be restored. */
async function stored(site: TestedCluster, answer: string): Promise<void> {
  const { revision } = (JSON.parse(answer) as { header: { revision: number } }).header;
  const isStored = async ({ clusterID }: EtcdClusterStatus) => {
    const schedule = await api.get(resources.etcdBackupSchedule, {
      namespace: site.namespace,
      name: 'main',
    });
    const { restorable = [] } = readEtcdBackupSchedule(schedule ?? {}).status?.continuous ?? {};
    return restorable.some((one) => one.clusterID === clusterID && one.toRevision >= revision);
  };
  await site.statusWith(`stored revision ${revision}`, isStored, longPatienceMs);
}

async function stalled(site: TestedCluster, wanted: string): Promise<EtcdClusterStatus> {
  const status = await site.statusWith(
    wanted,
    ({ conditions }) =>
      conditions.some(
        (one) => one.type === 'Stalled' && one.status === 'True' && one.reason === wanted,
      ),
    longPatienceMs,
  );
  assert.deepEqual([status.clusterID, status.ready], ['', '0/3']);
  return status;
}

/** Except one: the client keeps its first certificate, which is reported if the client is seen. */
function assertNoWarning({ warningDetails = [], clientsAtRisk = [] }: EtcdClusterStatus): void {
  for (const { reason, user } of clientsAtRisk)
    assert.deepEqual([reason, user], ['CertificateSuperseded', 'app']);
  const others = warningDetails.filter(({ reason }) => reason !== 'ClientsAtRisk');
  assert.deepEqual(others, []);
}

async function warning(site: TestedCluster, wanted: string) {
  const find = ({ warningDetails }: EtcdClusterStatus) =>
    warningDetails?.find(({ reason }) => reason === wanted);
  const status = await site.statusWith(wanted, (one) => find(one) !== undefined, longPatienceMs);
  return find(status) ?? assert.fail();
}

/** Runs a command of the status as it stands there. */
async function type(line: string | undefined): Promise<void> {
  await command('sh', '-c', `PATH=$PWD/bin:$PATH; ${line ?? assert.fail('there is no command')}`);
}
