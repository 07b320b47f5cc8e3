/** An overdue operation says how it is taken back, and that command makes the cluster ready. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { events } from '../../../../test/sim/operator/pairs.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

for (const request of ['scale out', 'replace', 'move']) {
  test(`the command in the status withdraws a request that cannot finish: ${request}`, async () => {
    const world = new World(clusterOf({}), seededRandom(1));
    while (world.nodes.all.size < 4) world.nodes.add({});
    world.change({ storageSpec: { storageClassName: 'local' } });
    const operator = new Operator(world);
    await operator.settle();
    const before = world.members.map(({ id }) => id);
    world.strains.begin('busy', 'fleet', Infinity);
    events[request]?.(world, world.members[1] ?? assert.fail(), operator);
    const person = new Person(world, 'to withdraw');
    for (let minute = 0; minute < 15; minute += 1) {
      world.tick(60_000);
      await operator.pass();
      person.follow();
    }
    const ready = conditionIn(world.cluster.status, 'Ready')?.status;
    assert.deepEqual(
      [person.typed.size, ready, world.members.map(({ id }) => id), world.violations],
      [1, 'True', before, []],
    );
  });
}
