/**
 * Tests several releases of the chart side by side, on an existing CRD; the tests run in order.
 * Needs a Kubernetes without a release (KUBECONFIG, E2E_IMAGE). The CRD is never deleted.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { applyManifest, command, image, kubectl, makeNamespace, until } from '../kubernetes.ts';

const crd = 'crd/etcdclusters.etcd-ts.dev';
const crdFile = 'crds/etcd-ts.dev_etcdclusters.yaml';
const release = 'etcd-operator';
const [one, other] = [`releases-${process.pid}-one`, `releases-${process.pid}-other`] as const;
const both = [one, other] as const;

before(async () => {
  await kubectl('apply', '--server-side', '--force-conflicts', '-f', crdFile);
  await withoutHelmsMarks();
  for (const name of both) await makeNamespace(name);
});

after(async () => {
  for (const name of both) {
    await command('helm', 'uninstall', release, '-n', name, '--ignore-not-found');
  }
  await kubectl('delete', 'namespace', ...both, '--wait=false');
});

test('two releases of one name install over a CRD that was applied by hand', async () => {
  const uid = await uidOfCrd();
  for (const name of both) {
    const notes = await upgrade(name, `watchNamespaces={${name}}`);
    assert.match(notes, /leaves it alone/);
    await upgrade(name, `watchNamespaces={${name}}`);
  }
  assert.equal(await uidOfCrd(), uid);
});

test('each forms, grows, shrinks and deletes clusters with the rights that it has', async () => {
  await Promise.all(
    both.map(async (namespace, at) => {
      const whenDeleted = at === 0 ? 'Retain' : 'Delete';
      await applyManifest({
        apiVersion: 'etcd-ts.dev/v1alpha1',
        kind: 'EtcdCluster',
        metadata: { namespace, name: 'main' },
        spec: { size: 1, storageSpec: { retentionPolicy: { whenDeleted } } },
      });
      for (const size of [1, 3, 1]) {
        await kubectl('scale', '-n', namespace, 'etcdcluster/main', `--replicas=${size}`);
        await settled(namespace, size);
      }
      await kubectl('delete', '-n', namespace, 'etcdcluster/main');
      const left = at === 0 ? /^persistentvolumeclaim\/data-main-0-0\n$/ : /^$/;
      await until(`only ${left} left in ${namespace}`, async () => {
        const kinds = 'statefulsets,pods,persistentvolumeclaims,services,poddisruptionbudgets';
        const selector = ['-l', 'etcd-ts.dev/cluster=main'];
        return left.test(await kubectl('get', kinds, '-n', namespace, ...selector, '-o=name'));
      });
    }),
  );
  for (const name of both) assert.doesNotMatch(await logsOf(name), /forbidden|no right/i);
});

test('a second cluster-wide release reports that it waits, and later takes over', async () => {
  await upgrade(one);
  await until('the first acts', async () => (await sharedHolder()) === `${one}/${release}`);
  assert.match(await upgrade(other), new RegExp(`${one}/${release}, which acts. This one WAITS`));
  await until('the second says so', async () =>
    (await logsOf(other)).includes('another operator has the lease'),
  );
  await command('helm', 'uninstall', release, '-n', one, '--wait');
  await until('the second acts', async () => (await sharedHolder()) === `${other}/${release}`);
  assert.doesNotMatch(await logsOf(other), /forbidden|no right/i);
});

test("an upgrade keeps the release's CRD that a replace took Helm's annotations off", async () => {
  const uid = await uidOfCrd();
  await kubectl('label', crd, '--overwrite', 'app.kubernetes.io/managed-by=Helm');
  const marks = [`release-name=${release}`, `release-namespace=${other}`];
  await kubectl('annotate', crd, ...marks.map((mark) => `meta.helm.sh/${mark}`));
  await upgrade(other);
  const manifest = await command('helm', 'get', 'manifest', release, '-n', other);
  assert.match(manifest, /^kind: CustomResourceDefinition$/m);
  await withoutHelmsMarks();
  await upgrade(other);
  await command('helm', 'uninstall', release, '-n', other, '--wait');
  assert.equal(await uidOfCrd(), uid);
});

/** Makes the CRD look as if it had been applied or replaced by hand. */
async function withoutHelmsMarks(): Promise<void> {
  const marks = ['meta.helm.sh/release-name', 'meta.helm.sh/release-namespace'];
  const annotations = [...marks, 'helm.sh/resource-policy'].map((mark) => `${mark}-`);
  await kubectl('annotate', crd, ...annotations);
  await kubectl('label', crd, 'app.kubernetes.io/managed-by-');
}

/** Resolves to the notes. */
function upgrade(namespace: string, ...values: readonly string[]): Promise<string> {
  const colon = image.lastIndexOf(':');
  const named = [
    `image.repository=${image.slice(0, colon)}`,
    `image.tag=${image.slice(colon + 1)}`,
  ];
  return command(
    'helm',
    'upgrade',
    '--install',
    release,
    'charts/etcd-operator',
    '--namespace',
    namespace,
    '--wait',
    '--timeout',
    '100s',
    // Four operators and six members must fit beside kind's own pods on two cores.
    '--set',
    'defaultMemberRequests.cpu=25m',
    ...[...named, ...values].flatMap((value) => ['--set', value]),
  );
}

function uidOfCrd(): Promise<string> {
  return kubectl('get', crd, '-o=jsonpath={.metadata.uid}');
}

/** Also waits until the volumes of removed members are gone, which happens last. */
async function settled(namespace: string, size: number): Promise<void> {
  await until(`${size} members in ${namespace}`, async () => {
    const path = '-o=jsonpath={.status.phase} {.status.ready}';
    const status = await kubectl('get', '-n', namespace, 'etcdcluster/main', path);
    const volumes = await kubectl('get', 'pvc', '-n', namespace, '-o=name');
    return status === `Healthy ${size}/${size}` && volumes.trim().split('\n').length === size;
  });
}

function sharedHolder(): Promise<string> {
  const lease = ['lease', '-n', 'default', 'etcd-ts-operator-all-namespaces'];
  return kubectl('get', ...lease, '-o=jsonpath={.spec.holderIdentity}');
}

function logsOf(namespace: string): Promise<string> {
  return kubectl('logs', '-n', namespace, `deployment/${release}`, '--all-pods', '--tail=-1');
}
