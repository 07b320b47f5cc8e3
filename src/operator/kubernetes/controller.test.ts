import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../test/support/operator/fake-api-server.ts';
import { clusterOf, podSettings } from '../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../base/log.ts';
import { apiVersion, clusterKind, type EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { accessFinalizer } from '../api/users/declared-access.ts';
import { EventRecorder } from '../kubernetes-client/event-recorder.ts';
import { KubernetesError, OwnerRefusedError } from '../kubernetes-client/kubernetes-client.ts';
import { readKeptVolumes } from '../kubernetes-client/read-objects.ts';
import { objectPath, type Resource, resources } from '../kubernetes-client/resources.ts';
import { OperatorMetrics } from '../metrics.ts';
import { labelKeys } from '../resources/labels.ts';
import { Runner } from '../runner/runner.ts';
import { Controller } from './controller.ts';

const manifest = {
  apiVersion,
  kind: clusterKind,
  metadata: { namespace: 'db', name: 'main', uid: 'uid-main', generation: 1 },
  spec: { size: 3 },
};

class Bench {
  readonly server = new FakeApiServer();
  readonly clock = new ManualClock();
  mayAct = true;
  readonly #abort = new AbortController();
  readonly #controller: Controller;
  readonly #running: Promise<void>;

  constructor(
    objects: readonly KubernetesObject[],
    namespaces: readonly string[] = [],
    refuseList?: FakeApiServer['refuseList'],
    isPassive = false,
  ) {
    this.mayAct = !isPassive;
    this.server.refuseList = refuseList;
    for (const object of objects) {
      const found = Object.values(resources).find(({ kind }) => kind === object.kind);
      if (found !== undefined) this.server.store(found, object);
    }
    const metrics: OperatorMetrics = new OperatorMetrics({
      queueDepth: () => 0,
      isLeading: () => true,
    });
    this.#controller = new Controller({
      client: this.server,
      namespaces,
      settings: podSettings,
      clock: this.clock,
      log: silentLog,
      metrics,
      events: new EventRecorder(this.server, 'test', this.clock, silentLog),
      mayAct: () => this.mayAct,
      isPassive,
    });
    this.#running = this.#controller.run(this.#abort.signal);
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 50) {
      this.clock.advance(50);
      await turns(6);
    }
  }

  /** All writes except statuses and events. */
  changes(): readonly string[] {
    return this.server.writes.filter((write) => !/^(status|patch Event) /.test(write));
  }

  get isSynced(): boolean {
    return this.#controller.isSynced;
  }

  statusOf(name = 'main', namespace = 'db'): EtcdClusterStatus | undefined {
    const path = objectPath(resources.etcdCluster, { namespace, name });
    const found = this.server.objects.get(path) as { status?: EtcdClusterStatus } | undefined;
    return found?.status;
  }

  labelsOf(resource: Resource, name: string): Readonly<Record<string, string>> {
    const object = this.server.objects.get(objectPath(resource, { namespace: 'db', name }));
    return object?.metadata?.labels ?? {};
  }

  /** Changes a spec as a user would. */
  change(resource: Resource, name: string, fields: object): { before: object; now: () => object } {
    const path = objectPath(resource, { namespace: 'db', name });
    const now = (): object => (this.server.objects.get(path) as { spec: object }).spec;
    const before = now();
    const object = this.server.objects.get(path);
    this.server.store(resource, { ...object, spec: { ...before, ...fields } });
    return { before, now };
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await turns();
    await this.#running;
  }
}

const founded = [
  'apply Service main-peer',
  'apply Service main',
  'apply Secret main-peer-ca',
  'apply PodDisruptionBudget main',
  'apply Secret main-peer-tls',
  ...['main-0', 'main-1', 'main-2'].map((name) => `apply PersistentVolumeClaim data-${name}-0`),
  ...['main-0', 'main-1', 'main-2'].map((name) => `apply StatefulSet ${name}`),
];

test('the controller sees its own writes without a watch event and repeats nothing', async () => {
  const bench = new Bench([manifest]);
  bench.server.isMute = true;
  await bench.pass(10_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
});

test('the claims of a new cluster record its peer TLS for a successor', async () => {
  const bench = new Bench([manifest]);
  await bench.pass(5_000);
  await bench.stop();
  const claims = [...bench.server.objects.values()].filter(
    ({ kind }) => kind === resources.volumeClaim.kind,
  );
  const successor = { ...clusterOf({}), metadata: { ...clusterOf({}).metadata, uid: 'next' } };
  const marks = readKeptVolumes(successor, claims, []).map(({ hasPeerTls }) => hasPeerTls);
  assert.deepEqual(marks, [true, true, true]);
});

test('a user of a deleted cluster is released when the users are listed first', async () => {
  const leaving = { deletionTimestamp: new Date(0), finalizers: [accessFinalizer] };
  const metadata = { namespace: 'db', name: 'app', ...leaving };
  const user = { kind: 'EtcdUser', metadata, spec: { clusterRef: 'main' } };
  const bench = new Bench(
    [JSON.parse(JSON.stringify(user)) as KubernetesObject],
    [],
    (resource) => {
      if (resource === resources.etcdCluster) throw new KubernetesError(500, '', 'not yet');
    },
  );
  await bench.pass(500);
  assert.deepEqual(bench.changes(), []);
  bench.server.refuseList = undefined;
  await bench.pass(10_000);
  await bench.stop();
  const left = bench.server.objects.get(objectPath(resources.etcdUser, metadata));
  assert.deepEqual(left?.metadata?.finalizers ?? [], []);
});

test('claims are protected from Argo CD, also older ones, and a refusal stops nothing', async () => {
  const key = 'argocd.argoproj.io/sync-options';
  const labels = {
    'app.kubernetes.io/instance': 'main',
    'etcd-ts.dev/cluster': 'main',
    'etcd-ts.dev/retained': 'true',
  };
  const kept = (name: string, annotations = {}) => ({
    kind: 'PersistentVolumeClaim',
    metadata: { namespace: 'db', name, labels, annotations },
  });
  const bench = new Bench([manifest, kept('a'), kept('b'), kept('c', { [key]: 'Prune=confirm' })]);
  const refused = 'patch PersistentVolumeClaim a';
  bench.server.refuse = (write) => {
    if (write === refused) throw new KubernetesError(403, 'Forbidden', 'by a policy');
  };
  const optionsOf = (name: string) =>
    bench.server.objects.get(objectPath(resources.volumeClaim, { namespace: 'db', name }))?.metadata
      ?.annotations?.[key];
  const both = 'Prune=false,Delete=false';
  await bench.pass(10_000);
  const first = ['a', 'b', 'c', 'data-main-0-0'].map(optionsOf);
  bench.server.refuse = undefined;
  bench.clock.advance(600_000);
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(first, [undefined, both, 'Prune=confirm,Delete=false', both]);
  assert.ok(bench.server.notes.some(({ note }) => /a could not be .* by a policy/.test(note)));
  assert.equal(optionsOf('a'), both);
  assert.equal(bench.changes().filter((write) => write === refused).length, 2);
});

test('a passive pod writes nothing, not even a status', async () => {
  const bench = new Bench([manifest], [], undefined, true);
  await bench.pass(20_000);
  assert.ok(bench.isSynced);
  await bench.stop();
  assert.deepEqual(bench.server.writes, []);
});

test('a failed action ends the pass, is reported once and is retried', async () => {
  const bench = new Bench([manifest]);
  let refusals = 2;
  bench.server.refuse = (write) => {
    if (write !== 'apply StatefulSet main-1' || refusals === 0) return;
    refusals -= 1;
    throw new KubernetesError(500, '', 'the store is away');
  };
  await bench.pass(10_000);
  await bench.stop();
  const expected = [...founded];
  expected.splice(-2, 0, 'apply StatefulSet main-1', 'apply StatefulSet main-1');
  assert.deepEqual(bench.changes(), expected);
  const failed = bench.server.notes.filter(({ reason }) => reason === 'ActionFailed');
  assert.equal(failed.length, 1);
});

test('without the lease nothing is written, not even a status', async () => {
  const bench = new Bench([manifest]);
  bench.mayAct = false;
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(bench.server.writes, []);
});

const earlier = {
  'etcd-ts.dev/cluster': 'main',
  'etcd-ts.dev/cluster-uid': 'earlier',
  'etcd-ts.dev/member': 'main-0',
};

test("a new cluster waits until an earlier one's workloads are gone, and says so", async () => {
  const owner = { apiVersion, kind: clusterKind, name: 'main', uid: 'earlier' };
  const metadata = { namespace: 'db', name: 'main-0', labels: earlier, ownerReferences: [owner] };
  const bench = new Bench([manifest, { kind: 'StatefulSet', metadata }]);
  await bench.pass(5_000);
  assert.deepEqual(bench.changes(), []);
  assert.equal(bench.statusOf()?.phase, 'Creating');
  assert.match(bench.statusOf()?.conditions[1]?.message ?? '', /removed StatefulSet main-0/);
  bench.server.remove(resources.statefulSet, { namespace: 'db', name: 'main-0' });
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
  assert.ok(!bench.server.notes.some(({ reason }) => reason === 'WaitingForCleanup'));
});

test('what --cascade=orphan left is named, with the command that ends it', async () => {
  const workload = { kind: 'StatefulSet', metadata: { name: 'main-0', uid: 'orphan' } };
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'main-0', uid: 'orphan' };
  const bench = new Bench([
    manifest,
    { ...workload, metadata: { ...workload.metadata, namespace: 'db', labels: earlier } },
    {
      kind: 'Pod',
      metadata: { namespace: 'db', name: 'main-0-0', labels: earlier, ownerReferences: [owner] },
    },
  ]);
  await bench.pass(40_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), []);
  const { reason, message = '' } = bench.statusOf()?.conditions[1] ?? {};
  assert.equal(reason, 'NameInUse');
  assert.match(message, /^StatefulSet main-0 are left .*kubectl delete .*cluster-uid=earlier$/);
  assert.deepEqual(bench.server.notes, [{ reason: 'NameInUse', note: message }], 'told once');
});

test('a cluster replaced while its status is written does not inherit it, and forms', async () => {
  const status = { observedGeneration: 1, clusterID: 'c1', phase: 'Healthy' };
  const bench = new Bench([{ ...manifest, status } as KubernetesObject]);
  const name = { namespace: 'db', name: 'main' };
  bench.server.refuse = (write) => {
    if (write !== 'status EtcdCluster main') return;
    bench.server.refuse = undefined;
    bench.server.remove(resources.etcdCluster, name);
    const metadata = { ...manifest.metadata, uid: 'uid-second' };
    bench.server.store(resources.etcdCluster, { ...manifest, metadata });
  };
  await bench.pass(10_000);
  await bench.stop();
  assert.equal(bench.statusOf()?.clusterID, '');
  const path = objectPath(resources.statefulSet, { ...name, name: 'main-0' });
  const workload = bench.server.objects.get(path) as V1StatefulSet | undefined;
  assert.equal(workload?.metadata?.labels?.['etcd-ts.dev/cluster-uid'], 'uid-second');
});

for (const [resource, name] of [
  [resources.volumeClaim, 'data-main-1-0'],
  [resources.statefulSet, 'main-1'],
] as const) {
  for (const label of ['etcd-ts.dev/cluster', 'etcd-ts.dev/cluster-uid', 'etcd-ts.dev/member']) {
    test(`${label} taken off a ${resource.kind} comes back, and nothing else is done`, async () => {
      const bench = new Bench([manifest]);
      await bench.pass(5_000);
      const labels = bench.labelsOf(resource, name);
      bench.server.label(resource, { namespace: 'db', name }, { [label]: undefined });
      await bench.pass(10_000);
      await bench.stop();
      assert.deepEqual(bench.labelsOf(resource, name), labels);
      assert.deepEqual(bench.changes(), [...founded, `patch ${resource.kind} ${name}`]);
      assert.ok(bench.server.notes.some(({ reason }) => reason === 'LabelsRestored'));
    });
  }
}

test('a budget, a Service and a workload that others changed are put back, once each', async () => {
  const bench = new Bench([manifest]);
  await bench.pass(5_000);
  const budget = bench.change(resources.disruptionBudget, 'main', { minAvailable: 0 });
  const service = bench.change(resources.service, 'main', { ports: [] });
  const workload = bench.change(resources.statefulSet, 'main-1', { replicas: 0 });
  await bench.pass(10_000);
  await bench.stop();
  const [serviceBack, budgetBack, workloadBack, ...more] = bench.changes().slice(founded.length);
  assert.deepEqual(
    [serviceBack, budgetBack, workloadBack, more],
    ['apply Service main', 'apply PodDisruptionBudget main', 'patch StatefulSet main-1', []],
  );
  for (const { before, now } of [budget, service, workload]) assert.deepEqual(now(), before);
  assert.ok(bench.server.notes.some(({ reason }) => reason === 'PutBack'));
});

test('labels put back by hand cause no writes', async () => {
  const bench = new Bench([manifest]);
  await bench.pass(5_000);
  const name = { namespace: 'db', name: 'main-1' };
  bench.server.label(resources.statefulSet, name, { 'etcd-ts.dev/cluster': undefined });
  bench.server.label(resources.statefulSet, name, { 'etcd-ts.dev/cluster': 'main' });
  await bench.pass(10_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
});

test('a namespace that is gone holds up none of the others', async () => {
  const bench = new Bench([manifest], ['db', 'gone'], (_resource, namespace) => {
    if (namespace === 'gone') throw new KubernetesError(403, 'Forbidden', 'no');
  });
  await bench.pass(5_000);
  assert.equal(bench.isSynced, true);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
});

test('where pods may not be read nothing is done, and the status says which right is missing', async () => {
  const elsewhere = { ...manifest, metadata: { ...manifest.metadata, namespace: 'half' } };
  const bench = new Bench([manifest, elsewhere], ['db', 'half'], ({ plural }, namespace) => {
    if (namespace !== 'half' || plural !== 'pods') return;
    throw new KubernetesError(403, 'Forbidden', 'no');
  });
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
  const { reason, message = '' } = bench.statusOf('main', 'half')?.conditions[1] ?? {};
  assert.equal(reason, 'NotPermitted');
  assert.match(message, /may not list pods in namespace half/);
});

test('an invalid stored manifest is reported and blocks no other cluster', async () => {
  const odd = { ...manifest, metadata: { ...manifest.metadata, name: 'odd' }, spec: { size: 0 } };
  const bench = new Bench([odd, manifest]);
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), founded);
  assert.match(bench.statusOf('odd')?.conditions[1]?.message ?? '', /spec.size must be/);
});

test('a paused cluster is left alone, and its status says so', async () => {
  const annotations = { 'etcd-ts.dev/reconcile': 'disabled' };
  const bench = new Bench([{ ...manifest, metadata: { ...manifest.metadata, annotations } }]);
  await bench.pass(5_000);
  await bench.stop();
  assert.deepEqual(bench.changes(), []);
  assert.equal(bench.statusOf()?.phase, 'Paused');
});

test('passes begin one in each turn of the event loop, and then run side by side', async (t) => {
  const ended = Promise.withResolvers<number>();
  const { mock } = t.mock.method(Runner.prototype, 'pass', () => ended.promise);
  const bench = new Bench(
    ['a', 'b', 'c', 'd', 'e'].map((namespace) => ({
      ...manifest,
      metadata: { ...manifest.metadata, namespace },
    })),
  );
  const counts = new Set<number>();
  for (let turn = 0; turn < 50; turn += 1) {
    counts.add(mock.callCount());
    await turns(1);
  }
  assert.deepEqual([...counts], [0, 1, 2, 3, 4, 5]);
  ended.resolve(1_000);
  await bench.stop();
});

test('a new operator begins with the cluster that lacks a ready pod', async (t) => {
  const { mock } = t.mock.method(Runner.prototype, 'pass', () => Promise.resolve(60_000));
  const objects = Array.from({ length: 100 }, (_, at) => {
    const name = `c${String(at).padStart(2, '0')}`;
    const metadata = { namespace: 'db', name, uid: name, labels: { [labelKeys.cluster]: name } };
    const status = { conditions: [{ type: 'Ready', status: at === 90 ? 'False' : 'True' }] };
    return [
      { ...manifest, metadata },
      { kind: 'StatefulSet', metadata },
      { kind: 'Pod', metadata, status },
    ];
  });
  const bench = new Bench(objects.flat());
  await bench.pass(3_000);
  await bench.stop();
  const names = mock.calls.map(({ arguments: [cluster] }) => cluster?.metadata.name);
  assert.equal(new Set(names).size, 100);
  // A namespace's eight workers were taken before the pods were listed.
  assert.ok(names.indexOf('c90') <= 8, names.join());
});

test('a refused owner is reported only once the API server must know the CRD', async (t) => {
  const bench = new Bench([manifest]);
  t.after(() => bench.stop());
  const refusal = new OwnerRefusedError(403, 'Forbidden', 'cannot find RESTMapping');
  t.mock.method(bench.server, 'apply', () => Promise.reject(refusal));
  await bench.pass(30_000);
  assert.doesNotMatch(JSON.stringify([...bench.server.objects.values()]), /RESTMapping|Warning/);
  await bench.pass(15_000);
  assert.match(JSON.stringify(bench.statusOf()), /RESTMapping/);
});
