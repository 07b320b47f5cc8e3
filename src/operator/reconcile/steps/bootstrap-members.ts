import type { MemberBirth } from '../../api/member-plan.ts';
import { firstData, formedId, foundingToken } from '../../api/replaced-cluster.ts';
import type { Action } from '../../model/action.ts';
import { reconcileLimits } from '../../model/limits.ts';
import { isStuck, troublesOf } from '../../model/member-health.ts';
import { missingBackup } from '../../model/named-backups.ts';
import type { ObservedWorkload } from '../../model/observed.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { Picture, PictureMember } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { restoreHash } from '../../resources/founder-restore.ts';
import { maybeOrdinal, memberName } from '../../resources/names.ts';
import { waitFor } from '../member-changes.ts';
import { freeOrdinals, joiningUrls, memberPlan, volumePlan } from '../member-plans.ts';

/**
 * The first formation: volumes, then all members at once with state `new` and one common list.
 * The list is frozen into the first workload, so an operator that crashes in between goes on with
 * the same one even when the size has changed meanwhile. Once any member has reported a cluster id
 * this step never acts again: a member that is missing later is restored or replaced, never born
 * anew. Nothing can be disturbed yet, so many actions go in one pass and templates change freely.
 */
export function bootstrapMembers(input: PlanInput): StepOutcome {
  const { picture } = input;
  if (picture.hasFormed) return { then: 'continue' };
  const otherwise = begunOtherwise(input);
  if (otherwise !== undefined) return otherwise;
  const missing = missingBackup(firstData(input.cluster));
  if (missing !== undefined) return waitFor('Bootstrapping', missing);
  const founders = foundersOf(input, picture);
  const volumes = missingVolumes(input, founders);
  if (volumes.length > 0) return { then: 'act', reason: 'Bootstrapping', actions: volumes };
  const actions = founders.flatMap(({ name, ordinal }): Action[] => {
    const member = picture.members.find((one) => one.name === name);
    const workload = member?.workload;
    if (workload?.isBeingDeleted === true || isAsWanted(input, workload)) return [];
    if (workload !== undefined && mayBeForming(input, member)) return [];
    const birth = workload?.birth ?? birthOf(input, founders);
    const volumeId = workload?.volumeId ?? volumeIdFor(input, name);
    const plan = memberPlan(input, picture, { name, ordinal, birth, volumeId });
    return [{ kind: 'ensure-member', member: plan }];
  });
  if (actions.length === 0) {
    const troubles = troublesOf(picture.members);
    return {
      then: 'wait',
      ms: reconcileLimits.settleWaitMs,
      reason: 'Bootstrapping',
      message: `${founders.length} members are starting${troubles === '' ? '' : `; ${troubles}`}`,
    };
  }
  return { then: 'act', reason: 'Bootstrapping', actions: [...actions, announce(input, founders)] };
}

type Founder = { readonly name: string; readonly ordinal: number };

function foundersOf(input: PlanInput, picture: Picture): readonly Founder[] {
  const { cluster, observed } = input;
  const frozen = observed.workloads.find(({ birth }) => birth.initialClusterState === 'new')?.birth;
  if (frozen !== undefined) {
    return frozen.initialCluster.flatMap(({ name }) => {
      const ordinal = maybeOrdinal(cluster, name);
      return ordinal === undefined ? [] : [{ name, ordinal }];
    });
  }
  // Volumes that an interrupted attempt made are still empty and are used.
  const isOurs = (name: string): boolean =>
    !observed.takenNames.includes(name) &&
    observed.volumes.every((volume) => volume.memberName !== name || isUsable(volume));
  // One brings the backup and the others get its data from it: two could begin with different ones.
  const count = firstData(cluster) === undefined ? cluster.spec.size : 1;
  return freeOrdinals(input, picture, count, isOurs).map((ordinal) => ({
    name: memberName(cluster, ordinal),
    ordinal,
  }));
}

/** A corrected source is a reason like a corrected template: the first may have been a wrong one. */
function isAsWanted(
  { cluster, picture }: PlanInput,
  workload: ObservedWorkload | undefined,
): boolean {
  const source = firstData(cluster);
  const hash = source && restoreHash(source);
  return workload?.templateHash === picture.templateHash && workload.restoreHash === hash;
}

/**
 * Founders that have begun empty may have acknowledged something already, and one that restores may
 * have the backup's data: neither becomes the other by a line in the manifest.
 */
function begunOtherwise({ cluster, observed }: PlanInput): StepOutcome | undefined {
  const founder = observed.workloads.find(({ birth }) => birth.initialClusterState === 'new');
  const isWanted = firstData(cluster) !== undefined;
  if (founder === undefined || (founder.restoreHash !== undefined) === isWanted) return undefined;
  const message =
    `${founder.memberName} has begun ${isWanted ? 'without' : 'with'} a backup: to begin ` +
    `${isWanted ? 'with' : 'without'} one, delete this EtcdCluster and its volumes, and apply it again`;
  return { then: 'fail', reason: 'Bootstrapping', message };
}

function isUsable(volume: { readonly isRetained: boolean; readonly state: string }): boolean {
  return !volume.isRetained && volume.state !== 'deleting' && volume.state !== 'lost';
}

/**
 * A founder in memory that runs, or has just been let run, is left alone: it may be forming the
 * cluster at this moment, and a restart would cost its data. On claims a restart costs nothing and
 * may be the cure.
 */
function mayBeForming({ cluster }: PlanInput, member: PictureMember | undefined): boolean {
  if (cluster.spec.storageSpec.medium !== 'Memory' || member?.instance === undefined) return false;
  return !member.instance.isGated && !isStuck(member.instance);
}

function missingVolumes(input: PlanInput, founders: readonly Founder[]): readonly Action[] {
  const { cluster, observed } = input;
  if (cluster.spec.storageSpec.medium === 'Memory') return [];
  return founders
    .filter(
      ({ name }) =>
        !observed.workloads.some((one) => one.memberName === name) &&
        !observed.volumes.some((one) => one.memberName === name && !one.isRetained),
    )
    .map(({ name }) => ({ kind: 'ensure-volume', volume: volumePlan(input, name) }));
}

function birthOf(input: PlanInput, founders: readonly Founder[]): MemberBirth {
  const { cluster, observed } = input;
  const frozen = observed.workloads.find(({ birth }) => birth.initialClusterState === 'new')?.birth;
  if (frozen !== undefined) return frozen;
  return {
    initialCluster: founders.map(({ name, ordinal }) => ({
      name,
      peerUrl: joiningUrls(input, input.picture, { name, ordinal }).peerUrl,
    })),
    initialClusterState: 'new',
    initialClusterToken: foundingToken(cluster),
  };
}

function volumeIdFor({ cluster, observed }: PlanInput, name: string): string {
  if (cluster.spec.storageSpec.medium === 'Memory') return '';
  return observed.volumes.find((one) => one.memberName === name && !one.isRetained)?.id ?? '';
}

function announce({ cluster }: PlanInput, founders: readonly Founder[]): Action {
  const from = firstData(cluster) === undefined ? '' : ', which begins with a backup';
  return {
    kind: 'emit-event',
    type: 'Normal',
    reason: 'BootstrapStarted',
    message: `forming a new cluster of ${founders.map(({ name }) => name).join(', ')}${from}`,
  };
}

/**
 * The cluster id in the status says «formed» to every later operator, also when no member can be
 * asked. So it must be stored before anything is done to a formed cluster: without it, an operator
 * that starts while the quorum is away would take the members for founders and form them anew.
 */
export function awaitRecord({ cluster, picture }: PlanInput): StepOutcome {
  if (!picture.hasFormed || formedId(cluster) !== '') return { then: 'continue' };
  // No member can be asked: its members that were told to join say that it has formed.
  if (picture.clusterId === undefined) return { then: 'continue' };
  return {
    then: 'wait',
    ms: reconcileLimits.recordWaitMs,
    reason: 'Bootstrapping',
    message: 'the cluster has formed; its id is being recorded',
  };
}

/**
 * A cluster is founded once. When it has formed its founders are told to join from then on: one
 * whose disk comes back empty would otherwise found it again under its old identity, and its vote
 * could undo acknowledged writes. Needs no quorum, restarts nothing. An operator that ends before
 * this leaves founders that the next one settles; so are those of the first release.
 */
export function settleFounders({ picture, observed }: PlanInput): StepOutcome {
  if (!picture.hasFormed) return { then: 'continue' };
  const actions = observed.workloads.flatMap((workload): Action[] => {
    const { memberName, uid, birth, isBeingDeleted } = workload;
    const isFounder =
      birth.initialClusterState === 'new' ||
      observed.instances.some((one) => one.memberName === memberName && one.isFounder);
    if (!isFounder || isBeingDeleted) return [];
    return [{ kind: 'settle-member', memberName, uid }];
  });
  if (actions.length === 0) return { then: 'continue' };
  return { then: 'act', reason: 'Bootstrapping', actions };
}
