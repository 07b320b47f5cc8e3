/** Fixed seeds of the operator's simulation (test/sim/operator/run.ts). A failure names its seed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RunOptions, runSeed } from '../../../test/sim/operator/run.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { rollOut } from '../features/rollout/roll-out.ts';
import { changeUsers } from '../features/users/feature.ts';
import type { ClusterState } from './state.ts';
import { type Step, step } from './step.ts';
import { awaitHealth } from './waits.ts';

async function runSeeds(first: number, count: number, options: RunOptions = {}) {
  const happened = new Set<string>();
  for (let seed = first; seed < first + count; seed += 1) {
    for (const one of await runSeed(seed, options)) happened.add(one);
  }
  return happened;
}

test('whatever happens, the cluster is never endangered, its status is true, and it converges', async () => {
  const happened = await runSeeds(1, rounds(40));
  const expected = [
    ...['Compacted', 'AlarmDisarmed', 'Defragmented', 'QuorumRecovered', 'PeerUrlChanged'],
    ...['AuthEnable', 'AuthDisable', 'UserChangePassword', 'UserDelete', 'ForgetLeader'],
    ...['try-restore', 'set-volume-aside', 'adopt-volume', 'grow-volume'],
    ...['Hibernating', 'wake', 'Fenced', 'FenceRefused', 'unfence'],
    ...['recover-quorum', 'accept-data-loss', 'create secret', 'compact, alarm disarm'],
  ];
  assert.deepEqual(
    expected.filter((one) => !happened.has(one)),
    [],
    'these never happened',
  );
});

test('the steps that need a quorum are safe in any order', async () => {
  await runSeeds(1_001, rounds(15), { isShuffled: true });
});

/** The order with one step that is shown a changed state. */
function misled(victim: Step, change: (state: ClusterState) => ClusterState) {
  const wrong = step({ needs: [] }, (input) => victim({ ...input, state: change(input.state) }));
  return (order: readonly Step[]) => order.map((one) => (one === victim ? wrong : one));
}

const without = (victim: Step) => (order: readonly Step[]) => order.filter((one) => one !== victim);

const canaries = [
  {
    fault: 'a rollout that takes every member for healthy',
    canary: misled(rollOut, (state) => {
      return {
        ...state,
        members: state.members.map((one) => ({ ...one, health: { isHealthy: true } })),
      };
    }),
    found: /the operator restarts /,
  },
  {
    fault: 'users that are never changed',
    canary: without(changeUsers),
    found: /authentication|AuthReady/,
  },
  {
    fault: 'a status that overlooks an unhealthy member',
    canary: without(awaitHealth),
    found: /says Healthy, which is untrue/,
  },
];

for (const { fault, canary, found } of canaries) {
  test(`the simulation finds ${fault}`, async () => {
    await assert.rejects(runSeeds(1, 40, { canary }), found);
  });
}
