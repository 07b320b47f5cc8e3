import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../../../base/log.ts';
import { seededRandom } from '../../../../base/random.ts';
import { conditionIn } from '../../../api/conditions.ts';
import { readEtcdUser } from '../../../api/users/etcd-user.ts';
import { EventRecorder } from '../../../kubernetes-client/event-recorder.ts';
import { objectPath, resources } from '../../../kubernetes-client/resources.ts';
import { planAccess } from '../plan-access.ts';
import { AccessObserver } from './access-observer.ts';
import { AccessReconciler, type ManagedCluster } from './access-reconciler.ts';

const name = { namespace: 'db', name: 'main-operator-user' };
const nobody = { roles: [], users: [] };

/** Returns a reconciler with a mutable cluster, and the Secret that it created for the operator. */
async function withSecret(whenDeleted: 'Retain' | 'Delete') {
  const [server, clock] = [new FakeApiServer(), new ManualClock()];
  const reconciler = new AccessReconciler({
    client: server,
    clock,
    events: new EventRecorder(server, 'test', clock, silentLog),
    assertMayAct: () => {},
    random: seededRandom(1),
  });
  const access = new AccessObserver(server, clock);
  const managedWith = (policy: 'Retain' | 'Delete') => {
    const storageSpec = { retentionPolicy: { whenDeleted: policy } };
    const cluster = clusterOf({ auth: { enabled: true }, storageSpec });
    return { cluster, access, connections: { views: [] } } as unknown as ManagedCluster;
  };
  const managed = managedWith(whenDeleted);
  await reconciler.identify(managed, nobody);
  const { change } = planAccess(managed.cluster, access.observed(managed.cluster, nobody));
  assert.ok(change?.do === 'make-secret');
  await reconciler.execute(managed, change);
  const look = async (policy: 'Retain' | 'Delete'): Promise<readonly string[]> => {
    access.stale();
    await reconciler.identify(managedWith(policy), nobody);
    const secret = server.objects.get(objectPath(resources.secret, name));
    return (secret?.metadata?.ownerReferences ?? []).map(({ uid }) => uid);
  };
  return { server, look, reconciler, managed };
}

test('password Secrets follow the retention policy of the volumes', async () => {
  const { look } = await withSecret('Retain');
  assert.deepEqual(await look('Retain'), []);
  assert.deepEqual(await look('Delete'), ['uid-main']);
  assert.deepEqual(await look('Retain'), []);
});

test('a password Secret is protected from Argo CD, also one of an earlier release', async () => {
  const { server, look } = await withSecret('Retain');
  const stored = () => server.objects.get(objectPath(resources.secret, name));
  const options = () => stored()?.metadata?.annotations?.['argocd.argoproj.io/sync-options'];
  assert.equal(options(), 'Prune=false,Delete=false');
  const metadata = { ...stored()?.metadata, annotations: {} };
  server.store(resources.secret, { ...stored(), metadata });
  await look('Retain');
  assert.equal(options(), 'Prune=false,Delete=false');
});

test("a person's Secret is never given an owner", async () => {
  const { server, look } = await withSecret('Delete');
  const data = { password: Buffer.from('mine').toString('base64') };
  server.remove(resources.secret, name);
  server.store(resources.secret, { metadata: name, data });
  assert.deepEqual(await look('Delete'), []);
});

test('a user is not Ready while a foreign Secret has the name of its connection Secret', async (t) => {
  const { server, reconciler, managed } = await withSecret('Retain');
  const endpoints = { client: 'http://main.db.svc:2379', members: [] };
  const cluster = clusterOf({}, { status: { endpoints } });
  const metadata = { namespace: 'db', name: 'app', uid: 'u1' };
  const declared = { metadata, spec: { clusterRef: 'main', reclaimPolicy: 'Retain' } };
  server.store(resources.secret, { metadata: { namespace: 'db', name: 'main-app-connection' } });
  const patches = t.mock.method(server, 'mergePatch', async () => ({}));
  const found = { isEnabled: false, users: new Map([['app', []]]), roles: new Map() };
  const users = [readEtcdUser(declared)];
  const access = { users, roles: [], found, passwords: new Map(), refused: new Map() };
  await reconciler.tell({ ...managed, cluster }, access, { tls: undefined, workloads: [] });
  const { status } = readEtcdUser({ ...patches.mock.calls.at(-1)?.arguments[2], ...declared });
  const ready = conditionIn(status, 'Ready');
  assert.deepEqual([ready?.status, ready?.reason], ['False', 'NameTaken']);
});
