import { recoveryByDefault } from '../../api/recovery-spec.ts';
import type { Action } from '../../model/action.ts';
import { endsAgainAndAgain, hasData, whyEnded } from '../../model/member-health.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { ownMembers, type Picture, type PictureMember, voters } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, planRemoval } from '../member-changes.ts';

/**
 * A member whose data is gone leaves etcd's list for good; scaling then adds a new learner with
 * a new member id on a new disk. Removing it first also makes the remaining quorum smaller, so the
 * cluster is safer while the new one catches up.
 */
export function replaceLost(input: PlanInput): StepOutcome {
  const { picture } = input;
  const own = ownMembers(picture);
  const lost =
    own.find(({ isVolumeLost }) => isVolumeLost) ?? own.find((one) => isHopeless(picture, one));
  if (lost === undefined) return { then: 'continue' };
  const why = lost.loss ?? `it keeps crashing (${endOf(lost)})`;
  const removal = planRemoval(
    picture,
    lost,
    'ReplacingMember',
    `${why}; a new member takes its place`,
  );
  if (removal.then !== 'act' || lost.isLeader) return removal;
  return { ...removal, actions: [...keepDamagedVolume(input, lost, why), ...removal.actions] };
}

/** The last time that RFC 3339 can express. */
const LATEST_MS = Date.UTC(9999, 11, 31);

/**
 * Keeps a damaged member's claim for inspection. This must precede the removal, after which the
 * member looks like one that was scaled away. A member with a retained volume counts as lost, so
 * an operator that is killed in between still removes it.
 */
function keepDamagedVolume(
  { cluster, nowMs }: PlanInput,
  member: PictureMember,
  why: string,
): readonly Action[] {
  const { name: memberName, volume } = member;
  const { recovery = recoveryByDefault, storageSpec } = cluster.spec;
  const isClaim = volume?.isOwned !== undefined;
  if (!isClaim || !hasData(member) || recovery.keepDamagedVolumeMs === 0) return [];
  if (storageSpec.retentionPolicy.whenScaled === 'Retain') return [];
  const until = new Date(Math.min(nowMs + recovery.keepDamagedVolumeMs, LATEST_MS)).toISOString();
  return [
    { kind: 'retain-volume', memberName, volumeId: volume.id, volumeName: volume.name, until },
    event('Normal', 'VolumeRetained', `the volume of ${memberName} is kept until ${until}: ${why}`),
  ];
}

/** Deletes a kept claim that has expired. As the last step, it runs only in a healthy cluster. */
export function deleteExpiredVolume({ observed, nowMs }: PlanInput): StepOutcome {
  const expired = observed.volumes.find(
    ({ isRetained, keptUntilMs = Infinity, state }) =>
      isRetained && keptUntilMs <= nowMs && state !== 'deleting',
  );
  if (expired === undefined) return { then: 'continue' };
  const { memberName, id: volumeId, name: volumeName } = expired;
  const actions: Action[] = [
    { kind: 'delete-volume', memberName, volumeId, volumeName },
    event('Normal', 'VolumeDeleted', `deleted the expired volume of ${memberName}`),
  ];
  return { then: 'act', reason: 'TrackingVolumes', actions };
}

/**
 * Whether a voter keeps crashing while all others are healthy on the same template. The cause is
 * then its data, volume or node, and the others hold all its data. Running out of memory does not
 * count, because the limit is a setting.
 */
function isHopeless(picture: Picture, member: PictureMember): boolean {
  const { instance, isLearner, isUpdated } = member;
  if (instance === undefined || isLearner || !isUpdated || !endsAgainAndAgain(instance))
    return false;
  if (instance.lastEnd.startsWith('OOMKilled')) return false;
  const others = voters(picture).filter((one) => one !== member);
  return others.length > 1 && others.every((one) => one.health.isHealthy && one.isUpdated);
}

function endOf({ instance }: PictureMember): string {
  return instance === undefined ? '' : whyEnded(instance);
}
