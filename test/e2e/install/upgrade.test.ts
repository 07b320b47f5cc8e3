/** The last release, built from the history, runs a cluster; this version takes it over under load. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1SecretList } from '@kubernetes/client-node';
import { missingRelease } from '../../support/processes/released.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  command,
  image,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  missingLoader,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { buildRelease, released } from '../last-release.ts';
import { applicationOf, declareWriter, security } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { crashingOption, TestedCluster } from '../tested-cluster.ts';

const skip = missingRelease() || missingLoader;
const volume = { pvc: { claimName: 'backups' }, prefix: 'main' };
const cluster = new TestedCluster('e2e-upgrade', 'quickstart');
const { namespace } = cluster;
const application = applicationOf(cluster);
const writer = new ContinuousWriter(cluster, application);
const step = story(writer);
let firstPods: ReadonlySet<string> = new Set();

after(async () => {
  await writer.stop();
  await command(
    'helm',
    'uninstall',
    'etcd-operator',
    '-n',
    operatorNamespace,
    '--ignore-not-found',
  );
});

step(
  'the last release runs a cluster with all that it offers',
  async () => {
    await buildRelease();
    await installOperator(released.image, released.tree);
    await makeNamespace(namespace);
    await applySecured();
    await cluster.settled(3);
    await backUp('before');
    firstPods = await cluster.podUids();
    await assertMembersRun(released.image);
    await writer.start();
  },
  skip,
);

step(
  'this operator takes over and restarts nothing',
  async () => {
    const before = await secrets();
    await installOperator();
    await until('only new operators', async () => {
      const images = ['-n', operatorNamespace, '-o=jsonpath={.items[*].spec.containers[0].image}'];
      return (await kubectl('get', 'pods', ...images)).split(' ').every((one) => one === image);
    });
    // A new generation that changes no pod: its status shows that a new operator has made a pass.
    await cluster.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } });
    await cluster.settled(3);
    const strategy = '-o=jsonpath={.items[*].spec.updateStrategy.type}';
    assert.equal(await get('sts', strategy), 'OnDelete OnDelete OnDelete');
    await backupsGoOn();
    assert.deepEqual(await secrets(), before);
    assert.deepEqual(await cluster.podUids(), firstPods);
    await cluster.assertNoRestarts();
  },
  skip,
);

step(
  'a failed upgrade rebuilds its canary, and no old server opens that data',
  async () => {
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
    assert.equal([...(await cluster.podUids())].filter((uid) => firstPods.has(uid)).length, 2);
  },
  skip,
);

step(
  'the members are rolled to this version when the manifest says so',
  async (t) => {
    await cluster.patch({ image, etcdOptions: null });
    await cluster.settled(3);
    await assertMembersRun(image);
    await cluster.assertKept(t, writer, application);
    await kubectl('delete', 'namespace', namespace);
  },
  skip,
);

function get(...what: readonly string[]): Promise<string> {
  return kubectl('get', '-n', namespace, ...what);
}

async function assertMembersRun(wanted: string): Promise<void> {
  for (const { spec } of await cluster.pods()) assert.equal(spec?.containers[0]?.image, wanted);
}

async function applySecured(): Promise<void> {
  await makeClaim(namespace, 'backups');
  await declareWriter(cluster);
  await cluster.declare('EtcdUser', 'guest');
  await cluster.apply({ size: 3, ...security });
  await cluster.declare('EtcdBackupSchedule', 'always', {
    schedule: '0 0 29 2 *',
    continuous: { maxLagSeconds: 1 },
    template: { destination: { ...volume, prefix: 'continuous' } },
  });
}

async function backUp(name: string): Promise<void> {
  await cluster.declare('EtcdBackup', name, { destination: volume });
  const isDone = ['--for=jsonpath={.status.phase}=Completed', '--timeout=5m'];
  await kubectl('wait', `etcdbackup/${name}`, '-n', namespace, ...isDone);
}

/** A new backup joins the old one, and the continuous backup reaches today's revision. */
async function backupsGoOn(): Promise<void> {
  await backUp('after');
  const revision = Number(await get('etcdbackup/after', '-o=jsonpath={.status.revision}'));
  const covered = '-o=jsonpath={.status.continuous.restorable[-1:].toRevision}';
  await until(
    'the continuous backup has caught up',
    async () => Number(await get('etcdbackupschedule/always', covered)) > revision,
  );
}

/** The certificates, keys and passwords. */
async function secrets(): Promise<Map<string, unknown>> {
  const { items } = JSON.parse(await get('secrets', '-o=json')) as V1SecretList;
  return new Map(items.map(({ metadata, data }) => [metadata?.name ?? '', data]));
}
