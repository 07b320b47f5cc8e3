/**
 * Certificates from a real cert-manager. Needs an operator that is installed (E2E_IMAGE and helm
 * install one), E2E_CERT_MANAGER, the program of cert-manager/ here, and E2E_CERT_MANAGER_CRDS, the
 * folder of its resources. Without them nothing is tested.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import type { V1Secret } from '@kubernetes/client-node';
import type { EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { until } from '../support/until.ts';
import {
  applyManifest,
  type Cluster,
  clusterObject,
  connect,
  installOperator,
  kubectl,
  podsOf,
} from './kubernetes.ts';

const program = process.env['E2E_CERT_MANAGER'] ?? '';
const crds = process.env['E2E_CERT_MANAGER_CRDS'] ?? '';
const skip = program === '' ? 'E2E_CERT_MANAGER is not set' : false;
const namespace = `managed-${process.pid}`;
const byItself: Cluster = { namespace, name: 'selfsigned' };
const byAuthority: Cluster = { namespace, name: 'signed' };
const api = connect();
let manager: ChildProcess | undefined;

before(async () => {
  if (skip !== false) return;
  await installOperator();
  for (const name of ['cert-manager', namespace]) {
    await applyManifest({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
  }
});

after(async () => {
  if (manager !== undefined) {
    manager.kill('SIGTERM');
    await once(manager, 'exit');
  }
  if (skip === false) await kubectl('delete', 'namespace', namespace, '--wait=false');
  api.close();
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
  await applyManifest(manifestOf(byItself, { size: 3, version: 'v3.5.21', tls }));
  await until('the reason', async () => (await tlsOf(byItself))?.reason === 'CertManagerMissing');
  assert.equal((await podsOf(api, byItself)).length, 0);
});

test('certificates that sign themselves secure a cluster', { skip }, async () => {
  await kubectl('apply', '--server-side', '-f', crds);
  const kinds = ['certificates', 'certificaterequests', 'issuers', 'clusterissuers'];
  const names = kinds.map((kind) => `crd/${kind}.cert-manager.io`);
  await kubectl('wait', '--for=condition=Established', ...names);
  manager = spawn(program, [], { stdio: 'ignore' });
  await applyManifest(issuer('ClusterIssuer', 'selfsigned', { selfSigned: {} }));
  await settled(byItself, 3);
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
  const surface = { provider: 'cert-manager.io', certManager: { issuerRef: { name: 'ours' } } };
  const tls = { peer: surface, client: { ...surface, clientCertAuth: true } };
  await applyManifest(manifestOf(byAuthority, { size: 3, tls }));
  await settled(byAuthority, 3);
  const pods = (await podsOf(api, byAuthority)).map(({ metadata }) => metadata?.uid);
  const before = await certificateOf('signed-server-tls');
  await kubectl('delete', 'secret', '-n', namespace, 'signed-server-tls-issued');
  await until('another certificate for the members', async () => {
    const now = await certificateOf('signed-server-tls');
    return now !== '' && now !== before;
  });
  await settled(byAuthority, 3);
  const after = (await podsOf(api, byAuthority)).map(({ metadata }) => metadata?.uid);
  assert.deepEqual(after, pods);
});

function issuer(kind: 'Issuer' | 'ClusterIssuer', name: string, spec: object): object {
  const metadata = kind === 'Issuer' ? { namespace, name } : { name };
  return { apiVersion: 'cert-manager.io/v1', kind, metadata, spec };
}

function manifestOf({ name }: Cluster, spec: object): object {
  const metadata = { namespace, name };
  return { apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster', metadata, spec };
}

async function certificateOf(name: string): Promise<string> {
  const secret = await api.get<V1Secret>(resources.secret, { namespace, name });
  return secret?.data?.['tls.crt'] ?? '';
}

async function tlsOf(cluster: Cluster) {
  const status = (await clusterObject(api, cluster))?.status;
  return status?.conditions.find(({ type }) => type === 'TLSReady');
}

async function settled(cluster: Cluster, size: number): Promise<EtcdClusterStatus> {
  return await until(`${cluster.name} secured with ${size} members`, async () => {
    const status = (await clusterObject(api, cluster))?.status;
    const isSecured = (await tlsOf(cluster))?.reason === 'Secured';
    return isSecured && status?.phase === 'Healthy' && status.ready === `${size}/${size}` && status;
  });
}
