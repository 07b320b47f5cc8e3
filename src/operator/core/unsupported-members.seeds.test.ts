import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessChanges } from '../../../test/sim/operator/access.ts';
import { World } from '../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../test/sim/operator/operator.ts';
import { Person } from '../../../test/sim/operator/person.ts';
import { oldImage } from '../../../test/sim/operator/updates.ts';
import { clusterOf, podSettings } from '../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../base/random.ts';
import { conditionIn } from '../api/conditions.ts';
import { replaceAnnotation } from './operations/remedy.ts';

const reason = 'UnsupportedMembers';
const step = `"image":"${podSettings.defaultImage}"`;

/** A cluster of 0.7, beside which no person acts until `upgrade`. */
async function formed(spec: object = {}) {
  const world = new World(clusterOf({}), seededRandom(1));
  const operator = new Operator(world);
  world.change({ image: oldImage, ...spec });
  const run = async (passes = 60, ms?: number): Promise<void> => {
    for (let pass = 0; pass < passes; pass += 1) {
      world.tick(ms);
      await operator.pass();
    }
    assert.equal(world.violations[0], undefined);
  };
  const status = () => world.cluster.status ?? assert.fail('no status');
  const warning = () => status().warningDetails?.find((one) => one.reason === reason);
  const images = () => [...new Set([...world.workloads.values()].map(({ image }) => image))];
  /** The person knows only what the status says. */
  const upgrade = async (): Promise<void> => {
    await operator.settle(new Person(world));
    // The update may wait for a window.
    await run(100);
    const { size } = world.cluster.spec;
    assert.deepEqual(
      [images(), warning(), status().ready, world.violations],
      [[podSettings.defaultImage], undefined, `${size}/${size}`, []],
    );
  };
  await run();
  assert.equal(conditionIn(status(), 'Ready')?.status, 'True');
  return { world, operator, run, status, warning, images, upgrade };
}

test('a cluster of 0.7 names its step, keeps its certificates, users and backups, and is upgraded', async () => {
  const updateStrategy = { backup: { scheduleRef: 'nightly' } };
  const { world, run, status, warning, images, upgrade } = await formed({
    tls: { peer: {}, client: {} },
    auth: { enabled: true },
    updateStrategy,
  });
  world.mayBackupsFail = false;
  assert.match(warning()?.message ?? '', /v0\.7\.0, and the operator supports only 0\.9 or later/);
  assert.ok(warning()?.remedies?.[0]?.command.includes(step));
  const ids = status().members.map(({ id }) => id);

  const certificate = () => JSON.stringify(world.api.get('Secret', 'main-server-tls'));
  const first = certificate();
  await run(100, 86_400_000);
  await run();
  assert.notEqual(certificate(), first);
  assert.equal(conditionIn(status(), 'TLSReady')?.status, 'True');
  accessChanges['declare a user']?.(world, 0);
  await run();
  assert.equal(world.auth.users.size, 2);

  world.set('etcdOptions', ['--snapshot-count=7']);
  await run();
  assert.deepEqual([status().update, images(), world.backups.length], [undefined, [oldImage], 1]);
  assert.equal(world.events.filter((one) => one === reason).length, 1);
  await upgrade();
  assert.deepEqual([status().members.map(({ id }) => id), world.backups.length], [ids, 2]);
});

const memory = { storageSpec: { medium: 'Memory' } };
const gated = { maintenance: { windows: [{ schedule: '*/4 * * * *', duration: '1m' }] } };
const lose = (world: World) => world.loseVolume('main-1');
const replace = (world: World) =>
  world.annotate(replaceAnnotation, world.members[1]?.id.toString(16));

for (const [what, spec, cause] of [
  ['the rebuild of a lost member', {}, lose],
  ['a rebuild, for which the upgrade would wait,', gated, lose],
  ['a scale-in', {}, (world: World) => world.set('size', 1)],
  ['a replacement', {}, replace],
  ['an update in memory', memory, (world: World) => world.set('etcdOptions', ['--max-txn-ops=9'])],
] as const) {
  test(`${what} waits until the upgrade is asked for`, async () => {
    const { world, run, status, upgrade } = await formed(spec);
    const before = world.members.map(({ id }) => id);
    cause(world);
    await run();
    assert.deepEqual(
      world.members.map(({ id }) => id),
      before,
    );
    assert.equal(conditionIn(status(), 'Stalled')?.reason, reason);
    assert.ok(status().remedies?.some(({ command }) => command.includes(step)));
    await upgrade();
  });
}

for (const [what, more] of [
  ['at once', {}],
  [
    'without the backup and the window',
    { ...gated, updateStrategy: { backup: { scheduleRef: 'nightly' } } },
  ],
] as const) {
  test(`a lost quorum is recovered only with the upgrade, which comes ${what}`, async () => {
    const recovery = { quorumLoss: { policy: 'Automatic', graceWindow: '30s' } };
    const { world, run, status, upgrade } = await formed({ recovery, ...more });
    world.loseQuorum();
    await run();
    assert.equal(world.recoveries.size, 0);
    assert.match(conditionIn(status(), 'QuorumLost')?.message ?? '', /not recovered yet.*0\.9/);
    await upgrade();
    assert.equal(world.recoveries.size, 1);
  });
}

test('it grows, hibernates and wakes on its image, and its volumes alone raise nothing', async () => {
  const { world, run, status, warning, images } = await formed();
  world.set('size', 5);
  await run();
  world.set('hibernate', true);
  await run();
  assert.deepEqual([status().phase, warning()], ['Hibernated', undefined]);
  world.set('hibernate', false);
  await run();
  assert.deepEqual([status().ready, images(), warning()?.reason], ['5/5', [oldImage], reason]);
});

test('after the loss of all data it is restored onto a supported image', async () => {
  const { world, run, status, upgrade } = await formed();
  for (const { name } of world.members) world.loseVolume(name);
  await run();
  const replaces = status().clusterID;
  const restore = { replaces, name: 'good', destination: { pvc: { claimName: 'backups' } } };
  world.change({ image: podSettings.defaultImage, restore });
  await upgrade();
  assert.notEqual(status().clusterID, replaces);
});

test('a failed upgrade returns to 0.7, and a finished one does not', async () => {
  const { world, run, status, images, upgrade } = await formed();
  world.change({ image: podSettings.defaultImage, etcdOptions: ['--host-whitelist=crashes'] });
  await run();
  assert.deepEqual(
    [status().update?.phase, status().ready, images()],
    ['RolledBack', '3/3', [oldImage]],
  );
  await upgrade();
  world.set('image', oldImage);
  await run();
  assert.equal(conditionIn(status(), 'Stalled')?.reason, reason);
  assert.deepEqual(images(), [podSettings.defaultImage]);
  await upgrade();
});
