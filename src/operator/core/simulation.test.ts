import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../test/support/operator/certificate-world.ts';
import { LoginModel, loginKinds } from '../../../test/support/operator/login-model.ts';
import {
  clusterOf,
  podSettings,
  startMs,
} from '../../../test/support/operator/operator-fixtures.ts';
import { World } from '../../../test/support/operator/operator-world.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { seededRandom } from '../../base/random.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { recoverAnnotation } from '../features/recovery/spec.ts';
import type { ObservedTls } from '../features/tls/observed.ts';
import type { Action } from './action.ts';
import { stateOf } from './derive-state.ts';
import { reconcile, reconcileFailover } from './reconcile.ts';
import { ownMembers } from './state.ts';

/**
 * Runs reconcile in a closed loop against a model of Kubernetes and etcd (operator-world.ts) with
 * seeded faults: killed or unreachable members, lost disks and workloads, actions that fail after
 * taking effect, unwritten statuses, a killed operator and a changing spec. Occasionally most
 * volumes are lost and a user runs the command from the status. The operator must never do anything
 * dangerous, and the cluster must converge once the faults stop.
 *
 * To repeat one seed: SEED=n node --test src/operator/core/simulation.test.ts
 */
const seeds =
  process.env['SEED'] === undefined
    ? Array.from({ length: rounds(50) }, (_, at) => at + 1)
    : [Number(process.env['SEED'])];

type Spec = {
  readonly size: number;
  readonly etcdOptions: readonly string[];
  readonly storageSpec: object;
  readonly maintenance: object;
  readonly tls?: { readonly peer?: object; readonly client?: object };
  readonly bootstrap?: { readonly restore: object };
  readonly restore?: { readonly replaces: string; readonly name: string };
};

const destination = { s3: { bucket: 'backups' } };

const certificates = madeCertificates();
/** The reasons of all emitted events. */
const reasons = new Set<string>();

/** Certificates as the operator issues them. */
function madeCertificates(): ObservedTls {
  const made = new CertificateWorld(clusterOf({ tls: {} }));
  while (made.pass() !== '');
  return { secrets: [...made.secrets.values()], managed: undefined };
}

const troubledTicks = 150;
const tickMs = 5_000;
const quietTicksMax = 400;

for (const medium of ['', 'Memory'] as const) {
  const where = medium === '' ? 'on claims' : 'in memory';
  test(`whatever happens, a cluster ${where} converges and is never endangered`, () => {
    let recoveries = 0;
    for (const seed of seeds) recoveries += run(seed, medium);
    if (seeds.length > 9) {
      for (const reason of ['Compacted', 'AlarmDisarmed', 'Defragmented']) {
        assert.ok(reasons.has(reason), `nothing was ever ${reason}`);
      }
    }
    if (medium === '' && seeds.length > 9) assert.ok(recoveries > 0, 'no quorum was brought back');
  });
}

/** Runs one seed and returns the number of quorum recoveries. */
function run(seed: number, medium: '' | 'Memory'): number {
  const random = seededRandom(seed);
  const chance = (percent: number): boolean => random.below(100) < percent;
  const trace: string[] = [];
  const hasTls = seed % 3 === 0;
  // Every other cluster has users.
  const logins =
    seed % 2 === 1 ? new LoginModel(loginKinds[(seed % 7) % 3] ?? 'password') : undefined;
  let spec = randomSpec();
  /** Requested restores; each may happen once or be withdrawn. */
  const asked = new Set<string>();
  if (seed % 4 === 0) spec = { ...spec, bootstrap: { restore: { destination, name: 'first' } } };
  let status: EtcdClusterStatus | undefined;
  let generation = 1;
  let nowMs = startMs;
  /** Annotations that the user set and never removes. */
  let annotations: Readonly<Record<string, string>> = {};
  const world = new World(cluster(), random);
  if (hasTls) world.tls = certificates;

  for (let tick = 0; tick < troubledTicks; tick += 1) {
    nowMs += tickMs;
    world.tick();
    if (chance(4)) changeSpec();
    if (chance(12)) trouble();
    if (chance(20)) person();
    // A user deletes the trial's Job at an arbitrary point.
    if (chance(3)) world.trials.observed = undefined;
    if (chance(80)) operate(true);
    check();
  }
  // An unusable backup needs a user's correction before the cluster can converge.
  if (spec.restore?.name !== 'good') changeRestore();
  let calm = 0;
  for (let tick = 0; tick < quietTicksMax && calm < 5; tick += 1) {
    nowMs += tickMs;
    world.tick();
    person();
    const outcome = operate(false);
    check();
    calm = outcome === 'continue' ? calm + 1 : 0;
  }
  assert.equal(
    calm,
    5,
    `seed ${seed}: does not come to rest\n${trace
      .filter((line, at) => line !== trace[at - 1])
      .slice(-60)
      .join('\n')}`,
  );
  checkConverged();
  for (const reason of world.events) reasons.add(reason);
  return world.recoveries.size;

  function cluster(): EtcdCluster {
    const parsed = clusterOf(spec);
    return { ...parsed, metadata: { ...parsed.metadata, generation, annotations }, status };
  }

  function randomSpec(): Spec {
    return {
      ...(hasTls && chance(60) && { tls: chance(50) ? { peer: {}, client: {} } : { peer: {} } }),
      size: 1 + random.below(5),
      maintenance: { nospace: 'Remediate', defrag: { freeSpaceAbove: '9' } },
      etcdOptions: [`--snapshot-count=${random.below(3)}`],
      storageSpec: {
        medium,
        volumeSizeRequest: medium === '' ? `${5 * (1 + random.below(4))}Gi` : '8Gi',
        retentionPolicy: { whenScaled: seed % 5 === 0 ? 'Retain' : 'Delete' },
      },
    };
  }

  /** Replaces the bad backup with a good one, or withdraws the restore. */
  function changeRestore(): void {
    const { restore, ...rest } = spec;
    if (restore === undefined) return;
    // A Memory cluster cannot withdraw: its data went with its members.
    spec = medium === '' && chance(50) ? rest : { ...rest, restore: { ...restore, name: 'good' } };
    generation += 1;
    world.cluster = cluster();
    trace.push(`restore ${spec.restore?.name ?? 'taken out'}`);
  }

  function askForRestore(): void {
    const replaces = status?.clusterID ?? '';
    const name = ['good', 'bad', 'spoiled'][random.below(3)] ?? '';
    const account = seed % 5 < 2 && { serviceAccountName: 'saver' };
    spec = { ...spec, restore: { replaces, name, ...{ destination }, ...account } };
    asked.add(replaces);
    generation += 1;
    world.cluster = cluster();
    trace.push(`restore ${name} in the place of ${replaces}`);
  }

  function changeSpec(): void {
    if (spec.restore !== undefined && spec.restore.name !== 'good' && chance(50))
      return changeRestore();
    const { size, etcdOptions, tls, storageSpec } = randomSpec();
    // A cluster recreated on kept volumes needs certificates if they list https peer URLs.
    if (hasTls && world.workloads.size > 0 && chance(50)) {
      const { tls: _, ...rest } = spec;
      spec = tls === undefined ? rest : { ...rest, tls };
    } else {
      const changes = [{ size }, { etcdOptions }, ...(medium === '' ? [{ storageSpec }] : [])];
      spec = { ...spec, ...changes[random.below(changes.length)] };
    }
    generation += 1;
    world.cluster = cluster();
    trace.push(
      `spec size ${spec.size} options ${spec.etcdOptions.join()} tls ${Object.keys(spec.tls ?? {}).join()}`,
    );
  }

  /** Injects one fault, and only into a cluster that has recovered from the last. */
  function trouble(): void {
    // A cluster that a restore is replacing gets no faults.
    if (spec.restore !== undefined && spec.restore.replaces === status?.clusterID) return;
    if (!world.allVotersRun() || !world.hasLastingVolumes) return;
    if (status?.clusterID === undefined || status.clusterID === '') return;
    const voters = world.voters();
    const victim = voters[random.below(voters.length)];
    if (victim === undefined) return;
    const mayLose = voters.length >= 3;
    const kinds = medium === 'Memory' ? [] : ['kill'];
    // A recreated cluster has no record of its TLS stage, so the manifest must fit its data.
    const isKnownPlain = world.members.every(({ peerUrl }) => peerUrl.startsWith('http:'));
    const isAsTold = isKnownPlain || spec.tls !== undefined;
    if (medium !== 'Memory') kinds.push('delete-workload');
    if (mayLose) kinds.push('lose-volume', 'empty-volume');
    // Until the founders are settled, only the server guards against an emptied one.
    if (mayLose && medium !== 'Memory' && world.hasSettled) kinds.push('black-out');
    if (medium !== 'Memory' && isAsTold) kinds.push('make-again');
    if (mayLose && medium !== 'Memory' && world.hasSettled) kinds.push('delete-claims');
    if (voters.length >= 2 && medium !== 'Memory' && world.hasSettled) kinds.push('lose-quorum');
    const isRecorded = world.clusterId.toString(16) === status.clusterID;
    if (isRecorded && world.hasSettled) kinds.push('restore');
    const kind = kinds[random.below(kinds.length)];
    if (kind === undefined) return;
    trace.push(`chaos ${kind} ${victim.name}`);
    if (kind === 'restore') askForRestore();
    if (kind === 'kill') world.kill(victim.name);
    if (kind === 'delete-workload') world.deleteWorkload(victim.name);
    if (kind === 'lose-volume') world.loseVolume(victim.name);
    if (kind === 'make-again') {
      world.makeAgain();
      // A backup may bring the object back with its status.
      if (chance(50)) status = undefined;
    }
    if (kind === 'black-out') world.blackOut(victim.name);
    if (kind === 'empty-volume') world.emptyVolume(victim.name);
    if (kind === 'delete-claims') world.deleteClaims();
    if (kind !== 'lose-quorum') return;
    trace.push(`  ${world.loseQuorum().join()} are lost`);
    logins?.restartOperator();
  }

  /** Reads the status and does what it says. */
  function person(): void {
    const message = status?.conditions.find(({ type }) => type === 'Available')?.message ?? '';
    const [, claim] =
      /kubectl label pvc -n db data-(\S+) etcd-ts.dev\/retained=true$/.exec(message) ?? [];
    if (claim !== undefined) {
      trace.push(`person: sets the volume of ${claim} aside`);
      world.setAside(claim);
    }
    const loss = status?.recovery?.quorumLoss;
    if (loss === undefined || annotations[recoverAnnotation] === loss.confirmation) return;
    trace.push(`person: go on with ${loss.survivor}`);
    annotations = { [recoverAnnotation]: loss.confirmation };
  }

  function operate(isTroubled: boolean): string {
    const whole = world.observe(() => isTroubled && chance(5));
    const observed = logins?.seen(whole) ?? whole;
    const input = { cluster: cluster(), observed, nowMs, settings: podSettings };
    const result = reconcile(input);
    assert.equal(reconcileFailover(input).then, 'continue');
    const { outcome } = result;
    const said = outcome.then === 'wait' || outcome.then === 'fail' ? outcome.message : '';
    trace.push(
      `${outcome.then} ${outcome.then === 'continue' ? '' : outcome.reason} ${said} ` +
        `[${result.actions.map(describe).join(' ')}]`,
    );
    // The status is written before any action; a failed write ends the pass.
    if (isTroubled && chance(10)) return 'unrecorded';
    status = result.status;
    for (const action of result.actions) {
      if (isTroubled && chance(6)) {
        trace.push('  the operator is killed');
        logins?.restartOperator();
        return 'killed';
      }
      const isDone = world.execute(action);
      // A lost response: the action took effect, but the operator sees a failure.
      if (!isDone || (isTroubled && chance(4))) break;
    }
    return outcome.then;
  }

  function check(): void {
    const [first] = world.violations;
    if (first === undefined) return;
    assert.fail(`seed ${seed} ${medium}: ${first}\n${trace.slice(-40).join('\n')}`);
  }

  function checkConverged(): void {
    const observed = world.observe(() => false);
    const state = stateOf({
      cluster: cluster(),
      observed,
      nowMs,
      settings: podSettings,
    });
    const own = ownMembers(state);
    const at = `seed ${seed}`;
    assert.equal(own.length, spec.size, at);
    assert.ok(
      own.every(({ health }) => health.isHealthy),
      at,
    );
    assert.ok(
      own.every(({ isUpdated, isLearner }) => isUpdated && !isLearner),
      at,
    );
    assert.equal(world.workloads.size, spec.size, at);
    for (const [name, { volumeBytes }] of medium === '' ? world.workloads : []) {
      assert.equal(volumeBytes, world.volumes.get(name)?.bytes, `${at}: the quota of ${name}`);
    }
    assert.equal(status?.clusterID, world.clusterId.toString(16), at);
    checkRestores(at);
    assert.ok(world.hasSettled, at);
    for (const { peerUrl } of world.members) {
      assert.equal(peerUrl.startsWith('https:'), spec.tls !== undefined, at);
    }
    for (const { tls } of world.workloads.values()) {
      const wanted = [spec.tls?.peer, spec.tls?.client].map((one) => (one ? 'tls' : 'plain'));
      assert.deepEqual([tls?.peer ?? 'plain', tls?.client ?? 'plain'], wanted, at);
    }
    const kept = [...world.volumes.values()].filter(({ retained }) => !retained);
    assert.equal(kept.length, spec.size, at);
    assert.equal(world.store.isFull, false, at);
    assert.equal(status?.phase, 'Healthy', at);
    const told = status.recovery?.dataLoss;
    if (told !== undefined) assert.ok(world.recoveries.has(told.confirmation), at);
    assert.equal(status?.ready, `${spec.size}/${spec.size}`, at);
  }

  function checkRestores(at: string): void {
    const first = world.restores.filter((name) => name === 'first');
    assert.equal(first.length, spec.bootstrap === undefined ? 0 : 1, at);
    const later = world.restores.length - first.length;
    assert.ok(later <= asked.size, `${at}: ${later} restores, and ${asked.size} were asked for`);
    assert.equal(world.trials.observed, undefined, `${at}: a trial is left`);
    if (spec.restore === undefined) return;
    assert.notEqual(spec.restore.replaces, status?.clusterID, at);
  }
}

function describe(action: Action): string {
  if (action.kind === 'emit-event') return '';
  if (action.kind === 'ensure-member') return `ensure-member:${action.member.name}`;
  if (action.kind === 'update-member') return `update-member:${action.peerUrls.join()}`;
  if (action.kind === 'move-leader') return `move-leader:${action.toName}`;
  return `${action.kind}:${'memberName' in action ? action.memberName : ''}`;
}
