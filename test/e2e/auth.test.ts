/**
 * Users on a real Kubernetes, as one story: authentication goes on and off in a cluster under load,
 * and with it on members come, go and die. Needs KUBECONFIG, helm and E2E_IMAGE, as
 * operator.test.ts does (run.sh).
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { V1Pod, V1Secret } from '@kubernetes/client-node';
import {
  decodeAuthUserRevokeRoleResponse,
  encodeAuthUserRevokeRoleRequest,
} from '../../src/etcd/proto/generated/etcdserverpb.ts';
import type { DeclaredStatus } from '../../src/operator/api/declared-access.ts';
import type { EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import { type Resource, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { until } from '../support/until.ts';
import { ContinuousWriter } from './continuous-writer.ts';
import {
  applyManifest,
  type Cluster,
  clusterObject,
  connect,
  installOperator,
  kubectl,
  nodeShell,
  podsOf,
  signalContainer,
} from './kubernetes.ts';
import { story } from './story.ts';

const cluster: Cluster = { namespace: 'e2e-auth', name: 'main' };
const { namespace } = cluster;
const password = 'two words';
const api = connect();
const writer = new ContinuousWriter(api, cluster, clientOf);
let token: string | undefined;

after(async () => {
  await writer.stop();
  api.close();
});

const step = story(writer);

step('a cluster without authentication runs under load', async () => {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await applyManifest({
    ...{ apiVersion: 'v1', kind: 'Namespace' },
    metadata: { name: namespace, labels },
  });
  await installOperator();
  await applyManifest(manifestOf('EtcdCluster', cluster.name, { size: 3 }));
  await settled(3);
  await writer.start();
});

step('authentication is enabled without a restart', async () => {
  const pods = await uidsOf();
  const literal = `--from-literal=password=${password}`;
  await kubectl('create', 'secret', 'generic', '-n', namespace, 'writer-login', literal);
  const permissions = [{ prefix: 'e2e/', access: 'ReadWrite' }];
  await applyManifest(manifestOf('EtcdRole', 'writer', { clusterRef: 'main', permissions }));
  const user = { roles: ['writer'], passwordSecretRef: { name: 'writer-login' } };
  await applyManifest(manifestOf('EtcdUser', 'writer', { clusterRef: 'main', ...user }));
  await patch({ spec: { auth: { enabled: true } } });
  await authIs('Enabled');
  await settled(3);
  await isReady(resources.etcdUser);
  assert.deepEqual(await uidsOf(), pods);
});

step('a declared user has the rights of its role, and other clients are refused', async () => {
  await withClient(async (client) => {
    await assert.rejects(client.get('e2e/x'), /user name is empty/);
    await client.login('writer', password);
    await client.put('e2e/x', '1');
    await assert.rejects(client.put('other', '1'), /permission denied/);
    await assert.rejects(client.get('other'), /permission denied/);
  });
});

for (const size of [5, 3]) {
  step(`it scales to ${size}`, async () => {
    await patch({ spec: { size } });
    await settled(size);
  });
}

step('a changed template is rolled out to every member', async () => {
  const pods = await uidsOf();
  const metadata = { annotations: { 'example.com/rolled': 'yes' } };
  await patch({ spec: { podTemplate: { metadata } } });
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
    const after = await until('a failover in the status', async () => {
      const now = (await clusterObject(api, cluster))?.status?.failover;
      return (now?.count ?? 0) > (failover?.count ?? 0) && now;
    });
    assert.equal(after.leader, leaderID);
    await settled(3);
  },
  nodeShell.length > 0,
);

step('a role that was revoked by hand is granted again', async () => {
  const secret = await api.get<V1Secret>(resources.secret, { namespace, name: 'main-root' });
  const rootPassword = Buffer.from(secret?.data?.['password'] ?? '', 'base64').toString();
  await withClient(async (client) => {
    await client.login('root', rootPassword);
    const request = encodeAuthUserRevokeRoleRequest({ name: 'writer', role: 'writer' });
    const path = '/etcdserverpb.Auth/UserRevokeRole';
    await client.call(path, request, decodeAuthUserRevokeRoleResponse);
  });
  const drift = await until('the drift is told', async () => {
    return (await statusOf(resources.etcdUser))?.lastDrift;
  });
  assert.equal(drift.message, 'give user writer role writer');
  await isReady(resources.etcdUser);
});

step('a user is deleted with its declaration', async () => {
  await applyManifest(manifestOf('EtcdUser', 'guest', { clusterRef: 'main' }));
  await until('the guest is there', async () => {
    const status = await statusOf(resources.etcdUser, 'guest');
    return status?.login === 'Certificate';
  });
  await kubectl('delete', 'etcduser', '-n', namespace, 'guest', '--timeout=60s');
});

step('authentication is disabled without a restart', async () => {
  const pods = await uidsOf();
  await patch({ spec: { auth: { enabled: false } } });
  await authIs('Disabled');
  await settled(3);
  await withClient((client) => client.put('other', '1'));
  assert.deepEqual(await uidsOf(), pods);
});

step('every acknowledged write is there', async (t) => {
  await writer.stop();
  const { ledger } = writer;
  t.diagnostic(`${ledger.acknowledgedCount} of ${ledger.issuedCount} writes acknowledged`);
  t.diagnostic(`not acknowledged: ${writer.refusals()}`);
  assert.ok(ledger.acknowledgedCount > 100, 'the writer wrote');
  for (const pod of await podsOf(api, cluster)) {
    const client = await clientOf(pod);
    assert.deepEqual(await ledger.complaints(client), []);
    client.close();
  }
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

function manifestOf(kind: string, name: string, spec: object): object {
  return { apiVersion: 'etcd-ts.dev/v1alpha1', kind, metadata: { namespace, name }, spec };
}

/** A client that logs in like an application; one token serves all members. */
async function clientOf(pod: V1Pod): Promise<EtcdClient> {
  const client = new EtcdClient(`${pod.status?.podIP}:2379`, 2_000);
  client.token = token;
  try {
    await client.get('e2e/x');
  } catch (error) {
    if (/user name is empty|invalid auth token/.test(String(error))) {
      token = await client.login('writer', password).catch(() => undefined);
    }
  }
  return client;
}

async function withClient<T>(body: (client: EtcdClient) => Promise<T>): Promise<T> {
  const [pod] = await podsOf(api, cluster);
  const client = new EtcdClient(`${pod?.status?.podIP}:2379`, 20_000);
  try {
    return await body(client);
  } finally {
    client.close();
  }
}

async function authIs(reason: string): Promise<void> {
  await until(`authentication is ${reason}`, async () => {
    const status = (await clusterObject(api, cluster))?.status;
    const found = status?.conditions.find(({ type }) => type === 'AuthReady');
    if (found?.status === 'True' && found.reason === reason) return true;
    throw new Error(JSON.stringify(found));
  });
}

async function isReady(resource: Resource): Promise<void> {
  await until(`${resource.kind} writer is as declared`, async () => {
    const status = await statusOf(resource);
    if (status?.conditions[0]?.status === 'True') return true;
    throw new Error(JSON.stringify(status));
  });
}

async function statusOf(resource: Resource, name = 'writer'): Promise<DeclaredStatus | undefined> {
  const found = await api.get(resource, { namespace, name });
  return (found as { status?: DeclaredStatus } | undefined)?.status;
}

async function settled(size: number): Promise<EtcdClusterStatus> {
  let last = '';
  const ask = async (): Promise<EtcdClusterStatus | false> => {
    const object = await clusterObject(api, cluster);
    const status = object?.status;
    last = `${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`;
    const isSettled =
      status?.phase === 'Healthy' &&
      status.observedGeneration === object?.metadata?.generation &&
      status.ready === `${size}/${size}` &&
      status.memberCount === size &&
      status.updatedMembers === size;
    return isSettled && status;
  };
  try {
    return await until(`healthy with ${size} members`, ask);
  } catch (error) {
    throw new Error(`it did not settle; last: ${last}`, { cause: error });
  }
}

async function uidsOf(): Promise<ReadonlySet<string>> {
  return new Set((await podsOf(api, cluster)).map(({ metadata }) => metadata?.uid ?? ''));
}

function patch(change: object): Promise<string> {
  const merge = ['--type=merge', '-p', JSON.stringify(change)];
  return kubectl('patch', 'etcdcluster', '-n', namespace, cluster.name, ...merge);
}
