/** Applies examples/admission-policy.yaml, as it stands, to a real API server. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { prefixQuotasMax } from '../../../src/base/reports/prefix-quotas.ts';
import { crdOf, resources } from '../../../src/operator/api/crd.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { pathsOf, replaced, samples } from '../../support/operator/sample-specs.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

const read = (path: string) => readFileSync(join(repositoryRoot, path), 'utf8');

/** What docs/guides/security.md says that the policy refuses, wherever it stands. */
const forbidden = new Set([
  'image',
  'imageRegistry',
  'imagePullSecrets',
  'sidecars',
  'serviceAccountName',
  'env',
  'volumes',
  'volumeMounts',
  'securityContext',
  'metadata',
  'podMetadata',
  'annotations',
  'nodeSelector',
  'tolerations',
  'affinity',
  'priorityClassName',
  'service',
  'adopt',
  'issuerRef',
  'issuerName',
  'secret',
  'authoritySecret',
  'rootCredentialsSecretRef',
  'passwordSecretRef',
  'secretTemplate',
  'secretCopies',
  'runtimeClassName',
  'dnsPolicy',
  'dnsConfig',
  'egress',
  'replica',
]);
/** Maps and Kubernetes' own types, which the policy allows whole. */
const allowedWhole = /\.(labels|limits|(clients|metrics|topologySpreadConstraints)\[\])$/;

let server: LoneApiServer;
before(async () => {
  server = await startLoneApiServer();
  for (const resource of resources) {
    // As in a later release, every object has one more field.
    const later = JSON.stringify(crdOf(resource), (key, value: { properties?: object } | null) =>
      value?.properties && key !== 'metadata'
        ? { ...value, properties: { ...value.properties, future: { type: 'boolean' } } }
        : value,
    );
    const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const { code, text } = await server.send('POST', crds, JSON.parse(later) as object);
    assert.equal(code, 201, text);
  }
  server.shell('kubectl wait --for=condition=Established crd --all --timeout=3m');
  await until(
    'an older object',
    async () => (await create('EtcdCluster', { image: 'a' }, 'older')).code === 201,
  );
  server.shell(`kubectl apply -f - <<'END'\n${read('examples/admission-policy.yaml')}END`);
  await until(
    'the policy',
    async () => (await refusedIn('EtcdCluster', { image: 'a' })).length > 0,
  );
});
after(() => server[Symbol.asyncDispose]());

/** Without a name it is a dry run. */
function create(kind: string, spec: unknown, name?: string) {
  const path = `/apis/${apiVersion}/namespaces/default/${kind.toLowerCase()}s`;
  const object = { apiVersion, kind, metadata: { name: name ?? 'main' }, spec };
  return server.send('POST', name ? path : `${path}?dryRun=All`, object);
}

async function refusedIn(kind: string, spec: unknown): Promise<readonly string[]> {
  const { code, text } = await create(kind, spec);
  if (code === 201) return [];
  return /are not allowed: ([^"]+)/.exec(text)?.[1]?.split(' ') ?? assert.fail(text);
}

const shown = (path: readonly string[]) => path.join('.').replace(/\.\d+/g, '[]');
const covers = (refused: readonly string[], path: readonly string[]) =>
  path.some((_, at) => refused.includes(shown(path.slice(0, at + 1))));

test('an author may declare as many quotas as a cluster takes', async () => {
  const quotas = Array.from({ length: prefixQuotasMax }, (_, at) => ({
    prefix: `/${at}/`,
    size: '1Mi',
    mode: 'Warn',
  }));
  assert.deepEqual(await refusedIn('EtcdCluster', { quotas }), []);
});

for (const [kind, specs] of Object.entries(samples)) {
  test(`${kind}: forbidden fields and those of a later release are refused at any depth`, async () => {
    for (const spec of specs) {
      const refused = await refusedIn(kind, spec);
      for (const path of [[], ...pathsOf(spec)]) {
        if (covers(refused, path)) continue;
        assert.ok(!forbidden.has(path.at(-1) ?? ''), `${shown(path)} is admitted`);
        const value = path.reduce<unknown>((at, key) => Reflect.get(at as object, key), spec);
        if (typeof value !== 'object' || Array.isArray(value)) continue;
        if (allowedWhole.test(shown(path))) continue;
        const added = [...path, 'future'];
        assert.ok(covers(await refusedIn(kind, replaced(spec, added, true)), added), shown(added));
      }
    }
  });
}

test('the examples, a restore, a user and a large role are admitted', async () => {
  const examples = ['quickstart', 'tls', 'backup', 'production']
    // As docs/guides/production.md says, the public key stands in the manifest under this policy.
    .map((name) => read(`examples/${name}.yaml`))
    .map((text) => text.replace(/recipientsSecretRef: .*/, 'recipients: [age1one]'))
    .flatMap((text) => [...parseAllDocuments(text)])
    .map((one) => one.toJS() as { kind: string; spec: object })
    .filter(({ kind }) => kind in samples);
  const permissions = Array.from({ length: 64 }, (_, at) => ({ key: `${at}`, access: 'Read' }));
  for (const { kind, spec } of [
    ...examples,
    { kind: 'EtcdCluster', spec: { auth: { enabled: true }, networkPolicy: {}, monitoring: {} } },
    { kind: 'EtcdCluster', spec: { bootstrap: { restore: { backupRef: { name: 'b' } } } } },
    { kind: 'EtcdCluster', spec: { podTemplate: { spec: { hostUsers: false } } } },
    { kind: 'EtcdCluster', spec: { storageSpec: { volumeAttributesClassName: 'gold' } } },
    { kind: 'EtcdUser', spec: { clusterRef: 'main', roles: ['r'] } },
    { kind: 'EtcdRole', spec: { clusterRef: 'main', permissions } },
  ])
    assert.deepEqual(await refusedIn(kind, spec), []);
});

test('an older object takes annotations, a status and a scale, but no new spec', () => {
  const patch = (more: string) =>
    server.shell(`kubectl patch etcdcluster older --type=merge ${more}`);
  patch(`-p 'metadata: {annotations: {a: b}}'`);
  patch(`--subresource=status -p 'status: {clusterID: a}'`);
  patch(`--subresource=scale -p 'spec: {replicas: 5}'`);
  assert.throws(() => patch(`-p 'spec: {image: b}'`), /not allowed: image/);
});
