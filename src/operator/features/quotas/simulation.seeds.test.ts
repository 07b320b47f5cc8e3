/** The real runner brings quotas to the members of the simulation's world. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { checkForecast } from '../../../../test/sim/operator/forecasts.ts';
import { Operator, type OperatorOptions } from '../../../../test/sim/operator/operator.ts';
import { checkSafety } from '../../../../test/sim/operator/rest.ts';
import { runSeed } from '../../../../test/sim/operator/run.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const quotas = (size: string) => [{ prefix: '/a/', size }];

async function formed(spec: object, mishap: OperatorOptions['mishap'] = () => undefined) {
  const world = new World(clusterOf({}), seededRandom(1));
  world.quotas.begin(seededRandom(1));
  world.edit(spec);
  const calls: string[] = [];
  const operator = new Operator(world, {
    mishap: (moment, call) => {
      calls.push(call);
      return mishap(moment, call);
    },
  });
  await operator.settle();
  /** Each pass comes five seconds after the last. */
  const pass = async (count: number) => {
    for (let at = 0; at < count; at += 1) {
      world.store.compact();
      world.tick();
      await operator.pass();
      checkSafety(world);
    }
  };
  await pass(3);
  return { world, operator, calls, pass };
}

const isAboutQuotas = (call: string) => /quotas|Space/i.test(call);

test('a cluster without quotas has no object, call or status for them', async () => {
  for (const spec of [{}, { quotas: [] }]) {
    const { world, calls } = await formed(spec);
    assert.deepEqual([calls.filter(isAboutQuotas), world.api.list('ConfigMap')], [[], []]);
    assert.equal(world.cluster.status?.quotas, undefined);
  }
});

test('the first quota, a change and the removal arrive promptly, without a restart', async () => {
  const { world, calls, pass } = await formed({});
  const pods = [...world.pods.values()].map(({ uid }) => uid);
  for (const next of [quotas('1Ki'), [...quotas('2Ki'), { prefix: '/b/', size: 9 }], undefined]) {
    world.set('quotas', next);
    for (let at = 0; at < 4; at += 1) {
      await pass(1);
      assert.equal(conditionIn(world.cluster.status, 'Ready')?.status, 'True');
    }
    world.quotas.checkGoal();
  }
  assert.deepEqual(
    [...world.pods.values()].map(({ uid }) => uid),
    pods,
  );
  await pass(24);
  calls.length = 0;
  await pass(2);
  assert.deepEqual([world.cluster.status?.quotas, calls.filter(isAboutQuotas)], [undefined, []]);
});

test('members start while the ConfigMap cannot be read, and get their quotas later', async () => {
  let isBroken = true;
  const { world, pass } = await formed({ quotas: quotas('1Ki') }, (_, call) =>
    isBroken && call === 'get main-quotas' ? 'failed' : undefined,
  );
  await pass(24);
  assert.equal(world.cluster.status?.ready, '3/3');
  assert.match(world.cluster.status.warnings.join(), /cannot read ConfigMap main-quotas/);
  isBroken = false;
  await pass(20);
  world.quotas.checkGoal();
});

test('a deleted or edited ConfigMap is put back', async () => {
  const { world, pass } = await formed({ quotas: quotas('1Ki') });
  const { api } = world;
  const { data } = api.get('ConfigMap', 'main-quotas') ?? assert.fail();
  const edited = {
    kind: 'ConfigMap',
    metadata: { name: 'main-quotas' },
    data: { 'prefix-quotas.json': '' },
  };
  for (const disturb of [() => api.apply(edited), () => api.delete('ConfigMap', 'main-quotas')]) {
    disturb();
    await pass(1);
    assert.deepEqual(api.get('ConfigMap', 'main-quotas')?.data, data);
  }
});

test('a write that lands after the quotas were removed leaves none behind', async () => {
  const { world, pass } = await formed({ quotas: quotas('1Ki') });
  const late = world.api.get('ConfigMap', 'main-quotas') ?? assert.fail();
  world.set('quotas', undefined);
  await pass(12);
  world.api.apply(late);
  await pass(40);
  world.quotas.checkGoal();
});

test('a change during a hibernation is there when the members wake', async () => {
  const { world, operator, pass } = await formed({ quotas: quotas('1Ki') });
  world.set('hibernate', true);
  await pass(20);
  assert.equal(world.cluster.status?.phase, 'Hibernated');
  world.change({ quotas: quotas('2Ki') });
  await pass(1);
  world.set('hibernate', false);
  await operator.settle();
  world.quotas.checkGoal();
});

test('diff forecasts no restart, a prefix that becomes full, and what it cannot know', async () => {
  const { world, operator } = await formed({ quotas: quotas('1Ki') });
  const notesOf = async (next: object | undefined) => {
    const { members, notes } = await checkForecast(world, operator, () =>
      world.set('quotas', next),
    );
    assert.deepEqual(members, []);
    return notes.join('\n');
  };
  assert.equal(await notesOf(quotas('2Ki')), '');
  assert.match(await notesOf(quotas('5')), /^prefix "\/a\/" has reached the size/);
  assert.match(
    await notesOf([{ prefix: '/b/', size: '1Ti' }]),
    /"\/b\/" has no usage.*\n.*more than half/,
  );
  assert.equal(await notesOf(undefined), '');
});

test('seeds with quotas reach their goal', async () => {
  const happened = [];
  for (const seed of [100_000, 100_003, 100_006]) happened.push(...(await runSeed(seed)));
  assert.ok(happened.includes('QuotasApplied'));
});
