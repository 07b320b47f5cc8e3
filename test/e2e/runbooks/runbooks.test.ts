/**
 * The runbooks of the recovery guides, as printed, on the cluster of examples/production.yaml. An
 * application writes all the while, and a client without credentials keeps trying both ports.
 */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { parseAllDocuments } from 'yaml';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
  whileOperatorIsDown,
} from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';
import { askVersion, Stranger } from './stranger.ts';

const cluster = new TestedCluster('e2e-runbooks');
const { namespace } = cluster;
const application = (pod: V1Pod, timeoutMs?: number) =>
  cluster.client(pod, timeoutMs, 'main-app-connection');
const writer = new ContinuousWriter(cluster, application);
const stranger = new Stranger(cluster);
const step = story(writer);
const folder = mkdtempDisposableSync(join(tmpdir(), 'runbooks-'));
const kubeconfig = join(folder.path, 'kubeconfig');
const read = (file: string) => readFileSync(join(repositoryRoot, file), 'utf8');
after(() => Promise.all([writer.stop(), stranger.stop()]).finally(() => folder.remove()));

step('the example serves its application', async () => {
  await installOperator();
  writeFileSync(kubeconfig, await kubectl('config', 'view', '--minify', '--flatten'));
  await shell(`kubectl config set-context --current --namespace=${namespace}`);
  await applyExample();
  await cluster.settled(3);
  await until('a login', () =>
    cluster.askOne((client) => client.range({ key: utf8Bytes('e2e/') }), application),
  );
  writer.everyMs = 200;
  await writer.start();
  await writesGoOn();
});

step(
  'lost passwords: root is regained with every Secret gone, and no member restarts',
  async () => {
    const pods = await cluster.podUids();
    await whileOperatorIsDown(() => shell('kubectl delete secrets --all'));
    await cluster.says(/kubectl etcd reset-root/);
    assert.notEqual((await cluster.status())?.phase, 'Healthy');
    for (const block of runbook('docs/guides/lost-passwords.md')) await shell(block);
    await writesGoOn();
    assert.deepEqual(await cluster.podUids(), pods);
  },
);

step(
  'leaked credentials: old certificates, their watches and the old password stop working',
  async (t) => {
    const [pod = assert.fail('no pod')] = await cluster.pods();
    const password = await cluster.secret('main-root', 'password');
    const thieves = [
      await thiefOf('main-app-connection', 2379),
      await thiefOf('main-peer-tls', 2380),
    ];
    const answers = async () => new Set((await Promise.all(thieves.map((ask) => ask()))).flat());
    await until(
      'the stolen certificates work',
      async () => [...(await answers())].join() === 'admitted',
    );
    const client = await application(pod);
    t.after(() => client.close());
    const seen = new Set<string>();
    const watch = client.watch();
    for (const event of ['data', 'error']) watch.on(event, () => seen.add(event));
    watch.write({ createRequest: { key: utf8Bytes('e2e/'), rangeEnd: utf8Bytes('e2e0') } });
    await until('the watch is open', () => seen.has('data'));
    assert.ok(!seen.has('error'));

    const [replace = '', ...rest] = runbook('docs/guides/leaked-credentials.md');
    const startMs = performance.now();
    assert.match(await shell(`exec 2>&1\n${replace}`), /main-app-connection/);
    t.diagnostic(`the CAs were replaced in ${Math.round((performance.now() - startMs) / 1_000)} s`);
    assert.ok(!(await answers()).has('admitted'));
    await until('the watch has ended', () => seen.has('error'));
    for (const block of rest) await shell(block);
    await cluster.askOne((other) =>
      assert.rejects(other.login('root', password), /authentication failed/),
    );
    await writesGoOn();
  },
);

step('a restore in place and a replaced member leave volumes of two clusters', async () => {
  await makeClaim(namespace, 'backups');
  // The backup must hold every write that has been acknowledged.
  await writer.stop();
  await shell('kubectl etcd backup main --name before --to pvc://backups');
  await shell('kubectl etcd restore main --backup before --yes');
  await writer.start();
  for (const { name } of (await cluster.settled(3)).members)
    await shell(`kubectl etcd replace main ${name} --yes`);
  await writesGoOn();
});

step('a deleted namespace: nothing starts unasked, and the last data comes back', async () => {
  const { clusterID } = await cluster.settled(3);
  const claims =
    "kubectl get pvc -l etcd-ts.dev/cluster=main -o jsonpath='{.items[*].spec.volumeName}'";
  const volumes = await shell(claims);
  const reclaim = (policy: string) =>
    shell(
      `kubectl patch pv ${volumes} -p '{"spec":{"persistentVolumeReclaimPolicy":"${policy}"}}'`,
    );
  await reclaim('Retain');
  await kubectl('delete', 'namespace', namespace);
  await applyExample();
  const [ask = '', choose = '', ...rest] = runbook('docs/guides/deleted-namespace.md');
  const commandOf = async (block: string) => (await shell(block)).split('\n').at(-1) ?? '';
  const freeing = await commandOf(ask);
  assert.equal(await shell('kubectl get statefulsets,pvc -o name'), '');
  await shell(freeing);
  await cluster.says(new RegExp(`hold 2 histories\\. To start cluster ${clusterID} `));
  assert.equal(await shell('kubectl get statefulsets -o name'), '');
  for (const block of [await commandOf(choose), ...rest]) await shell(block);
  assert.equal((await cluster.settled(3)).clusterID, clusterID);
  const sorted = (names: string) => names.split(' ').sort();
  assert.deepEqual(sorted(await shell(claims)), sorted(volumes));
  await reclaim('Delete');
  await writesGoOn();
});

step('every acknowledged write is there, and the stranger never got in', async (t) => {
  await cluster.assertKept(t, writer, application);
  t.diagnostic(`the stranger was refused ${stranger.refusals} times`);
  assert.ok(stranger.refusals > 0);
  assert.deepEqual([...stranger.admitted], []);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

/** Without backups or protection from deletion, and with the writer's prefix and little CPU. */
async function applyExample(): Promise<void> {
  await makeNamespace(namespace);
  const example = read('examples/production.yaml').replace('/app/', 'e2e/').replace('250m', '50m');
  for (const document of parseAllDocuments(example)) {
    for (const field of ['version', 'deletionProtection', 'bootstrap'])
      document.deleteIn(['spec', field]);
    const object = document.toJS() as { readonly kind: string; readonly metadata: object };
    if (object.kind !== 'EtcdBackupSchedule')
      await applyManifest({ ...object, metadata: { ...object.metadata, namespace } });
  }
}

function runbook(page: string): readonly string[] {
  const text = read(page);
  const blocks = Array.from(text.matchAll(/^```sh\n(.*?)^```/gms), ([, block = '']) => block);
  assert.notDeepEqual(blocks, [], `the commands of ${page}`);
  return blocks;
}

async function shell(lines: string): Promise<string> {
  const settings = [
    `KUBECONFIG=${kubeconfig}`,
    `PATH=${repositoryRoot}/bin:${process.env['PATH']}`,
  ];
  const output = await command('env', ...settings, 'sh', '-ec', lines);
  console.log(`$ ${lines.trim()}\n${output}`);
  return output;
}

/** Copies the Secret now, and returns a function that tries its certificate on every member. */
async function thiefOf(secret: string, port: number) {
  const stolen = {
    cert: await cluster.secret(secret, 'tls.crt'),
    key: await cluster.secret(secret, 'tls.key'),
  };
  return async () => {
    const urls = (await cluster.pods()).map(({ status }) => `https://${status?.podIP}:${port}`);
    return await Promise.all(urls.map((url) => askVersion(url, stolen)));
  };
}

async function writesGoOn(): Promise<void> {
  const before = writer.ledger.acknowledgedCount;
  await until('further writes', () => writer.ledger.acknowledgedCount > before + 10);
}
