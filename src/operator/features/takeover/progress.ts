import type {
  KubernetesObject,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { Phase, Source } from '../../api/cluster/takeover.ts';
import { withRemedies } from '../../api/conditions.ts';
import { isRecovering } from '../../core/lifecycle.ts';
import { withReason } from '../../core/member-reason.ts';
import { isRunning } from '../../core/pod-state.ts';
import {
  type ClusterState,
  haltReasonOf,
  hasQuorum,
  isHealthy,
  type MemberState,
  ownMembers,
  voters,
} from '../../core/state.ts';
import { type Decision, fail, type PlanInput } from '../../core/step.ts';
import { oncePer } from '../../resources/memoize.ts';
import { fieldManager } from '../../resources/names.ts';
import { isTerminalPhase, takeoverOf } from './inherited-spec.ts';
import { isMarked, oldName, replicasAnnotation, returnPodName, takeoverMark } from './names.ts';
import type { ObservedTakeover } from './observed.ts';
import { mountOf } from './old-settings.ts';

/**
 * The progress of a confirmed takeover, which migrates an existing etcd StatefulSet to the
 * operator. Only its phase is stored; each reconcile pass derives the rest. That StatefulSet's pods
 * are the old pods, and a pod is retired once the StatefulSet has been scaled below its ordinal.
 * Giving back undoes the takeover.
 */

/**
 * A pod of Bitnami's chart that restarts removes its member, and adds it again within this time.
 */
const rejoinMsMax = 120_000;

type Slot = {
  readonly ordinal: number;
  readonly name: string;
  /** The StatefulSet's pod, unless our scheduling gate keeps it from starting. */
  readonly pod: V1Pod | undefined;
  readonly returnPod: V1Pod | undefined;
  /** The claim with the data. */
  readonly claimName: string;
  readonly claim: V1PersistentVolumeClaim | undefined;
};

export type OldMember = Slot & {
  readonly peerUrl: string;
  /** The old pod's member; undefined unless a quorum lists that member. */
  readonly member: MemberState | undefined;
  /**
   * Whether it has a pod that may still run. A pod on a dead node never ends, and does not count.
   */
  readonly mayRun: boolean;
  /** Whether its member was removed, and its pod is not about to add itself again. */
  readonly hasFailed: boolean;
};

export type Progress = PlanInput & {
  readonly phase: Phase;
  /** The reason that the takeover's conditions and events have. */
  readonly reason: 'TakingOver' | 'GivingBack';
  readonly sinceMs: number;
  readonly source: Source;
  readonly seen: ObservedTakeover;
  /** The StatefulSet of the plan; undefined once it is deleted. */
  readonly set: V1StatefulSet | undefined;
  /** How many old pods are meant to run: those with the lowest ordinals. */
  readonly kept: number;
  readonly old: readonly OldMember[];
};

export function slotsOf(source: Source, { statefulSet, pods, claims }: ObservedTakeover) {
  const set =
    statefulSet?.metadata?.uid === source.uid && !isDeleted(statefulSet) ? statefulSet : undefined;
  const count = source.members.length || (set?.spec?.replicas ?? 1);
  const named = (name: string) => pods.find(({ metadata }) => metadata?.name === name);
  const container = statefulSet?.spec?.template.spec?.containers.find(
    ({ name }) => name === source.container,
  );
  const mount = container && mountOf(container, source.dataDir)?.name;
  const slots = Array.from({ length: count }, (_, ordinal): Slot => {
    const name = oldName(source, ordinal);
    const pod = named(name);
    const hasOtherOwner = pod?.metadata?.ownerReferences?.some(({ uid }) => uid !== source.uid);
    const claimName = `${mount ?? 'data'}-${name}`;
    return {
      ordinal,
      name,
      claimName,
      claim: claims.find(({ metadata }) => metadata?.name === claimName),
      pod: isGated(pod?.spec) || hasOtherOwner ? undefined : pod,
      returnPod: named(returnPodName(source, ordinal)),
    };
  });
  const kept = set
    ? Number(set.metadata?.annotations?.[replicasAnnotation] ?? count)
    : slots.findLastIndex(({ pod }) => pod && !isDeleted(pod)) + 1;
  return { set, slots, kept };
}

/** Undefined unless a takeover is confirmed, and its objects were read in this pass. */
export const progressOf = oncePer((input: PlanInput): Progress | undefined => {
  const { source, phase = 'Planned', since = '' } = takeoverOf(input.cluster) ?? {};
  const seen = input.observed.takeover;
  if (source === undefined || seen === undefined || seen.problem !== undefined) return undefined;
  const { set, slots, kept: noted } = slotsOf(source, seen);
  const kept = phase === 'Held' ? 0 : noted;
  const old = slots.map((slot): OldMember => {
    const judged = input.state.members.find(({ name }) => name === slot.name);
    const { state, sinceMs = 0 } = judged?.verdict ?? {};
    const staysAway = state === 'Lost' || state === 'Down' || input.nowMs - sinceMs >= rejoinMsMax;
    return {
      ...slot,
      peerUrl: source.members[slot.ordinal]?.peerUrl ?? '',
      member: judged?.listed && judged,
      mayRun: judged !== undefined && isRunning(judged, input.nowMs),
      hasFailed: slot.ordinal < kept && judged?.isRemoved === true && staysAway,
    };
  });
  const reason = ['GivingBack', 'Leaving', 'GivenBack'].includes(phase)
    ? 'GivingBack'
    : 'TakingOver';
  return { ...input, phase, reason, sinceMs: Date.parse(since), source, seen, set, kept, old };
});

/** A phase is recorded before anything is done in it. */
export function nextPhase(progress: Progress): Phase {
  const { phase, state } = progress;
  if (isTerminalPhase(phase) || haltReasonOf(progress.cluster) === 'Paused') return phase;
  // A recovery stops all old pods, so clients must turn to the survivor.
  if (isRecovering(progress.cluster) && !hasQuorum(state) && phase !== 'Held') return 'Retiring';
  return (
    askedPhase(progress) ??
    (hasQuorum(state) && !state.isLoginRefused ? reachedPhase(progress) : undefined) ??
    phase
  );
}

function askedPhase({ cluster, state, phase, set, seen, old, kept }: Progress): Phase | undefined {
  const { giveBack, finish } = cluster.spec.bootstrap?.adopt ?? {};
  const forward = phase === 'Leaving' ? 'Joining' : phase === 'GivingBack' ? 'Retiring' : undefined;
  if (set === undefined) {
    // Without the StatefulSet the only way is forward.
    const isRestored =
      !hasQuorum(state) && seen.stored?.spec?.restore?.replaces === cluster.status?.clusterID;
    const mayFinish = phase === 'Held' ? !seen.statefulSet : isRestored;
    return isDeleted(seen.stored) || (finish && mayFinish) ? 'Finished' : forward;
  }
  // A member can return only while its pod is retired, and a StatefulSet retires its pods from the
  // highest ordinal down. So giving back first goes forward, until the failed pod is retired.
  const hasNewVoter = voters(state).some(({ identity }) => identity);
  if (hasNewVoter && old.some(({ hasFailed }) => hasFailed)) return forward;
  if (!giveBack && !isDeleted(seen.stored)) return undefined;
  // Giving back counts from our replicas annotation, which is put back first if the owner has
  // removed it.
  if (phase === 'Held') return isMarked(set) ? 'GivingBack' : undefined;
  const lacksOld = old.slice(0, kept).some(({ member }) => !member);
  if (lacksOld && (hasNewVoter || !hasQuorum(state))) return undefined;
  return phase === 'Retiring' ? 'GivingBack' : phase === 'Joining' ? 'Leaving' : undefined;
}

function reachedPhase(progress: Progress): Phase | undefined {
  const { cluster, phase, state, old, kept, nowMs } = progress;
  const isSound =
    !blockerOf(progress) && !ownerConflict(progress) && storeMismatchOf(progress) === '';
  const own = ownMembers(state);
  const allVote = own.every(({ isLearner, workload }) => !isLearner && workload);
  const hasOld = kept > 0 || old.some(({ mayRun, member }) => mayRun || member);
  const hasNew = state.members.some(
    (one) => one.identity && (one.listed ?? one.volume ?? isRunning(one, nowMs)),
  );
  if (phase === 'Joining' && own.length >= cluster.spec.size && allVote && isSound)
    return 'Retiring';
  if (phase === 'Retiring' && !hasOld) return 'Held';
  if (phase === 'GivingBack' && kept === old.length && isSound) return 'Leaving';
  return phase === 'Leaving' && !hasNew ? 'GivenBack' : undefined;
}

/** Names an old pod that should serve and does not, or any unhealthy voter that is not exempt. */
export function blockerOf(
  progress: Progress,
  isExempt?: (voter: MemberState) => boolean,
): string | undefined {
  const ill = voters(progress.state).find((one) => !isHealthy(one) && !isExempt?.(one));
  return oldMemberBlockerOf(progress) ?? (ill && withReason(ill));
}

export function oldMemberBlockerOf({ old, kept }: Progress): string | undefined {
  for (const { name, member, hasFailed } of old.slice(0, kept)) {
    if (hasFailed) continue;
    if (member === undefined || member.isLearner) return `pod ${name} is not a voter`;
    if (!isHealthy(member)) return withReason(member);
  }
  return undefined;
}

export function votersKey(state: ClusterState): string {
  return voters(state)
    .map(({ listed }) => String(listed?.id))
    .sort()
    .join();
}

/**
 * How the stores (databases) of the present voters differ: '' if not at all, undefined if not
 * compared.
 */
export function storeMismatchOf({ phase, old, source, seen, state }: Progress): string | undefined {
  // An old member that never left has the original data. If the others differ from it, that is a
  // reason to give the cluster back, and must not prevent it.
  if (phase === 'GivingBack' && old[0]?.member?.listed?.id.toString(16) === source.members[0]?.id)
    return '';
  return seen.hashes?.voters === votersKey(state) ? seen.hashes.difference : undefined;
}

/** Reports a conflicting change to the StatefulSet, its field manager, and how to undo it. */
export function ownerConflict({
  cluster,
  source,
  seen,
  set,
  kept,
}: Progress): Decision | undefined {
  const { statefulSet: found } = seen;
  const target = `-n ${cluster.metadata.namespace} statefulset ${source.name}`;
  if (found === undefined || isDeleted(found)) return undefined;
  const who = fieldManagerOf(found, 'replicas');
  const conflict = (what: string, command: string) =>
    withRemedies(fail('OwnerInterferes', `${who} has ${what}`), {
      object: `statefulset/${source.name}`,
      action: 'Stop that, then',
      command,
    });
  if (set === undefined)
    return conflict(`recreated StatefulSet ${source.name}`, `kubectl delete ${target}`);
  if (set.spec?.replicas === kept) return undefined;
  return conflict(
    `scaled StatefulSet ${source.name} to ${set.spec?.replicas}`,
    `kubectl scale ${target} --replicas=${kept}`,
  );
}

/** The field manager that last wrote a field of the spec. */
export function fieldManagerOf({ metadata }: KubernetesObject, field: string): string {
  const entry = metadata?.managedFields?.findLast(({ manager, fieldsV1 }) => {
    const fields = fieldsV1 as { readonly 'f:spec'?: Record<string, unknown> } | undefined;
    return manager !== fieldManager && fields?.['f:spec']?.[`f:${field}`] !== undefined;
  });
  return entry?.manager ?? 'another program';
}

export function isGated(spec: V1Pod['spec']): boolean {
  return spec?.schedulingGates?.some(({ name }) => name === takeoverMark) === true;
}

export function isDeleted(object: KubernetesObject | undefined): boolean {
  return object?.metadata?.deletionTimestamp !== undefined;
}
