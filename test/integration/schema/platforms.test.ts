/** What only a real API server and kustomize can say: dry runs, quotas, CRDs and name references. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  KubeConfig,
  type KubernetesObject,
  type V1PodTemplateSpec,
  type V1Service,
} from '@kubernetes/client-node';
import { parseAllDocuments, stringify } from 'yaml';
import { systemClock } from '../../../src/base/clock.ts';
import { silentLog } from '../../../src/base/log.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { exportJob } from '../../../src/kubectl/commands/rewind-job.ts';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import {
  backupCronJob,
  streamDeployment,
} from '../../../src/operator/features/backup/backup-job.ts';
import { trialJob } from '../../../src/operator/features/backup/trial-job.ts';
import { clientService, peerService } from '../../../src/operator/features/membership/services.ts';
import { withTakeovers } from '../../../src/operator/features/takeover/io/takeover-platform.ts';
import { parseStored } from '../../../src/operator/kubernetes/cluster-caches.ts';
import { InstalledCrds } from '../../../src/operator/kubernetes/installed-crds.ts';
import { KubernetesClient } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { inNamespace } from '../../../src/operator/kubernetes-client/namespaced-client.ts';
import { resourceOf, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { memberPodTemplate } from '../../../src/operator/resources/member-pod.ts';
import { World } from '../../sim/operator/cluster-model.ts';
import { WorldPlatform } from '../../sim/operator/platform.ts';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { objectsOf, oldInstallation, oldKinds } from '../../support/operator/old-installations.ts';
import { clusterOf, planOf, podSettings } from '../../support/operator/operator-fixtures.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

type Manifest = KubernetesObject & { readonly spec?: object };

const production = readFileSync(join(repositoryRoot, 'examples/production.yaml'), 'utf8');
const manifestsIn = (text: string) => parseAllDocuments(text).map((one) => one.toJS() as Manifest);
const barePod = { spec: { containers: [{ name: 'bare', image: 'image' }] } };

let server: LoneApiServer;
let admin: KubernetesClient;
/** It has the rights of the chart with `rbac.takeover`. */
let operator: KubernetesClient;

before(async () => {
  server = await startLoneApiServer([
    '--authorization-mode=RBAC',
    '--service-cluster-ip-range=10.0.0.0/24,fd7c:e7cd::/112',
  ]);
  const token = server.shell(`
    cd '${repositoryRoot}'
    helm template ours charts/etcd-operator -n default --set rbac.takeover=true |
      kubectl apply --server-side -f - >/dev/null
    kubectl wait crd --all --for=condition=Established >/dev/null
    kubectl create token ours-etcd-operator`);
  [admin, operator] = [clientWith(server.token), clientWith(token.trim())];
});
after(async () => {
  for (const client of [admin, operator]) client.close();
  await server[Symbol.asyncDispose]();
});

function clientWith(token: string): KubernetesClient {
  const kubeConfig = new KubeConfig();
  const cluster = { name: 'lone', server: server.url, caFile: server.caFile, skipTLSVerify: false };
  kubeConfig.loadFromClusterAndUser(cluster, { name: 'user', token });
  return new KubernetesClient(kubeConfig);
}

/** No controller makes the account that pods need. */
async function makeNamespace(name: string, labels = {}): Promise<void> {
  await server.send('POST', '/api/v1/namespaces', { metadata: { name, labels } });
  const account = { metadata: { name: 'default' } };
  await server.send('POST', `/api/v1/namespaces/${name}/serviceaccounts`, account);
}

/** No controller counts the usage either, which admission needs to know. */
async function makeQuota(namespace: string, hard: Readonly<Record<string, string>>): Promise<void> {
  const metadata = { namespace, name: 'team' };
  await admin.create(resources.resourceQuota, { metadata, spec: { hard } });
  const used = Object.fromEntries(Object.keys(hard).map((name) => [name, '0']));
  await admin.mergePatch(resources.resourceQuota, metadata, { status: { hard, used } }, 'status');
}

/** Installs the objects of an old etcd, and returns a function that surveys it as a pass does. */
async function plannedTakeover(kind: (typeof oldKinds)[number], namespace: string) {
  await makeNamespace(namespace);
  const old = oldInstallation({ kind, replicas: 3, namespace, image: 'old' });
  for (const object of objectsOf(old)) await admin.create(resourceOf(object.kind), object);
  const metadata = { ...old.statefulSet.spec?.template.metadata, namespace, name: 'old-0' };
  await admin.create(resources.pod, { ...barePod, metadata });
  const spec = { size: 3, bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } };
  const manifest = { apiVersion, kind: 'EtcdCluster', metadata: { namespace, name: 'main' }, spec };
  const parsed = parseStored(await admin.create(resources.etcdCluster, manifest));
  assert.ok(parsed.kind === 'cluster');
  const run = <T>(_: string, work: () => T) => Promise.resolve(work());
  const empty = new WorldPlatform(new World(parsed.cluster, seededRandom(1)), {
    read: run,
    write: run,
  });
  const platform = withTakeovers(empty, inNamespace(operator, namespace), systemClock, podSettings);
  return async () => {
    await platform.prepare?.(parsed.cluster);
    const observed = await platform.observe(parsed.cluster, [], () => undefined);
    const takeover = 'reason' in observed ? undefined : observed.takeover;
    return takeover?.survey ?? assert.fail(takeover?.problem);
  };
}

async function versionsIn(namespace: string): Promise<readonly string[]> {
  const kinds = ['EtcdCluster', 'StatefulSet', 'Service', 'EndpointSlice', 'Secret', 'ConfigMap'];
  const lists = await Promise.all(
    [...kinds, 'Job', 'Pod'].map((kind) => admin.list(resourceOf(kind), namespace, '')),
  );
  return lists
    .flatMap(({ items }) => items)
    .map(({ kind, metadata }) => `${kind} ${metadata?.name} ${metadata?.resourceVersion}`);
}

for (const kind of oldKinds) {
  test(`the dry runs of a takeover (${kind}) pass, and change nothing`, async () => {
    const namespace = kind.toLowerCase();
    const survey = await plannedTakeover(kind, namespace);
    const versions = await versionsIn(namespace);
    const { obstacles, dropped } = await survey();
    assert.deepEqual(obstacles, []);
    assert.doesNotMatch(dropped.join(), /the way back/);
    assert.deepEqual(await versionsIn(namespace), versions);
  });
}

test('a quota that would refuse the aliases is an obstacle of the plan', async () => {
  const survey = await plannedTakeover('official', 'no-slices');
  await makeQuota('no-slices', { 'count/endpointslices.discovery.k8s.io': '0' });
  const obstacles = await until(
    'the quota',
    async () => (await survey()).obstacles.join('\n') || undefined,
  );
  assert.match(obstacles, /^serving the names of old-0, old-1, old-2 would be refused: .*quota.*$/);
});

test('the production example fits the compute quota that its guide names', async () => {
  const guide = readFileSync(join(repositoryRoot, 'docs/guides/production.md'), 'utf8');
  const [, hard = ''] = /kubectl create quota .*--hard=(\S+)/.exec(guide) ?? [];
  await makeNamespace('db');
  await makeQuota('db', Object.fromEntries(hard.split(',').map((pair) => pair.split('='))) as {});
  const create = (name: string, pod: V1PodTemplateSpec | undefined, options = {}) => {
    const object = { ...pod, metadata: { ...pod?.metadata, namespace: 'db', name } };
    return admin.create(resources.pod, object, undefined, options);
  };
  await until('the quota', () =>
    create('bare', barePod, { dryRun: 'All' }).then(
      () => false,
      ({ message }: Error) => /limits.cpu.*limits.memory.*requests.cpu.*requests.mem/.test(message),
    ),
  );
  const find = (kind: string) => manifestsIn(production).find((one) => one.kind === kind) ?? {};
  const restore = { replaces: 'c1', name: 'one', destination: { pvc: { claimName: 'backups' } } };
  const cluster = clusterOf({ ...find('EtcdCluster').spec, restore });
  const source = { cluster, image: 'image', password: undefined };
  const schedule = readEtcdBackupSchedule(find('EtcdBackupSchedule'));
  const names = ['main-0', 'main-1', 'main-2', 'main-3'];
  const memberPod = (name: string) => memberPodTemplate(cluster, planOf(cluster, name, names));
  for (const name of names.slice(0, 3)) await create(name, memberPod(name));
  await create('stream', streamDeployment(schedule, source, 10).spec?.template);
  await create('backup', backupCronJob(schedule, source).spec?.jobTemplate.spec?.template);
  // There is room for a trial restore, or for a member's successor.
  const trial =
    cluster.spec.restore && trialJob(cluster, cluster.spec.restore, 'image', { isFullSize: true });
  await create('trial', trial?.spec?.template, { dryRun: 'All' });
  await create('main-3', memberPod('main-3'));
});

test("a rewind's Job passes the restricted level, and its deadline can be extended", async () => {
  const namespace = 'restricted';
  await makeNamespace(namespace, { 'pod-security.kubernetes.io/enforce': 'restricted' });
  const create = (pod: V1PodTemplateSpec | undefined) => {
    const metadata = { ...pod?.metadata, namespace, name: 'pod' };
    return admin.create(resources.pod, { ...pod, metadata });
  };
  await assert.rejects(create(barePod), /violates PodSecurity/);
  const schedule = manifestsIn(production).find(({ kind }) => kind === 'EtcdBackupSchedule');
  const { run } = readEtcdBackupSchedule(schedule ?? {});
  const parsed = { place: run.destination, name: undefined, identity: { name: 'age', key: 'key' } };
  const wanted = exportJob(clusterOf({}), { run, parsed }, { image: 'image', timeoutMs: 1 });
  const metadata = { ...wanted.metadata, namespace };
  const job = await admin.create(resources.job, { ...wanted, metadata });
  await create(job.spec?.template);
  const at = { namespace, name: job.metadata?.name ?? '' };
  await admin.mergePatch(resources.job, at, { spec: { activeDeadlineSeconds: 500 } });
});

test('the Services of a cluster get both IP families on a dual-stack Kubernetes', async () => {
  const namespace = 'dual-stack';
  await makeNamespace(namespace);
  const create = async (service: V1Service) => {
    const metadata = { ...service.metadata, namespace };
    const { spec }: V1Service = await operator.create(resources.service, { ...service, metadata });
    assert.deepEqual(spec?.ipFamilies, ['IPv4', 'IPv6']);
    return spec.clusterIPs;
  };
  assert.deepEqual((await create(clientService(clusterOf({}))))?.map(isIP), [4, 6]);
  assert.deepEqual(await create(peerService(clusterOf({}))), ['None']);
});

test("kustomize's namePrefix keeps the references of the production example", (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'kustomize-'));
  t.after(() => rmSync(folder, { recursive: true }));
  cpSync(join(repositoryRoot, 'kustomize'), join(folder, 'etcd-ts'), { recursive: true });
  writeFileSync(join(folder, 'production.yaml'), production);
  const kustomization = {
    namePrefix: 'eu-',
    resources: ['production.yaml'],
    components: ['etcd-ts'],
    // The other Secret is made by hand, so its name stays.
    secretGenerator: [{ name: 'backup-store', literals: ['AWS_ACCESS_KEY_ID=id'] }],
  };
  writeFileSync(join(folder, 'kustomization.yaml'), stringify(kustomization));
  const built = manifestsIn(server.shell(`kubectl kustomize '${folder}'`));
  const textOf = (kind: string) => JSON.stringify(built.find((one) => one.kind === kind));
  const secret = built.find(({ kind }) => kind === 'Secret')?.metadata?.name;
  assert.match(secret ?? '', /^eu-backup-store-\w+$/);
  for (const kind of ['EtcdRole', 'EtcdUser', 'EtcdBackupSchedule'])
    assert.match(textOf(kind), /"clusterRef":"eu-main"/);
  assert.match(textOf('EtcdUser'), /"roles":\["eu-app"\]/);
  assert.match(textOf('EtcdBackupSchedule'), new RegExp(`"secretRef":{"name":"${secret}"}`));
  assert.match(textOf('EtcdBackupSchedule'), /"name":"backup-recipients"/);
});

test('the operator finds, with no right to CRDs, that one lacks a field', async () => {
  const crds = new InstalledCrds(operator, silentLog);
  await until('current CRDs', () => crds.check());
  const path = '/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/login';
  const patch = JSON.stringify([{ op: 'remove', path }]);
  server.shell(`kubectl patch crd etcdusers.etcd-ts.dev --type=json -p '${patch}'`);
  const warning = await until('a warning', () => crds.check().then(() => crds.warning));
  assert.match(warning, /older than the operator, and lack EtcdUser\.status\.login\. /);
  server.shell(`cd '${repositoryRoot}' && ${/kubectl apply.*/.exec(warning)?.[0]}`);
  await until('the end of the warning', () => crds.check());
  assert.equal(crds.warning, undefined);
});
