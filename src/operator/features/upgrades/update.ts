import { defaultUpdateStrategy, type UpdateStatus } from '../../api/cluster/upgrades.ts';
import { conditionIn } from '../../api/conditions.ts';
import { isOutOfSpace } from '../../core/alarms.ts';
import type { UpdateBackup } from '../../core/observed/upgrades.ts';
import {
  haltReasonOf,
  hasQuorum,
  isHealthy,
  isLost,
  isOnlyDamaged,
  type MemberState,
  voters,
} from '../../core/state.ts';
import { meetsPreconditions, type PlanInput } from '../../core/step.ts';
import { refusesData, requiredImage } from '../../core/template/data-format.ts';
import { hasSameSettings, isRollingOut, lastGoodOf } from '../../core/template/last-good.ts';
import { mayNeedNewTemplate } from '../../core/voting-status.ts';
import { oncePer } from '../../resources/memoize.ts';
import { windowWait } from '../maintenance/windows.ts';
import { changedMembers, failureOf, startsAlone } from './judge-members.ts';

/**
 * The next state of the update; undefined if there is none.
 *
 *   Pending → BackingUp → Canary → Rolling → (the new template is the last good one)
 *                            └────────┴────→ RolledBack
 *
 * The template in force follows only the recorded phase (held-spec.ts), so an operator that dies
 * before the status is written has done nothing, and the next operator decides again.
 */
export const updateOf = oncePer((input: PlanInput): UpdateStatus | undefined => {
  const { cluster, state, requestedUpdate } = input;
  const good = lastGoodOf(cluster);
  const before = cluster.status?.update;
  if (requestedUpdate === undefined || good === undefined) return undefined;
  // What happens to the members of a paused cluster is not the template's fault.
  if (haltReasonOf(cluster) !== undefined) return before && { ...before, members: [] };
  const { specHash, isHeld } = requestedUpdate;
  const same = before?.specHash === specHash ? before : undefined;
  if (same?.phase === 'RolledBack') return same;
  if (isHeld) return awaitStart(input, same ?? { specHash, phase: 'Pending', members: [] });
  if (hasSameSettings(state.template, good)) return undefined;
  const fresh = {
    specHash,
    phase: 'Canary',
    members: [],
    backup: isRollingOut(before) ? before?.backup : undefined,
  } as const;
  return follow(input, same && isRollingOut(same) ? same : fresh);
});

function awaitStart(input: PlanInput, update: UpdateStatus): UpdateStatus {
  const { cluster, state, nowMs, requestedUpdate } = input;
  const begun = { ...update, phase: 'Canary', failure: undefined } as const;
  // A cluster that is down can give no backup, and the update, such as more memory, may be what it
  // needs. A new image still waits for its backup, unless the old image cannot run on the data
  // anyway.
  const needsBackup =
    requestedUpdate?.isNewImage === true &&
    cluster.spec.updateStrategy?.backup !== undefined &&
    !state.members.some((one) => requiredImage(input, one) ?? refusesData(one));
  if (mayRestoreQuorum(input) && !needsBackup) return { ...begun, backup: undefined };
  if (update.failure !== undefined) return update;
  if (update.phase === 'BackingUp') {
    const backup = backupOf(input, update);
    if (backup?.state !== 'failed') return backup?.state === 'verified' ? begun : update;
    return { ...update, failure: `backup ${backup.name} failed (${backup.message})` };
  }
  if (startWaitReason(input) !== undefined) return update;
  if (cluster.spec.updateStrategy?.backup === undefined) return begun;
  return {
    ...update,
    phase: 'BackingUp',
    backup: `${cluster.metadata.name}-update-${Math.floor(nowMs).toString(36)}`,
  };
}

/** Whether there is no quorum, and another template may be what a member needs to start. */
export function mayRestoreQuorum(input: PlanInput): boolean {
  const { state, observed } = input;
  if (hasQuorum(state) || state.isElecting) return false;
  // The member that restores a backup, and the survivor in a quorum recovery, start only once the
  // API server admits their StatefulSet.
  if (startsAlone(input) && observed.refusedWrites?.length) return true;
  return state.members.some(mayNeedNewTemplate);
}

/**
 * What a pending update waits for. An update that began while a member is down would outlast its
 * maintenance window.
 */
export function startWaitReason(input: PlanInput): string | undefined {
  const { cluster, state } = input;
  // If the current template cannot start, the replacement of a lost or damaged voter may need the
  // update. The lost or damaged voter will never be healthy, so the update does not wait for it.
  const isNeeded = state.members.some(mayNeedNewTemplate);
  const awaitsSuccessor = (one: MemberState) => isNeeded && (isLost(one) || isOnlyDamaged(one));
  const absent = voters(state).find(
    (one) => !isHealthy(one) && !mayNeedNewTemplate(one) && !awaitsSuccessor(one),
  );
  // A hibernation waits for a replacement member, and that member may need the update too.
  const staysUp = isNeeded && conditionIn(cluster.status, 'Hibernated')?.reason === 'Waiting';
  const isServing = (staysUp || !cluster.spec.hibernate) && meetsPreconditions(input, 'quorum');
  if (mayRestoreQuorum(input))
    return 'a backup, which needs a quorum: keep the old image, or remove spec.updateStrategy.backup';
  // A full store (database) refuses all writes, so its new quota waits for no window.
  const isUrgent = input.requestedUpdate?.isNewQuota === true && isOutOfSpace(state);
  return (isUrgent ? undefined : windowWait(input)) ?? (isServing ? absent?.name : 'a quorum');
}

/**
 * Where the backup before an update goes: the name of a schedule, or a folder for `etcd-ts up`.
 * Undefined if the schedule that the spec names does not exist.
 */
export function backupTargetOf({ cluster, observed }: PlanInput): string | undefined {
  const { scheduleRef, path } = cluster.spec.updateStrategy?.backup ?? {};
  const isThere = observed.backups?.schedules.some(({ metadata }) => metadata.name === scheduleRef);
  return isThere ? scheduleRef : path;
}

export function backupOf(
  { observed }: PlanInput,
  { backup: name }: UpdateStatus,
): UpdateBackup | undefined {
  if (name === undefined) return undefined;
  if (observed.updateBackup?.name === name) return observed.updateBackup;
  const found = observed.backups?.backups.find(({ metadata }) => metadata.name === name);
  if (found === undefined) return undefined;
  const { phase, verified } = found.status ?? {};
  const message = conditionIn(found.status, 'Complete')?.message ?? '';
  if (phase === 'Completed' && verified === true) return { name, state: 'verified', message };
  const isOver = phase === 'Completed' || phase === 'Failed';
  return { name, state: isOver ? 'failed' : 'running', message };
}

function follow(input: PlanInput, before: UpdateStatus): UpdateStatus {
  const { canaryMs, autoRollback } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const members = changedMembers(input, before.members);
  // Without a rollback, a failure stands until its member is healthy.
  if (members.some(({ name, isHealthy }) => name === before.failedMember && !isHealthy)) {
    return { ...before, members };
  }
  for (const member of members) {
    const failure = failureOf(input, member);
    if (failure === undefined) continue;
    const failed = { ...before, members, failure, failedMember: member.name };
    return autoRollback ? { ...failed, phase: 'RolledBack', members: [] } : failed;
  }
  const hasPassed = members.some(
    ({ isHealthy, since }) => isHealthy && input.nowMs - Date.parse(since) >= canaryMs,
  );
  const { specHash, backup } = before;
  return { specHash, backup, members, phase: hasPassed ? 'Rolling' : before.phase };
}
