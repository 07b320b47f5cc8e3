/** Bad updates take themselves back, and volumes change their class, under load and side by side. */
import assert from 'node:assert/strict';
import { before, describe, type TestContext, test } from 'node:test';
import { dataFormat } from '../../../src/version.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  applyManifest,
  image,
  installHastyOperator,
  kubectl,
  makeClaim,
  makeNamespace,
} from '../kubernetes.ts';
import { crashingOption, TestedCluster } from '../tested-cluster.ts';

const namespace = 'e2e-rollback';
/** A move between nodes would replace pods that are to stay. */
const placement = { rebalance: false };
const mistyped = { image: image.replace(/:[^:]*$/, ':v9.0.0') };
const mistakes: readonly (readonly [object, RegExp])[] = [
  [mistyped, /could not start .*Image/],
  [{ etcdOptions: [crashingOption] }, /nowhere/],
  [
    { podTemplate: { spec: { resources: { limits: { memory: '20Mi' } } } } },
    /OOMKilled|out of memory|exit code 137/,
  ],
];

describe('updates', { concurrency: true }, () => {
  before(async () => {
    await installHastyOperator();
    await makeNamespace(namespace);
  });

  test('three members take a mistake back past newer data, and all move', (t) =>
    underLoad(t, 'three', 3, async (cluster) => {
      await meetNewerData(cluster);
      await changeClass(cluster, 3);
    }));

  test('one member takes each mistake back', (t) =>
    underLoad(t, 'one', 1, (cluster) => makeMistakes(t, cluster)));

  test('a member moves to another storage class, and is updated after a verified backup', (t) =>
    underLoad(t, 'moved', 1, async (cluster) => {
      await changeClass(cluster, 1);
      await updateAfterBackup(cluster);
    }));
});

async function underLoad(
  t: TestContext,
  name: string,
  size: number,
  body: (cluster: TestedCluster) => Promise<void>,
): Promise<void> {
  const cluster = new TestedCluster(namespace, name);
  const writer = new ContinuousWriter(cluster);
  writer.everyMs = 200;
  t.after(() => writer.stop());
  await cluster.apply({ size, placement });
  await cluster.settled(size);
  await writer.start();
  await body(cluster);
  t.diagnostic(`longest time without an acknowledged write: ${writer.takeLongestGapMs()} ms`);
  await writer.stop();
  const { ledger } = writer;
  t.diagnostic(`${ledger.acknowledgedCount} of ${ledger.issuedCount} writes acknowledged`);
  assert.ok(ledger.acknowledgedCount > 0);
  const complaints = await cluster.ask((client) => ledger.complaints(client));
  assert.deepEqual(
    complaints,
    Array.from({ length: size }, () => []),
  );
}

/** The platform story shows that a mistake restarts only one of three members. */
async function makeMistakes(t: TestContext, cluster: TestedCluster): Promise<void> {
  const { members } = await cluster.settled(1);
  for (const [mistake, cause] of mistakes) {
    await cluster.apply({ size: 1, placement, ...mistake });
    await cluster.rolledBack(members);
    const { status, reason, message = '' } = (await cluster.condition('Stalled')) ?? {};
    t.diagnostic(message);
    assert.deepEqual([status, reason], ['True', 'RolledBack']);
    assert.match(message, cause);
  }
  const pods = await cluster.podUids();
  await cluster.apply({ size: 1, placement });
  assert.equal((await cluster.settled(1)).update, undefined);
  assert.deepEqual(await cluster.podUids(), pods);
}

/** The volumes look as if the image that cannot be pulled had run on them unseen. */
async function meetNewerData(cluster: TestedCluster): Promise<void> {
  const { members: before, lastGoodTemplate } = await cluster.settled(3);
  assert.equal(lastGoodTemplate?.dataFormat, dataFormat);
  const mark = `fs.writeFileSync('/var/lib/etcd/data/member/format', '${dataFormat + 1}')`;
  for (const { name } of before)
    await kubectl('exec', '-n', namespace, `${name}-0`, '--', 'node', '-e', mark);
  await cluster.apply({ size: 3, placement, ...mistyped });
  const { members, update } = await cluster.rolledBack(before);
  assert.deepEqual(
    before.flatMap(({ id, name }) => (members.some((one) => one.id === id) ? [] : name)),
    [update?.failedMember],
  );
  const kept = ['pvc', '-n', namespace, '-l', 'etcd-ts.dev/retained=true'];
  assert.equal(
    await kubectl('get', ...kept, '-o=jsonpath={.items[*].metadata.name}'),
    `data-${update?.failedMember}-0`,
  );
  await kubectl('delete', ...kept);
  await cluster.apply({ size: 3, placement });
  await cluster.settled(3);
}

async function changeClass(cluster: TestedCluster, size: number): Promise<void> {
  const claims = ['pvc', '-n', namespace, '-l', `etcd-ts.dev/cluster=${cluster.name}`];
  const classes = () => kubectl('get', ...claims, '-o=jsonpath={.items[*].spec.storageClassName}');
  const [present = ''] = (await classes()).split(' ');
  const all = await kubectl('get', 'sc', '-o=jsonpath={.items[*].metadata.name}');
  const storageClassName =
    all.split(' ').find((name) => name !== present) ?? (await copyClass(present));
  await cluster.patch({ storageSpec: { storageClassName, volumeSizeRequest: '1Gi' } });
  const ids = new Set<string>();
  await cluster.statusWith('only new claims', async ({ members }) => {
    for (const { id } of members) if (id !== '') ids.add(id);
    return (await classes()) === Array.from({ length: size }, () => storageClassName).join(' ');
  });
  assert.ok(ids.size <= 2 * size, `${ids.size} members: a successor has left again`);
  await cluster.settled(size);
}

/** kind has only one class. */
async function copyClass(from: string): Promise<string> {
  const found = JSON.parse(await kubectl('get', 'sc', from, '-o=json')) as object;
  await applyManifest({ ...found, metadata: { name: namespace } });
  return namespace;
}

async function updateAfterBackup(cluster: TestedCluster): Promise<void> {
  await makeClaim(namespace, 'backups');
  const template = { destination: { pvc: { claimName: 'backups' } }, verify: false };
  await cluster.declare('EtcdBackupSchedule', 'nightly', {
    schedule: '0 3 * * *',
    suspend: true,
    template,
  });
  const pods = await cluster.podUids();
  // Half a day from now.
  const schedule = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  await cluster.patch({
    etcdOptions: ['--snapshot-count=5000'],
    updateStrategy: { backup: { scheduleRef: 'nightly' } },
    maintenance: { windows: [{ schedule, duration: '1h', timeZone: 'Europe/London' }] },
  });
  await cluster.says(/the update waits for the maintenance window at/);
  assert.deepEqual(await cluster.podUids(), pods);
  await cluster.patch({ maintenance: null });
  const { backup } = await cluster.settled(1);
  assert.match(backup?.lastVerified?.name ?? '', /^moved-update-/);
  const [pod] = await cluster.pods();
  assert.ok(pod?.spec?.containers[0]?.args?.includes('--snapshot-count=5000'));
}
