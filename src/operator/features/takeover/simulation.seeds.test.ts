/** Fixed seeds of test/sim/operator/takeover-run.ts. A failure names its seed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1EndpointSlice, V1StatefulSet } from '@kubernetes/client-node';
import { Operator, type OperatorOptions } from '../../../../test/sim/operator/operator.ts';
import { misled } from '../../../../test/sim/operator/planted-faults.ts';
import { OldWorld } from '../../../../test/sim/operator/takeover-model.ts';
import { runTakeoverPair } from '../../../../test/sim/operator/takeover-pairs.ts';
import { runTakeover, Story } from '../../../../test/sim/operator/takeover-run.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { KubernetesError } from '../../kubernetes-client/kubernetes-client.ts';
import { operatorFeatures } from '../../reconcile.ts';
import { moveMembers } from './feature.ts';
import { votersKey } from './progress.ts';

test('a takeover ends on one side, and never endangers the cluster', async () => {
  const happened = new Set<string>();
  for (let seed = 4; seed < 4 + rounds(10); seed += 1) {
    for (const one of await runTakeover(seed)) happened.add(one);
  }
  const expected = ['Finished', 'GivenBack', 'uninstall', 'old pod restarts'];
  assert.deepEqual(
    expected.filter((one) => !happened.has(one)),
    [],
    'these never happened',
  );
});

test('a stop that is on its way when a disk is lost counts with that loss', async () => {
  const options = { kind: 'official', replicas: 1, namespace: 'db', image: 'old' } as const;
  const world = new OldWorld(options, seededRandom(1));
  const story = new Story(world, { size: 1, ending: 'finish', turn: 'Held' });
  const loss = 'a new member has an emptied disk';
  let isSent = false;
  const mishap: OperatorOptions['mishap'] = (moment, call) => {
    if (isSent || moment !== 'before write' || call !== 'patch StatefulSet') return undefined;
    isSent = world.cluster.status?.operation?.phase === 'Stopping';
    return isSent ? 'deposed' : undefined;
  };
  await story.run('a late stop', { mishap }, (operator) => {
    if (!isSent || story.happened.has(loss)) return;
    story.lose(loss, operator);
    assert.equal(world.statefulSet?.spec?.replicas, 0);
  });
  assert.ok(story.happened.has(loss));
});

test('the simulation finds a member that is retired without a comparison', async () => {
  const trusting = misled(moveMembers, (input) => {
    const { observed, cluster, state } = input;
    if (!observed.takeover || cluster.status?.takeover?.phase !== 'Retiring') return input;
    const takeover = { ...observed.takeover, hashes: { voters: votersKey(state), difference: '' } };
    return { ...input, observed: { ...observed, takeover } };
  });
  const features = trusting(operatorFeatures);
  await assert.rejects(async () => {
    for (let seed = 1; seed <= 16; seed += 1) await runTakeover(seed, { features });
  }, /without comparing hashes/);
});

// `npm run sim:pairs -- takeover` runs all of these.
for (const [point, event, ends] of [
  ['Joining Joining mixed', 'the last old member loses its claim', ['GivenBack']],
  ['Leaving Leaving mixed', 'the first old member loses its node', ['GivenBack']],
  ['Retiring Stopping mixed', 'the quorum is lost, old members first', ['GivenBack', 'recovered']],
  ['Joining Joining', 'the quorum is lost, old members first', ['Finished', 'restored']],
] as const) {
  test(`at ${point}, ${event}: it ends as ${ends.join(' and ')}`, async () => {
    const { hasMet, happened } = await runTakeoverPair({ story: 'takeover', point, event });
    assert.deepEqual([hasMet, ...happened.slice(-ends.length)], [true, ...ends]);
  });
}

for (const [claim, event, unwanted] of [
  ['an operator that is cut off gives up no old member', 'the operator is cut off', /abandon/],
  ['a member with a full disk is replaced beside old ones', 'a disk is full', /is overdue/],
  ['the disruption budget counts a returning old member', 'a node is drained', /QuorumLost/],
] as const) {
  test(claim, async () => {
    const point = 'GivingBack Joining mixed';
    const { hasMet, statuses } = await runTakeoverPair({ story: 'takeover', point, event });
    assert.ok(hasMet);
    assert.doesNotMatch(JSON.stringify(statuses), unwanted);
  });
}

test('a takeover whose only survivors are old members names the way out at once', async () => {
  const [point, event] = ['Joining Joining mixed', 'the quorum is lost, new members first'];
  const { statuses, happened } = await runTakeoverPair({ story: 'takeover', point, event });
  const lost = statuses.filter(({ phase }) => phase === 'QuorumLost').slice(0, 3);
  const told = lost.find(needsRestore);
  assert.match(conditionIn(told, 'Available')?.message ?? '', /kubectl etcd backup/);
  assert.deepEqual(stepsIn(statuses), [
    'etcdbackup/main-rescue',
    'etcdcluster/main',
    'statefulset/old',
  ]);
  assert.doesNotMatch(JSON.stringify(lost), /old-2: (has )?neither/);
  assert.doesNotMatch(JSON.stringify(statuses), /cannot return|login with a password/);
  assert.equal(happened.at(-1), 'restored');
});

test('with passwords the plan warns, and the old pods stay until their data is copied', async () => {
  const [point, event] = ['Joining Joining mixed', 'the quorum is lost, new members first'];
  const story = 'takeover with scripts';
  const { statuses, happened } = await runTakeoverPair({ story, point, event });
  assert.match(
    statuses[0]?.takeover?.steps.join('\n') ?? '',
    /quorum is lost.*no backup can be made/,
  );
  assert.deepEqual(stepsIn(statuses), ['pod/old-1 etcdcluster/main', 'statefulset/old']);
  const told = statuses.find(needsRestore);
  assert.match(
    told?.remedies?.[0]?.command ?? '',
    /-- cat \S+\/member\/snap\/db > main-rescue.db$/,
  );
  assert.doesNotMatch(JSON.stringify(told), /--backup|kubectl delete/);
  assert.equal(happened.at(-1), 'restored');
});

function needsRestore(status: EtcdClusterStatus): boolean {
  return conditionIn(status, 'Stalled')?.reason === 'NeedsRestore';
}

/** The objects of the remedies, each time that they change. */
function stepsIn(statuses: readonly EtcdClusterStatus[]): readonly string[] {
  const steps = statuses
    .filter(needsRestore)
    .map(({ remedies = [] }) => remedies.filter(({ cause }) => cause === 'NeedsRestore'))
    .map((remedies) => remedies.map(({ object }) => object).join(' '));
  return [...new Set(steps)];
}

test('a takeover without faults is never Degraded, and its status names who comes and goes', async () => {
  const { statuses } = await runTakeoverPair({ story: 'takeover' });
  assert.deepEqual(
    statuses.filter(({ phase }) => phase === 'Degraded').map(({ operation }) => operation),
    [],
  );
  assert.doesNotMatch(JSON.stringify(statuses), /has not connected to it yet/);
  assert.equal(statuses[0]?.ready, '3/3');
  assert.deepEqual(
    statuses[0].members.map(({ phase, state }) => phase + state),
    Array(3).fill('ReadyHealthy'),
  );
  const moves = statuses.flatMap(({ operation: one }) =>
    one?.phase === 'Joining' ? `${one.member}>${one.successor}` : [],
  );
  assert.equal(
    [...new Set(moves)].join(' '),
    'old-2>main-0 old-1>main-1 old-0>main-2 main-2>old-0 main-1>old-1 main-0>old-2',
  );
});

test('a change that something keeps undoing ends in Stalled, and the takeover then goes on', async () => {
  const options = { kind: 'official', replicas: 1, namespace: 'db', image: 'old' } as const;
  const world = new OldWorld(options, seededRandom(1));
  let stalled = '';
  await new Story(world, { size: 1, ending: 'finish', turn: 'Held' }).run('undone', {}, () => {
    stalled ||= conditionIn(world.cluster.status, 'Stalled')?.message ?? '';
    if (stalled === '' && world.workloads.size > 0)
      world.old.patch('Service', 'old', { metadata: { labels: null } });
  });
  assert.match(stalled, /^marking Service old to be kept failed: .* undoes it at once/);
});

test('a new member that misses an answer does not leave while an old one is missing', async () => {
  const options = { kind: 'preStop', replicas: 3, namespace: 'db', image: 'old' } as const;
  const world = new OldWorld(options, seededRandom(1));
  const story = new Story(world, { size: 3, ending: 'giveBack', turn: 'Held' });
  let passesLeft = 8;
  await story.run('missed answer', {}, () => {
    const [last, other] = world.members.filter(({ name }) => name.startsWith('main-'));
    const isLeaving = world.cluster.status?.takeover?.phase === 'Leaving';
    if (!isLeaving || !last || other || passesLeft === 0) return;
    passesLeft -= 1;
    world.leader = world.members.find(({ name }) => name === 'old-0')?.id ?? 0n;
    // The pod's hook removes its member, and its script adds it again at the next start.
    world.members = world.members.filter(({ name }) => name !== 'old-2');
    world.kill('old-2');
    world.strains.begin('unseen', last.name, 10_000);
    story.meet('an old pod restarts');
  });
  assert.equal(passesLeft, 0);
});

test('the label on a claim gives up one member, and not the next that a script adds', async () => {
  const [point, event] = ['GivingBack Joining mixed', 'the first old member has an emptied disk'];
  const { hasMet } = await runTakeoverPair({ story: 'takeover with scripts', point, event });
  assert.ok(hasMet);
});

function threeOldMembers(): OldWorld {
  const options = { kind: 'hookJob', replicas: 3, namespace: 'db', image: 'old' } as const;
  return new OldWorld(options, seededRandom(1));
}

function refusing(isRefused: (written: V1EndpointSlice & V1StatefulSet) => unknown) {
  return (written: object): void => {
    if (isRefused(written as V1EndpointSlice & V1StatefulSet))
      throw new KubernetesError(403, 'Forbidden', 'a policy forbids it');
  };
}

/** OpenShift's rule, for an operator without the right to endpointslices/restricted. */
const restrictedAddresses = refusing(({ endpoints }) => endpoints?.length);

/** The status of a takeover that is confirmed at once, while `admit` refuses some writes. */
async function planUnder(admit: OldWorld['admit']) {
  const world = Object.assign(threeOldMembers(), { admit });
  const adopt = { statefulSetRef: { name: 'old' }, confirm: world.clusterId.toString(16) };
  world.edit({ size: 3, bootstrap: { adopt } });
  const operator = new Operator(world);
  for (let pass = 0; pass < 3; pass += 1) await operator.pass();
  return { ...world.cluster.status?.takeover, writes: new Set(operator.writes) };
}

for (const [admit, obstacle] of [
  [restrictedAddresses, /^serving the names of old-0, old-1, old-2 would .*slices\/restricted/],
  [refusing(({ spec }) => spec?.replicas === 0), /^scaling StatefulSet old to 0 would be refused/],
  [refusing(({ kind }) => kind === 'Job'), /^blocking the hook old-pre-upgrade would be refused/],
  [refusing(({ kind }) => kind === 'ConfigMap'), /^creating ConfigMap main-takeover would be/],
  [refusing(({ kind }) => kind === 'EtcdCluster'), /^protecting EtcdCluster main would be refused/],
] as const) {
  test(`a later refusal keeps a confirmed takeover from beginning: ${obstacle.source}`, async () => {
    const { phase, obstacles, writes } = await planUnder(admit);
    assert.deepEqual([phase, obstacles?.length, writes], ['Planned', 1, new Set(['status'])]);
    assert.match(obstacles?.[0] ?? '', obstacle);
  });
}

test('the plan says that a refused pod would prevent the way back, and goes ahead', async () => {
  const { phase, dropped } = await planUnder(refusing(({ kind }) => kind === 'Pod'));
  assert.equal(phase, 'Joining');
  assert.match(
    dropped?.at(-1) ?? '',
    /^the way back .* starting pod old-2-return would be refused/,
  );
});

for (const [from, aliasCount] of [
  ['Joining', 0],
  ['Held', 3],
] as const) {
  test(`a cluster is given back although its aliases are refused from ${from} on`, async () => {
    const world = threeOldMembers();
    const story = new Story(world, { size: 3, ending: 'giveBack', turn: 'Held' });
    let served: number | undefined;
    await story.run('refused aliases', {}, () => {
      const { status } = world.cluster;
      const isReached = status?.takeover?.phase === from && world.aliases.length === aliasCount;
      if (isReached) world.admit = restrictedAddresses;
      if (isReached) served = aliasCount;
      if (conditionIn(status, 'Stalled')?.message.includes('a policy forbids it'))
        world.set('bootstrap.adopt.giveBack', true);
    });
    assert.deepEqual([served, world.cluster.status?.takeover?.phase], [aliasCount, 'GivenBack']);
  });
}
