/** Fixed seeds of the operator's simulation (test/sim/operator/run.ts). A failure names its seed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RunOptions, runSeed } from '../../../test/sim/operator/run.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { replaceUnprovisioned } from '../features/admission/unprovisioned-volumes.ts';
import { ensureServices } from '../features/membership/services.ts';
import { replaceLost } from '../features/recovery/replace-lost.ts';
import { rollOut, rollOutStopped } from '../features/rollout/roll-out.ts';
import { changeUsers } from '../features/users/feature.ts';
import { planInputOf } from './reconcile.ts';
import { type PlanInput, type Step, step } from './step.ts';
import { awaitHealth } from './waits.ts';

async function runSeeds(first: number, count: number, options: RunOptions = {}) {
  const happened = new Set<string>();
  for (let seed = first; seed < first + count; seed += 1) {
    for (const one of await runSeed(seed, options)) happened.add(one);
  }
  return happened;
}

test('whatever happens, the cluster is never endangered, its status is true, and it converges', async () => {
  const happened = await runSeeds(1, rounds(32));
  const expected = [
    ...['Compacted', 'AlarmDisarmed', 'Defragmented', 'QuorumRecovered', 'PeerUrlChanged'],
    ...['AuthEnable', 'AuthDisable', 'UserChangePassword', 'UserDelete', 'ForgetLeader'],
    ...['try-restore', 'set-volume-aside', 'adopt-volume', 'grow-volume'],
    ...['Hibernating', 'wake', 'Fenced', 'FenceRefused', 'unfence'],
    ...['recover-quorum', 'accept-data-loss', 'compact, alarm disarm'],
    ...['evicted', 'dead node', 'MovingMember', 'accept a rewrite'],
    ...['CanaryPassed', 'RolledBack', 'save-backup'],
    ...['raise the quota', 'label the pods', 'correct the account', 'correct the Service'],
  ];
  assert.deepEqual(
    expected.filter((one) => !happened.has(one)),
    [],
    'these never happened',
  );
});

test('a member is replaced for its dead node', async () => {
  const happened = await runSeeds(15, 1, { only: ['nodeFaults'] });
  assert.ok(happened.has('replaced for its node'));
});

test('an image that has run unseen is found out by the older one', async () => {
  assert.ok((await runSeeds(12, 1, { only: ['updates'] })).has('newer data refused'));
});

test('the steps that need a quorum are safe in any order', async () => {
  await runSeeds(1_001, rounds(8), { isShuffled: true });
});

/** The order with one step that is shown a changed input. */
function misled(victim: Step, change: (input: PlanInput) => PlanInput) {
  const wrong = step({ needs: [] }, (input) => victim(change(input)));
  return (order: readonly Step[]) => order.map((one) => (one === victim ? wrong : one));
}

const without = (victim: Step) => (order: readonly Step[]) => order.filter((one) => one !== victim);

function withSpec(input: PlanInput, fields: object): PlanInput {
  const { cluster } = input;
  return planInputOf({ ...input, cluster: { ...cluster, spec: { ...cluster.spec, ...fields } } });
}

const canaries: readonly (RunOptions & { fault: string; found: RegExp })[] = [
  {
    fault: 'a rollout that takes every member for healthy',
    canary: misled(rollOut, (input) => {
      const members = input.state.members.map((one) => ({
        ...one,
        health: { isHealthy: true } as const,
      }));
      return { ...input, state: { ...input.state, members } };
    }),
    only: [],
    found: /the operator restarts /,
  },
  {
    fault: 'users that are never changed',
    canary: without(changeUsers),
    only: ['users'],
    found: /authentication|AuthReady/,
  },
  {
    fault: 'a status that overlooks an unhealthy member',
    canary: without(awaitHealth),
    only: ['memberFaults'],
    found: /says Healthy, which is untrue/,
  },
  {
    fault: 'a replacement that does not wait for a silent node',
    canary: misled(replaceLost, (input) =>
      withSpec(input, { placement: { ...input.cluster.spec.placement, replaceAfterMs: 0 } }),
    ),
    only: ['nodeFaults'],
    found: /replaces \S+ before its time/,
  },
  {
    fault: 'a replacement that does not keep the volume',
    canary: misled(replaceLost, (input) =>
      withSpec(input, { recovery: { ...input.cluster.spec.recovery, keepDamagedVolumeMs: 0 } }),
    ),
    only: ['nodeFaults', 'memberFaults'],
    found: /deletes the data of \S+ at once/,
  },
  {
    fault: 'a corrected storage class that does not heal',
    canary: without(replaceUnprovisioned),
    only: ['rules'],
    found: /does not come to rest.*storageclass "missing"/s,
  },
  {
    fault: 'a rollback across a data format',
    canary: misled(rollOutStopped, (input) => {
      const { image } = input.state.template;
      const members = input.state.members.map((one) =>
        one.isUpdated || !one.workload
          ? one
          : { ...one, intent: 'update' as const, workload: { ...one.workload, image } },
      );
      return { ...input, state: { ...input.state, members } };
    }),
    only: ['updates'],
    found: /on the newer data of/,
  },
  {
    fault: 'a fight with a webhook',
    canary: misled(ensureServices, (input) => {
      const objects = input.observed.objects.map((one) => ({
        ...one,
        content: { ...one.content, metadata: { ...one.content?.metadata, annotations: {} } },
      }));
      return { ...input, observed: { ...input.observed, objects } };
    }),
    only: ['rewrites'],
    found: /does not come to rest.*ApplyingServices/s,
  },
];

for (const { fault, found, ...options } of canaries) {
  test(`the simulation finds ${fault}`, async () => {
    await assert.rejects(runSeeds(1, 40, options), found);
  });
}
