/** The default peer TLS in the simulation's world, whose judges run in every pass (peers.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { checkForecast, forecastOf } from '../../../../test/sim/operator/forecasts.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { checkSafety, comeToRest } from '../../../../test/sim/operator/rest.ts';
import { runSeed } from '../../../../test/sim/operator/run.ts';
import { OldWorld } from '../../../../test/sim/operator/takeover-model.ts';
import { Story } from '../../../../test/sim/operator/takeover-run.ts';
import { oldKinds } from '../../../../test/support/operator/old-installations.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { seededRandom } from '../../../base/random.ts';
import { defaultPeerTls } from '../../api/cluster/tls.ts';
import { conditionIn } from '../../api/conditions.ts';
import { KubernetesError } from '../../kubernetes-client/kubernetes-client.ts';
import { annotationKeys } from '../../resources/labels.ts';

const auth = { auth: { enabled: true } };
const client = { tls: { client: {} } };
const optOut = { peer: { enabled: false } };
const retained = { storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } };
const destination = { pvc: { claimName: 'backups' } };
const update = ['--snapshot-count=7'];
const badUpdate = ['--host-whitelist=crashes'];

class Scene {
  readonly world = new World(clusterOf({}), seededRandom(1));
  readonly operator = new Operator(this.world);
  /** Every stage that a peer port has had since the last `forget`. */
  readonly stages = new Set<string>();
  #eventCount = 0;

  /** An `upgraded` cluster has formed without the default, and has met it since. */
  static async of(kind: 'new' | 'upgraded', spec: object = {}): Promise<Scene> {
    const scene = new Scene();
    const { world } = scene;
    while (world.nodes.all.size < 5) world.nodes.add({});
    world.change(spec);
    if (kind === 'upgraded') {
      await scene.rest();
      await scene.run(30);
      scene.forget();
    }
    world.peers.useDefault(scene.operator);
    await scene.rest();
    return scene;
  }

  rest(): Promise<void> {
    const { world, operator } = this;
    const person = new Person(world, 'when stalled');
    return comeToRest(world, operator, person, { restores: 1, afterPass: () => this.#note() });
  }

  /** No person steps in. */
  async run(ticks: number, isDone: () => unknown = () => false): Promise<void> {
    for (let tick = 0; tick < ticks && !isDone(); tick += 1) {
      this.world.store.compact();
      this.world.tick();
      await this.operator.pass();
      checkSafety(this.world);
      this.#note();
    }
  }

  forget(): void {
    this.stages.clear();
    this.#eventCount = this.world.events.length;
  }

  loseStatus(): void {
    this.world.cluster = { ...this.world.cluster, status: undefined };
    this.operator.kill();
  }

  get restarts(): number {
    const events = this.world.events.slice(this.#eventCount);
    return events.filter((one) => one === 'RollOutMember').length;
  }

  get seen(): string {
    return [...this.stages].join();
  }

  get peers(): string {
    return this.world.peers.checkGoal();
  }

  get warning(): string | undefined {
    return this.world.cluster.status?.warnings.find((one) => one.includes('peer port is open'));
  }

  reasonOf(type: 'TLSReady' | 'Ready' | 'Progressing'): string | undefined {
    return conditionIn(this.world.cluster.status, type)?.reason;
  }

  #note(): void {
    for (const { tls } of this.world.workloads.values()) this.stages.add(tls?.peer ?? 'plain');
  }
}

for (const [what, spec] of [
  ['an empty manifest', {}],
  ['one member', { size: 1 }],
  ['members in memory', { storageSpec: { medium: 'Memory' } }],
  ['a backup', { bootstrap: { restore: { destination, name: 'first' } } }],
  ['a source', { replica: { source: { endpoints: ['http://source.example:2379'] } } }],
  ['client TLS', client],
] as const) {
  test(`a new cluster with ${what} never opens its peer port`, async () => {
    const scene = await Scene.of('new', spec);
    assert.deepEqual([scene.seen, scene.reasonOf('TLSReady')], ['tls', 'Secured']);
  });
}

test('a cluster that opts out gets no certificate, no warning, and no TLS with an update', async () => {
  const scene = await Scene.of('new', { ...auth, tls: optOut });
  scene.world.set('etcdOptions', update);
  await scene.rest();
  const ca = scene.world.api.get('Secret', 'main-peer-ca');
  assert.deepEqual([scene.seen, scene.warning, ca], ['plain', undefined, undefined]);
});

test('an upgraded plain cluster stays as it is, also through an update', async () => {
  const scene = await Scene.of('upgraded');
  scene.world.set('etcdOptions', update);
  await scene.rest();
  const said = [scene.warning, scene.reasonOf('TLSReady')];
  assert.deepEqual([scene.seen, scene.restarts, ...said], ['plain', 3, undefined, undefined]);
});

for (const [what, spec, restarts, reason] of [
  ['auth', auth, 6, undefined],
  ['client TLS', client, 6, 'PeerPortOpen'],
  ['one member', { ...auth, size: 1 }, 2, undefined],
  ['two members', { ...auth, size: 2 }, 4, undefined],
] as const) {
  test(`an upgraded cluster with ${what} warns, and its update closes the port`, async () => {
    const scene = await Scene.of('upgraded', spec);
    assert.deepEqual([scene.seen, scene.restarts], ['plain', 0]);
    assert.deepEqual(
      [scene.reasonOf('TLSReady'), scene.reasonOf('Ready')],
      [reason, 'ClusterReady'],
    );
    assert.match(scene.warning ?? '', /with the next update.*"peer":\{"enabled":true\}/);
    // The forecast must name the restarts for TLS too.
    await checkForecast(scene.world, scene.operator, (world) => world.set('etcdOptions', update));
    const found = [scene.peers, scene.restarts, scene.reasonOf('TLSReady'), scene.warning];
    assert.deepEqual(found, ['tls', restarts, 'Secured', undefined]);
  });
}

test('a forecast needs no right to read the Secrets of the default', async () => {
  const { world } = await Scene.of('new');
  world.api.get = () => {
    throw new KubernetesError(403, 'Forbidden', 'no');
  };
  const { members, refusals, notes } = await forecastOf(world, () => world.set('size', 5));
  assert.deepEqual(
    [members.map(({ action }) => action), refusals, notes],
    [['join', 'join'], [], []],
  );
});

test('members in memory get peer TLS through their successors', async () => {
  const scene = await Scene.of('upgraded', { ...auth, storageSpec: { medium: 'Memory' } });
  scene.world.set('etcdOptions', update);
  await scene.rest();
  assert.deepEqual([scene.peers, scene.restarts], ['tls', 0]);
});

async function hibernate(scene: Scene, meanwhile: () => void): Promise<void> {
  scene.world.set('hibernate', true);
  await scene.run(60, () => scene.world.cluster.status?.phase === 'Hibernated');
  assert.equal(scene.world.workloads.size, 0);
  meanwhile();
  await scene.run(3);
  scene.world.set('hibernate', undefined);
}

const incidents: Readonly<Record<string, (scene: Scene) => unknown>> = {
  'a lost status': (scene) => scene.loseStatus(),
  'a wake': (scene) => hibernate(scene, () => {}),
  'a wake without a status': (scene) => hibernate(scene, () => scene.loseStatus()),
  'a wake with other options': (scene) =>
    hibernate(scene, () => scene.world.set('etcdOptions', update)),
  'a requested restart': ({ world }) => world.annotate(annotationKeys.restartedAt, 'now'),
  'a change of size': ({ world }) => world.set('size', 5),
  'the deletion of all StatefulSets and the status': (scene) => {
    for (const { name } of scene.world.members) scene.world.deleteWorkload(name);
    scene.loseStatus();
  },
  'a new EtcdCluster on its volumes': (scene) => {
    scene.world.makeAgain();
    scene.loseStatus();
  },
  'a quorum recovery': ({ world }) => world.loseQuorum(),
  'a restore in place': ({ world }) => {
    world.savedAuth = world.auth.copy();
    world.set('restore', { replaces: world.cluster.status?.clusterID, name: 'good', destination });
  },
};

for (const [what, incident] of Object.entries(incidents)) {
  for (const [kind, stage] of [
    ['new', 'tls'],
    ['upgraded', 'plain'],
  ] as const) {
    test(`peer ports that are ${stage} stay so through ${what}`, async () => {
      const scene = await Scene.of(kind, { ...auth, ...retained });
      await incident(scene);
      await scene.rest();
      assert.equal(scene.seen, stage);
    });
  }
}

test('a plain peer port is not called Secured while a restore has stopped the members', async () => {
  const scene = await Scene.of('upgraded', client);
  await incidents['a restore in place']?.(scene);
  await scene.run(100, () => scene.world.workloads.size === 0);
  await scene.operator.pass();
  assert.ok(scene.world.cluster.status?.restoring);
  assert.deepEqual([scene.reasonOf('TLSReady'), scene.seen], ['PeerPortOpen', 'plain']);
});

test('volumes are not marked for peer TLS while a scale-in holds the update back', async () => {
  const scene = await Scene.of('upgraded', { ...auth, size: 2 });
  const { world } = scene;
  world.change({ size: 1, etcdOptions: update });
  await scene.run(60, () => world.workloads.size === 1);
  assert.deepEqual([world.workloads.size, scene.seen], [1, 'plain']);
  assert.ok([...world.volumes.values()].every(({ hasPeerTls }) => !hasPeerTls));
  await scene.rest();
  assert.equal(scene.peers, 'tls');
  assert.ok(world.members.every(({ id }) => world.volumeOf(id)?.hasPeerTls));
});

test('members on unmarked volumes with https peer URLs get certificates by themselves', async () => {
  const scene = await Scene.of('upgraded', { tls: { peer: {} }, ...retained });
  scene.world.makeAgain();
  scene.loseStatus();
  scene.world.set('tls', undefined);
  scene.world.peers.isOwed = false;
  await scene.run(60);
  assert.deepEqual([scene.peers, scene.reasonOf('Ready')], ['tls', 'ClusterReady']);
});

for (const size of [1, 3]) {
  test(`the rollback of ${size} members takes the certificates away again`, async () => {
    const scene = await Scene.of('upgraded', { ...auth, size });
    scene.world.set('etcdOptions', badUpdate);
    await scene.run(100);
    const { update: failed, ready } = scene.world.cluster.status ?? {};
    assert.deepEqual([failed?.phase, ready], ['RolledBack', `${size}/${size}`]);
    assert.deepEqual([scene.seen, scene.peers, scene.restarts], ['plain,both', 'plain', 2]);
    scene.world.set('etcdOptions', update);
    await scene.rest();
    assert.equal(scene.peers, 'tls');
  });
}

test('an update that is reverted by hand restarts only its canary again', async () => {
  const scene = await Scene.of('upgraded', auth);
  scene.world.set('etcdOptions', update);
  await scene.run(20, () => scene.restarts > 0);
  scene.world.set('etcdOptions', undefined);
  await scene.rest();
  assert.deepEqual([scene.seen, scene.peers, scene.restarts], ['plain,both', 'plain', 2]);
});

test('an update beside a member that is down brings no peer TLS', async () => {
  const scene = await Scene.of('upgraded', auth);
  scene.world.kill('main-2');
  scene.world.admission.quota.pods = 0;
  scene.world.set('etcdOptions', update);
  await scene.run(10, () => scene.restarts > 0);
  scene.world.admission.quota.pods = Infinity;
  await scene.rest();
  assert.deepEqual([scene.seen, scene.restarts], ['plain', 3]);
});

test('both rounds of restarts begin in a window', async () => {
  const windows = [{ schedule: '0 * * * *', duration: '1m' }];
  const updateStrategy = { canaryDuration: '2m' };
  const scene = await Scene.of('upgraded', { ...client, maintenance: { windows }, updateStrategy });
  const { world } = scene;
  const openWindow = () => world.tick(3_600_000 - (world.clock.wallMs() % 3_600_000));
  world.set('etcdOptions', update);
  await scene.run(30);
  assert.deepEqual([scene.seen, world.cluster.status?.update?.phase], ['plain', 'Pending']);
  openWindow();
  await scene.run(150);
  assert.deepEqual([scene.seen, scene.restarts], ['plain,both', 3]);
  assert.deepEqual(
    (['TLSReady', 'Progressing', 'Ready'] as const).map((type) => scene.reasonOf(type)),
    ['PeerPortOpen', 'WaitingForWindow', 'ClusterReady'],
  );
  assert.match(scene.warning ?? '', /in the next maintenance window/);
  openWindow();
  await scene.run(100);
  assert.deepEqual([scene.peers, scene.restarts, scene.warning], ['tls', 6, undefined]);
});

test('a new EtcdCluster without tls.peer keeps the peer TLS that the deleted one asked for', async () => {
  const scene = await Scene.of('upgraded', retained);
  scene.world.set('tls', { peer: {} });
  await scene.rest();
  scene.forget();
  scene.world.makeAgain();
  scene.loseStatus();
  scene.world.set('tls', undefined);
  await scene.rest();
  assert.equal(scene.seen, 'tls');
});

test('peer TLS outlasts tls.peer and a lost CA, and ends only with the opt-out', async () => {
  const scene = await Scene.of('upgraded', { tls: { peer: {} } });
  const { world } = scene;
  world.set('tls', undefined);
  await scene.rest();
  world.api.delete('Secret', 'main-peer-ca');
  await scene.rest();
  assert.notEqual(world.api.get('Secret', 'main-peer-ca'), undefined);
  assert.deepEqual([scene.seen, scene.restarts], ['tls', 0]);
  world.set('tls', optOut);
  await scene.rest();
  world.set('tls', undefined);
  await scene.rest();
  assert.equal(scene.peers, 'plain');
  assert.ok([...world.volumes.values()].every(({ hasPeerTls }) => !hasPeerTls));
});

for (const size of [1, 2, 3]) {
  test(`a takeover of ${size} plain members gets peer TLS after its finish, without an outage`, async () => {
    const old = { kind: oldKinds[0], replicas: size, namespace: 'db', image: 'old' };
    const world = new OldWorld(old, seededRandom(1));
    const story = new Story(world, { size, ending: 'finish', turn: 'Held' });
    const seen = new Set<string>();
    await story.run('the takeover', {}, () => {
      const { takeover, warningDetails = [] } = world.cluster.status ?? {};
      const isSecured = [...world.workloads.values()].some(({ tls }) => tls !== undefined);
      const warns = warningDetails.some(({ reason }) => reason === 'PeerPortOpen');
      if (takeover?.phase === 'Held') seen.add(`secured: ${isSecured}, warns: ${warns}`);
    });
    assert.deepEqual([...seen], ['secured: false, warns: true']);
    assert.equal(world.peers.checkGoal(), 'tls');
  });
}

for (const peers of ['new', 'upgraded'] as const) {
  test(`in the fixed seeds of ${peers} clusters the default keeps its promises`, async () => {
    for (let seed = 1; seed <= rounds(6); seed += 1) await runSeed(seed, { peers });
  });
}

test('the default peer certificate outlasts a year without an operator at any time', () => {
  assert.ok(defaultPeerTls.renewBeforeMs >= 365 * 86_400_000);
});
