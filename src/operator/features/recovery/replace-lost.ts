import { type Action, event, volumeNamed } from '../../core/action.ts';
import { endsAgainAndAgain, hasData, whyEnded } from '../../core/member-health.ts';
import { healthyCount, planRemoval } from '../../core/safety.ts';
import { type MemberState, ownMembers, voters } from '../../core/state.ts';
import { act, type PlanInput, proceed, step } from '../../core/step.ts';
import { lossWithNode, nodeTroubleOf } from '../placement/dead-nodes.ts';
import { isAskedToLeave } from '../replacement/feature.ts';
import { recoveryByDefault } from './spec.ts';

/**
 * A member whose data is gone leaves etcd's list for good; scaling then adds a new learner with
 * a new member id on a new disk. Removing it first also makes the remaining quorum smaller, so the
 * cluster is safer while the new one catches up.
 */
export const replaceLost = step({ needs: ['quorum'] }, (input) => {
  const { state } = input;
  const lost = ownMembers(state).find(({ intent }) => intent === 'replace');
  if (lost === undefined) return proceed;
  const failure = lost.isUpdated
    ? `it keeps crashing (${endOf(lost)})`
    : 'it is down, and cannot take its data to the wanted template';
  const otherwise = isAskedToLeave(input, lost) ? 'its replacement was asked for' : failure;
  const why = lost.loss ?? nodeTroubleOf(input, lost)?.why ?? otherwise;
  const removal = planRemoval(state, lost, 'ReplacingMember', `${why}; a new member replaces it`);
  if (removal.then !== 'act' || lost.isLeader) return removal;
  return { ...removal, actions: [...keepDamagedVolume(input, lost, why), ...removal.actions] };
});

/** The last time that RFC 3339 can express. */
const LATEST_MS = Date.UTC(9999, 11, 31);

/**
 * Keeps a damaged member's claim for inspection. This must precede the removal, after which the
 * member looks like one that was scaled away. A member with a retained volume counts as lost, so
 * an operator that is killed in between still removes it.
 */
function keepDamagedVolume(input: PlanInput, member: MemberState, why: string): readonly Action[] {
  const { cluster, nowMs } = input;
  const { name: memberName, volume } = member;
  const { recovery = recoveryByDefault, storageSpec } = cluster.spec;
  const isClaim = volume?.isOwned !== undefined;
  if (!isClaim || !hasData(member) || recovery.keepDamagedVolumeMs === 0) return [];
  if (storageSpec.retentionPolicy.whenScaled === 'Retain') return [];
  // A claim whose node was deleted can be mounted nowhere. It stays until the cluster is whole.
  const keptMs = lossWithNode(input, member) === undefined ? recovery.keepDamagedVolumeMs : 0;
  const until = new Date(Math.min(nowMs + keptMs, LATEST_MS)).toISOString();
  return [
    { kind: 'retain-volume', ...volumeNamed(volume), until },
    event('Normal', 'VolumeRetained', `the volume of ${memberName} is kept until ${until}: ${why}`),
  ];
}

/** Deletes a kept claim that has expired. It waits until every member is healthy. */
export const deleteExpiredVolume = step(
  { needs: ['quorum'] },
  ({ cluster, observed, state, nowMs }) => {
    if (healthyCount(voters(state)) < Math.max(cluster.spec.size, voters(state).length))
      return proceed;
    const expired = observed.volumes.find(
      ({ isRetained, keptUntilMs = Infinity, state }) =>
        isRetained && keptUntilMs <= nowMs && state !== 'deleting',
    );
    if (expired === undefined) return proceed;
    const actions: Action[] = [
      { kind: 'delete-volume', ...volumeNamed(expired) },
      event('Normal', 'VolumeDeleted', `deleted the expired volume of ${expired.memberName}`),
    ];
    return act('TrackingVolumes', actions);
  },
);

/**
 * Whether a voter keeps crashing while all others are healthy on the same template. The cause is
 * then its data, volume or node, and the others hold all its data. Running out of memory does not
 * count, because the limit is a setting.
 */
export function isHopeless(input: PlanInput, member: MemberState): boolean {
  const { state, nowMs } = input;
  const { instance, isLearner, isUpdated } = member;
  if (instance === undefined || isLearner || !isUpdated || !endsAgainAndAgain(instance, nowMs))
    return false;
  // The pod of a template that was just taken back says nothing about the data.
  if (instance.templateHash !== member.workload?.templateHash) return false;
  if (instance.lastEnd.startsWith('OOMKilled')) return false;
  // The pod status from a silent node is stale.
  if (member.report !== undefined || nodeTroubleOf(input, member) !== undefined) return false;
  const others = voters(state).filter((one) => one !== member);
  return others.length > 1 && others.every((one) => one.health.isHealthy && one.isUpdated);
}

function endOf({ instance }: MemberState): string {
  return instance === undefined ? '' : whyEnded(instance);
}
