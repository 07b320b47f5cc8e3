/** The promises about nodes (docs/guides/placement.md), judged from the world alone. */
import { defaultRecovery } from '../../../src/operator/api/cluster/recovery.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { replaceAnnotation } from '../../../src/operator/core/operations/remedy.ts';
import { isRollingOut, lastGoodOf } from '../../../src/operator/core/template/last-good.ts';
import type { World } from './cluster-model.ts';
import { hostLabel, type Node, zoneLabel } from './nodes.ts';
import { quorum } from './objects.ts';
import { isRepelling, reaches, takes } from './scheduler.ts';

/** The nodes or zones without which the voters are no quorum. */
function singlePoints(world: World, label: string): readonly string[] {
  const places = world.voters().map(({ name }) => {
    const nodeName = world.pods.get(name)?.nodeName ?? '';
    return label === hostLabel ? nodeName : (world.nodes.all.get(nodeName)?.labels[label] ?? '');
  });
  return places.filter(
    (place) => place !== '' && places.filter((one) => one !== place).length < quorum(places.length),
  );
}

/** Whether one node or zone can stop the cluster, although an even spread would prevent that. */
export function hasNeedlessMajority(world: World, status = world.cluster.status): boolean {
  const { length } = world.voters();
  // A new member gets the manifest's rules in an update, and while no template is proven.
  const cluster = { ...world.cluster, status };
  const proven = isRollingOut(status?.update) ? undefined : lastGoodOf(cluster);
  const { nodeSelector = {}, tolerations: own = [] } = (proven ?? cluster.spec).podTemplate.spec;
  const key = world.admission.toleratedTaint;
  const next = { containers: [], nodeSelector, tolerations: [...own, ...(key ? [{ key }] : [])] };
  const open = [...world.nodes.all.values()].filter((one) => takes(one, next));
  return [hostLabel, zoneLabel].some((label) => {
    const places = new Set(open.flatMap(({ labels }) => labels[label] ?? [])).size;
    const isAvoidable = length - Math.ceil(length / places) >= quorum(length);
    return isAvoidable && singlePoints(world, label).length > 0;
  });
}

export function isFaultToleranceTrue(world: World, status: EtcdClusterStatus): boolean {
  const { status: verdict, reason, message = '' } = conditionIn(status, 'FaultTolerant') ?? {};
  const voters = world.voters();
  const points = [hostLabel, zoneLabel].flatMap((label) => singlePoints(world, label));
  if (verdict === 'Unknown') return status.phase !== 'Healthy';
  if (verdict === 'True') {
    const nodes = voters.map(({ name }) =>
      world.nodes.all.get(world.pods.get(name)?.nodeName ?? ''),
    );
    return points.length === 0 && nodes.every((one) => one && one.silentSinceMs === undefined);
  }
  if (reason === 'TooFewMembers') return voters.length < 3;
  const isNamed = points.some((name) => message.includes(name));
  return isNamed && (reason === 'NeedlessMajority') === hasNeedlessMajority(world, status);
}

/** The nodes that have been off for a minute with a member that could run. */
export function overdueNodes(world: World): readonly string[] {
  return world.voters().flatMap(({ name }) => {
    if (world.cluster.spec.fencedMembers?.includes(name)) return [];
    const node = world.nodes.all.get(world.pods.get(name)?.nodeName ?? '');
    const isOverdue = node?.off && world.clock.wallMs() - node.off.sinceMs >= 60_000;
    const volume = world.volumes.get(name);
    const isIntact =
      volume && volume.memberId !== 0n && !volume.deleting && !volume.retained && !volume.isDamaged;
    return isOverdue && world.workloads.has(name) && isIntact ? [node.name] : [];
  });
}

/** The nodes that this pod waits for, which may be none; undefined if a running one can take it. */
function awaitedNodes(world: World, name: string): readonly Node[] | undefined {
  const { nodes, pods, volumes } = world;
  const pod = pods.get(name);
  const able = [...nodes.all.values()].filter((one) =>
    pod?.nodeName ? one.name === pod.nodeName : reaches(one, volumes.get(name)),
  );
  if (pod === undefined) return undefined;
  const running = able.filter(({ off }) => off === undefined);
  if (running.length === 0) return able;
  const fitting = running.filter((one) => takes({ ...one, cordon: undefined }, pod.manifest.spec));
  const isCrowdedOut = fitting.length > 0 && fitting.every((one) => isRepelling(world, one));
  return pod.nodeName === '' && isCrowdedOut ? [] : undefined;
}

/** Called with each stored status, because the operator cannot know what happens between two. */
export function noteStranded(world: World): void {
  for (const [name, volume] of world.volumes) {
    if (awaitedNodes(world, name) === undefined) volume.strandedSinceMs = undefined;
    else volume.strandedSinceMs ??= world.clock.wallMs();
  }
}

/** Judges the first write that gives a voter up: the retention of its claim, or its removal. */
export function judgeReplacement(world: World, name: string): void {
  const { size, placement, recovery = defaultRecovery } = world.cluster.spec;
  const volume = world.volumes.get(name);
  const nowMs = world.clock.wallMs();
  // MemberRemove has no precondition, so that of a scale-in may land after a lost voter has left.
  if (!world.isVoter(name) || Math.max(world.voters().length, world.seen.voterCount) > size) return;
  if (!volume || volume.memberId === 0n || volume.deleting || volume.retained) return;
  if (makesRoom(world, name)) return void world.events.push('left before its successor');
  // A size that grew during the pass does not turn a scale-in into a replacement.
  const isOwed = !world.isMemory() && !world.facts.hasChanged('spec.size', world.seen.at);
  volume.owedRetentionMs = isOwed ? recovery.keepDamagedVolumeMs : 0;
  const isBroken =
    volume.isDamaged ||
    (world.findings.isRecorded(name) && !world.runs(volume.memberId)) ||
    volume.fullBytes === volume.bytes ||
    world.store.corrupt === volume.memberId;
  // A member that is down is rebuilt on request, or to take it back across a data format.
  const isAsked =
    world.cluster.metadata.annotations[replaceAnnotation] === volume.memberId.toString(16);
  const isRebuilt = (isAsked || volume.wasGivenNewer) && !world.runs(volume.memberId);
  if (isBroken || isRebuilt || world.isMemory()) return;
  const awaited = awaitedNodes(world, name);
  if (awaited === undefined)
    return world.blame(
      `replaces ${name}, which could run`,
      'spec.size',
      'replace-member',
      'power',
      `process ${name}`,
      `node ${name}`,
    );
  // The status has whole seconds.
  if (nowMs - (volume.strandedSinceMs ?? nowMs) + 1_000 < placement.replaceAfterMs) {
    world.blame(
      `replaces ${name} before its time`,
      'spec.size',
      'spec.placement.replaceAfter',
      `node ${name}`,
    );
  }
  const lastMs = Math.max(...awaited.map(({ silentSinceMs = 0 }) => silentSinceMs));
  const { length } = [...world.nodes.all.values()].filter(
    ({ silentSinceMs }) => silentSinceMs && Math.abs(silentSinceMs - lastMs) <= 300_000,
  );
  if (length >= Math.max(2, world.nodes.all.size / 3)) {
    world.blame(`replaces ${name} while ${length} nodes are silent`, 'spec.size', 'power');
  }
  world.events.push('replaced for its node');
}

/** Whether a learner can have no node but this voter's, beside two voters that have all data. */
function makesRoom(world: World, name: string): boolean {
  const waiting = [...world.pods.values()].find(({ nodeName }) => nodeName === '');
  const others = world.voters().filter((one) => one.name !== name);
  if (!waiting || !world.members.some(({ isLearner }) => isLearner)) return false;
  const open = [...world.nodes.all.values()].filter((one) => takes(one, waiting.manifest.spec));
  return (
    others.length >= 2 &&
    others.every(({ id }) => world.isCaughtUp(id)) &&
    open.every((one) => isRepelling(world, one)) &&
    open.some((one) => one.name === world.pods.get(name)?.nodeName)
  );
}
