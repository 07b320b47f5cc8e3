/**
 * Whether a status is true of the world at the moment of its pass.
 *
 * Good news (`Available=True`, `Degraded=False`, phase `Healthy`) must be true whichever members
 * answered. Bad news must be true of the world in which the members that did not answer are down:
 * one silent voter allows `Degraded=True`, and only the silence of all running voters allows
 * `Available=False` or `QuorumLost` of a cluster that serves, because any voter confirms a quorum.
 *
 * The checks also make these allowances:
 * - the status of a pass with lagging caches is not judged (a watch does not say how far behind it
 *   is; the actions are judged),
 * - `Degraded` may be true while a rollout, a restore, a refusal or a lockout lasts (each may need
 *   a person),
 * - without a login, a silent leader looks like a lost quorum (only the leader then says which
 *   member leads).
 */

import { isDeepStrictEqual } from 'node:util';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { activeRestore } from '../../../src/operator/core/active-restore.ts';
import { withInheritedSpec } from '../../../src/operator/features/takeover/inherited-spec.ts';
import { volumeRefusal } from './admission.ts';
import type { World } from './cluster-model.ts';
import type { Fact } from './facts.ts';
import type { Listed } from './objects.ts';
import { isFaultToleranceTrue, overdueNodes } from './placement.ts';
import { oldImage } from './updates.ts';

/** `recalled` is the saved record of a takeover that has lost its status. Its phase is in effect. */
export function judgeStatus(world: World, status: EtcdClusterStatus, recalled = status): void {
  const { status: before } = world.cluster;
  const { spec } = withInheritedSpec({ ...world.cluster, status: before ?? recalled });
  // Before and after a takeover, the cluster that serves is not this EtcdCluster's.
  if (before?.takeover?.phase === 'GivenBack') return;
  const isAdopting = spec.bootstrap?.adopt !== undefined && world.workloads.size === 0;
  if (
    isAdopting &&
    (!before?.clusterID || spec.bootstrap?.adopt?.giveBack || world.cluster.metadata.isBeingDeleted)
  )
    return;
  // Until `reseeds` is put back, the status is about the cluster that the seed has replaced.
  if (world.replica.isUnrecorded && !activeRestore(world.cluster)) return;
  const { phase } = status;
  const [available, degraded] = (['Available', 'Degraded'] as const).map((type) =>
    conditionIn(status, type),
  );
  const voters = world.voters();
  const answers = ({ id, name }: Listed): boolean => world.runs(id) && !world.unanswered.has(name);
  const serves = world.hasQuorum && !world.store.isFull && world.store.corrupt === undefined;
  const { isLoginRefused: isRejected, isQuorumSeen: isSeen } = world;
  const areReady =
    world.hasQuorum &&
    voters.every(({ name }) => {
      const pod = world.pods.get(name);
      return pod !== undefined && world.isReady(pod);
    });
  const isWhole = serves && voters.every(({ id }) => world.runs(id));
  // Without a list, the operator cannot tell a removal that its status has missed from a failure.
  const hasMissedRemoval =
    isRejected &&
    world.isPeerPortClosed &&
    before?.members.some(
      ({ name, phase }) => phase !== 'Removing' && !world.members.some((one) => one.name === name),
    );
  // A replacement retains the volume first, and goes on if the member comes up meanwhile.
  const isGivenUp = ({ id }: Listed): boolean => world.volumeOf(id)?.keptUntilMs !== undefined;
  const isSeenWell =
    serves &&
    !hasMissedRemoval &&
    voters.every(
      (one) =>
        answers(one) &&
        world.isCaughtUp(one.id) &&
        !world.isLeaving(one.name) &&
        !isGivenUp(one) &&
        !world.findings.has(one.id) &&
        !world.pods.get(one.name)?.ticksToReady,
    );

  const isFormed = (before?.clusterID ?? '') !== '' && before?.restoring === undefined;
  const isShort = voters.length < spec.size;
  // An outage that the manifest asks for is no fault, and waking from it is progress.
  const isAsleep =
    spec.hibernate === true && conditionIn(status, 'Hibernated')?.reason !== 'Waiting';
  const isWaking = before !== undefined && conditionIn(before, 'Hibernated') !== undefined;
  const isAsSpecified = voters.length === spec.size && world.members.length === spec.size;
  const claims: readonly (readonly [claim: string, isMade: boolean, isTrue: boolean])[] = [
    ['Available=True', available?.status === 'True', serves],
    ['Available=False', available?.status !== 'True', !(serves && isSeen) || world.isUnused],
    ['Degraded=False', degraded?.status === 'False', (isWhole && !isShort) || isAsleep],
    ['Degraded=True', degraded?.status === 'True', !isSeenWell || isShort || needsPerson(world)],
    ['Degraded=Unknown', (degraded?.status ?? 'Unknown') === 'Unknown', !isFormed],
    [
      'Ready=True',
      conditionIn(status, 'Ready')?.status === 'True',
      (isWhole && !isShort) || isAsleep,
    ],
    [
      `FaultTolerant: ${conditionIn(status, 'FaultTolerant')?.message}`,
      true,
      isFaultToleranceTrue(world, status),
    ],
    ['Healthy', phase === 'Healthy', isWhole && isAsSpecified && degraded?.status === 'False'],
    ['Progressing', phase === 'Progressing', serves || isAsleep || isWaking],
    [
      'Hibernated',
      phase === 'Hibernated',
      isAsleep && !world.members.some(({ id }) => world.runs(id)),
    ],
    ['Degraded', phase === 'Degraded', degraded?.status === 'True'],
    ['QuorumLost', phase === 'QuorumLost', !isSeen && !areReady],
    [
      'Stalled, and how to go on',
      conditionIn(status, 'Stalled')?.status === 'True',
      status.remedies !== undefined,
    ],
    ['Creating', phase === 'Creating', !isFormed],
    ['Restoring', phase === 'Restoring', (spec.restore ?? before?.restoring) !== undefined],
  ];
  for (const [claim, isMade, isTrue] of claims) {
    if (!isMade || isTrue) continue;
    const said = `${phase}; ${available?.message}; ${degraded?.message}`;
    world.blame(`says ${claim}, which is untrue (${said})`, ...factsBehind(claim));
  }
  world.findings.judgeStatus(status);
  for (const news of isAsleep ? [] : newsOf(world)) {
    if (!textOf(status).includes(news))
      world.blame(`omits ${news}`, world.nodes.all.has(news) ? 'placement' : 'refusals');
  }
}

function factsBehind(claim: string): readonly Fact[] {
  if (claim.startsWith('Available')) return ['quorum', 'leader'];
  return claim.startsWith('FaultTolerant')
    ? ['placement', 'cordons']
    : ['quorum', 'leader', 'health'];
}

/** What a status must mention: silent nodes, and what keeps an intact voter from starting. */
function newsOf(world: World): readonly string[] {
  const refusals = world.voters().flatMap(({ name }) => {
    const [workload, volume] = [world.workloads.get(name), world.volumes.get(name)];
    if (!workload || !volume || volume.deleting || volume.retained) return [];
    if (world.cluster.spec.fencedMembers?.includes(name)) return [];
    return (
      (volume.memberId === 0n ? !workload.refusal && volumeRefusal(volume) : workload.refusal) || []
    );
  });
  return [...overdueNodes(world), ...refusals];
}

function textOf({ conditions, warnings, members }: EtcdClusterStatus): string {
  return [
    ...conditions.map(({ message }) => message),
    ...warnings,
    ...members.map(({ reason }) => reason),
  ].join('\n');
}

/** Whether the world holds something that may keep the operator from the manifest. */
function needsPerson(world: World): boolean {
  const { spec } = world.cluster;
  if (world.replica.judge.isRefusable) return true;
  // A learner that is damaged at once suggests a bad node, so the operator holds it and says so.
  if (world.members.some(({ id, isLearner }) => isLearner && world.findings.has(id))) return true;
  const templates = [...world.workloads.values()].map(({ template }) => template);
  // No member leaves a cluster of 0.7 until a person asks for the upgrade.
  if (spec.image === oldImage && templates.some(({ image }) => image === oldImage)) return true;
  const size = spec.storageSpec.volumeSizeRequest;
  const isRolledOut = templates.every(({ image, etcdOptions, podTemplate, memorySize }) =>
    isDeepStrictEqual(
      [image, etcdOptions, podTemplate, memorySize],
      [spec.image ?? image, spec.etcdOptions, spec.podTemplate, memorySize && size],
    ),
  );
  const isRefused = world.admission.refusedGeneration === world.cluster.metadata.generation;
  const lacksPod =
    [...world.workloads.values()].some(({ refusal }) => refusal) ||
    [...world.volumes.values()].some(volumeRefusal);
  const isRestoring = spec.restore !== undefined || world.aside.size > 0;
  return !isRolledOut || isRefused || lacksPod || isRestoring || world.isLoginRefused;
}

/** Longer than any deadline and `replaceAfter` in the manifests that are drawn. */
const stillMsMax = 25 * 60_000;

/** If neither the manifest nor the members change, the status must say Ready or Stalled. */
export function judgeWait(world: World, status: EtcdClusterStatus): void {
  const { generation, annotations } = world.cluster.metadata;
  const members = world.members.map(({ id, isLearner }) => [id, isLearner, world.runs(id)]);
  const situation = [generation, Object.values(annotations), members, [...world.unanswered]].join();
  const nowMs = world.clock.wallMs();
  const isTold = (['Ready', 'Stalled'] as const).some(
    (type) => conditionIn(status, type)?.status === 'True',
  );
  // A fence is the manifest's wish, and Ready says from the start how it ends.
  const isMeant = world.cluster.spec.fencedMembers?.length;
  if (isTold || isMeant) world.stillSince = undefined;
  else if (world.stillSince?.situation !== situation) world.stillSince = { situation, ms: nowMs };
  else if (nowMs - world.stillSince.ms > stillMsMax) world.accuse('waits without saying so');
}
