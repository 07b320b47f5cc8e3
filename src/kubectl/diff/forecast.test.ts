/** Each forecast is also compared with what the operator then does in the simulation's world. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../test/sim/operator/cluster-model.ts';
import { checkForecast, forecastOf } from '../../../test/sim/operator/forecasts.ts';
import { Operator } from '../../../test/sim/operator/operator.ts';
import { windows } from '../../../test/sim/operator/updates.ts';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../base/random.ts';
import { recoverAnnotation } from '../../operator/api/cluster/recovery.ts';
import { reconcileAnnotation } from '../../operator/api/etcd-cluster.ts';
import type { Forecast } from './forecast.ts';

async function formed(spec: object, moreNodes = 0) {
  const world = new World(clusterOf({}), seededRandom(1));
  const operator = new Operator(world);
  for (let count = 0; count < moreNodes; count += 1) world.nodes.add({});
  world.change(spec);
  await operator.settle();
  // Half-way between two of the world's windows.
  world.tick(360_000 - (world.clock.wallMs() % 240_000));
  return { world, operator };
}

function summary({ members, writes, volumes, dataLoss, refusals, notes }: Forecast): string {
  const actions = [members, volumes].map((all) => all.map(({ action }) => action).join(' '));
  return [...actions, writes, ...dataLoss, ...refusals, ...notes].filter(Boolean).join('; ');
}

const etcdOptions = ['--log-level=warn'];
const restore = { replaces: 'c1', destination: { pvc: { claimName: 'backups' } }, name: 'good' };
const retained = { retentionPolicy: { whenScaled: 'Retain' } };
const podTemplate = (spec: object) => ({ podTemplate: { spec } });

for (const [claim, spec, change, expected] of [
  [
    'a label of the Service disturbs nothing',
    {},
    { service: { labels: { a: 'b' } } },
    /^continue$/,
  ],
  ['an option restarts each member once', {}, { etcdOptions }, /^(restart ?){3}; continue$/],
  ['TLS restarts each member twice', {}, { tls: { peer: {} } }, /^(restart ?){6}; continue$/],
  [
    'the restart of the only member pauses writes',
    { size: 1 },
    { etcdOptions },
    /^restart; pause$/,
  ],
  [
    'members in memory move',
    { storageSpec: { medium: 'Memory' } },
    { etcdOptions },
    /^(move ?){3}; continue$/,
  ],
  ['a smaller size deletes claims', {}, { size: 1 }, /^leave leave; delete delete; continue/],
  [
    'a smaller volume moves the member',
    { size: 1 },
    { storageSpec: { volumeSizeRequest: '1Gi', ...retained } },
    /^move; retain; continue/,
  ],
  [
    'a larger volume restarts the member for its quota',
    { size: 1 },
    { storageSpec: { volumeSizeRequest: '30Gi' } },
    /^restart; expand; pause/,
  ],
  ['hibernation stops writes', {}, { hibernate: true }, /^stop stop stop; stop$/],
  [
    'a restore replaces the keys',
    { size: 1 },
    { restore },
    /^stop start restart; retain; pause; all keys.* backup good/,
  ],
  [
    'an update waits for its window',
    { maintenance: { windows } },
    { etcdOptions },
    /^(restart ?){3}; continue; .*window at/,
  ],
  [
    'an update waits for a fenced member beyond its window',
    { maintenance: { windows } },
    { etcdOptions, fencedMembers: ['main-2'] },
    /^stop; continue; .*the update waits for main-2/,
  ],
  [
    'a fence that costs the quorum is refused',
    { size: 1 },
    { fencedMembers: ['main-0'] },
    /^continue; FenceRefused/,
  ],
  [
    'a refused pod is rolled back',
    {},
    podTemplate({ serviceAccountName: 'missing' }),
    /^restart restart; continue; RolledBack: .*"missing" not found/,
  ],
  [
    'a selector that fits no node is rolled back',
    {},
    podTemplate({ nodeSelector: { a: 'b' } }),
    /continue; RolledBack: .*no node fits/,
  ],
] as const) {
  test(claim, async () => {
    const { world, operator } = await formed(spec);
    assert.match(
      summary(await checkForecast(world, operator, () => world.change(change))),
      expected,
    );
  });
}

for (const [claim, medium, checksWorkloads] of [
  ['a restore in memory loses the keys although its pod is refused', 'Memory', false],
  ['a restore in memory loses the keys although its StatefulSet is refused', 'Memory', true],
  ['a restore gives the keys up although its pod is refused', '', false],
  ['a restore gives the keys up although its StatefulSet is refused', '', true],
] as const) {
  test(claim, async () => {
    const { world, operator } = await formed({ storageSpec: { medium } });
    world.admission.policy = { team: 'a', checksWorkloads };
    const told = await checkForecast(world, operator, () => world.change({ restore }));
    assert.match(summary(told), /; stop; all keys.* backup good.*pods need the label/);
  });
}

test('a second restore is not forecast to take the revision back', async () => {
  const { world, operator } = await formed({ size: 1 });
  await checkForecast(world, operator, () => world.change({ restore }));
  const again = { ...restore, replaces: world.cluster.status?.clusterID };
  const told = await checkForecast(world, operator, () => world.change({ restore: again }));
  assert.match(summary(told), /^stop start restart; retain; pause; all keys/);
  assert.doesNotMatch(summary(told), /the revision went back/);
});

test('a restore in memory does not wait for the pod of a replaced member on a dead node', async () => {
  const { world, operator } = await formed(
    {
      storageSpec: { medium: 'Memory' },
      placement: { replaceAfter: '10m' },
    },
    5,
  );
  const node = world.nodes.all.get(world.pods.get('main-1')?.nodeName ?? '');
  world.nodes.powerOff(node ?? assert.fail('no node'), Infinity);
  for (let tick = 0; tick < 100; tick += 1) {
    await operator.pass();
    world.tick(20_000);
  }
  assert.ok(world.pods.has('main-1') && !world.workloads.has('main-1'));
  const { refusals } = await checkForecast(world, operator, () => world.change({ restore }));
  assert.deepEqual(refusals, []);
});

test('the comparison drops the windows only for a fence that waits for new members', async () => {
  const windowsAfter = async (change: object) => {
    const { world, operator } = await formed({ size: 1, maintenance: { windows } }, 2);
    await checkForecast(world, operator, () => world.change({ etcdOptions, ...change }));
    return world.cluster.spec.maintenance?.windows?.length ?? 0;
  };
  const fencedMembers = ['main-0'];
  assert.equal(await windowsAfter({ size: 3, fencedMembers }), 0);
  assert.equal(await windowsAfter({ size: 3 }), 1);
});

test('the comparison notices a forecast that does not come true', async () => {
  const { world, operator } = await formed({});
  const checked = checkForecast(world, operator, () => world.change({ size: 5 }));
  world.change({ etcdOptions });
  await assert.rejects(checked, /the forecast is .*, but it comes to .*restart/);
});

const byCertManager = {
  client: { provider: 'cert-manager.io', certManager: { issuerRef: { name: 'ca' } } },
};
const ownPassword = { enabled: true, rootCredentialsSecretRef: { name: 'mine' } };

// The world has neither cert-manager nor real quotas, and the comparison needs running members.
for (const [claim, spec, change, expected] of [
  [
    'cert-manager is assumed to issue',
    { size: 1 },
    { tls: byCertManager },
    /^restart restart; pause$/,
  ],
  [
    'the longest change ends',
    { size: 9, storageSpec: { medium: 'Memory' } },
    { tls: { peer: {} } },
    /^(move ?){18}; continue$/,
  ],
  [
    'a quota below the data stops writes',
    {},
    { etcdOptions: ['--quota-backend-bytes=5'] },
    /; stop; .*quota/,
  ],
  [
    'a missing Secret is a refusal',
    {},
    { auth: ownPassword },
    /^continue; SecretMissing: Secret mine/,
  ],
  [
    'authentication restarts nothing',
    {},
    { auth: { enabled: true } },
    /^continue; authentication is enabled$/,
  ],
] as const) {
  test(claim, async () => {
    const { world } = await formed(spec);
    assert.match(summary(await forecastOf(world, () => world.change(change))), expected);
  });
}

/** The forecast for a cluster that something has happened to. */
async function after(event: (world: World) => unknown, change: (world: World) => unknown) {
  const { world, operator } = await formed({});
  event(world);
  for (let pass = 0; pass < 6; pass += 1) {
    world.tick();
    await operator.pass();
  }
  return summary(await forecastOf(world, change));
}

test('a hibernated cluster wakes', async () => {
  const told = await after(
    (world) => world.set('hibernate', true),
    (world) => world.set('hibernate', false),
  );
  assert.equal(told, 'start start start; start');
});

test('a paused cluster does nothing, and says why', async () => {
  const told = await after(
    (world) => world.annotate(reconcileAnnotation, 'disabled'),
    (world) => world.change({ size: 1 }),
  );
  assert.match(told, /^continue; Paused: /);
});

test('a rollout that is under way is finished', async () => {
  const told = await after(
    (world) => world.change({ etcdOptions }),
    (world) => world.change({ service: { labels: { a: 'b' } } }),
  );
  assert.equal(told, 'restart; continue', 'the second member has just been told to restart');
});

test('a confirmed recovery may lose writes', async () => {
  const told = await after(
    (world) => world.loseQuorum(),
    (world) =>
      world.annotate(recoverAnnotation, world.cluster.status?.recovery?.quorumLoss?.confirmation),
  );
  assert.match(
    told,
    /^stop stop restart join join; start; the writes that main-\d has not received/,
  );
});

test('a new EtcdCluster beside kept claims adopts them, and skips its restore', async () => {
  const { world } = await formed({});
  world.makeAgain();
  world.cluster = { ...world.cluster, status: undefined };
  const bootstrap = { restore: { destination: restore.destination } };
  const told = summary(await forecastOf(world, () => world.change({ bootstrap })));
  assert.match(told, /^start start start; adopt adopt adopt; start; .*restore was skipped/);
});

test('a policy that refuses the StatefulSet restarts no member', async () => {
  const { world, operator } = await formed({});
  world.admission.policy = { team: 'a', checksWorkloads: true };
  const told = await checkForecast(world, operator, () => world.change({ etcdOptions }));
  assert.match(summary(told), /^continue; WriteRefused: .*team=a/);
});

test('the tolerations that admission adds outlast the last old pod', async () => {
  const { world, operator } = await formed({ size: 1 });
  world.admission.toleratedTaint = 'arm';
  world.change({ etcdOptions });
  await operator.settle();
  for (const node of world.nodes.all.values()) Object.assign(node, { taint: 'arm' });
  assert.deepEqual(
    (await checkForecast(world, operator, () => world.change({ restore }))).refusals,
    [],
  );
});

test('a new member that no node takes is a refusal', async () => {
  const told = await after(
    ({ nodes }) => nodes.all.forEach((node) => void Object.assign(node, { taint: 'full' })),
    (world) => world.change({ size: 5 }),
  );
  assert.match(told, /^continue; .*main-3.*no node fits/);
});

test('a mistyped flag is rolled back', async () => {
  const { world } = await formed({});
  const told = await forecastOf(world, ({ cluster }) => {
    // The API server stores this, although a manifest file is refused.
    world.cluster = { ...cluster, spec: { ...cluster.spec, etcdOptions: ['--log-levle=warn'] } };
  });
  assert.match(
    summary(told),
    /^restart restart; continue; RolledBack: .*--log-levle is not a flag/,
  );
});
