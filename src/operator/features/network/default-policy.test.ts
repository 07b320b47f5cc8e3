import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1NetworkPolicy } from '@kubernetes/client-node';
import {
  admittedBy,
  foreignPolicies,
  inPod,
} from '../../../../test/support/operator/network-policies.ts';
import {
  clusterOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { startEmptyAnnotation } from '../../api/cluster/restore.ts';
import { conditionIn } from '../../api/conditions.ts';
import { type Action, describeAction } from '../../core/action.ts';
import { readObject } from '../../core/apply-objects.ts';
import type { Observed } from '../../core/observed.ts';
import { reconcile } from '../../reconcile.ts';
import { foreignPoliciesOf } from './foreign-policies.ts';

const insiders = 'member operator backup application neighbour';
const everyone = `${insiders} shop stranger`;
const restore = { destination: { pvc: { claimName: 'backups' } }, latest: true };
const certificates = { tls: { client: { clientCertAuth: true } } };
const secured = { peer: 'plain', client: 'tls', clientCertAuth: true } as const;

/** A cluster of one member, of which only the writes of policies and Services take effect. */
class Scene {
  spec: object;
  status: object | undefined;
  annotations = {};
  members: Parameters<typeof observedOf>[1] = {};
  more: Partial<Observed> = {};
  foreign: readonly V1NetworkPolicy[] | undefined = [];
  settings = inPod;
  isRefused = false;
  nowMs = startMs;
  /** The reasons of the warning events. */
  readonly events: string[] = [];
  #objects = settled(clusterOf({ size: 1 }), 1);

  constructor(spec: object = {}) {
    this.spec = spec;
  }

  static running(spec?: object): Scene {
    return new Scene(spec).settle().start();
  }

  start(member: Parameters<typeof observedOf>[1][string] = {}): this {
    this.members = { 'main-0': member };
    return this.settle();
  }

  change(fields: Partial<Scene>): this {
    return Object.assign(this, fields).settle();
  }

  settle(): this {
    for (let pass = 0; pass < 4; pass += 1) this.pass();
    return this;
  }

  pass() {
    const parsed = clusterOf({ size: 1, ...this.spec }, this.status && { status: this.status });
    const cluster = { ...parsed, metadata: { ...parsed.metadata, annotations: this.annotations } };
    const observed = {
      ...observedOf(cluster, this.members),
      objects: this.#objects,
      foreignPolicies: this.foreign && foreignPoliciesOf(cluster, this.foreign),
      ...this.more,
    };
    const result = reconcile({ cluster, observed, nowMs: this.nowMs, settings: this.settings });
    this.status = result.status;
    for (const batch of result.batches) batch.every((action) => this.#execute(action));
    return result;
  }

  admitted(port = 2379): string {
    const own = this.#objects.flatMap(({ kind, content = {} }) =>
      kind === 'NetworkPolicy' ? content : [],
    );
    return admittedBy([...own, ...(this.foreign ?? [])], port).join(' ');
  }

  #execute(action: Action): boolean {
    if (action.kind === 'emit-event' && action.type === 'Warning') this.events.push(action.reason);
    if (action.kind === 'delete-network-policy')
      this.#objects = this.#objects.filter(({ uid }) => uid !== action.uid);
    if (action.kind !== 'apply-object') return true;
    const { kind, name } = readObject(action.object);
    if (this.isRefused && kind === 'NetworkPolicy') {
      const refusal = { what: describeAction(action), why: 'exceeded quota', atMs: this.nowMs };
      this.more = { ...this.more, refusedWrites: [refusal] };
      return false;
    }
    const others = this.#objects.filter((one) => one.kind !== kind || one.name !== name);
    this.#objects = [...others, { ...readObject(action.object), uid: `${kind} ${name}` }];
    return true;
  }
}

function withAuth(isEnabled: boolean): Partial<Observed> {
  const found = { isEnabled, users: new Map(), roles: new Map() };
  const declared = { roles: [], users: [], passwords: new Map(), refused: new Map() };
  return { access: { ...declared, isLoginRefused: false, found } };
}

test('a bare cluster admits its namespace before it has a volume, and says so', () => {
  const scene = new Scene();
  assert.ok(!scene.pass().actions.some(({ kind }) => kind === 'ensure-volume'));
  assert.deepEqual([scene.admitted(), scene.admitted(2380)], [insiders, insiders]);
  for (const port of [80, 2378, 2381, 9090]) assert.equal(scene.admitted(port), everyone);
  assert.ok(scene.pass().actions.some(({ kind }) => kind === 'ensure-volume'));
  const { network, warnings } = scene.start().pass().status;
  assert.equal(network?.admits, 'OwnNamespace');
  assert.match(network.message, /only pods of namespace db .*spec\.networkPolicy\.clients/);
  assert.deepEqual([warnings, scene.events], [[], []]);
});

const kept = { memberName: 'main-0', name: 'data', id: 'a', clusterUid: 'old', isInUse: false };
const unchanged: Readonly<Record<string, Partial<Scene>>> = {
  auth: { spec: { auth: { enabled: true } } },
  clientCertAuth: { spec: certificates },
  'an exposed Service': { spec: { service: { type: 'NodePort' } } },
  'the opt-out': { spec: { networkPolicy: { enabled: false } } },
  'a source': { spec: { replica: { source: { endpoints: ['http://source:2379'] } } } },
  'a takeover': { spec: { bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } } },
  'retained volumes': { more: { keptVolumes: [kept] } },
  'members from an earlier release': { members: { 'main-0': {} }, status: { clusterID: 'c1' } },
  'such members, and no status': { members: { 'main-0': {} } },
  'an operator outside Kubernetes': { settings: { ...inPod, runsInPod: false } },
};

for (const [what, fields] of Object.entries(unchanged)) {
  test(`a cluster with ${what} never has the default policy`, () => {
    const scene = Object.assign(new Scene(), fields);
    for (let pass = 0; pass < 8; pass += 1) {
      if (pass === 4) scene.members = { 'main-0': {} };
      scene.pass();
      assert.equal(scene.admitted(), everyone);
    }
  });
}

test('settings that let any client in do not lift the default', () => {
  for (const spec of [
    { auth: { enabled: false } },
    { tls: { client: {} } },
    { tls: { client: { clientCertAuth: true, allowPlaintext: true } } },
  ])
    assert.equal(new Scene(spec).settle().admitted(), insiders, JSON.stringify(spec));
});

test('a source that is given before the first member takes the policy back', () => {
  const replica = { source: { endpoints: ['http://source:2379'] } };
  assert.equal(new Scene().settle().change({ spec: { replica } }).start().admitted(), everyone);
});

test('a restore is closed before its first pod, and opens only for data without the record', () => {
  const restoring = () => new Scene({ bootstrap: { restore } }).settle();
  const restored = { backup: 'pvc://backups/a', clusterID: 'c1' };
  assert.equal(restoring().admitted(), insiders);
  const recorded = { restored, restoredProtections: 'a-later-one,network-policy' };
  assert.equal(restoring().start({ pod: recorded }).start().admitted(), insiders);
  assert.equal(restoring().start({ pod: { restored } }).start().admitted(), everyone);
});

test('claims get the record, and a cluster that is made again on them is closed again', () => {
  const scene = Scene.running().start({ volume: { protections: '' } });
  const [mark] = scene.pass().actions;
  assert.ok(mark?.kind === 'mark-volume');
  const again = new Scene().change({
    more: { keptVolumes: [{ ...kept, protections: mark.protections }] },
  });
  assert.equal(again.admitted(), insiders);
  const marked = { volume: { protections: mark.protections } };
  assert.deepEqual(scene.start(marked).pass().actions, []);
});

test('an allowed empty start is closed, unless the founder finds a backup after all', () => {
  const annotations = { [startEmptyAnnotation]: clusterOf({}).metadata.uid };
  const allowed = () => new Scene({ bootstrap: { restore } }).settle().change({ annotations });
  assert.equal(allowed().admitted(), insiders);
  assert.equal(allowed().start().change({ annotations: {} }).admitted(), insiders);
  const restored = { backup: 'pvc://backups/a', clusterID: 'c1' };
  assert.equal(allowed().start({ pod: { restored } }).admitted(), everyone);
});

test('the port opens only once etcd requires a login, and closes before that ends', () => {
  const scene = Scene.running().change({
    spec: { auth: { enabled: true } },
    more: withAuth(false),
  });
  assert.equal(scene.admitted(), insiders);
  assert.equal(scene.change({ more: withAuth(true) }).admitted(), everyone);
  assert.equal(scene.change({ spec: {}, status: undefined }).admitted(), everyone);
  assert.deepEqual(scene.events, []);
  scene.spec = { auth: { enabled: false } };
  assert.equal(scene.pass().actions[0]?.kind, 'apply-object');
  assert.equal(scene.settle().admitted(), insiders);
  assert.deepEqual(scene.events, ['ClientsRestricted']);
});

test('the port opens only once every pod asks for a certificate', () => {
  const scene = Scene.running().change({ spec: certificates });
  assert.equal(scene.start({ workload: { tls: secured } }).admitted(), insiders);
  const both = { tls: { ...secured, client: 'both' } } as const;
  assert.equal(scene.start({ workload: both, pod: both }).admitted(), insiders);
  const done = { tls: secured };
  assert.equal(scene.start({ workload: done, pod: done }).admitted(), everyone);
});

test('an exposed Service opens the port, and it closes again after the status was lost', () => {
  const scene = Scene.running().change({ spec: { service: { type: 'NodePort' } } });
  assert.equal(scene.admitted(), everyone);
  assert.equal(scene.change({ spec: {}, status: undefined }).admitted(), insiders);
  assert.equal(scene.change({ status: undefined }).admitted(), insiders);
});

test('the field replaces the default and gives way to it, and the port never opens in between', () => {
  const scene = Scene.running();
  const clients = [{ podSelector: { matchLabels: { app: 'application' } } }];
  for (const [spec, expected] of [
    [{ networkPolicy: { clients } }, 'member operator backup application'],
    [{}, insiders],
  ] as const) {
    scene.spec = spec;
    scene.change({ isRefused: true });
    Object.assign(scene, { isRefused: false, more: {} });
    if ('networkPolicy' in spec) assert.equal(scene.admitted(), insiders);
    assert.equal(scene.settle().admitted(), expected);
  }
  assert.equal(scene.change({ spec: { networkPolicy: { enabled: false } } }).admitted(), everyone);
});

test('no policy is widened that was there first, and the default comes when it goes', () => {
  const { egress, ...restricting } = foreignPolicies;
  for (const policy of Object.values(restricting)) {
    const scene = new Scene().change({ foreign: [policy] }).start();
    assert.equal(scene.admitted(), admittedBy([policy], 2379).join(' '));
    assert.equal(scene.pass().status.network?.admits, 'ByPolicies');
    assert.equal(scene.change({ foreign: [] }).admitted(), insiders);
    assert.deepEqual(scene.events, ['ClientsRestricted']);
  }
  const podSelector = { matchLabels: { app: 'other' } };
  const forOthers = { spec: { podSelector, policyTypes: ['Ingress'] } };
  assert.equal(new Scene().change({ foreign: [egress, forOthers] }).admitted(), insiders);
});

test('a later policy adds its clients or chooses them, and locks no member or operator out', () => {
  const { shop, scrapes, deny, oneApplication } = foreignPolicies;
  for (const [foreign, expected, events] of [
    [[shop], `${insiders} shop`, []],
    [[scrapes], insiders, []],
    [[deny], 'member operator backup', ['ClientsRestricted']],
    [[oneApplication, shop], 'member operator backup application shop', ['ClientsRestricted']],
  ] as const) {
    const scene = Scene.running().change({ foreign });
    assert.deepEqual([scene.admitted(), scene.events], [expected, events]);
    assert.match(scene.pass().status.network?.message ?? '', /NetworkPolicy (?!main)/);
    scene.change({ spec: { auth: { enabled: true } }, more: withAuth(true), status: undefined });
    assert.equal(scene.admitted(), expected);
    assert.match(scene.admitted(2380), /^member operator/);
    assert.equal(scene.change({ foreign: [] }).admitted(), everyone);
  }
});

test('a refused policy holds nothing up, is a warning, and is tried again', () => {
  const scene = new Scene().change({ isRefused: true });
  assert.ok(scene.pass().actions.some(({ kind }) => kind === 'ensure-volume'));
  assert.deepEqual(scene.start().pass().actions, []);
  scene.nowMs += 300_000;
  const { status, actions } = scene.pass();
  assert.equal(actions[0]?.kind, 'apply-object');
  assert.deepEqual([status.phase, conditionIn(status, 'Ready')?.status], ['Healthy', 'True']);
  assert.match(status.warnings.join(), /every namespace may read and write.*exceeded quota/);
  assert.deepEqual(scene.events, ['DefaultPolicyMissing']);
  scene.change({ isRefused: false, nowMs: scene.nowMs + 300_000 });
  assert.deepEqual([scene.admitted(), scene.pass().status.warnings], [insiders, []]);
});

test('while the policies cannot be read, the default neither comes nor goes', () => {
  const blind = new Scene().change({ foreign: undefined }).start();
  const { status } = blind.pass();
  assert.deepEqual([blind.admitted(), status.phase], [everyone, 'Healthy']);
  assert.match(status.warnings.join(), /cannot read all of the namespace's NetworkPolicies/);
  const closed = Scene.running().change({ foreign: undefined });
  assert.deepEqual([closed.admitted(), closed.pass().status.warnings], [insiders, []]);
});
