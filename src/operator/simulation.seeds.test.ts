/**
 * Fixed seeds of the operator's simulation (test/sim/operator/run.ts). A failure names its seed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { misjudging, misled, without } from '../../test/sim/operator/planted-faults.ts';
import { type RunOptions, runSeed } from '../../test/sim/operator/run.ts';
import { rounds } from '../../test/support/rounds.ts';
import { planInputOf } from './core/pass.ts';
import { type PlanInput, proceed, waitFor } from './core/step.ts';
import { awaitHealth } from './core/waits.ts';
import { recreateUnprovisioned } from './features/admission/unprovisioned-volumes.ts';
import { ensureServices } from './features/membership/services.ts';
import { removeLeftovers } from './features/membership/workloads.ts';
import { ensureNetworkPolicy, followDefaultPolicy } from './features/network/steps.ts';
import { rebuildStranded } from './features/placement/dead-nodes.ts';
import { recovery } from './features/recovery/feature.ts';
import { recoverQuorum } from './features/recovery/recover-quorum.ts';
import { replaceDamaged } from './features/recovery/replace-damaged.ts';
import { restore } from './features/restore/feature.ts';
import { restoreInPlace } from './features/restore/restore-in-place.ts';
import { rollOut } from './features/rollout/roll-out.ts';
import { changeUsers } from './features/users/feature.ts';
import { operatorFeatures } from './reconcile.ts';

async function runSeeds(first: number, count: number, options: RunOptions = {}) {
  const happened = new Set<string>();
  for (let seed = first; seed < first + count; seed += 1) {
    for (const one of await runSeed(seed, options)) happened.add(one);
  }
  return happened;
}

test('in the fixed seeds the cluster is never endangered, its status is true, and it converges', async () => {
  const happened = await runSeeds(1, rounds(32));
  const expected = [
    'Compacted',
    'AlarmDisarmed',
    'Defragmented',
    'QuorumRecovered',
    'PeerUrlChanged',
    'AuthEnable',
    'AuthDisable',
    'UserChangePassword',
    'UserDelete',
    'ForgetLeader',
    'try-restore',
    'set-volume-aside',
    'adopt-volume',
    'grow-volume',
    'Hibernating',
    'wake',
    'Fenced',
    'FenceRefused',
    'unfence',
    'recover-quorum',
    'accept-data-loss',
    'compact',
    'evicted',
    'dead node',
    'MovingMember',
    'accept a rewrite',
    'late write',
    'change during a pass',
    'the operator is cut off',
    'CanaryPassed',
    'RolledBack',
    'save-backup',
    'raise the quota',
    'label the pods',
    'correct the account',
    'correct the Service',
  ];
  assert.deepEqual(
    expected.filter((one) => !happened.has(one)),
    [],
    'these never happened',
  );
});

test('the simulation finds a cluster that lacks its default policy, or loses it too early', async () => {
  const needless = misled(followDefaultPolicy, (input) => ({
    ...input,
    settings: { ...input.settings, runsInPod: false },
  }));
  for (const [canary, finding] of [
    [without(ensureNetworkPolicy), /lets every namespace reach/],
    [needless, /opens the client port before/],
  ] as const) {
    const only = [] as const;
    let seed = 100_002;
    while (!finding.test(String(await runSeed(seed, { only, canary }).catch(String)))) {
      seed += 3;
      assert.ok(seed < 100_200, `no seed finds ${finding}`);
    }
    await runSeed(seed, { only });
  }
});

for (const [claim, only, expected] of [
  ['a member is replaced for its dead node', ['nodeFaults'], 'replaced for its node'],
  ['a silent member leaves the Service', ['nodeFaults', 'races'], 'mark-unready'],
  ['an image that has run unseen is found out by the older one', ['updates'], 'newer data refused'],
  [
    'a lost quorum is recovered without a person',
    ['memberFaults', 'automatic'],
    'automatic recovery',
  ],
  [
    'a survivor whose member list lags is recovered',
    ['memberFaults'],
    'recovery from a lagging list',
  ],
] as const) {
  test(claim, async () => {
    let seed = 1;
    while (!(await runSeed(seed, { only })).includes(expected)) {
      seed += 1;
      assert.ok(seed <= 60, 'it never happened');
    }
  });
}

test('members that find damage are replaced safely, and the last ones are salvaged', async () => {
  const happened = await runSeeds(1, rounds(12), { only: ['memberFaults'], hasFindings: true });
  for (const one of ['replaced for a finding', 'salvage', 'delete the kept volumes'])
    assert.ok(happened.has(one), one);
});

test('a survivor that is behind a backup goes on only if a person chooses it', async () => {
  const happened = await runSeeds(1, rounds(16), { only: ['memberFaults'], hasLastBackup: true });
  for (const one of ['choose the older copy', 'recovery from an older copy', 'restore'])
    assert.ok(happened.has(one), one);
});

test('operations on members are safe in any order', async () => {
  await runSeeds(1_001, rounds(8), { isShuffled: true });
});

function withSpec(input: PlanInput, fields: object): PlanInput {
  const { cluster } = input;
  return planInputOf(
    { ...input, cluster: { ...cluster, spec: { ...cluster.spec, ...fields } } },
    operatorFeatures,
  );
}

function withoutFindings(input: PlanInput): PlanInput {
  const members = input.state.members.map((one) => ({ ...one, damage: undefined }));
  return { ...input, state: { ...input.state, members } };
}

const canaries: readonly (RunOptions & { fault: string; found: RegExp })[] = [
  {
    fault: 'a rollout that takes every member for healthy',
    canary: misled(rollOut, (input) => {
      const members = input.state.members.map((one) => ({
        ...one,
        verdict: { ...one.verdict, state: 'Healthy' } as const,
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
    found: /authentication|AuthReady|"add user user-/,
  },
  {
    fault: 'a status that overlooks an unhealthy member',
    canary: without(awaitHealth),
    only: ['memberFaults'],
    found: /says Healthy, which is untrue/,
  },
  {
    fault: 'a replacement that does not wait for a silent node',
    canary: misled(rebuildStranded, (input) =>
      withSpec(input, { placement: { ...input.cluster.spec.placement, replaceAfterMs: 0 } }),
    ),
    only: ['nodeFaults'],
    found: /replaces \S+ before its time/,
  },
  {
    fault: 'a replacement that does not keep the volume',
    canary: misled(rebuildStranded, (input) =>
      withSpec(input, { recovery: { ...input.cluster.spec.recovery, keepDamagedVolumeMs: 0 } }),
    ),
    only: ['nodeFaults'],
    found: /deletes the data of \S+ at once/,
  },
  {
    fault: 'a recovery that overlooks a newer backup',
    canary: misled(recoverQuorum, (input) => ({
      ...input,
      observed: { ...input.observed, backups: { backups: [], schedules: [] } },
    })),
    only: ['memberFaults'],
    hasLastBackup: true,
    found: /although a backup has more/,
  },
  {
    fault: 'a damaged volume that is not kept',
    canary: misled(removeLeftovers, withoutFindings),
    only: [],
    hasFindings: true,
    found: /deletes the damaged volume of/,
  },
  {
    fault: 'a replacement that trusts a damaged member',
    canary: misled(replaceDamaged, (input) => {
      const { members } = withoutFindings(input).state;
      const first = input.state.members.findIndex(({ damage }) => damage);
      const seen = members.map((one, at) =>
        at === first ? (input.state.members[at] ?? one) : one,
      );
      return {
        ...input,
        state: { ...input.state, members: seen, leader: seen.find((one) => one.isLeader) },
      };
    }),
    only: [],
    hasFindings: true,
    found: /although all are damaged|(promotes|moves the leadership to) the damaged/,
  },
  {
    fault: 'damaged volumes that pile up',
    canary: misled(replaceDamaged, (input) => ({
      ...input,
      observed: {
        ...input.observed,
        volumes: input.observed.volumes.map((volume) => ({ ...volume, damage: '' })),
      },
    })),
    only: [],
    hasFindings: true,
    found: /piles up/,
  },
  {
    fault: 'a verdict that takes a silent voter for lost',
    canary: misjudging(recovery, recoverQuorum, (input) => {
      const members = input.state.members.map((one) =>
        one.verdict.hasData === 'unknown'
          ? { ...one, verdict: { ...one.verdict, hasData: 'no', votes: 'no' } as const }
          : one,
      );
      return { ...input, state: { ...input.state, members } };
    }),
    only: ['nodeFaults', 'automatic'],
    found: /the operator (stops voter \S+|has \S+ go on alone without need).*RecoveringQuorum/s,
  },
  {
    fault: 'a corrected storage class that does not heal',
    canary: without(recreateUnprovisioned),
    only: ['rules'],
    found: /does not come to rest.*storageclass "missing"/s,
  },
  {
    fault: 'a rollback across a data format',
    canary: misled(rollOut, (input) => {
      const { image } = input.state.template;
      const members = input.state.members.map((one) =>
        one.isUpdated || !one.workload ? one : { ...one, workload: { ...one.workload, image } },
      );
      return { ...input, state: { ...input.state, members } };
    }),
    only: ['updates'],
    found: /on the newer data of/,
  },
  {
    fault: 'a restore that overlooks an earlier bump',
    canary: misjudging(restore, restoreInPlace, (input) => {
      const { restored: _, ...known } = input.cluster.status ?? {};
      const status = input.cluster.status && { ...known, members: [], highestRevision: 0 };
      return { ...input, cluster: { ...input.cluster, status } } as PlanInput;
    }),
    only: ['memberFaults', 'backups'],
    found: /lets revision \d+ be used again/,
  },
  {
    fault: 'a wait without a deadline',
    canary: (features) => [
      { hold: ({ state }) => (state.hasFormed ? waitFor('RollingOut', 'for ever') : proceed) },
      ...features,
    ],
    only: [],
    found: /waits without saying so/,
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

for (const { fault, found, only = [], ...options } of canaries) {
  test(`the simulation finds ${fault}`, async () => {
    await assert.rejects(runSeeds(1, 40, { ...options, only: [...only, 'races'] }), found);
  });
}
