/**
 * TLS on a real Kubernetes, as one story: a plain cluster under load is secured, its certificates
 * and authorities change, members come, go and die, and it becomes plain again. A writer outside
 * loses nothing. Needs KUBECONFIG, helm and E2E_IMAGE, as operator.test.ts does (run.sh).
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { credentials } from '@grpc/grpc-js';
import type { V1Pod, V1Secret } from '@kubernetes/client-node';
import type { EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { until } from '../support/until.ts';
import { ContinuousWriter } from './continuous-writer.ts';
import {
  applyManifest,
  type Cluster,
  clusterObject,
  command,
  connect,
  installOperator,
  kubectl,
  podsOf,
} from './kubernetes.ts';
import { story } from './story.ts';

const cluster: Cluster = { namespace: 'e2e-tls', name: 'main' };
const fresh: Cluster = { namespace: 'e2e-tls', name: 'fresh' };
const folder = mkdtempSync(join(tmpdir(), 'e2e-tls-'));
const api = connect();
const writer = new ContinuousWriter(api, cluster, clientOf);

after(async () => {
  await writer.stop();
  api.close();
  rmSync(folder, { recursive: true });
});

const step = story(writer);

step('a plain cluster runs, under load', async () => {
  await installOperator();
  const metadata = {
    name: cluster.namespace,
    labels: { 'pod-security.kubernetes.io/enforce': 'restricted' },
  };
  await applyManifest({ apiVersion: 'v1', kind: 'Namespace', metadata });
  await applyManifest(manifestOf(cluster, { size: 3 }));
  await settled(cluster, 3);
  await writer.start();
});

const short = { duration: '10m', renewBefore: '9m' };
const secured = {
  peer: { auto: short },
  client: { clientCertAuth: true, auto: short },
};

step('TLS is switched on while a client writes', async () => {
  await patch(cluster, { spec: { tls: secured } });
  const { endpoints } = await settled(cluster, 3);
  assert.equal(endpoints.client, 'https://main.e2e-tls.svc:2379');
  assert.equal(endpoints.secret, 'main-client-tls');
  await checkPorts(true);
});

step('certificates are renewed and no member restarts for it', async () => {
  const pods = await uidsOf(cluster);
  const before = await shownCertificate(2379);
  await until('another certificate on the client port', async () => {
    const shown = await shownCertificate(2379);
    return shown !== '' && shown !== before;
  });
  assert.deepEqual(await uidsOf(cluster), pods);
});

step('both authorities are exchanged and no member restarts for it', async () => {
  const pods = await uidsOf(cluster);
  const before = await textOf('main-client-tls', 'ca.crt');
  await kubectl('delete', 'secret', '-n', cluster.namespace, 'main-peer-ca', 'main-client-ca');
  for (const name of ['main-client-tls', 'main-peer-tls']) {
    await long(`${name} believes one authority, the new one`, async () => {
      const now = await textOf(name, 'ca.crt');
      return now !== before && now.split('BEGIN').length === 2 && (await isSecured());
    });
  }
  assert.deepEqual(await uidsOf(cluster), pods);
  await settled(cluster, 3);
  await checkPorts(true);
});

for (const size of [5, 3]) {
  step(`it scales to ${size}`, async () => {
    await patch(cluster, { spec: { size } });
    await settled(cluster, size);
  });
}

step('a leader whose pod is gone at once is replaced by another', async () => {
  const { members } = await settled(cluster, 3);
  const leader = members.find(({ isLeader }) => isLeader)?.name ?? '';
  const before = await uidsOf(cluster);
  const now = ['--grace-period=0', '--force'];
  await kubectl('delete', 'pod', '-n', cluster.namespace, `${leader}-0`, ...now);
  await until('another leader, and the member back', async () => {
    const { members: now } = await settled(cluster, 3);
    const isBack = [...(await uidsOf(cluster))].some((uid) => !before.has(uid));
    return isBack && now.some(({ isLeader, name }) => isLeader && name !== leader);
  });
});

step('TLS is switched off', async () => {
  await kubectl(
    ...['patch', 'etcdcluster', '-n', cluster.namespace, cluster.name, '--type=json'],
    ...['-p', JSON.stringify([{ op: 'remove', path: '/spec/tls' }])],
  );
  const { endpoints } = await settled(cluster, 3);
  assert.equal(endpoints.client, 'http://main.e2e-tls.svc:2379');
  await checkPorts(false);
});

step('every acknowledged write is there', async (t) => {
  await writer.stop();
  const { ledger } = writer;
  t.diagnostic(`${ledger.acknowledgedCount} of ${ledger.issuedCount} writes acknowledged`);
  t.diagnostic(`not acknowledged: ${writer.refusals()}`);
  assert.ok(ledger.acknowledgedCount > 100, 'the writer wrote');
  const pods = await podsOf(api, cluster);
  assert.equal(pods.length, 3);
  for (const pod of pods) {
    const client = await clientOf(pod);
    assert.deepEqual(await ledger.complaints(client), []);
    client.close();
  }
});

step('a new cluster begins secured, by the community’s short form', async () => {
  const autoCfg = { commonName: 'etcd-operator-system', validityDuration: '365d' };
  const tls = { provider: 'auto', providerCfg: { autoCfg } };
  await applyManifest(manifestOf(fresh, { version: 'v3.5.21', size: 3, tls }));
  const { conditions } = await settled(fresh, 3);
  assert.equal(conditions.find(({ type }) => type === 'TLSReady')?.reason, 'Secured');
  const [pod] = await podsOf(api, fresh);
  assert.equal(pod?.status?.containerStatuses?.[0]?.restartCount, 0);
  await kubectl('delete', 'namespace', cluster.namespace, '--wait=false');
});

function manifestOf({ namespace, name }: Cluster, spec: object): object {
  const metadata = { namespace, name };
  return { apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster', metadata, spec };
}

/** Checks the ports of one pod with curl and openssl. */
async function checkPorts(areSecured: boolean): Promise<void> {
  const address = await addressOfPod();
  const plain = (port: number, path: string): Promise<string> =>
    command('curl', '-sS', '--max-time', '10', `http://${address}:${port}${path}`);
  assert.match(await plain(2381, '/health'), /"health":"true"/);
  if (!areSecured) {
    assert.match(await plain(2379, '/health'), /"health":"true"/);
    assert.match(await plain(2380, '/version'), /etcdserver/);
    return;
  }
  await assert.rejects(plain(2379, '/health'));
  await assert.rejects(plain(2380, '/version'));
  const files = await clientFiles();
  const ask = (...words: readonly string[]): Promise<string> =>
    command(
      ...['curl', '-sS', '--max-time', '10', '--cacert', files.ca, ...words],
      ...['--resolve', `main.e2e-tls.svc:2379:${address}`, 'https://main.e2e-tls.svc:2379/health'],
    );
  assert.match(await ask('--cert', files.certificate, '--key', files.key), /"health":"true"/);
  await assert.rejects(ask(), 'a client without a certificate is refused');
  for (const port of [2379, 2380]) assert.match(await shownCertificate(port), /BEGIN CERTIFICATE/);
}

/** The certificate that the port presents; '' if there is none. */
async function shownCertificate(port: number): Promise<string> {
  const address = await addressOfPod();
  const shell = `openssl s_client -connect ${address}:${port} </dev/null 2>/dev/null || true`;
  const said = await command('timeout', '10', 'sh', '-c', shell);
  return /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/.exec(said)?.[0] ?? '';
}

async function addressOfPod(): Promise<string> {
  const pods = await podsOf(api, cluster);
  return pods.find(({ metadata }) => metadata?.name === 'main-0-0')?.status?.podIP ?? '';
}

async function clientFiles() {
  const files = { ca: 'ca.crt', certificate: 'tls.crt', key: 'tls.key' };
  for (const file of Object.values(files)) {
    writeFileSync(join(folder, file), await textOf('main-client-tls', file));
  }
  return {
    ca: join(folder, files.ca),
    certificate: join(folder, files.certificate),
    key: join(folder, files.key),
  };
}

async function textOf(name: string, file: string): Promise<string> {
  const at = { namespace: cluster.namespace, name };
  const secret = await api.get<V1Secret>(resources.secret, at);
  return Buffer.from(secret?.data?.[file] ?? '', 'base64').toString();
}

/** Uses plain connections if the member accepts them, otherwise the applications' Secret. */
async function clientOf(pod: V1Pod): Promise<EtcdClient> {
  const endpoint = `${pod.status?.podIP}:2379`;
  const stage = pod.metadata?.annotations?.['etcd-ts.dev/tls'] ?? '';
  if (!stage.includes('client=tls')) return new EtcdClient(endpoint, 2_000);
  const [ca, key, certificate] = await Promise.all(
    ['ca.crt', 'tls.key', 'tls.crt'].map((file) => textOf('main-client-tls', file)),
  );
  const pem = (text: string | undefined): Buffer => Buffer.from(text ?? '');
  const security = credentials.createSsl(pem(ca), pem(key), pem(certificate));
  return new EtcdClient(endpoint, 2_000, security);
}

async function isSecured(): Promise<boolean> {
  const status = (await clusterObject(api, cluster))?.status;
  return status?.conditions.find(({ type }) => type === 'TLSReady')?.reason === 'Secured';
}

/** Like `until`, with five times its timeout. */
async function long(what: string, ask: () => Promise<boolean>): Promise<void> {
  for (let turn = 1; ; turn += 1) {
    try {
      await until(what, ask);
      return;
    } catch (error) {
      if (turn === 5) throw error;
    }
  }
}

async function settled(which: Cluster, size: number): Promise<EtcdClusterStatus> {
  let last = '';
  let found: EtcdClusterStatus | undefined;
  await long(`${which.name} healthy with ${size} members`, async () => {
    const object = await clusterObject(api, which);
    const status = object?.status;
    const now = `${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`;
    if (now !== last) last = now;
    const tls = status?.conditions.find(({ type }) => type === 'TLSReady');
    const isSettled =
      status?.phase === 'Healthy' &&
      status.observedGeneration === object?.metadata?.generation &&
      status.ready === `${size}/${size}` &&
      status.memberCount === size &&
      status.updatedMembers === size &&
      tls?.status !== 'False';
    if (isSettled) found = status;
    return isSettled;
  }).catch((error: unknown) => {
    throw new Error(`${which.name} did not settle; last: ${last}`, { cause: error });
  });
  return found as EtcdClusterStatus;
}

async function uidsOf(which: Cluster): Promise<ReadonlySet<string>> {
  return new Set((await podsOf(api, which)).map(({ metadata }) => metadata?.uid ?? ''));
}

function patch({ namespace, name }: Cluster, change: object): Promise<string> {
  const merge = ['--type=merge', '-p', JSON.stringify(change)];
  return kubectl('patch', 'etcdcluster', '-n', namespace, name, ...merge);
}
