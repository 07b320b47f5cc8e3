/** Replicas in the operator's simulation. `npm run sim:pairs` has all of the pairs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { misled, type Plant } from '../../../../test/sim/operator/planted-faults.ts';
import { replicaEvents, replicaSpec } from '../../../../test/sim/operator/replica-events.ts';
import { runReplicaPair } from '../../../../test/sim/operator/replica-pairs.ts';
import { runSeed } from '../../../../test/sim/operator/run.ts';
import { oldImage } from '../../../../test/sim/operator/updates.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { seededRandom } from '../../../base/random.ts';
import { seedOf } from '../../api/cluster/restore.ts';
import type { StepInput } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { operatorFeatures } from '../../reconcile.ts';
import { promote } from './promotion.ts';

test('in the fixed seeds a replica keeps its promises, and converges', async () => {
  for (let seed = 1; seed <= rounds(8); seed += 1) await runSeed(seed, { isReplica: true });
});

for (const [story, point, event, expected] of [
  ['planned promotion', 'Promote Verifying act', 'the source is down', 'refused: Failed'],
  ['planned promotion', 'Promote Verifying act', "the source's users change", 'planned promotion'],
  ['planned promotion', 'Promote Verifying wait', 'the status is lost', 'planned promotion'],
  [
    'promotion that accepts the loss',
    'Promote Verifying act',
    'the only survivor lags',
    'a recovery loses a promotion',
  ],
  [
    'refused forced promotion',
    'Promote Verifying act',
    'the status is lost',
    'refused: SourceAhead',
  ],
  ['refused forced promotion', 'Promote Verifying act', 'the follower is down', 'forced promotion'],
  ['hibernate of a replica', 'Hibernate Stopping act', 'the source is restored', 'seeded again'],
  ['reseed of a replica', 'Restore Stopping act', 'the request is removed', 'FollowerStarted'],
  ['reseed of a primary', 'Restore Starting act', 'the source is down', 'seeded again'],
  [
    'hibernate of a replica',
    'Hibernate Stopping act',
    'the source compacts past the follower',
    'gap',
  ],
] as const) {
  test(`${story}, at ${point}: ${event}`, async () => {
    const { hasMet, happened } = await runReplicaPair({ story, point, event });
    assert.deepEqual([hasMet, happened.includes(expected)], [true, true]);
  });
}

/** A replica whose new seed has stopped its members, and has just created its first workload. */
async function reseeding() {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ replica: replicaSpec });
  const operator = new Operator(world);
  await operator.settle();
  replicaEvents.reseed(world);
  const founder = () => [...world.workloads].find(([, { restore }]) => seedOf(restore)?.replaces);
  const until = async (isDone: () => unknown) => {
    for (let pass = 0; !isDone(); pass += 1) {
      assert.ok(pass < 50, 'it never happens');
      world.tick();
      await operator.pass();
    }
  };
  await until(founder);
  return { world, operator, until, founder: founder() ?? assert.fail() };
}

test('a founder that is created after its seed was taken back is stopped', async () => {
  const { world, operator, until, founder } = await reseeding();
  replicaEvents['the source is down'](world, 60_000);
  replicaEvents['the request is removed'](world);
  await until(() => world.events.includes('RestoreTakenBack'));
  world.workloads.set(...founder);
  await operator.settle();
  assert.deepEqual([world.cluster.status?.clusterID, world.violations], ['c1', []]);
});

test('a seed that can no longer be taken back names the command that finishes it', async () => {
  const { world, operator } = await reseeding();
  for (let tick = 0; tick < 5; tick += 1) world.tick();
  replicaEvents.promote(world);
  await operator.settle();
  assert.deepEqual([world.cluster.status?.clusterID, world.violations], ['c2', []]);
});

test('a founder that has run is not taken back once its pod has ended', async () => {
  const { world, operator, founder } = await reseeding();
  for (let tick = 0; tick < 5; tick += 1) world.tick();
  replicaEvents['the request is removed'](world);
  await operator.pass();
  world.kill(founder[0]);
  await operator.pass();
  assert.deepEqual([world.workloads.has(founder[0]), world.violations], [true, []]);
});

type Change = <Input extends StepInput>(input: Input) => Input;

/** Every part of the operator is shown a changed input. */
function deluded(change: Change): Plant {
  return (features) => [{ prepare: change }, ...features];
}

function withCluster(fields: (cluster: StepInput['cluster']) => object): Change {
  return (input) => ({ ...input, cluster: { ...input.cluster, ...fields(input.cluster) } });
}

const withReplica = (fields: object) =>
  withCluster(({ spec }) => ({ spec: { ...spec, replica: { ...spec.replica, ...fields } } }));

const asPrimary: Change = (input) => ({
  ...withCluster(({ status }) => ({
    status: { ...status, replica: { clusterID: 'c1', role: 'Primary' } },
  }))(input),
  observed: { ...input.observed, role: undefined },
});

const withOldLastGood = withCluster(({ status }) => ({
  status: { ...status, lastGoodTemplate: { ...status?.lastGoodTemplate, image: oldImage } },
}));

const forgetful: Change = (input) => {
  const { role } = input.observed;
  const record = role?.record && { ...role.record, request: undefined };
  return { ...input, observed: { ...input.observed, role: role && { ...role, record } } };
};

type Step = (world: World) => unknown;
const restore = { replaces: 'c1', name: 'good', destination: { pvc: { claimName: 'backups' } } };
const promoteWith =
  (attempt: number, hasClients: boolean): Step =>
  (world) => {
    world.replica.source.hasClients = hasClients;
    world.set('replica.promote', { clusterID: 'c1', attempt });
  };

const force: Step = (world) => {
  world.replica.source.hasClients = false;
  replicaEvents['promote by force'](world);
};

const losePromotion: Step = (world) => {
  for (const name of ['main-1', 'main-2']) world.loseVolume(name);
  Object.assign(world.volumes.get('main-0') ?? {}, { index: 5 });
  world.set('recovery.quorumLoss', { policy: 'Automatic', graceWindow: '30s' });
};

const canaries: readonly [string, Plant, readonly Step[], RegExp][] = [
  [
    'a promotion that nothing has asked for',
    deluded(withReplica({ promote: { clusterID: 'c1', force: true, acceptLoss: true } })),
    [() => {}],
    /forces a promotion that was not asked for/,
  ],
  [
    'a second attempt for a refused value',
    misled(promote, forgetful),
    [promoteWith(1, true), promoteWith(2, true), promoteWith(1, false)],
    /lets a value promote that was refused/,
  ],
  [
    'a forced promotion that does not ask the follower',
    misled(promote, (input) => ({
      ...input,
      observed: { ...input.observed, follower: undefined },
    })),
    [replicaEvents['promote by force while clients write']],
    /without asking the follower/,
  ],
  [
    'a refused forced promotion that goes on when the source is down',
    misled(promote, (input) =>
      withCluster(({ status }) => ({
        status: { ...status, replica: { ...status?.replica, promotion: undefined } },
      }))(input.observed.follower?.blocker ? forgetful(input) : input),
    ),
    [
      replicaEvents['promote by force while clients write'],
      (world) => replicaEvents['the follower is down'](world, 600_000),
    ],
    /although the source was ahead/,
  ],
  [
    'a new seed that nothing has asked for',
    deluded(withReplica({ reseeds: 'c1-primary' })),
    [() => {}],
    /discards the data of cluster c1/,
  ],
  [
    'a restore of a replica',
    deluded(asPrimary),
    [(world) => world.set('restore', restore)],
    /role is Primary, which is untrue.*restores a replica in place/,
  ],
  [
    'an image before 0.8',
    deluded((input) => asPrimary(withOldLastGood(input))),
    [(world) => world.set('image', oldImage)],
    /an image before 0\.8/,
  ],
  [
    'a promotion that is lost with its bump',
    misled(
      promote,
      withCluster(({ status }) => ({ status: { ...status, highestRevision: 0 } })),
    ),
    [force, losePromotion],
    /lets revision \d+ be used again/,
  ],
  [
    'a promotion that a status has shown, and that is forgotten with its recovery',
    deluded(withCluster(({ status }) => ({ status: { ...status, replica: undefined } }))),
    [force, (world) => world.set('replica.promote', undefined), losePromotion],
    /role is Replica, which is untrue/,
  ],
];

/** Takes the steps on a replica at rest, with time for the operator after each. */
async function violationsOf(features: readonly Feature[], steps: readonly Step[]): Promise<string> {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ replica: replicaSpec });
  await new Operator(world).settle();
  const operator = new Operator(world, { features });
  for (const step of steps) {
    step(world);
    for (let pass = 0; pass < 30; pass += 1) {
      world.tick();
      await operator.pass();
    }
  }
  return world.violations.join();
}

for (const [fault, plant, steps, found] of canaries) {
  test(`the simulation finds ${fault}`, async () => {
    assert.match(await violationsOf(plant(operatorFeatures), steps), found);
    assert.equal(await violationsOf(operatorFeatures, steps), '');
  });
}
