import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { conditionIn } from '../../../api/conditions.ts';
import { readEtcdUser } from '../../../api/users/etcd-user.ts';
import { CopyClient } from '../../../kubernetes-client/copy-client.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { inNamespace } from '../../../kubernetes-client/namespaced-client.ts';
import { objectPath, resources } from '../../../kubernetes-client/resources.ts';
import { AccessReconciler, type ManagedCluster } from './access-reconciler.ts';

const endpoints = { client: 'http://main.db.svc:2379', members: [] };
const at = { namespace: 'db', name: 'app' };
const copy = { namespace: 'shop', name: 'etcd' };
const consentAt = { namespace: 'shop', name: 'etcd-ts-secrets' };

const failing = (status: number) => (_: unknown, name: { readonly namespace: string }) => {
  if (name.namespace === 'shop') throw new KubernetesError(status, '', 'about shop');
};

/** The EtcdUser `db/app`, which wants a copy of its Secret as `shop/etcd`. */
class Scene {
  readonly server = new FakeApiServer();
  readonly clock = new ManualClock();
  password = 'one';
  watched: readonly string[] = [];
  #reconciler: AccessReconciler | undefined;

  constructor(more: object = {}) {
    const spec = { clusterRef: 'main', passwordSecretRef: { name: 'login' }, secretCopies: [copy] };
    this.server.store(resources.etcdUser, { metadata: at, spec: { ...spec, ...more } });
  }

  static async delivered(more?: object): Promise<Scene> {
    const scene = new Scene(more).consent({ etcd: 'db/app' });
    assert.equal(await scene.settle(), 'AsDeclared');
    return scene;
  }

  get user() {
    return readEtcdUser(this.server.objects.get(objectPath(resources.etcdUser, at)) ?? {});
  }

  get secret(): V1Secret | undefined {
    return this.server.objects.get(objectPath(resources.secret, copy));
  }

  get data(): Record<string, string> | undefined {
    const { data } = this.secret ?? {};
    return data && Object.fromEntries(Object.entries(data).map(([key, text]) => [key, atob(text)]));
  }

  get reconciler(): AccessReconciler {
    const { server, clock } = this;
    this.#reconciler ??= new AccessReconciler({
      client: inNamespace(server, 'db'),
      copyClient: new CopyClient(server, 'db', this.watched),
      clock,
      events: { record: async () => {} },
      assertMayAct: () => {},
    });
    return this.#reconciler;
  }

  restart(): this {
    this.#reconciler = undefined;
    return this;
  }

  consent(data: Record<string, string>): this {
    this.server.store(resources.configMap, { metadata: consentAt, data });
    return this;
  }

  edit(patch: object): Promise<KubernetesObject> {
    return this.server.mergePatch(resources.etcdUser, at, patch);
  }

  async pass(): Promise<void> {
    const { user } = this;
    const users = new Map(user.metadata.isBeingDeleted ? [] : [['app', []]]);
    const found = { isEnabled: false, users, roles: new Map() };
    const passwords = new Map([['app login/password', { kind: 'current' } as const]]);
    const managed = {
      cluster: clusterOf({}, { status: { endpoints } }),
      access: { passwordInEffect: () => this.password },
    } as unknown as ManagedCluster;
    const access = { users: [user], roles: [], found, passwords, refused: new Map() };
    await this.reconciler.tell(managed, access, { tls: undefined, workloads: [] });
  }

  /** Resolves to the reason of `Ready`, a minute later. */
  async settle(): Promise<string | undefined> {
    this.clock.advance(60_000);
    for (const _ of [1, 2, 3]) await this.pass();
    return conditionIn(this.user.status, 'Ready')?.reason;
  }
}

test('a copy appears with consent, follows the Secret, and goes with the consent', async () => {
  const scene = new Scene();
  for (const password of ['one', 'two']) {
    assert.deepEqual([await scene.settle(), scene.data], ['ConsentMissing', undefined]);
    scene.consent({ etcd: 'db/app\n' });
    assert.deepEqual([await scene.settle(), scene.data?.['password']], ['AsDeclared', password]);
    scene.password = 'two';
    await scene.pass();
    assert.equal(scene.data?.['password'], 'two');
    scene.consent({});
  }
});

test('a copy has the chosen keys, and no metadata of the sender', async () => {
  const scene = await Scene.delivered({ secretTemplate: { annotations: { 'copy-to': '*' } } });
  assert.deepEqual(scene.secret?.metadata?.annotations, { 'etcd-ts.dev/copy-of': 'db/app' });
  const keys = { url: 'endpoints', host: 'port', 'ca.pem': 'ca.crt' };
  await scene.edit({ spec: { secretCopies: [{ ...copy, keys }] } });
  assert.equal(await scene.settle(), 'KeyMissing');
  assert.deepEqual(scene.data, { url: endpoints.client, host: '2379' });
});

test('without consent, every namespace looks the same, and no Secret is read there', async () => {
  const cases: readonly ((scene: Scene) => unknown)[] = [
    () => {},
    (scene) => scene.consent({ etcd: 'db/other', other: 'db/app' }),
    (scene) => scene.consent({ etcd: 'evil/app' }),
    (scene) => scene.server.store(resources.secret, { metadata: copy }),
    (scene) => (scene.consent({ etcd: 'db/app' }).watched = ['db']),
    (scene) => (scene.server.refuseGet = failing(403)),
    (scene) => (scene.server.refuseGet = failing(500)),
  ];
  const statuses = new Set<string>();
  for (const prepare of cases) {
    const scene = new Scene();
    const reads: string[] = [];
    scene.server.refuseGet = ({ kind }, { namespace }) => void reads.push(`${kind} ${namespace}`);
    prepare(scene);
    await scene.settle();
    statuses.add(JSON.stringify(scene.user.status));
    await scene.edit({ spec: { secretCopies: [] } });
    assert.equal(await scene.settle(), 'AsDeclared');
    assert.deepEqual([reads.includes('Secret shop'), scene.data], [false, undefined]);
  }
  assert.equal(statuses.size, 1);
  assert.match([...statuses].join(), /-n shop create configmap etcd-ts-secrets .*=etcd=db\/app /);
});

test("neither a foreign Secret nor another sender's copy is changed or deleted", async () => {
  for (const annotations of [{}, { 'etcd-ts.dev/copy-of': 'other/app' }]) {
    const scene = new Scene().consent({ etcd: 'db/app' });
    const data = { password: btoa('theirs') };
    scene.server.store(resources.secret, { metadata: { ...copy, annotations }, data });
    assert.equal(await scene.settle(), 'NameTaken');
    await scene.edit({ spec: { secretCopies: [] } });
    assert.deepEqual([await scene.settle(), scene.data], ['AsDeclared', { password: 'theirs' }]);
  }
});

test('a copy in the user’s own namespace needs no consent', async () => {
  const own = { namespace: 'db', name: 'etcd' };
  const scene = new Scene({ secretCopies: [own] });
  assert.equal(await scene.settle(), 'AsDeclared');
  assert.ok(await scene.server.get(resources.secret, own));
});

test('a failed read deletes nothing, and is a problem only if it lasts or the copy is outdated', async () => {
  for (const status of [403, 500]) {
    const scene = await Scene.delivered();
    scene.server.refuseGet = failing(status);
    assert.equal(await scene.settle(), status === 403 ? 'SecretUnwritable' : 'AsDeclared');
    scene.password = 'two';
    assert.deepEqual([await scene.settle(), scene.data?.['password']], ['SecretUnwritable', 'one']);
    scene.server.refuseGet = undefined;
    assert.deepEqual([await scene.settle(), scene.data?.['password']], ['AsDeclared', 'two']);
  }
});

test('a copy goes with its entry, whenever the operator is killed', async () => {
  for (const passes of [1, 2, 3]) {
    const scene = new Scene().consent({ etcd: 'db/app' });
    for (let pass = 1; pass < passes; pass += 1) await scene.pass();
    scene.server.refuse = (write) => assert.ok(!write.startsWith('status'), 'killed');
    await scene.pass().catch(() => undefined);
    scene.server.refuse = undefined;
    assert.equal(scene.data !== undefined, passes > 1);
    await scene.restart().edit({ spec: { secretCopies: [] } });
    await scene.settle();
    assert.deepEqual([scene.data, scene.user.status?.secretCopies], [undefined, undefined]);
  }
});

test('a user is ready again without the entry of a namespace that is out of reach', async () => {
  const scene = await Scene.delivered();
  scene.server.refuseGet = failing(403);
  await scene.edit({ spec: { secretCopies: [] } });
  assert.deepEqual(
    [await scene.settle(), scene.user.status?.secretCopies],
    ['AsDeclared', undefined],
  );
});

const deleted = { metadata: { deletionTimestamp: '2027-01-01T00:00:00Z' } };

test('a deleted user waits for its copies to go, also without its cluster', async () => {
  const release = (scene: Scene) => scene.reconciler.release({ roles: [], users: [scene.user] });
  for (const pass of [(scene: Scene) => scene.pass(), release]) {
    const scene = await Scene.delivered();
    await scene.edit(deleted);
    scene.server.refuseGet = failing(500);
    await pass(scene);
    assert.deepEqual([scene.user.metadata.finalizers.length, Boolean(scene.data)], [1, true]);
    scene.server.refuseGet = undefined;
    await pass(scene.restart());
    assert.deepEqual([scene.user.metadata.finalizers, scene.data], [[], undefined]);
  }
});

test('a retained user keeps its copies, and one that is out of reach holds up no deletion', async () => {
  const [retained, unwatched] = [
    await Scene.delivered({ reclaimPolicy: 'Retain' }),
    await Scene.delivered(),
  ];
  unwatched.restart().watched = ['db'];
  for (const scene of [retained, unwatched]) {
    await scene.edit(deleted);
    await scene.pass();
    assert.deepEqual([scene.user.metadata.finalizers, Boolean(scene.data)], [[], true]);
  }
});
