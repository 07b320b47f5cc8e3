/** Resized pods in the simulation's world, whose checks report a dangerous restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1ResourceRequirements } from '@kubernetes/client-node';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { readPod } from '../../kubernetes-client/read-objects.ts';

const limit = (memory: string) => ({ limits: { memory } });

/**
 * The manifest asks for 1Gi. `resize` gives the pods what kubelet reports, and counts the restarts.
 */
async function formed(spec: object = {}) {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ podTemplate: { spec: { resources: limit('1Gi') } }, ...spec });
  const operator = new Operator(world);
  await operator.settle();
  const resize = async (resources: V1ResourceRequirements, startedMs = 0): Promise<number> => {
    const own = { name: 'etcd', image: '', imageID: '', ready: true, restartCount: 0, resources };
    const { memoryLimitBytes = assert.fail() } = readPod(
      { status: { containerStatuses: [own] } },
      false,
    );
    const before = [...world.pods.values()];
    for (const pod of before)
      pod.symptoms = { memoryLimitBytes, container: { state: 'running', startedMs } };
    // The record is in the status, so a new operator has it too.
    operator.kill();
    await operator.settle();
    assert.deepEqual([world.violations, world.cluster.status?.phase], [[], 'Healthy']);
    return before.filter((pod) => ![...world.pods.values()].includes(pod)).length;
  };
  return { world, resize };
}

test('an admitted limit, other requests and a raised limit restart no member', async () => {
  const { resize } = await formed();
  assert.equal(await resize(limit('512Mi')), 0);
  assert.equal(await resize({ ...limit('512Mi'), requests: { cpu: '2', memory: '200Mi' } }), 0);
  assert.equal(await resize(limit('2Gi')), 0);
  assert.equal(await resize(limit('512Mi')), 0, 'the members are sized for this limit');
});

test('a lowered limit restarts each member once, and does so again the next time', async () => {
  const { world, resize } = await formed();
  for (const _ of [1, 2]) {
    await resize(limit('1Gi'));
    assert.equal(await resize(limit('512Mi')), 3);
  }
  assert.equal(world.events.filter((event) => event === 'RollOutMember').length, 6);
});

test('a first limit counts as lowered, and members in memory get successors', async () => {
  const { world, resize } = await formed({ storageSpec: { medium: 'Memory' } });
  await resize({});
  assert.equal(await resize(limit('512Mi')), 3);
  assert.equal(world.events.filter((event) => event === 'MemberPromoted').length, 3);
});

test('a process that has started under the lower limit is left alone', async () => {
  const { resize } = await formed();
  await resize(limit('1Gi'));
  assert.equal(await resize(limit('512Mi'), 5_000), 0);
});
