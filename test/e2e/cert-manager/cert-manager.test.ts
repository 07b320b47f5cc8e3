/** Certificates from a real cert-manager, which cert-manager/build.sh builds. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { applyManifest, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { TestedCluster } from '../tested-cluster.ts';

const program = join(repositoryRoot, '.cache/cert-manager/cert-manager');
const crds = join(repositoryRoot, '.cache/cert-manager/crds');
const skip = !existsSync(program) && 'needs test/e2e/cert-manager/build.sh (needs Go)';
const namespace = `managed-${process.pid}`;
const byItself = new TestedCluster(namespace, 'selfsigned');
const byAuthority = new TestedCluster(namespace, 'signed');
let manager: ChildProcess | undefined;

before(async () => {
  await installOperator();
  for (const name of ['cert-manager', namespace]) await makeNamespace(name);
});

after(async () => {
  if (manager !== undefined) {
    manager.kill('SIGTERM');
    await once(manager, 'exit');
  }
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

test('without cert-manager the status says so, and nothing begins in plain', { skip }, async () => {
  // These settings are copied from the official operator's sample.
  const certManagerCfg = {
    commonName: 'etcd-operator-system',
    validityDuration: '365d',
    issuerKind: 'ClusterIssuer',
    issuerName: 'selfsigned',
  };
  const tls = { provider: 'cert-manager', providerCfg: { certManagerCfg } };
  await byItself.apply({ size: 3, version: 'v3.5.21', tls });
  await until(
    'the reason',
    async () => (await byItself.condition('TLSReady'))?.reason === 'CertManagerMissing',
  );
  assert.equal((await byItself.pods()).length, 0);
});

test('certificates that sign themselves secure a cluster', { skip }, async () => {
  await kubectl('apply', '--server-side', '-f', crds);
  const kinds = ['certificates', 'certificaterequests', 'issuers', 'clusterissuers'];
  const names = kinds.map((kind) => `crd/${kind}.cert-manager.io`);
  // kubectl wait fails at once on a CRD that has no conditions yet.
  await until('the CRDs', () => kubectl('wait', '--for=condition=Established', ...names));
  manager = spawn(program, [], { stdio: 'ignore' });
  await applyManifest(issuer('ClusterIssuer', 'selfsigned', { selfSigned: {} }));
  await secured(byItself);
});

test('an issuer with an authority secures a cluster, and renews without a restart', {
  skip,
}, async () => {
  await applyManifest({
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata: { namespace, name: 'root' },
    spec: {
      isCA: true,
      commonName: 'root',
      secretName: 'root',
      privateKey: { algorithm: 'ECDSA', size: 256 },
      issuerRef: { name: 'selfsigned', kind: 'ClusterIssuer' },
    },
  });
  await applyManifest(issuer('Issuer', 'ours', { ca: { secretName: 'root' } }));
  const port = { provider: 'cert-manager.io', certManager: { issuerRef: { name: 'ours' } } };
  const tls = { peer: port, client: { ...port, clientCertAuth: true } };
  await byAuthority.apply({ size: 3, tls });
  await secured(byAuthority);
  const pods = await byAuthority.podUids();
  const before = await byAuthority.secret('signed-server-tls', 'tls.crt');
  await kubectl('delete', 'secret', '-n', namespace, 'signed-server-tls-issued');
  await until('another certificate for the members', async () => {
    const now = await byAuthority.secret('signed-server-tls', 'tls.crt');
    return now !== '' && now !== before;
  });
  await secured(byAuthority);
  const after = await byAuthority.podUids();
  assert.deepEqual(after, pods);
});

function issuer(kind: 'Issuer' | 'ClusterIssuer', name: string, spec: object): object {
  const metadata = kind === 'Issuer' ? { namespace, name } : { name };
  return { apiVersion: 'cert-manager.io/v1', kind, metadata, spec };
}

async function secured(cluster: TestedCluster): Promise<void> {
  await until(`${cluster.name} is secured`, async () => {
    return (await cluster.condition('TLSReady'))?.reason === 'Secured';
  });
  await cluster.settled(3);
}
