/** Users, as one story: authentication goes on and off in a cluster under load. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { DeclaredStatus } from '../../../src/operator/api/users/declared-access.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import {
  decodeAuthUserRevokeRoleResponse,
  encodeAuthUserRevokeRoleRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import { api, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { applicationOf, declareWriter, password } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-auth');
const { namespace } = cluster;
const application = applicationOf(cluster);
const writer = new ContinuousWriter(cluster, application);
const step = story(writer);

after(() => writer.stop());

step('a cluster without authentication runs under load', async () => {
  await makeNamespace(namespace);
  await installOperator();
  await cluster.apply({ size: 3 });
  await cluster.settled(3);
  await writer.start();
});

step('authentication is enabled without a restart', async () => {
  const pods = await cluster.podUids();
  await declareWriter(cluster);
  await cluster.patch({ auth: { enabled: true } });
  await authIs('Enabled');
  await cluster.settled(3);
  await writerIsReady();
  assert.deepEqual(await cluster.podUids(), pods);
});

step('a declared user has the rights of its role, and other clients are refused', async () => {
  await cluster.askOne(async (client) => {
    await assert.rejects(client.get('e2e/x'), /user name is empty/);
    await client.login('writer', password);
    await client.put('e2e/x', '1');
    await assert.rejects(client.put('other', '1'), /permission denied/);
    await assert.rejects(client.get('other'), /permission denied/);
  });
});

step('a role that was revoked by hand is granted again', async () => {
  const request = encodeAuthUserRevokeRoleRequest({ name: 'writer', role: 'writer' });
  const path = '/etcdserverpb.Auth/UserRevokeRole';
  await cluster.askOne(
    (client) => client.call(path, request, decodeAuthUserRevokeRoleResponse),
    cluster.rootClient,
  );
  const drift = await until('the drift is told', async () => {
    return (await statusOf('writer'))?.lastDrift;
  });
  assert.equal(drift.message, 'give user writer role writer');
  await writerIsReady();
});

step('a user is deleted with its declaration', async () => {
  await cluster.declare('EtcdUser', 'guest');
  await until('the guest is there', async () => {
    const status = await statusOf('guest');
    return status?.login === 'Certificate' && status.conditions[0]?.reason !== 'Changing';
  });
  await kubectl('delete', 'etcduser', '-n', namespace, 'guest', '--timeout=60s');
});

step('authentication is disabled without a restart', async () => {
  const pods = await cluster.podUids();
  await cluster.patch({ auth: { enabled: false } });
  await authIs('Disabled');
  await cluster.settled(3);
  await cluster.askOne((client) => client.put('other', '1'));
  assert.deepEqual(await cluster.podUids(), pods);
});

step('every acknowledged write is there', async (t) => {
  await cluster.assertKept(t, writer, application);
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

async function authIs(reason: string): Promise<void> {
  await until(`authentication is ${reason}`, async () => {
    const found = await cluster.condition('AuthReady');
    if (found?.status === 'True' && found.reason === reason) return true;
    throw new Error(JSON.stringify(found));
  });
}

async function writerIsReady(): Promise<void> {
  await until('the user writer is as declared', async () => {
    const status = await statusOf('writer');
    if (status?.conditions[0]?.status === 'True') return true;
    throw new Error(JSON.stringify(status));
  });
}

async function statusOf(name: string): Promise<DeclaredStatus | undefined> {
  const found = await api.get(resources.etcdUser, { namespace, name });
  return (found as { status?: DeclaredStatus } | undefined)?.status;
}
