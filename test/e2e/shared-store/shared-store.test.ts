/**
 * examples/tenants.yaml with smaller sizes, and the commands of docs/guides/tenants.md,
 * rewinding-a-tenant.md and moving-a-tenant.md. Blue runs wild, is rewound and moves away. Red
 * writes all the time, and must not notice. Their API servers and controller managers are
 * processes on this machine.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { parseAllDocuments } from 'yaml';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { missingKubeApiserver } from '../../bench/load/kube-apiserver.ts';
import { openFrontDoor } from '../../integration/replica/front-door.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { shownCommands } from '../../support/text/shown-commands.ts';
import { shownManifests } from '../../support/text/shown-manifests.ts';
import { patienceMs } from '../../support/until.ts';
import { kubectlEtcd, patientMembers } from '../application.ts';
import {
  api,
  applyManifest,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
} from '../kubernetes.ts';
import { KubernetesUser } from '../kubernetes-user.ts';
import { type ControlPlane, startControlPlane } from '../lone-control-plane.ts';
import { missingCpu } from '../nodes.ts';
import { missingS3Program, s3Bucket, s3Endpoint, s3Keys, startS3 } from '../s3-pod.ts';
import { putSecret, saying, typeRemedy } from '../standby/sites.ts';
import { TestedCluster } from '../tested-cluster.ts';
import * as objects from './tenant-objects.ts';

const namespace = 'e2e-shared-store';
const shared = new TestedCluster(namespace, 'shared');
const own = new TestedCluster(namespace, 'blue');
const example = readFileSync(join(repositoryRoot, 'examples/tenants.yaml'), 'utf8');
const guides = ['tenants.md', 'rewinding-a-tenant.md', 'moving-a-tenant.md']
  .map((name) => readFileSync(join(repositoryRoot, 'docs/guides', name), 'utf8'))
  .join('\n');
/** Two operators request 200m each, three members 250m, and the moved three 50m. */
const skip = missingS3Program || missingKubeApiserver() || (await missingCpu(1.3));
const folder = mkdtempSync(join(tmpdir(), 'shared-store-'));
const mebibyte = 1 << 20;
const backendBytes = 128 * mebibyte;
const redUser = new KubernetesUser();
const doors = new DisposableStack();
let red: ControlPlane;
let blue: ControlPlane;
let members: ReadonlySet<string>;
/** Blue's namespace `shop` before anything went wrong. */
let good: { readonly time: string; readonly contents: readonly string[] } | undefined;

// The status suggests commands of the plugin.
process.env['PATH'] = `${join(repositoryRoot, 'bin')}${delimiter}${process.env['PATH']}`;

after(async () => {
  await redUser.stop();
  await Promise.all([red, blue].map((one) => one?.[Symbol.asyncDispose]()));
  doors.dispose();
  rmSync(folder, { recursive: true });
});

test("two control planes start on the example's cluster, each as its user", { skip }, async (t) => {
  await makeNamespace(namespace);
  await makeClaim(namespace, 'unused');
  await Promise.all([installOperator(), startS3(namespace, 'unused')]);
  const identity = await generateIdentity();
  const recipients = await identityToRecipient(identity);
  await putSecret(shared, 'backup-keys', { identity, recipients });
  await putSecret(shared, 'backup-store', { ...s3Keys, AWS_EC2_METADATA_DISABLED: 'true' });
  const s3 = JSON.stringify({ bucket: s3Bucket, endpoint: s3Endpoint });
  await apply(
    example.replace('{ bucket: fill-in, region: fill-in }', s3).replaceAll('500Mi', '8Mi'),
  );
  await shared.settled(3);
  members = await shared.podUids();
  await Promise.all([
    startOn(shared, 'red', 'red').then((started) => (red = started)),
    startOn(shared, 'blue', 'blue').then((started) => (blue = started)),
  ]);
  redUser.connect(red.api.url, red.api.token);
  await redUser.start();
  await objects.openShop(blue.api);
  await until('the continuous backup has begun', async () => {
    const found = await api.get(resources.etcdBackupSchedule, { namespace, name: 'shared' });
    const status = found && readEtcdBackupSchedule(found).status;
    return Boolean(status?.continuous?.restorable.length) || assert.fail(JSON.stringify(status));
  });
  good = { contents: await objects.contentsOfShop(blue.api), time: new Date().toISOString() };
  await shared.askOne(
    (client) => assert.rejects(client.get('/red/namespaces/default'), /permission denied/),
    (pod) => shared.client(pod, 20_000, 'shared-blue-connection'),
  );
  await assertRedIsUndisturbed(t);
});

/** Red is checked after each step. A failed step does not stop the later ones. */
function step(name: string, body: (t: TestContext) => Promise<void>): void {
  test(name, { skip }, async (t) => {
    assert.ok(good, 'the control planes have not started');
    await body(t);
    await assertRedIsUndisturbed(t);
  });
}

step('blue fills its prefix, the status names it, and its leader keeps the Lease', async (t) => {
  await objects.makeNamespace(blue.api, 'flood');
  const { accepted, refusal } = await objects.writeUntilRefused(8 * mebibyte, (count) =>
    objects.createLarge(blue.api, `large-${count}`),
  );
  t.diagnostic(`after ${accepted} large objects: ${refusal}`);
  assert.match(refusal, /prefix "\/blue\/" uses .* of its 8 MiB/);
  await saying(shared, 'PrefixFull', /^prefix "\/blue\/" has/, patienceMs);
  const shown = await type('status');
  assert.match(shown, /\/blue\/.*8/);
  assert.equal((await shared.condition('Ready'))?.status, 'True');
  await blue.keepsLease();
});

step('a larger and a smaller size apply without a restart', async (t) => {
  const startMs = performance.now();
  await resizeBlue(12);
  t.diagnostic(`all members had the new size after ${Math.round(performance.now() - startMs)} ms`);
  await objects.expect(201, objects.createLarge(blue.api, 'more'));
  await resizeBlue(4);
  assert.match((await objects.createLarge(blue.api, 'too-much')).text, /of its 4 MiB/);
  assert.deepEqual(await shared.podUids(), members);
  await shared.assertNoRestarts();
});

step(
  'blue rewrites one object until its history is refused, and a compaction ends that',
  async (t) => {
    const rewrite = (version: number) => objects.rewriteLarge(blue.api, 'large-0', version);
    const { accepted, refusal } = await objects.writeUntilRefused(backendBytes, (count) =>
      rewrite(count + 1),
    );
    t.diagnostic(`after ${accepted} rewrites: ${refusal}`);
    assert.match(refusal, /prefix "\/blue\/" has .* of history/);
    const status = await saying(
      shared,
      'PrefixHistoryLimited',
      /^prefix "\/blue\/" has/,
      patienceMs,
    );
    await blue.keepsLease();
    await assertRedIsUndisturbed(t);
    assert.equal(await kubectlEtcd(shared, 'ctl', 'shared', 'alarm', 'list'), '');
    await typeRemedy(status, /discard the history/);
    await until('blue may rewrite again', () => objects.expect(200, rewrite(0)), patienceMs);
    await without('PrefixHistoryLimited');
  },
);

step('at twice its size, blue still deletes pods and a namespace', async () => {
  const [member] = await shared.pods();
  await objects.closeShop(blue.api, member?.status);
  const errors = (await storeErrorsOf(blue)).join('\n');
  assert.match(errors, /resource="configmaps"/);
  assert.doesNotMatch(errors, /resource="(namespaces|pods|leases)"/);
  const { text } = await objects.createLarge(blue.api, 'too-much');
  assert.match(text, /uses (9|10)[.\d]* MiB of its 4 MiB/);
  await blue.keepsLease();
});

step('blue is rewound from the backups, once it has stopped', async (t) => {
  const undoFile = join(folder, 'undo');
  const rewind = (...more: readonly string[]) =>
    type('rewind', `--to-time=${good?.time}`, `--undo-file=${undoFile}`, ...more);
  try {
    await assert.rejects(rewind('--yes'), /"\/blue\/" is still changing/);
  } finally {
    await blue[Symbol.asyncDispose]();
  }
  try {
    t.diagnostic(await rewind('--yes'));
    // The plugin opens the undo file with the key in its Secret, and finds the flood there.
    const undo = kubectlEtcd(shared, 'rewind', shared.name, `--file=${undoFile}`, '--dry-run');
    await assert.rejects(undo, /"\/blue\/" would use .* of its 4 MiB/);
  } finally {
    blue = await startOn(shared, 'blue', 'blue');
  }
  assert.equal(statSync(undoFile).mode & 0o777, 0o600);
  assert.match(readFileSync(undoFile, 'latin1'), /^age-encryption/);
  await blue.stillLeads();
  assert.deepEqual(await objects.contentsOfShop(blue.api), good?.contents);
  await objects.expect(404, blue.api.send('GET', objects.flood));
  await without('PrefixFull');
  assert.doesNotMatch(await kubectl('get', 'jobs', '-n', namespace), /rewind/);
});

step(
  'blue moves to its own cluster, with nothing of red, and its clients list again',
  async (t) => {
    const namespaces = '/api/v1/namespaces';
    type List = { metadata: { resourceVersion: string } };
    const { metadata } = await objects.expect<List>(200, blue.api.send('GET', namespaces));
    const contents = await objects.contentsOfShop(blue.api);
    await blue[Symbol.asyncDispose]();
    await type('backup');
    const saved = ['--prefix=/blue/', '--backup=blue-move', '--identity-secret=backup-keys'];
    const changes = await kubectlEtcd(shared, 'rewind', shared.name, ...saved, '--dry-run');
    assert.match(changes, /nothing to change/);
    await apply(shownManifests(guides).find((one) => one.includes('bootstrap:')) ?? assert.fail());
    await own.settled(3);

    const moved = await keysOf(own, '');
    // The API server's own address has a lease of seconds, and expires at either place.
    const isLasting = (key: string): boolean => !key.startsWith('/blue/peerserverleases/');
    assert.deepEqual(moved.filter(isLasting), (await keysOf(shared, '/blue/')).filter(isLasting));
    assert.ok(moved.some((key) => key.startsWith('/blue/events/')));
    t.diagnostic(`${moved.length} keys have moved`);
    const ask = (...words: readonly string[]) => kubectlEtcd(own, 'ctl', own.name, ...words);
    assert.equal(await ask('user', 'list'), 'apiserver\netcd-ts-operator\nroot\n');
    assert.doesNotMatch(await ask('role', 'list'), /^red$/m);
    assert.match(await ask('auth', 'status'), /Status: true/);
    assert.doesNotMatch(await ask('lease', 'list'), /^found 0 /);

    blue = await startOn(own, 'blue', 'apiserver');
    const watch = `${namespaces}?watch&timeoutSeconds=10&resourceVersion=${metadata.resourceVersion}`;
    assert.match((await blue.api.send('GET', watch)).text, /"reason":"Expired","code":410/);
    await blue.stillLeads();
    assert.deepEqual(await objects.contentsOfShop(blue.api), contents);

    await type('ctl shared del');
    assert.deepEqual(await keysOf(shared, '/blue/'), []);
    assert.deepEqual(await shared.podUids(), members);
    await shared.assertNoRestarts();
  },
);

test('the namespace is deleted', { skip }, async () => {
  await redUser.stop();
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

/** Applies YAML documents. A cluster gets a small store, which the churn fills in seconds. */
async function apply(yaml: string): Promise<void> {
  const options = [...patientMembers.etcdOptions, `--quota-backend-bytes=${backendBytes}`];
  for (const document of parseAllDocuments(yaml)) {
    if (document.get('kind') === 'EtcdCluster')
      for (const option of options) document.addIn(['spec', 'etcdOptions'], option);
    document.setIn(['metadata', 'namespace'], namespace);
    await applyManifest(document.toJS() as object);
  }
}

/** Runs the guides' first command of the plugin with these words. A later flag overrides its own. */
function type(words: string, ...more: readonly string[]): Promise<string> {
  const line = shownCommands(guides).find((one) => one.startsWith(`kubectl etcd ${words} `));
  const args = line?.split(/ +/).slice(2) ?? assert.fail(`the guides have no ${words}`);
  return kubectlEtcd(shared, ...args, ...more);
}

/** Starts a control plane with the example's flags, and the Secret of that EtcdUser. */
async function startOn(cluster: TestedCluster, tenant: string, user: string) {
  await kubectl(
    'wait',
    '-n',
    namespace,
    `etcduser/${user}`,
    '--for=condition=Ready',
    '--timeout=2m',
  );
  const files = join(folder, user);
  mkdirSync(files, { recursive: true });
  for (const file of ['ca.crt', 'tls.crt', 'tls.key']) {
    const text = await until(
      file,
      async () => (await cluster.secret(`${cluster.name}-${user}-connection`, file)) || false,
    );
    writeFileSync(join(files, file), text);
  }
  // This machine cannot resolve the Service's name, but the members' certificate covers loopback.
  const service = ['-n', namespace, `service/${cluster.name}`, '-o=jsonpath={.spec.clusterIP}'];
  const target = { host: await kubectl('get', ...service), port: 2379 };
  const door = await openFrontDoor({ after: (end) => doors.defer(end) }, target);
  const flags = example.match(/(?<=^# {3})--.*/gm) ?? assert.fail('the example has no flags');
  return await startControlPlane(`https://${door.endpoint}`, files, {
    serverFlags: flags.map((flag) => flag.replace('blue', tenant)),
    controllers: 'deployment,replicaset,namespace,garbagecollector,serviceaccount',
  });
}

async function assertRedIsUndisturbed(t: TestContext): Promise<void> {
  await red.stillLeads();
  const acknowledged = [...redUser.acknowledged];
  assert.deepEqual(redUser.failures, [], "red's writes have failed");
  await until("red's informer has every write", () =>
    acknowledged.every(([name, version]) => redUser.informed().get(name) === version),
  );
  assert.equal(redUser.informerLists, 1, "red's informer had to list again");
  assert.deepEqual(await storeErrorsOf(red), []);
  const gapMs = redUser.takeLongestGapMs();
  t.diagnostic(`red has written ${acknowledged.length} objects, with gaps of up to ${gapMs} ms`);
}

/** The API server's own count of failed calls to etcd, by operation and resource. */
async function storeErrorsOf({ api }: ControlPlane): Promise<readonly string[]> {
  const { text } = await api.send('GET', '/metrics');
  return text.match(/^etcd_request_errors_total.*/gm) ?? [];
}

/** Waits until every member has the size. */
async function resizeBlue(mebibytes: number): Promise<void> {
  const quotas = [
    { prefix: '/red/', size: '8Mi' },
    { prefix: '/blue/', size: `${mebibytes}Mi` },
  ];
  await shared.patch({ quotas });
  const hasSize = (status: EtcdClusterStatus): boolean =>
    usageOfBlue(status).sizeBytes === mebibytes * mebibyte && status.quotas?.pending === undefined;
  await shared.statusWith(`${mebibytes}Mi for blue`, hasSize, patienceMs);
}

function usageOfBlue(status: EtcdClusterStatus | undefined) {
  const usage = status?.quotas?.prefixes.find(({ prefix }) => prefix === '/blue/');
  return usage ?? assert.fail(`no usage of blue in ${JSON.stringify(status?.quotas)}`);
}

async function without(warning: string): Promise<void> {
  const lacksIt = ({ warningDetails = [] }: EtcdClusterStatus): boolean =>
    warningDetails.every(({ reason }) => reason !== warning);
  await shared.statusWith(`no warning ${warning}`, lacksIt, patienceMs);
}

async function keysOf(cluster: TestedCluster, prefix: string): Promise<readonly string[]> {
  const listed = await kubectlEtcd(
    cluster,
    'ctl',
    cluster.name,
    'get',
    prefix,
    '--prefix',
    '--keys-only',
  );
  return listed.split('\n').filter(Boolean);
}
