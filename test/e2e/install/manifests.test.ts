/**
 * Tests how the API server enforces the CRD's rules, including on clusters that predate a rule.
 * Needs a Kubernetes (KUBECONFIG), but no nodes and no operator.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { crdOf } from '../../../src/operator/api/crd.ts';
import { clusterResource } from '../../../src/operator/api/etcd-cluster.ts';
import { until } from '../../support/until.ts';

const run = promisify(execFile);
const namespace = `manifests-${process.pid}`;
const folder = mkdtempSync(join(tmpdir(), 'manifests-'));
const crdName = 'crd/etcdclusters.etcd-ts.dev';
let hadCrd = false;

before(async () => {
  hadCrd = (await kubectl('get', crdName, '--ignore-not-found', '-o', 'name')) !== '';
  await kubectl('create', 'namespace', namespace);
  await applyCrd(crdOf(clusterResource));
});

after(async () => {
  // The first release's chart refuses to install over a CRD that it did not create.
  if (!hadCrd) await kubectl('delete', crdName);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
  rmSync(folder, { recursive: true });
});

const autoSample = {
  tls: {
    provider: 'auto',
    providerCfg: { autoCfg: { commonName: 'etcd-operator-system', validityDuration: '365d' } },
  },
};

const accepted: readonly [string, object][] = [
  ['nothing at all', {}],
  ['options that tune a member', { etcdOptions: ['--election-timeout=2000', '--enable-pprof'] }],
  ['a TLS flag that is off', { etcdOptions: ['--auto-tls=false'] }],
  ['TLS in one word', { tls: {} }],
  ['the community’s sample for TLS', autoSample],
  ['a certificate of one’s own', { tls: { peer: { provider: 'secret', secret: { name: 'x' } } } }],
  ['a size with a small k', { storageSpec: { volumeSizeRequest: '8000000k' } }],
  ['memory without a limit', { storageSpec: { medium: 'Memory', volumeSizeRequest: '0' } }],
  ['a field for TLS without a value', { tls: null }],
  ['a version of etcd', { version: 'v3.5.21' }],
  ['no storage class', { storageSpec: { storageClassName: '' } }],
  ['half a processor', { podTemplate: { spec: { resources: { limits: { cpu: 0.5 } } } } }],
  [
    'a strict security context',
    { podTemplate: { spec: { securityContext: { runAsUser: 7, readOnlyRootFilesystem: true } } } },
  ],
];

for (const [what, spec] of accepted) {
  test(`the API server takes ${what}`, async () => {
    await apply(spec, 'accepted', '--dry-run=server');
  });
}

const refused: readonly [string, object, RegExp][] = [
  ['TLS flags', { etcdOptions: ['--auto-tls'] }, /no effect here: spec\.tls/],
  ['a provider without its Secret', { tls: { peer: { provider: 'secret' } } }, /secret\.name/],
  ['an issuer without a name', { tls: { provider: 'cert-manager' } }, /issuerName/],
  ['both forms of TLS', { tls: { provider: 'auto', peer: {} } }, /exclude provider/],
  ['members that ask for nothing', { tls: { peer: { clientCertAuth: false } } }, /clientCertAuth/],
  ['an owned flag by its old name', owned('--experimental-force-new-cluster=true'), /belongs to/],
  ['an owned flag', owned('--name=x'), /belongs to the operator/],
  ['a flag that swallows the next', owned('--log-level'), /write --flag=value/],
  ['a flag with one dash', owned('-name=x'), /of the form --flag=value/],
  [
    'a size with a large K',
    { storageSpec: { volumeSizeRequest: '8000000K' } },
    /not a Kubernetes quantity: .* k \(small\)/,
  ],
  [
    'a volume of nothing',
    { storageSpec: { volumeSizeRequest: '0Gi' } },
    /not a Kubernetes quantity/,
  ],
  [
    'a privileged container',
    { podTemplate: { spec: { securityContext: { privileged: true } } } },
    /privileged/,
  ],
  [
    'a value that no label can have',
    { podTemplate: { metadata: { labels: { team: 'a b' } } } },
    /labels/,
  ],
];

function owned(option: string): object {
  return { etcdOptions: [option] };
}

for (const [what, spec, why] of refused) {
  test(`the API server refuses ${what}`, async () => {
    await assert.rejects(apply(spec, 'refused', '--dry-run=server'), why);
  });
}

test('a name that would be too long for its labels is refused', async () => {
  await assert.rejects(apply({}, 'a'.repeat(41), '--dry-run=server'), /at most 40 characters/);
});

test('a cluster from before a rule can be changed, and mended', async () => {
  const name = 'older';
  // Store the cluster without rules, as the first release's CRD allowed.
  await applyCrd(withoutRules(crdOf(clusterResource)));
  await apply(
    { etcdOptions: ['--auto-tls'], storageSpec: { volumeSizeRequest: '8000000K' } },
    name,
  );
  await applyCrd(crdOf(clusterResource));
  await patch(name, { size: 5 });
  await patch(name, { podTemplate: { metadata: { labels: { team: 'infra' } } } });
  await assert.rejects(patch(name, { etcdOptions: ['--auto-tls', '--pre-vote'] }), /no effect/);
  await patch(name, { etcdOptions: ['--pre-vote'] });
  await patch(name, { storageSpec: { volumeSizeRequest: '8000000k' } });
});

async function apply(spec: object, name: string, ...flags: readonly string[]): Promise<void> {
  const metadata = { name, namespace };
  const manifest = { apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster', metadata, spec };
  await kubectl('apply', ...flags, '-f', fileOf(`${name}.json`, manifest));
}

async function patch(name: string, spec: object): Promise<void> {
  const body = JSON.stringify({ spec });
  await kubectl('patch', '-n', namespace, 'etcdcluster', name, '--type=merge', '-p', body);
}

/** Resolves once the API server enforces the CRD, which is shortly after it is stored. */
async function applyCrd(crd: object): Promise<void> {
  await kubectl('apply', '--server-side', '--force-conflicts', '-f', fileOf('crd.json', crd));
  // kubectl wait fails at once on a CRD that has no conditions yet.
  await until('the CRD', () => kubectl('wait', '--for=condition=Established', crdName));
  const hasRules = JSON.stringify(crd).includes('x-kubernetes-validations');
  await until('the new rules', async () => {
    const refusal = await apply(owned('--name=x'), 'probe', '--dry-run=server').then(
      () => '',
      (error: Error) => error.message,
    );
    return hasRules ? refusal.includes('belongs to the operator') : refusal === '';
  });
}

function withoutRules(schema: object): object {
  const text = JSON.stringify(schema, (key, value: unknown) =>
    key === 'x-kubernetes-validations' ? undefined : value,
  );
  return JSON.parse(text) as object;
}

function fileOf(name: string, value: object): string {
  const path = join(folder, name);
  writeFileSync(path, JSON.stringify(value));
  return path;
}

async function kubectl(...args: readonly string[]): Promise<string> {
  return (await run('kubectl', [...args], { timeout: 120_000 })).stdout;
}
