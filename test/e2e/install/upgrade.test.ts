/**
 * Each release, built from the history, runs a cluster; this version takes it over under load. The
 * first release's chart refuses a CRD that is there, so this needs a Kubernetes without one.
 */
import assert from 'node:assert/strict';
import { appendFileSync, existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import type { V1SecretList } from '@kubernetes/client-node';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { missingRelease, releases } from '../../support/processes/released.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  command,
  image,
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

after(() =>
  command('helm', 'uninstall', 'etcd-operator', '-n', operatorNamespace, '--ignore-not-found'),
);

for (const { version, commit } of releases) {
  const cluster = new TestedCluster(`e2e-from-${commit}`, 'quickstart');
  const { namespace } = cluster;
  // The first release has no TLS, users or backups.
  const isSecured = version !== '0.1.0';
  const application = isSecured ? applicationOf(cluster) : undefined;
  const writer = new ContinuousWriter(cluster, application);
  const step = story(writer);
  let pods: ReadonlySet<string> = new Set();
  let secrets = new Map<string, unknown>();
  after(() => writer.stop());

  step(
    `the operator of ${version} runs a cluster with all that it offers`,
    async () => {
      const released = await buildRelease(commit);
      await makeNamespace(namespace);
      await installOperator(released.image, `${released.tree}/charts/etcd-operator`);
      if (isSecured) await applySecured(cluster);
      else
        await kubectl('apply', '-n', namespace, '-f', `${released.tree}/examples/quickstart.yaml`);
      await cluster.settled(3);
      if (isSecured) await backUp(cluster, 'before');
      secrets = await secretsOf(cluster);
      pods = await cluster.podUids();
      for (const { spec } of await cluster.pods()) {
        assert.equal(spec?.containers[0]?.image, released.image);
      }
      await writer.start();
    },
    skip,
  );

  step(
    `this operator takes over from ${version} and restarts nothing`,
    async () => {
      await installOperator();
      await until('only new operators', async () => {
        const images = '-o=jsonpath={.items[*].spec.containers[0].image}';
        const found = await kubectl('get', 'pods', '-n', operatorNamespace, images);
        return found.split(' ').every((one) => one === image);
      });
      // A new generation that changes no pod: its status shows that a new operator has made a pass.
      await cluster.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } });
      await until('every member is managed', async () => {
        const strategy = '-o=jsonpath={.items[*].spec.updateStrategy.type}';
        const found = await kubectl('get', 'sts', '-n', namespace, strategy);
        return found.trim() === 'OnDelete OnDelete OnDelete';
      });
      await cluster.settled(3);
      if (isSecured) await backupsGoOn(cluster);
      // Users of 0.2.0 gain a connection Secret; none of the others changes.
      const kept = [...(await secretsOf(cluster))].filter(
        ([name]) => secrets.has(name) || !name.endsWith('-connection'),
      );
      assert.deepEqual(new Map(kept), secrets);
      assert.deepEqual(await cluster.podUids(), pods);
      await cluster.assertNoRestarts();
    },
    skip,
  );

  step(
    `a failed upgrade rebuilds its canary, and ${version} does not start on that data`,
    async () => {
      const before = (await cluster.settled(3)).members;
      await cluster.patch({ image, etcdOptions: [crashingOption] });
      const { members, update } = await cluster.rolledBack(before);
      const gone = before.filter(
        ({ id, volume }) => !members.some((one) => one.id === id || one.volume === volume),
      );
      assert.deepEqual(
        gone.map(({ name }) => name),
        [update?.failedMember],
      );
      assert.equal([...(await cluster.podUids())].filter((uid) => pods.has(uid)).length, 2);
    },
    skip,
  );

  step(
    `members of ${version} are rolled to this version when the manifest says so`,
    async (t) => {
      await cluster.patch({ image, etcdOptions: null });
      await cluster.settled(3);
      for (const { spec } of await cluster.pods()) assert.equal(spec?.containers[0]?.image, image);
      await cluster.assertKept(t, writer, application);
      // The next release's operator is older than this one, and must not meet this cluster.
      await kubectl('delete', 'namespace', namespace);
    },
    skip,
  );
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
async function buildRelease(commit: string): Promise<{ image: string; tree: string }> {
  const tree = join(repositoryRoot, '.cache/released-trees', commit);
  const [name, archive] = [`localhost/etcd-ts:${commit}`, `${tree}.tar`];
  if (!existsSync(archive)) {
    rmSync(tree, { recursive: true, force: true });
    mkdirSync(join(tree, '.cache'), { recursive: true });
    await command('sh', '-c', 'git archive "$0" | tar -x -C "$1"', commit, tree);
    symlinkSync(join(repositoryRoot, 'node_modules'), join(tree, 'node_modules'));
    // The Dockerfile of 0.1.0 copies this file, which its .dockerignore excludes.
    appendFileSync(join(tree, '.dockerignore'), '\n!tools/bundle.ts\n');
    await command('test/e2e/build-image.sh', tree, name, archive);
  }
  await command('sh', '-c', `${loadArchive} "$0"`, archive);
  return { image: name, tree };
}
