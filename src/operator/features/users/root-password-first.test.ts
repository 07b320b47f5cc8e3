import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const auth = { enabled: true };
const backup = { destination: { s3: { bucket: 'backups' } }, name: 'good' };

/** Settles, and checks after each pass that no member is open and that no status misleads. */
async function settleClosed(world: World): Promise<readonly string[]> {
  const person = new Person(world);
  await new Operator(world).settle(person, () => {
    const isServing = world.members.some(({ id }) => world.runs(id));
    assert.ok(!isServing || world.auth.isEnabled, 'a member serves without authentication');
    const claim = conditionIn(world.cluster.status, 'AuthReady')?.status;
    assert.ok(claim !== 'True' || world.hasQuorum, 'AuthReady is True without a quorum');
  });
  assert.deepEqual(world.violations, []);
  return [...person.typed];
}

test('a cluster is never open: new, restored from an open backup, or recreated', async () => {
  const world = new World(clusterOf({ size: 3, auth }), seededRandom(1));
  assert.deepEqual(await settleClosed(world), []);
  const replaces = world.cluster.status?.clusterID;
  world.edit({ size: 3, auth, restore: { ...backup, replaces, serviceAccountName: 'saver' } });
  assert.deepEqual(await settleClosed(world), []);
  assert.notEqual(world.cluster.status?.clusterID, replaces);
  world.edit({ size: 3 });
  world.makeAgain();
  world.cluster = { ...world.cluster, status: undefined };
  assert.deepEqual(await settleClosed(world), []);
});

for (const isOn of [true, false]) {
  test(`without spec.auth, an open backup leaves authentication ${isOn ? 'on' : 'off'}`, async () => {
    const world = new World(clusterOf({ size: 1, auth: { enabled: isOn } }), seededRandom(1));
    const settle = () =>
      isOn ? settleClosed(world) : new Operator(world).settle(new Person(world));
    await settle();
    const replaces = world.cluster.status?.clusterID;
    world.edit({ size: 1, restore: { ...backup, replaces } });
    await settle();
    assert.notEqual(world.cluster.status?.clusterID, replaces);
    assert.equal(world.auth.isEnabled, isOn);
  });
}

test("a new cluster waits for the Secret that is named for root's password", async () => {
  const spec = { size: 1, auth: { ...auth, rootCredentialsSecretRef: { name: 'mine' } } };
  const world = new World(clusterOf(spec), seededRandom(1));
  assert.deepEqual(await settleClosed(world), ['create secret']);
});
