/**
 * TLS and users together on a real Kubernetes, as one story: a cluster that had both from its first
 * manifest scales, is rolled and loses its leader; then each of the two goes off and on again. A
 * writer outside loses nothing, and the status never says that the quorum is lost. Needs
 * KUBECONFIG, helm and E2E_IMAGE, as operator.test.ts does (run.sh).
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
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
  nodeShell,
  podsOf,
  signalContainer,
} from './kubernetes.ts';
import { story } from './story.ts';

const cluster: Cluster = { namespace: 'e2e-secured', name: 'main' };
const { namespace } = cluster;
const password = 'two words';
const isQuick = (process.env['E2E_QUICK'] ?? '') !== '';
const api = connect();
const writer = new ContinuousWriter(api, cluster, clientOf);
const isOver = new AbortController();
const authenticate = '/etcdserverpb.Auth/Authenticate';
let token: string | undefined;
let loggingIn: Promise<void> | undefined;
let lostQuorum: string | undefined;
let watching = Promise.resolve();

after(async () => {
  isOver.abort();
  await watching;
  await writer.stop();
  api.close();
});

const step = story(writer);

/**
 * The certificates name a user without rights, so the test fails if the operator or the writer is
 * mistaken for that user.
 */
const tls = { peer: {}, client: { clientCertAuth: true, commonName: 'guest' } };
const security = { tls, auth: { enabled: true } };
const kept = { size: 3, storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } };

step('a new cluster begins with certificates and users', async () => {
  await installOperator();
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await applyManifest({
    ...{ apiVersion: 'v1', kind: 'Namespace' },
    metadata: { name: namespace, labels },
  });
  const literal = `--from-literal=password=${password}`;
  await kubectl('create', 'secret', 'generic', '-n', namespace, 'writer-login', literal);
  const permissions = [{ prefix: 'e2e/', access: 'ReadWrite' }];
  await applyManifest(manifestOf('EtcdRole', 'writer', { clusterRef: 'main', permissions }));
  const user = { roles: ['writer'], passwordSecretRef: { name: 'writer-login' } };
  await applyManifest(manifestOf('EtcdUser', 'writer', { clusterRef: 'main', ...user }));
  await applyManifest(manifestOf('EtcdUser', 'guest', { clusterRef: 'main' }));
  await applyManifest(manifestOf('EtcdCluster', cluster.name, { ...kept, ...security }));
  await settled(3);
  for (const pod of await podsOf(api, cluster)) {
    assert.equal(pod.status?.containerStatuses?.[0]?.restartCount, 0);
  }
  await writer.start();
  watching = watchStatus();
});

step('a client without a token has only the rights of the user in its certificate', async () => {
  const [pod] = await podsOf(api, cluster);
  assert.ok(pod !== undefined);
  const client = new EtcdClient(`${pod.status?.podIP}:2379`, 20_000, await securityOf(pod));
  try {
    await assert.rejects(client.get('e2e/x'), /permission denied/);
    await client.login('writer', password);
    await client.put('e2e/x', '1');
    await assert.rejects(client.put('other', '1'), /permission denied/);
  } finally {
    client.close();
  }
});

step('a user without a password logs in with the certificate issued for it', async () => {
  await applyManifest(manifestOf('EtcdUser', 'app', { clusterRef: 'main', roles: ['writer'] }));
  await kubectl('wait', '-n', namespace, 'etcduser/app', '--for=condition=Ready', '--timeout=100s');
  const [pod] = await podsOf(api, cluster);
  assert.ok(pod !== undefined);
  const security = await securityOf(pod, 'main-app-certificate');
  const client = new EtcdClient(`${pod.status?.podIP}:2379`, 20_000, security);
  try {
    await until('this member knows the user', () => client.put('e2e/x', '2'));
    await assert.rejects(client.put('other', '1'), /permission denied/);
  } finally {
    client.close();
  }
});

step('only probes and metrics are answered in cleartext, whichever port is asked', async () => {
  const [pod] = await podsOf(api, cluster);
  assert.ok(pod !== undefined);
  assert.deepEqual(await listeningPorts(pod), [2379, 2380, 2381]);
  const address = pod.status?.podIP ?? '';
  const curl = (port: number, path: string, ...words: readonly string[]): Promise<string> =>
    command('curl', '-sS', '--max-time', '10', ...words, `http://${address}:${port}${path}`);
  const greet = (port: number): Promise<string> => {
    const shell = `openssl s_client -connect ${address}:${port} </dev/null 2>&1 || true`;
    return command('timeout', '10', 'sh', '-c', shell);
  };
  for (const port of [2379, 2380]) {
    for (const path of ['/health', '/version', '/metrics', '/members']) {
      await assert.rejects(curl(port, path), /Empty reply|reset by peer/, `${port}${path}`);
    }
    assert.match(await greet(port), /BEGIN CERTIFICATE/);
  }
  assert.match(await curl(2381, '/health'), /"health":"true"/);
  assert.match(await curl(2381, '/metrics'), /etcd_server_has_leader 1/);
  assert.doesNotMatch(await greet(2381), /BEGIN CERTIFICATE/);
  const asKey = ['--data', JSON.stringify({ key: Buffer.from('e2e/x').toString('base64') })];
  const status = ['-o', '/dev/null', '-w', '%{http_code}'];
  assert.equal(await curl(2381, '/v3/kv/range', ...asKey, ...status), '404');
  const plain = new EtcdClient(`${address}:2381`, 10_000);
  await assert.rejects(plain.get('e2e/x'));
  plain.close();
});

for (const size of [5, 3]) {
  step(
    `it scales to ${size}`,
    async () => {
      await patch({ size });
      await settled(size);
    },
    !isQuick,
  );
}

step('a changed template is rolled out to every member', async () => {
  const pods = await uidsOf();
  const metadata = { annotations: { 'example.com/rolled': 'yes' } };
  await patch({ podTemplate: { metadata } });
  await settled(3);
  for (const uid of await uidsOf()) assert.ok(!pods.has(uid), 'every pod is a new one');
});

step(
  'the followers of a killed leader are told to forget it',
  async () => {
    const { leaderID, members, failover } = await settled(3);
    const name = `${members.find(({ isLeader }) => isLeader)?.name}-0`;
    const pod = (await podsOf(api, cluster)).find((one) => one.metadata?.name === name);
    assert.ok(pod !== undefined);
    await signalContainer(pod, 'KILL');
    const now = await until('a failover in the status', async () => {
      const found = (await clusterObject(api, cluster))?.status?.failover;
      return (found?.count ?? 0) > (failover?.count ?? 0) && found;
    });
    assert.equal(now.leader, leaderID);
    // The failover is recorded before a pass has seen that the member is down.
    await until('the killed member serves again', async () => {
      const client = await clientOf(pod, 5_000);
      return await writer.ledger.complaints(client).finally(() => client.close());
    });
    await settled(3);
  },
  nodeShell.length > 0,
);

// A TLS switch restarts every member twice; an authentication switch restarts none.
const switches: readonly (readonly [string, object, RegExp])[] = [
  ['authentication goes off', { auth: { enabled: false } }, /^https:/],
  ['authentication goes on', { auth: { enabled: true } }, /^https:/],
  ['TLS goes off', { tls: null }, /^http:/],
  ['TLS goes on', { tls }, /^https:/],
];
for (const [name, change, endpoint] of switches) {
  step(
    `${name} while the other stays on`,
    async () => {
      await patch(change);
      const { endpoints } = await settled(3);
      assert.match(endpoints.client, endpoint);
    },
    !isQuick,
  );
}

step('every acknowledged write is there', async (t) => {
  await writer.stop();
  const { ledger } = writer;
  t.diagnostic(`${ledger.acknowledgedCount} of ${ledger.issuedCount} writes acknowledged`);
  t.diagnostic(`not acknowledged: ${writer.refusals()}`);
  assert.ok(ledger.acknowledgedCount > 100, 'the writer wrote');
  await assertComplete();
});

step('the status never said that the quorum is lost', async () => {
  assert.equal(lostQuorum, undefined);
  isOver.abort();
});

step(
  'a cluster recreated on its volumes continues unchanged',
  async () => {
    await kubectl('delete', 'etcdcluster', '-n', namespace, cluster.name);
    await applyManifest(manifestOf('EtcdCluster', cluster.name, { ...kept, ...security }));
    await settled(3);
    await assertComplete();
  },
  !isQuick,
);

step(
  'a cluster recreated without TLS and users says what to add, and then serves',
  async () => {
    await kubectl('delete', 'etcdcluster', '-n', namespace, cluster.name);
    await applyManifest(manifestOf('EtcdCluster', cluster.name, kept));
    await until('the status names spec.tls', async () => {
      const status = (await clusterObject(api, cluster))?.status;
      const told = JSON.stringify(status?.conditions);
      if (told.includes('write `tls: { peer: {} }` into the spec')) return true;
      throw new Error(told);
    });
    await patch({ tls: { peer: {} } });
    await settled(3);
    await assertComplete();
  },
  !isQuick,
);

step('the namespace is deleted', async () => {
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

async function assertComplete(): Promise<void> {
  const pods = await podsOf(api, cluster);
  assert.equal(pods.length, 3);
  for (const pod of pods) {
    const client = await clientOf(pod, 60_000);
    assert.deepEqual(await writer.ledger.complaints(client), []);
    client.close();
  }
}

/** The ports that the pod listens on, except on loopback. */
async function listeningPorts(pod: V1Pod): Promise<readonly number[]> {
  const print =
    "for (const f of ['tcp', 'tcp6']) console.log(fs.readFileSync('/proc/net/' + f, 'utf8'))";
  const name = pod.metadata?.name ?? '';
  const said = await kubectl('exec', '-n', namespace, name, '--', 'node', '-e', print);
  const ports = [...said.matchAll(/^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A /gm)].flatMap(
    ([, address = '', port = '']) => (address.endsWith('0100007F') ? [] : [parseInt(port, 16)]),
  );
  return [...new Set(ports)].sort((a, b) => a - b);
}

function manifestOf(kind: string, name: string, spec: object): object {
  return { apiVersion: 'etcd-ts.dev/v1alpha1', kind, metadata: { namespace, name }, spec };
}

/**
 * Behaves like etcd's own clients: it logs in on demand, shares one token between all members and
 * retries calls that were refused for lack of a token.
 */
class Application extends EtcdClient {
  readonly #endpoint: string;
  readonly #security: ChannelCredentials;

  constructor(endpoint: string, timeoutMs: number, security: ChannelCredentials) {
    super(endpoint, timeoutMs, security);
    this.#endpoint = endpoint;
    this.#security = security;
  }

  override async call<T>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Uint8Array) => T,
  ): Promise<T> {
    const used = token;
    this.token = used;
    try {
      return await super.call(path, request, decode);
    } catch (error) {
      const wants =
        used === undefined ? /user name is empty|permission denied/ : /invalid auth token/;
      if (path === authenticate || !wants.test(String(error))) throw error;
      if (token === used) await (loggingIn ??= this.#logIn());
      this.token = token;
      return await super.call(path, request, decode);
    }
  }

  /** Uses a long timeout, because a login is slow by design and a retry only adds load. */
  async #logIn(): Promise<void> {
    const client = new EtcdClient(this.#endpoint, 20_000, this.#security);
    try {
      token = await client.login('writer', password);
    } finally {
      client.close();
      loggingIn = undefined;
    }
  }
}

async function clientOf(pod: V1Pod, timeoutMs = 2_000): Promise<EtcdClient> {
  return new Application(`${pod.status?.podIP}:2379`, timeoutMs, await securityOf(pod));
}

/** Uses plain connections if the member accepts them, otherwise the applications' Secret. */
async function securityOf(pod: V1Pod, name = 'main-client-tls'): Promise<ChannelCredentials> {
  const stage = pod.metadata?.annotations?.['etcd-ts.dev/tls'] ?? '';
  if (!stage.includes('client=tls')) return credentials.createInsecure();
  const secret = await api.get<V1Secret>(resources.secret, { namespace, name });
  const bytes = (file: string): Buffer => Buffer.from(secret?.data?.[file] ?? '', 'base64');
  return credentials.createSsl(bytes('ca.crt'), bytes('tls.key'), bytes('tls.crt'));
}

/** Records every status that lasts long enough for a user to see it. */
async function watchStatus(): Promise<void> {
  while (!isOver.signal.aborted) {
    const status = (await clusterObject(api, cluster).catch(() => undefined))?.status;
    const isLost =
      status?.phase === 'QuorumLost' ||
      status?.conditions.some(({ reason }) => reason === 'QuorumLost') === true;
    if (isLost) lostQuorum ??= JSON.stringify(status);
    await sleep(100);
  }
}

/** Waits until the cluster is Healthy, with TLS and authentication as the manifest says. */
async function settled(size: number): Promise<EtcdClusterStatus> {
  let last = '';
  const ask = async (): Promise<EtcdClusterStatus | false> => {
    const object = await clusterObject(api, cluster);
    const status = object?.status;
    last = `${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`;
    const isTrue = (type: string): boolean =>
      status?.conditions.find((one) => one.type === type)?.status !== 'False';
    const isSettled =
      status?.phase === 'Healthy' &&
      status.observedGeneration === object?.metadata?.generation &&
      status.ready === `${size}/${size}` &&
      status.memberCount === size &&
      status.updatedMembers === size &&
      isTrue('TLSReady') &&
      isTrue('AuthReady');
    return isSettled && status;
  };
  for (let turn = 1; ; turn += 1) {
    try {
      return await until(`healthy with ${size} members`, ask);
    } catch (error) {
      // A TLS change takes six consecutive restarts, possibly on a busy machine.
      if (turn === 5) throw new Error(`it did not settle; last: ${last}`, { cause: error });
    }
  }
}

async function uidsOf(): Promise<ReadonlySet<string>> {
  return new Set((await podsOf(api, cluster)).map(({ metadata }) => metadata?.uid ?? ''));
}

function patch(spec: object): Promise<string> {
  const merge = ['--type=merge', '-p', JSON.stringify({ spec })];
  return kubectl('patch', 'etcdcluster', '-n', namespace, cluster.name, ...merge);
}
