/** Restarts in the simulation's world, whose checks report every dangerous action. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { misled } from '../../../../test/sim/operator/planted-faults.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';
import { replaceAnnotation } from '../../core/operations/remedy.ts';
import { operatorFeatures } from '../../reconcile.ts';
import { rollOut } from './roll-out.ts';

/** A cluster with one member on each node, and volumes that only their node reaches. */
async function formed(size: number, seed = 1): Promise<World> {
  const world = new World(clusterOf({}), seededRandom(seed));
  for (let count = 1; count < size; count += 1) world.nodes.add({});
  world.change({ size, storageSpec: { storageClassName: 'local' } });
  await new Operator(world).settle();
  return world;
}

const podsOf = ({ pods }: World) => [...pods.values()].map(({ uid }) => uid);
const nodesOf = ({ pods }: World) => [...pods.values()].map(({ nodeName }) => nodeName);

for (const mishap of ['late', 'deposed'] as const) {
  for (const [write, field, value] of [
    ['ensure-member', 'etcdOptions', ['--snapshot-count=7']],
    ['delete-member', 'hibernate', true],
  ] as const) {
    test(`${write} of an operator that is ${mishap} fails once another pass has begun`, async () => {
      const world = await formed(3);
      const pods = podsOf(world);
      let isSent = false;
      const operator = new Operator(world, {
        mishap: (_, call) => {
          isSent ||= call === write;
          return call === write ? mishap : undefined;
        },
      });
      world.set(field, value);
      for (let pass = 0; pass < 5; pass += 1) if (!isSent) await operator.pass();
      world.set(field, undefined);
      await operator.pass();
      operator.flush();
      assert.ok(world.trace.includes(`  a late ${write} is refused`));
      await operator.settle();
      assert.deepEqual([podsOf(world), world.violations], [pods, []]);
    });
  }
}

test('a new operator writes to no StatefulSet of a cluster at rest', async () => {
  const operator = new Operator(await formed(3));
  await operator.settle();
  assert.deepEqual(new Set(operator.writes), new Set(['status']));
});

test('a policy that refuses the revocation delays the restarts that meet it by a minute', async () => {
  const world = await formed(3);
  world.admission.policy = { team: 'db', checksWorkloads: true };
  world.set('podTemplate.metadata.labels.team', 'db');
  const operator = new Operator(world);
  for (let seconds = 5; seconds <= 60; seconds += 5) {
    world.tick();
    await operator.pass();
  }
  assert.ok(!operator.writes.includes('ensure-member'));
  await operator.settle();
  assert.equal(operator.writes.filter((write) => write === 'ensure-member').length, 3);
});

test('an update waits for a cordon to end, and names the command once it is overdue', async () => {
  const world = await formed(1);
  const [node] = world.nodes.all.values();
  assert.ok(node);
  node.cordon = { isDrain: false, untilMs: Infinity };
  world.set('etcdOptions', ['--snapshot-count=7']);
  const operator = new Operator(world);
  for (let minute = 0; minute < 20; minute += 1) {
    await operator.pass();
    world.tick(60_000);
    assert.ok(world.hasQuorum);
  }
  assert.match(
    conditionIn(world.cluster.status, 'Stalled')?.message ?? '',
    /kubectl uncordon node-01/,
  );
  node.cordon = undefined;
  await operator.settle();
  assert.deepEqual(world.workloads.get('main-0')?.template.etcdOptions, ['--snapshot-count=7']);
});

for (const size of [1, 3]) {
  test(`a cluster of ${size} on local volumes follows a new node selector without losing a voter`, async () => {
    const world = await formed(size);
    const before = nodesOf(world);
    for (let count = 0; count < size; count += 1) world.nodes.add({ pool: 'new' });
    world.set('podTemplate.spec.nodeSelector', { pool: 'new' });
    await new Operator(world).settle(undefined, () => {
      assert.ok(world.voters().filter(({ id }) => world.runs(id)).length >= size);
    });
    assert.deepEqual(
      [nodesOf(world).filter((node) => before.includes(node)), world.violations],
      [[], []],
    );
  });
}

test('if every node has a member, a successor joins on the node of the one that it replaces', async () => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const world = await formed(3, seed);
    const node = world.pods.get('main-1')?.nodeName;
    world.annotate(replaceAnnotation, world.volumes.get('main-1')?.memberId.toString(16) ?? '');
    await new Operator(world).settle(undefined, () =>
      assert.notEqual(world.cluster.status?.ready, '4/3'),
    );
    assert.equal(world.pods.get('main-3')?.nodeName, node, `seed ${seed}`);
  }
});

test('the simulation finds a rollout that overlooks a cordon', async () => {
  const world = await formed(1);
  for (const node of world.nodes.all.values()) node.cordon = { isDrain: false, untilMs: Infinity };
  world.set('etcdOptions', ['--snapshot-count=7']);
  const plant = misled(rollOut, (input) => ({
    ...input,
    observed: { ...input.observed, nodes: undefined },
  }));
  const operator = new Operator(world, { features: plant(operatorFeatures) });
  for (let pass = 0; pass < 3; pass += 1) await operator.pass();
  assert.match(world.violations.join(), /no node takes its next pod/);
});

/**
 * A cluster whose StatefulSet controller is that of Kubernetes 1.35.2, and that loses its quorum.
 */
async function lostOnSparingController(): Promise<World> {
  const world = await formed(3);
  world.sparesUnreadyPods = true;
  for (const name of ['main-1', 'main-2']) world.loseVolume(name);
  return world;
}

test('a lost quorum is recovered although the controller replaces no unready pod', async () => {
  const world = await lostOnSparingController();
  const operator = new Operator(world);
  await operator.settle();
  assert.equal(operator.writes.filter((write) => write === 'delete-instance').length, 1);
  assert.deepEqual([world.recoveries.size, world.cluster.status?.ready], [1, '3/3']);
  assert.deepEqual(world.violations, []);
});

test('a bad update is rolled back in time although the controller replaces no unready pod', async () => {
  const world = await formed(3);
  world.sparesUnreadyPods = true;
  world.set('etcdOptions', ['--host-whitelist=crashes']);
  const operator = new Operator(world);
  for (let pass = 0; pass < 40; pass += 1) {
    world.tick();
    await operator.pass();
  }
  assert.equal(world.cluster.status?.update?.phase, 'RolledBack');
  assert.deepEqual([world.allVotersRun(), world.violations], [true, []]);
});

test('the operator leaves a pod to the controller for ten seconds, and a ready pod always', async () => {
  const world = await formed(3);
  world.set('etcdOptions', ['--snapshot-count=7']);
  const operator = new Operator(world);
  // Without ticks the controller deletes nothing.
  const passAfter = async (ms: number) => {
    world.clock.advance(ms);
    for (let pass = 0; pass < 4; pass += 1) await operator.pass();
    return operator.writes.includes('delete-instance');
  };
  await passAfter(0);
  const name = [...world.workloads.keys()].find((one) => world.isStopping(one));
  const pod = world.pods.get(name ?? '') ?? assert.fail('no restart has begun');
  pod.ticksToReady = 1;
  assert.equal(await passAfter(9_000), false);
  pod.ticksToReady = 0;
  assert.equal(await passAfter(60_000), false);
  pod.ticksToReady = 1;
  assert.equal(await passAfter(0), true);
});
