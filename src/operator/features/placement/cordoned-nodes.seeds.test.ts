/** Node pools are replaced in the simulation, by a provider that waits for each drain. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { hostLabel, type Node } from '../../../../test/sim/operator/nodes.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { checkSafety, traceOf } from '../../../../test/sim/operator/rest.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const optIn = { placement: { moveOffCordonedNodes: true } };
const rule = {
  topologyKey: hostLabel,
  labelSelector: { matchLabels: { 'etcd-ts.dev/cluster': 'main' } },
};
const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [rule] } };
const oneEach = { podTemplate: { spec: { affinity } } };

/** A cluster on local volumes, with one node for each member. */
async function pool(spec: object) {
  const world = new World(clusterOf({}), seededRandom(1));
  const maintenance = { nospace: 'Remediate' };
  world.change({ storageSpec: { storageClassName: 'local' }, maintenance, ...spec });
  const { size } = world.cluster.spec;
  while (world.nodes.all.size < size) world.nodes.add({});
  const operator = new Operator(world);
  await operator.settle();
  const seen = { fewestVoters: size };
  const step = async (): Promise<void> => {
    world.tick(5_000);
    await operator.pass();
    checkSafety(world);
    const running = world.hasQuorum ? world.voters().filter(({ id }) => world.runs(id)) : [];
    seen.fewestVoters = Math.min(seen.fewestVoters, running.length);
  };
  const until = async (isDone: () => unknown): Promise<void> => {
    for (let count = 0; !isDone(); count += 1) {
      if (count === 200) assert.fail(`${traceOf(world)}\n${JSON.stringify(world.cluster.status)}`);
      await step();
    }
  };
  const has = (type: 'Ready' | 'Stalled') =>
    conditionIn(world.cluster.status, type)?.status === 'True';
  const cordon = (node: Node, isDrain = false): void => {
    node.cordon = { isDrain, untilMs: Infinity };
  };
  const remove = async (node: Node): Promise<void> => {
    cordon(node, true);
    await until(() => world.nodes.podsOn(node.name).length === 0);
    world.nodes.delete(node);
  };
  const old = [...world.nodes.all.values()] as [Node, ...Node[]];
  return { world, operator, old, seen, step, until, has, cordon, remove };
}

test('the pass that rolls an update back judges the nodes by the earlier template', async () => {
  const { world, until, has } = await pool({ size: 1, placement: { rebalance: false } });
  world.change({ size: 3 });
  await until(() => world.voters().length === 3 && has('Ready'));
  world.nodes.add({});
  world.nodes.add({});
  const podTemplate = { spec: { nodeSelector: { [hostLabel]: 'none' } } };
  world.change({ podTemplate, storageSpec: { storageClassName: 'zonal' } });
  await until(() => world.cluster.status?.update?.phase === 'RolledBack');
  assert.equal(conditionIn(world.cluster.status, 'FaultTolerant')?.reason, 'NeedlessMajority');
});

test('the nodes are judged by the earlier template while an update waits, and no longer', async () => {
  const { world, until, has } = await pool({ size: 1, placement: { rebalance: false } });
  const [only] = world.nodes.all.keys();
  world.change({ size: 3, podTemplate: { spec: { nodeSelector: { [hostLabel]: only } } } });
  await until(() => world.voters().length === 3 && has('Ready') && !world.cluster.status?.update);
  world.nodes.add({});
  world.nodes.add({});
  const reasonIn = async (phase: string) => {
    await until(() => world.cluster.status?.update?.phase === phase);
    return conditionIn(world.cluster.status, 'FaultTolerant')?.reason;
  };
  world.change({ podTemplate: {}, updateStrategy: { backup: { scheduleRef: 'nightly' } } });
  assert.equal(await reasonIn('BackingUp'), 'TooFewNodes');
  assert.equal(await reasonIn('Canary'), 'NeedlessMajority');
});

for (const [name, spec] of Object.entries({
  'three members': {},
  'one member': { size: 1 },
  'five members with an anti-affinity': { size: 5, ...oneEach },
  'members in memory': { storageSpec: { medium: 'Memory' } },
})) {
  for (const isAtOnce of [false, true]) {
    const how = isAtOnce ? 'at once' : 'node by node';
    test(`${name}: a pool is drained ${how}, and no vote is ever missing`, async () => {
      const { world, old, seen, until, has, cordon, remove } = await pool({ ...optIn, ...spec });
      if (isAtOnce) for (const node of old) cordon(node, true);
      if (isAtOnce) for (const _ of old) world.nodes.add({});
      for (const node of old) {
        if (!isAtOnce) world.nodes.add({});
        await remove(node);
      }
      await until(() => has('Ready'));
      assert.deepEqual([seen.fewestVoters, world.members.length], [old.length, old.length]);
      assert.ok(!world.events.includes('evicted'));
    });
  }
}

test('a pool without a spare node is replaced too, with one member fewer meanwhile', async () => {
  const { world, old, seen, until, has, remove } = await pool({ ...optIn, ...oneEach });
  for (const node of old) {
    await remove(node);
    world.nodes.add({});
  }
  await until(() => has('Ready') && world.voters().length === 3);
  assert.equal(seen.fewestVoters, 2);
  const learners = world.events.filter((event) => event === 'LearnerAdded');
  assert.equal(learners.length, 3, 'each waiting successor gets the new node');
});

test('the only member is never evicted, and the status says what is missing', async () => {
  const { world, old, seen, until, has, cordon } = await pool({ ...optIn, size: 1 });
  cordon(old[0], true);
  await until(() => has('Stalled'));
  assert.equal(seen.fewestVoters, 1);
  assert.match(
    JSON.stringify(world.cluster.status?.remedies),
    /add a node.*moveOffCordonedNodes off/,
  );
});

test('an operator that is killed after every pass still moves a member', async () => {
  const { world, operator, old, seen, until, cordon } = await pool(optIn);
  world.nodes.add({});
  cordon(old[0], true);
  await until(() => {
    operator.kill();
    return world.nodes.podsOn(old[0].name).length === 0;
  });
  assert.equal(seen.fewestVoters, 3);
});

test('an uncordon ends the move, and the members stay', async () => {
  const { world, old, until, has, cordon } = await pool({ ...optIn, ...oneEach });
  const before = world.members.map(({ id }) => id);
  cordon(old[0]);
  await until(() => world.members.length === 4);
  old[0].cordon = undefined;
  await until(() => has('Ready'));
  assert.deepEqual(
    world.members.map(({ id }) => id),
    before,
  );
});

test('the field frees a drain that hangs behind a pending member', async () => {
  const { world, old, until, has, cordon } = await pool({});
  for (const node of old) cordon(node, true);
  for (const _ of old) world.nodes.add({});
  await until(() => has('Stalled'));
  world.change(optIn);
  await until(() => old.every(({ name }) => world.nodes.podsOn(name).length === 0) && has('Ready'));
});

test('without the field nothing moves, and the first status after a cordon has the command', async () => {
  const { world, old, seen, step, until, has, cordon } = await pool({});
  world.nodes.add({});
  cordon(old[0]);
  await step();
  const [remedy, ...more] = world.cluster.status?.remedies ?? [];
  assert.deepEqual([remedy?.cause, more, world.members.length], ['NodeCordoned', [], 3]);
  assert.match(
    world.cluster.status?.warnings.join() ?? '',
    /cannot leave node node-01.*replace-member=/,
  );
  new Person(world).follow();
  await until(() => world.nodes.podsOn(old[0].name).length === 0 && has('Ready'));
  assert.deepEqual([seen.fewestVoters, world.cluster.status?.remedies], [3, undefined]);
});

test('a member that can follow its pod needs no command', async () => {
  const { world, old, step, cordon } = await pool({ storageSpec: { storageClassName: 'network' } });
  cordon(old[0]);
  await step();
  assert.deepEqual(
    [world.cluster.status?.remedies, world.cluster.status?.warnings],
    [undefined, []],
  );
});

test('members that tolerate cordons are not moved, and hold up no drain', async () => {
  const podTemplate = { spec: { tolerations: [{ operator: 'Exists' }] } };
  const { world, old, until, cordon } = await pool({ ...optIn, podTemplate });
  assert.match(
    world.cluster.status?.warnings.join() ?? '',
    /no effect, because the members tolerate/,
  );
  cordon(old[0], true);
  await until(() => world.events.includes('evicted'));
  assert.equal(world.members.length, 3);
});
