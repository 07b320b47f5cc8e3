/**
 * States that only random seeds of the simulation have reached. One more call of the operator gives
 * a seed other faults, so each state is built here directly.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1PodDisruptionBudget } from '@kubernetes/client-node';
import { CertificateWorld } from '../../test/support/operator/certificate-model.ts';
import {
  addressOf,
  bootstrapOf,
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  podOf,
  startMs,
  templateOf,
} from '../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  Passes,
  run,
  settled,
  testRows,
} from '../../test/support/operator/reconcile-rows.ts';
import type { Source } from './api/cluster/takeover.ts';
import { retryAnnotation } from './api/cluster/upgrades.ts';
import type { MemberStatus } from './api/etcd-cluster.ts';
import { stateOf } from './core/derive-state.ts';
import type { MemberTls } from './core/member-plan.ts';
import type { ObservedNode } from './core/observed/placement.ts';
import type { ObservedPod } from './core/observed.ts';
import type { ObservedTakeover } from './features/takeover/observed.ts';
import { oldMembersOf, withClaims } from './features/takeover/old-members.ts';
import type { Progress } from './features/takeover/progress.ts';
import { tls as tlsFeature } from './features/tls/feature.ts';

const one = clusterOf({ size: 1 }, formed);
const three = clusterOf({ size: 3 }, formed);
const outdated = { workload: { templateHash: 'old' }, pod: { templateHash: 'old' } };
const waiting = (reason: string) =>
  ({ isReady: false, container: { state: 'waiting', reason } }) as const;

const byName = (...members: readonly MemberOptions[]) =>
  Object.fromEntries(members.map((member, at) => [`main-${at}`, member]));

/** `a1` is node 1 of zone a. */
function nodes(names: string, changes: Readonly<Record<string, Partial<ObservedNode>>> = {}) {
  const nodeOf = (name: string): [string, ObservedNode] => {
    const labels = { 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': name[0] ?? '' };
    return [name, { name, labels, taints: [], silentSinceMs: undefined, ...changes[name] }];
  };
  return { nodes: new Map(names.split(' ').map(nodeOf)), volumeAffinities: new Map() };
}

const on = (nodeName: string, more: MemberOptions = {}): MemberOptions => ({
  ...more,
  pod: { nodeName, ...more.pod },
});

testRows([
  [
    'an outdated learner restarts before it becomes the second voter',
    three,
    byName(outdated, { ...outdated, listed: { isLearner: true } }),
    'ensure-member main-1',
  ],
  [
    'a running voter that misses an answer is not restarted without a node for its next pod',
    three,
    byName(
      on('a1'),
      on('a1'),
      on('b1', { ...outdated, report: false, pod: { templateHash: 'old', isReady: false } }),
    ),
    'wait: main-2 is not restarted: node b1 is cordoned, and no other node can take its pod and volume',
    nodes('b1', {
      b1: { taints: [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }] },
    }),
  ],
]);

for (const [claim, isReady] of [
  ['a cluster that grows to three voters does so before one restarts', true],
  ['a second voter that is not ready yet also waits for the third', false],
] as const) {
  test(claim, () => {
    const second = { ...outdated, pod: { ...outdated.pod, isReady } };
    const passes = new Passes({ size: 2 }, byName({}, second));
    // An update that has begun goes before the scaling, and this restart has not taken effect.
    assert.equal(doing(passes.after(0)), 'ensure-member main-1');
    passes.spec = { size: 3 };
    assert.equal(doing(passes.after(1)), 'add-learner main-2');
  });
}

test('a ready founder is not restarted while another founder has no workload', () => {
  const cluster = clusterOf({ size: 3 });
  const bootstrap = bootstrapOf(cluster, ['main-0', 'main-1', 'main-2']);
  const unseen = {
    ...outdated,
    report: false,
    workload: { templateHash: 'old', bootstrap },
  } as const;
  const members = byName(unseen, unseen, { workload: false, pod: false });
  assert.equal(doing(run(cluster, members)), 'ensure-member main-2');
});

for (const [claim, origin, minAvailable] of [
  ['the budget of a recreated cluster counts the volumes that it adopts', 'earlier', 3],
  ['volumes that were not adopted do not raise the budget', '', undefined],
] as const) {
  test(claim, () => {
    const kept = { workload: false, pod: false, volume: { origin } } as const;
    const { actions } = run(three, byName(kept, kept, kept, kept), { objects: settled(three, 3) });
    const budgets = actions.flatMap((action) =>
      action.kind === 'apply-object' && action.object.kind === 'PodDisruptionBudget'
        ? [(action.object as V1PodDisruptionBudget).spec?.minAvailable]
        : [],
    );
    assert.equal(budgets[0], minAvailable);
  });
}

test('a refused claim is named before the nodes that do not respond', () => {
  const refusal = 'storageclass "missing" not found';
  const pending = on('', {
    report: false,
    volume: { state: 'pending', refusal },
    pod: waiting('Unschedulable'),
  });
  const { status } = run(one, byName(pending), nodes('a1', { a1: { silentSinceMs: startMs } }));
  assert.equal(status.members[0]?.cause, 'Volume');
});

test('the pod of a removed member that keeps new ones out of its zone is named', () => {
  const stuck = on('c1', {
    listed: false,
    workload: false,
    volume: false,
    report: false,
    pod: { isBeingDeleted: true, isReady: false, endsByMs: 0 },
  });
  const more = nodes('a1 a2 b1 c1 c2', { c1: { silentSinceMs: startMs - 3_600_000 } });
  const { status } = run(three, byName(on('a1'), on('a2'), on('b1'), stuck), more);
  assert.ok(status.remedies?.some(({ command }) => command === 'kubectl delete node c1'));
});

test('TLSReady waits for a pod whose workload was created again with other settings', () => {
  const cluster = clusterOf({ size: 1, tls: {} }, formed);
  const made = new CertificateWorld(cluster);
  while (made.pass() !== '');
  const tls = { peer: 'tls', client: 'tls', clientCertAuth: false } as const;
  const verdict = (podTls: MemberTls) => {
    const input = inputOf(
      cluster,
      observedOf(cluster, byName({ workload: { tls }, pod: { tls: podTls } }), {
        tls: { secrets: [...made.secrets.values()], managed: undefined },
      }),
    );
    // The next stage is the pod's again, as when the members' data still has http peer URLs.
    const state = stateOf(input);
    const planned = { ...input, state: { ...state, tls: { ...state.tls, stages: podTls } } };
    const soFar = run(cluster, {}).status;
    return tlsFeature.reports?.[0]?.(planned, { then: 'continue' }, soFar, []).conditions?.[0]
      ?.status;
  };
  assert.deepEqual([verdict(tls), verdict({ ...tls, peer: 'both' })], ['True', 'False']);
});

/** A member with this spec's template. With `down` it does not answer. */
function running(spec: object, down?: Partial<ObservedPod>): MemberOptions {
  const template = templateOf(clusterOf(spec));
  const templateHash = hashOf(clusterOf(spec));
  return {
    workload: { template, templateHash, image: template.image },
    pod: { templateHash, isReady: down === undefined, ...down },
    ...(down && { report: false }),
  };
}

const ended = (exitCode: number): Partial<ObservedPod> => ({
  container: { state: 'terminated', reason: 'Error', exitCode },
  lastEnd: `Error (exit code ${exitCode})`,
  restartCount: 2,
});

test('the command for a rollback that newer data blocks also retries the update', () => {
  const [from, to] = ['x:v0.9.0', 'x:v0.99.0'].map((image) => ({ size: 1, image }));
  assert.ok(from && to);
  const passes = new Passes(from, byName(running(from)));
  passes.after(0);
  passes.spec = to;
  passes.after(0, byName(running(to, {})));
  passes.after(5, byName(running(to, ended(1))));
  const { remedies = [] } = passes.after(0).status;
  const blocked = remedies.find(({ cause }) => cause === 'NewerData');
  assert.ok(blocked?.command.includes(retryAnnotation), JSON.stringify(remedies));
});

test('a member that ends because it was removed fails no update, also while none answers', () => {
  const [from, to] = [{ size: 2 }, { size: 2, etcdOptions: ['--snapshot-count=5'] }];
  const passes = new Passes(from, byName(running(from), running(from), running(from)));
  passes.spec = { size: 3 };
  passes.after(0);
  passes.spec = to;
  passes.after(1, { 'main-2': { ...running(to, {}), listed: false } });
  const silent = running(from, {});
  passes.after(1, byName(silent, silent, running(to, { ...ended(0), restartCount: 0 })));
  const { update } = passes.after(5, { 'main-2': running(to, ended(0)) }).status;
  assert.deepEqual([update?.phase === undefined, update?.failedMember], [false, undefined]);
});

/** A cluster with these old members of a takeover. */
function takingOver(...names: readonly string[]) {
  const ofOld = { workload: false, volume: false } as const;
  const members = { ...byName({}, {}), ...Object.fromEntries(names.map((name) => [name, ofOld])) };
  const passes = new Passes({ size: 2 }, members);
  // Those in `down` do not answer. Returns the old members that the status advises giving up.
  return (seconds: number, down: Record<string, Partial<ObservedPod>>, changed = {}) => {
    const oldMembers = names.map((name) => ({
      name,
      peerUrl: addressOf(one, name).peerUrl,
      volumeName: name,
      loss: undefined,
      pod: { ...podOf(name, ''), ...down[name] },
    }));
    passes.more = { oldMembers };
    const silent = Object.keys(down).map((name) => [name, { ...ofOld, report: false }]);
    const { status } = passes.after(seconds, { ...Object.fromEntries(silent), ...changed });
    return names.filter((name) => status.remedies?.some(({ object }) => object === `pvc/${name}`));
  };
}

test('one missed answer is no reason to give an old member up', () => {
  const after = takingOver('old-0', 'old-1', 'old-2');
  const down = { 'old-0': waiting('ImagePullBackOff') };
  after(0, down);
  assert.deepEqual(after(3_600, { ...down, 'old-1': {} }), ['old-0']);
});

test('the status does not advise giving up an old member that cannot be removed', () => {
  const after = takingOver('old-0');
  const down = { 'old-0': waiting('ImagePullBackOff') };
  after(0, down);
  assert.deepEqual(after(3_600, down), ['old-0']);
  const unready = { 'main-1': { pod: { isReady: false } } };
  after(1, down, unready);
  assert.deepEqual(after(3_600, down), []);
});

/** The status has old-0 as member 2 on the claim `before`. It is now on a new claim, and silent. */
function withNewClaim(id: bigint) {
  const members = [{ name: 'old-0', id: '2' } as MemberStatus];
  const cluster = clusterOf({ size: 1 }, { status: { clusterID: 'c1', members } });
  const { peerUrl } = addressOf(cluster, 'old-0');
  const source = { name: 'old', uid: 'set', members: [{ peerUrl, claimUid: 'before' }] };
  const old = { id, workload: false, volume: false, pod: false } as const;
  const input = inputOf(cluster, observedOf(cluster, { 'main-0': {}, 'old-0': old }));
  const seen: ObservedTakeover = {
    statefulSet: { metadata: { uid: 'set' } },
    claims: [{ metadata: { name: 'data-old-0', uid: 'after' } }],
    pods: [],
    services: [],
    copies: [],
  };
  const state = stateOf(input);
  const member = state.members.find(({ name }) => name === 'old-0');
  const progress = (found: typeof member) =>
    ({ cluster, source, state, kept: 1, old: [{ name: 'old-0', member: found }] }) as unknown;
  return {
    loss: oldMembersOf(input, source as unknown as Source, seen)[0]?.loss,
    noted: withClaims(progress(member) as Progress).members[0]?.claimUid,
    notedOnceRemoved: withClaims(progress(undefined) as Progress).members[0]?.claimUid,
  };
}

test('the claim of a removed old member is forgotten, because its pod may join again', () => {
  const { noted, notedOnceRemoved } = withNewClaim(2n);
  assert.deepEqual([noted, notedOnceRemoved], ['before', undefined]);
});

test('an old member that has joined again between two passes has not lost its claim', () => {
  assert.equal(withNewClaim(2n).loss, 'VolumeLost');
  const { loss, noted } = withNewClaim(9n);
  assert.deepEqual([loss, noted], [undefined, undefined]);
});

test('a cut-off learner does not make the ready only voter of a growing cluster a lost quorum', () => {
  const learner = {
    listed: { isLearner: true },
    report: { isLearner: true, leader: 0n, memberList: undefined },
    pod: { isReady: false },
  };
  const { status } = run(clusterOf({ size: 5 }, formed), byName({ report: false }, learner));
  assert.equal(status.phase, 'Degraded');
});

test('a defragmentation does not count as a restart that has begun', () => {
  const operation = { kind: 'Defragment', member: 'main-1', phase: 'Starting' };
  const cluster = clusterOf({}, { status: { ...formed.status, ...({ operation } as object) } });
  assert.equal(doing(run(cluster, byName(outdated, outdated, outdated))), 'ensure-member main-2');
});

/** A rebuild has kept main-1's volume, main-2 is lost, and a hibernation has ended their pods. */
function wokenWithKeptVolume(volume: object, wasRemoved = false): string {
  const passes = new Passes({ size: 3 }, byName({}, {}, {}));
  passes.after(0);
  const gone = { workload: false, pod: false, report: false } as const;
  if (wasRemoved) passes.after(1, { 'main-1': { listed: false } });
  const kept = { ...gone, volume: { isRetained: true, ...volume } };
  const survivor = { report: { leader: 0n }, pod: { isReady: false } };
  passes.more = { isConfirmed: false };
  return doing(passes.after(1, byName(survivor, kept, { ...gone, volume: false })));
}

test('a voter returns on the volume that a rebuild has kept, also without its workload', () => {
  assert.equal(wokenWithKeptVolume({ keptUntilMs: startMs + 60_000 }), 'ensure-member main-1');
});

test('no member starts on a volume that a user has retained, or after its removal', () => {
  assert.match(wokenWithKeptVolume({}), /^wait: no quorum/);
  assert.match(wokenWithKeptVolume({ keptUntilMs: startMs + 60_000 }, true), /^wait: no quorum/);
});
