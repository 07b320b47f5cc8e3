/** The last release, built from the history, runs a cluster; this version takes it over under load. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext } from 'node:test';
import type { V1SecretList } from '@kubernetes/client-node';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { missingRelease, releases } from '../../support/processes/released.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  command,
  image,
  installChart,
  installOperator,
  kubectl,
  loadArchive,
  makeClaim,
  makeNamespace,
  missingLoader,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { applicationOf, declareWriter, security } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { crashingOption, TestedCluster } from '../tested-cluster.ts';

const skip = missingRelease() || missingLoader;
const volume = { pvc: { claimName: 'backups' }, prefix: 'main' };
const current = { image, tree: repositoryRoot };
const inTurn = 1;
/** More clusters that start or restart at once would only wait for two cores. */
const together = 4;

const upgrades = releases.slice(-1).map(({ version, commit }) => {
  const cluster = new TestedCluster(`e2e-from-${commit}`, 'quickstart');
  const application = applicationOf(cluster);
  const writer = new ContinuousWriter(cluster, application);
  const tree = join(repositoryRoot, '.cache/released-trees', commit);
  const released = { image: `localhost/etcd-ts:${commit}`, tree };
  const seen = { pods: new Set() as ReadonlySet<string>, secrets: new Map<string, unknown>() };
  const step = story(writer);
  return { version, commit, released, cluster, application, writer, seen, step };
});
type Upgrade = (typeof upgrades)[number];
const ownOperators = upgrades.map(({ cluster }) => cluster.namespace);

after(async () => {
  await Promise.all(upgrades.map(({ writer }) => writer.stop()));
  await uninstall('etcd-operator', ...ownOperators);
});

// In turn, because a manifest must be stored with the defaults of its own release's CRDs. Those
// belong to a Helm release for all namespaces, which has no pods while the others act.
stage('its operator accepts a manifest, and its chart is upgraded', inTurn, async (upgrade) => {
  const { cluster, released } = upgrade;
  await buildRelease(upgrade);
  await makeNamespace(operatorNamespace);
  await installChart('etcd-operator', released, '--set=replicas=0');
  await makeNamespace(cluster.namespace);
  await installOwnOperator(cluster, released);
  await applySecured(cluster);
  await cluster.statusWith('a status', () => true);
  await installChart('etcd-operator', current, '--set=replicas=0');
});

stage('its operator runs a cluster with all that it offers', together, async (upgrade) => {
  const { cluster, released, writer, seen } = upgrade;
  await cluster.settled(3);
  await backUp(cluster, 'before');
  seen.secrets = await secretsOf(cluster);
  seen.pods = await cluster.podUids();
  for (const { spec } of await cluster.pods()) {
    assert.equal(spec?.containers[0]?.image, released.image);
  }
  await writer.start();
});

stage('this operator takes over and restarts nothing', together, takeOver);

describe('with one operator for all clusters', { skip }, () => {
  before(async () => {
    await uninstall(...ownOperators);
    await installOperator();
  });
  stage('a failed upgrade rebuilds its canary, and no old server opens that data', together, fail);
  stage('the members are rolled to this version when the manifest says so', together, roll);
});

/** One step of each release's story. */
function stage(
  name: string,
  concurrency: number,
  body: (upgrade: Upgrade, t: TestContext) => Promise<void>,
): void {
  describe(name, { concurrency }, () => {
    for (const one of upgrades) one.step(`${one.version}: ${name}`, (t) => body(one, t), skip);
  });
}

async function takeOver({ cluster, seen }: Upgrade): Promise<void> {
  const { namespace } = cluster;
  await installOwnOperator(cluster, current);
  await until('only new operators', async () => {
    const own = ['-n', operatorNamespace, '-l', `app.kubernetes.io/instance=${namespace}`];
    const images = '-o=jsonpath={.items[*].spec.containers[0].image}';
    return (await kubectl('get', 'pods', ...own, images)).split(' ').every((one) => one === image);
  });
  // A new generation that changes no pod: its status shows that a new operator has made a pass.
  await cluster.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } });
  await until('every member is managed', async () => {
    const strategy = '-o=jsonpath={.items[*].spec.updateStrategy.type}';
    const found = await kubectl('get', 'sts', '-n', namespace, strategy);
    return found.trim() === 'OnDelete OnDelete OnDelete';
  });
  await cluster.settled(3);
  await backupsGoOn(cluster);
  assert.deepEqual(await secretsOf(cluster), seen.secrets);
  assert.deepEqual(await cluster.podUids(), seen.pods);
  await cluster.assertNoRestarts();
}

async function fail({ cluster, seen }: Upgrade): Promise<void> {
  const { members: earlier } = await cluster.settled(3);
  await cluster.patch({ image, etcdOptions: [crashingOption] });
  const { members, update } = await cluster.rolledBack(earlier);
  const gone = earlier.filter(
    ({ id, volume }) => !members.some((one) => one.id === id || one.volume === volume),
  );
  assert.deepEqual(
    gone.map(({ name }) => name),
    [update?.failedMember],
  );
  assert.equal([...(await cluster.podUids())].filter((uid) => seen.pods.has(uid)).length, 2);
}

async function roll({ cluster, writer, application }: Upgrade, t: TestContext): Promise<void> {
  await cluster.patch({ image, etcdOptions: null });
  await cluster.settled(3);
  for (const { spec } of await cluster.pods()) assert.equal(spec?.containers[0]?.image, image);
  await cluster.assertKept(t, writer, application);
  await kubectl('delete', 'namespace', cluster.namespace);
}

/** The Helm release has the name of the cluster's namespace. All of them must fit on two cores. */
function installOwnOperator({ namespace }: TestedCluster, from: typeof current): Promise<void> {
  const values = [`watchNamespaces={${namespace}}`, 'crds.install=false', 'replicas=1'];
  values.push('resources.requests.cpu=25m');
  const known = readFileSync(join(from.tree, 'charts/etcd-operator/values.yaml'), 'utf8');
  if (known.includes('defaultMemberRequests:')) values.push('defaultMemberRequests.cpu=10m');
  return installChart(namespace, from, ...values.map((value) => `--set=${value}`));
}

function uninstall(...names: readonly string[]): Promise<string> {
  return command('helm', 'uninstall', ...names, '-n', operatorNamespace, '--ignore-not-found');
}

async function applySecured(cluster: TestedCluster): Promise<void> {
  await makeClaim(cluster.namespace, 'backups');
  await declareWriter(cluster);
  await cluster.declare('EtcdUser', 'guest');
  await cluster.apply({ size: 3, ...security });
  await cluster.declare('EtcdBackupSchedule', 'always', {
    schedule: '0 0 29 2 *',
    continuous: { maxLagSeconds: 1 },
    template: { destination: { ...volume, prefix: 'continuous' } },
  });
}

async function backUp(cluster: TestedCluster, name: string): Promise<void> {
  await cluster.declare('EtcdBackup', name, { destination: volume });
  const isDone = ['--for=jsonpath={.status.phase}=Completed', '--timeout=5m'];
  await kubectl('wait', `etcdbackup/${name}`, '-n', cluster.namespace, ...isDone);
}

/** A new backup joins the old one, and the continuous backup reaches today's revision. */
async function backupsGoOn(cluster: TestedCluster): Promise<void> {
  await backUp(cluster, 'after');
  const get = (...what: readonly string[]) => kubectl('get', '-n', cluster.namespace, ...what);
  const revision = Number(await get('etcdbackup/after', '-o=jsonpath={.status.revision}'));
  const covered = '-o=jsonpath={.status.continuous.restorable[-1:].toRevision}';
  await until(
    'the continuous backup has caught up',
    async () => Number(await get('etcdbackupschedule/always', covered)) > revision,
  );
}

/** The certificates, keys and passwords. */
async function secretsOf({ namespace }: TestedCluster): Promise<Map<string, unknown>> {
  const { items } = JSON.parse(
    await kubectl('get', 'secrets', '-n', namespace, '-o=json'),
  ) as V1SecretList;
  return new Map(items.map(({ metadata, data }) => [metadata?.name ?? '', data]));
}

/** Builds the release's image once, by its own recipe, and gives it to the nodes. */
async function buildRelease({ commit, released: { image: name, tree } }: Upgrade): Promise<void> {
  const archive = `${tree}.tar`;
  if (!existsSync(archive)) {
    rmSync(tree, { recursive: true, force: true });
    mkdirSync(join(tree, '.cache'), { recursive: true });
    await command('sh', '-c', 'git archive "$0" | tar -x -C "$1"', commit, tree);
    symlinkSync(join(repositoryRoot, 'node_modules'), join(tree, 'node_modules'));
    await command('test/e2e/build-image.sh', tree, name, archive);
  }
  await command('sh', '-c', `${loadArchive} "$0"`, archive);
}
