/** Compares the answer of `kubectl etcd diff` with what the operator then does to the world. */
import assert from 'node:assert/strict';
import { bytesOf } from '../../../src/base/text/quantity.ts';
import { type Forecast, forecast } from '../../../src/kubectl/diff/forecast.ts';
import { withSecrets } from '../../../src/kubectl/diff/observe.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import { replaceAnnotation } from '../../../src/operator/core/operations/remedy.ts';
import { nextWindowMs } from '../../../src/operator/features/maintenance/windows.ts';
import { annotationKeys } from '../../../src/operator/resources/labels.ts';
import { memberPodTemplate } from '../../../src/operator/resources/member-pod.ts';
import type { World } from './cluster-model.ts';
import { pick } from './draw.ts';
import type { Operator } from './operator.ts';
import { WorldPlatform } from './platform.ts';
import { checkSafety } from './rest.ts';
import { storageClasses } from './scheduler.ts';

/**
 * The order of members and the names of new ones depend on elections and on how fast a claim goes,
 * so only the present members and volumes are compared by name.
 */
type Outcome = {
  /** For each present member, what happens to it. */
  readonly members: Record<string, string[]>;
  readonly volumes: Record<string, string>;
  voterCount: number;
  writes: Forecast['writes'];
  losesData: boolean;
  isRefused: boolean;
};

export const manifestChanges: Readonly<Record<string, (world: World) => unknown>> = {
  size: (world) => world.set('size', 1 + world.random.below(5)),
  options: (world) =>
    world.set('etcdOptions', [...world.cluster.spec.etcdOptions, '--log-level=warn']),
  tls: (world) =>
    world.set('tls', pick(world.random, [undefined, { client: {} }, { peer: {}, client: {} }])),
  auth: (world) => world.set('auth.enabled', !world.cluster.spec.auth?.enabled),
  restart: (world) => world.annotate(annotationKeys.restartedAt, 'now'),
  replace: (world) =>
    world.annotate(replaceAnnotation, pick(world.random, world.members).id.toString(16)),
  account: (world) => world.set('podTemplate.spec.serviceAccountName', 'missing'),
  restore: (world) => {
    // No forecast knows the users in a backup, so this one is fresh.
    world.savedAuth = world.auth.copy();
    const source = { destination: { pvc: { claimName: 'backups' } }, name: 'good' };
    world.set('restore', { replaces: world.cluster.status?.clusterID, ...source });
  },
  class: (world) =>
    world.isMemory() ||
    world.set('storageSpec.storageClassName', pick(world.random, Object.keys(storageClasses))),
  volumeSize: (world) =>
    world.set('storageSpec.volumeSizeRequest', pick(world.random, ['4Gi', '30Gi'])),
  hibernate: (world) => world.isMemory() || world.set('hibernate', true),
  fence: (world) =>
    world.isMemory() || world.set('fencedMembers', [pick(world.random, world.members).name]),
};

/** Changes the manifest, and resolves to the forecast before the operator has seen that. */
export async function forecastOf(
  world: World,
  change: (world: World) => unknown,
): Promise<Forecast> {
  const before = world.cluster;
  change(world);
  const { cluster, clock, admission } = world;
  const platform = new WorldPlatform(world, {
    read: async (_, work) => work(),
    write: (name) => assert.fail(`the forecast writes: ${name}`),
  });
  const observed = await withSecrets(platform.objects, cluster, platform.snapshot());
  const input = { cluster, observed, nowMs: clock.wallMs(), settings: world.policies.settings };
  return await forecast(input, before, async (now, action) => {
    if (action.kind !== 'ensure-member') return undefined;
    const pod = memberPodTemplate(now, action.member);
    try {
      admission.admitTemplate(pod);
    } catch (error) {
      return { of: 'write', why: (error as Error).message };
    }
    const why = admission.podRefusal(world, pod);
    return why === undefined ? undefined : { of: 'pod', why };
  });
}

/** The cluster must be at rest. No fault and no person comes in between. */
export async function checkForecast(
  world: World,
  operator: Operator,
  change: (world: World) => unknown,
): Promise<Forecast> {
  // The manual names these limits: a quota's sum, failing backups, and the scheduler's choice.
  world.mayBackupsFail = false;
  // A node that damages each new store is a fault too, and no read of Kubernetes can foresee it.
  world.findings.isRepeating = false;
  world.admission.quota = { pods: Infinity, claims: Infinity };
  world.set('placement.rebalance', false);
  // Volumes that are made by hand need no StorageClass, so `diff` can only warn of a missing one.
  if (world.cluster.spec.storageSpec.storageClassName === 'missing')
    world.set('storageSpec.storageClassName', 'network');
  keepOneRefusedFence(world);
  const told = await forecastOf(world, () => {
    change(world);
    dropRacingWindows(world);
  });
  world.trace.push(`forecast ${JSON.stringify(told)}`);
  const expected = outcomeIn(told, world);
  const found = await watch(world, operator);
  const texts = [expected, found].map((outcome) => JSON.stringify(outcome));
  assert.deepEqual(found, expected, `the forecast is ${texts.join(', but it comes to ')}`);
  return told;
}

/** Which of several gets its turn depends on how soon a new member is healthy, as the manual says. */
function keepOneRefusedFence(world: World): void {
  const { spec, status } = world.cluster;
  const granted = status?.fencedMembers ?? [];
  const refused = spec.fencedMembers?.filter((name) => !granted.includes(name)) ?? [];
  if (refused.length > 1) world.set('fencedMembers', [...granted, refused[0]]);
}

/** A fence that needs new members may come before or after a window opens, as the manual says. */
function dropRacingWindows(world: World): void {
  const { spec, status } = world.cluster;
  const isFenceOpen = spec.fencedMembers?.some((name) => !status?.fencedMembers?.includes(name));
  if (isFenceOpen && spec.size > world.voters().length && spec.maintenance?.windows)
    world.set('maintenance.windows', undefined);
  // So may a window close between the start of an update and its first restart, which needs it
  // for the default peer TLS.
  if (world.peers.isDue && !world.peers.isOwed) world.set('maintenance.windows', undefined);
}

function unchanged(world: World): Outcome {
  const claims = world.isMemory() ? [] : world.members;
  return {
    members: Object.fromEntries(world.members.map(({ name }) => [name, []])),
    volumes: Object.fromEntries(claims.map(({ name }) => [`data-${name}`, 'use'])),
    voterCount: world.members.length,
    writes: 'continue',
    losesData: false,
    isRefused: false,
  };
}

function outcomeIn(
  { members, volumes, writes, dataLoss, refusals }: Forecast,
  world: World,
): Outcome {
  const outcome = {
    ...unchanged(world),
    writes,
    losesData: dataLoss.length > 0,
    isRefused: refusals.length > 0,
  };
  for (const { name, action } of members) {
    const own = outcome.members[name];
    // The name may go to a new member afterwards.
    if (own && (own.at(-1) ?? 'restart') === 'restart')
      own.push(action === 'move' ? 'leave' : action);
    outcome.voterCount += Number(action === 'join') - Number(action === 'leave');
    if (action === 'start' && outcome.losesData) outcome.voterCount = 1;
  }
  for (const { name, action } of volumes) {
    if (name in outcome.volumes && (action === 'delete' || action === 'retain'))
      outcome.volumes[name] = action;
  }
  return outcome;
}

const TICKS_MAX = 1_000;

async function watch(world: World, operator: Operator): Promise<Outcome> {
  const outcome = unchanged(world);
  const { clusterId } = world;
  const wasReplica = world.replica.isActive;
  const present = new Set(
    world.members.map(({ name, id }) => ({
      name,
      id,
      revision: world.workloads.get(name)?.revision,
    })),
  );
  const volumes = new Map(world.volumes);
  for (let tick = 0, calm = 0; calm < 6; tick += 1) {
    assert.ok(tick < TICKS_MAX, 'the cluster does not come to rest after the forecast');
    // An application compacts, so that the store does not fill up meanwhile.
    world.store.compact();
    await operator.pass();
    for (const member of present) {
      const { name, id, revision } = member;
      member.revision = world.workloads.get(name)?.revision;
      const hasLeft = !world.members.some((one) => one.id === id);
      if (!hasLeft && member.revision === revision) continue;
      outcome.members[name]?.push(hasLeft ? 'leave' : member.revision ? 'restart' : 'stop');
      if (hasLeft || !member.revision) present.delete(member);
    }
    const { status } = world.cluster;
    const then = operator.result?.outcome.then;
    // An update also has this reason while it waits for a fenced member, which no window ends.
    const nowMs = world.clock.wallMs();
    const isWaiting =
      conditionIn(status, 'Progressing')?.reason === 'WaitingForWindow' &&
      nextWindowMs({ cluster: world.cluster, nowMs }) > nowMs;
    const isStalled = conditionIn(status, 'Stalled')?.status === 'True' && then !== 'act';
    calm = then === 'continue' && !isWaiting ? calm + 1 : isStalled ? calm + 1 / 4 : 0;
    // The operator has nothing to do until the driver has expanded a volume.
    if ([...world.volumes.values()].some((one) => one.bytes < bytesOf(one.sizeRequest))) calm = 0;
    outcome.isRefused = isStalled || conditionIn(status, 'Fenced')?.status === 'False';
    world.tick(isWaiting ? 20_000 : undefined);
    checkSafety(world);
    if (!world.hasQuorum) outcome.writes = 'pause';
  }
  const aside = [...world.aside.values()].map(({ volume }) => volume);
  for (const [name, volume] of volumes) {
    const isKept = volume.retained || aside.includes(volume);
    if (`data-${name}` in outcome.volumes)
      outcome.volumes[`data-${name}`] = isKept ? 'retain' : volume.deleting ? 'delete' : 'use';
  }
  const [taken, refused] = wasReplica
    ? (['start', 'refused'] as const)
    : [outcome.writes, 'stop' as const];
  const isForced = world.replica.stored?.promotion?.isForced === true;
  const served = world.replica.isActive ? refused : taken;
  const writes = world.hasQuorum ? served : 'stop';
  // A restore takes the old volumes away before its own pod is admitted.
  const isGivenUp = world.members.every(({ id }) => world.volumeOf(id) === undefined);
  return {
    ...outcome,
    writes,
    // The founder is the only voter from the creation of its StatefulSet, even without a pod.
    voterCount: (isGivenUp && world.workloads.size) || world.voters().length,
    // A forced promotion gives up what has not arrived.
    losesData: world.clusterId !== clusterId || isGivenUp || (wasReplica && isForced),
  };
}
