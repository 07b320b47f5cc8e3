import {
  defaultUpdateStrategy,
  retryAnnotation,
  type UpdateStatus,
} from '../../api/cluster/upgrades.ts';
import { type Cause, isoSeconds, joinSentences, withRemedies } from '../../api/conditions.ts';
import { describeAction } from '../../core/action.ts';
import { memberPlan } from '../../core/member-plans.ts';
import { otherImagePatch } from '../../core/operations/remedy.ts';
import { hasQuorum, type MemberState } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import {
  isUpdatedExceptImage,
  refusesData,
  requiredImage,
} from '../../core/template/data-format.ts';
import { failsAtMs, staysDown } from './judge-members.ts';
import { backupOf, backupTargetOf, startWaitReason } from './update.ts';

/** What a person must do about a failed update; undefined unless the update has failed. */
export function stallOf(input: PlanInput, update: UpdateStatus): Cause | undefined {
  const { cluster, state, settings } = input;
  const { failure, phase, specHash, backup } = update;
  if (phase === 'BackingUp' && (backupTargetOf(input) ?? backupOf(input, update)) === undefined) {
    const name = cluster.spec.updateStrategy?.backup?.scheduleRef;
    const message = `the update has not begun: this cluster has no EtcdBackupSchedule ${name}`;
    return withRemedies(
      { reason: 'BackupFailed', message },
      {
        action: 'Create it, or update without a backup',
        command: settings.advice.patch(cluster, { updateStrategy: { backup: null } }),
      },
    );
  }
  if (failure === undefined) return undefined;
  // `specHash` covers the retry annotation, so this value always differs from the annotation's
  // present value.
  const command = settings.advice.annotate(cluster, retryAnnotation, specHash.slice(0, 8));
  const retry = { action: 'Correct the spec, or try it again', command };
  if (phase === 'BackingUp') {
    const message = `the update has not begun: ${failure}`;
    return withRemedies({ reason: 'BackupFailed', message }, retry);
  }
  if (phase !== 'RolledBack') {
    const message = `the update has stopped, and autoRollback is off: ${failure}. Correct the spec`;
    return { reason: 'UpdateFailed', message };
  }
  if (state.members.some((one) => isRefusedOldTemplate(input, one))) {
    const message = `the update has failed: ${failure}. The API server refuses the last good template`;
    return withRemedies({ reason: 'RollbackBlocked', message }, retry);
  }
  const blocked = blockedByData(input, `the update has failed: ${failure}`, backup, command);
  if (blocked !== undefined) return blocked;
  const undone = input.requestedUpdate?.undone.join(' and ') || 'their template';
  const good = `The members go back to ${undone} (status.lastGoodTemplate)`;
  const message = joinSentences(`the update is rolled back: ${failure}`, good);
  return withRemedies({ reason: 'RolledBack', message }, retry);
}

/**
 * What to do if a member that the quorum needs has no image that both runs and opens its data. The
 * spec may already name a working image, and then only `retry` ends the rollback.
 */
export function blockedByData(
  input: PlanInput,
  what: string,
  backup = 'a backup',
  retry?: string,
): Cause | undefined {
  const { state } = input;
  if (hasQuorum(state)) return undefined;
  const blocked = state.members.find((one) =>
    isUpdatedExceptImage(input, one) ? staysDown(input, one) : one.isUpdated && refusesData(one),
  );
  if (blocked === undefined) return undefined;
  const newer = requiredImage(input, blocked);
  const why = newer ? `may not open the data of ${newer}` : 'refuses the data of a newer release';
  const message = joinSentences(
    what,
    `${state.template.image} ${why}, and there is no quorum to rebuild ${blocked.name} from`,
  );
  const setImage = input.settings.advice.patch(input.cluster, otherImagePatch);
  return withRemedies(
    { reason: 'RollbackBlocked', message },
    {
      cause: 'NewerData',
      action: `Set a working image of the new version, or restore ${backup} with spec.restore`,
      command: retry === undefined ? setImage : `${setImage} && ${retry}`,
    },
  );
}

/**
 * Whether the API server refuses the template (image, options and pod settings) that the rollback
 * returns to, as it may under a newer policy.
 */
function isRefusedOldTemplate(input: PlanInput, member: MemberState): boolean {
  const { name, workload, isUpdated } = member;
  if (input.requestedUpdate?.isHeld !== true || workload === undefined) return false;
  if (isUpdated || isUpdatedExceptImage(input, member)) return workload.refusal !== undefined;
  const start = describeAction({
    kind: 'ensure-member',
    member: memberPlan(input, name, workload),
  });
  return input.observed.refusedWrites?.some(({ what }) => what === start) === true;
}

export function progressOf(input: PlanInput, update: UpdateStatus): string {
  const { phase, members } = update;
  if (phase === 'Pending')
    return `the update waits for ${startWaitReason(input) ?? 'the operator'}`;
  if (phase === 'BackingUp') {
    const detail = backupOf(input, update)?.message;
    return `the update waits for backup ${update.backup}${detail ? `: ${detail}` : ''}`;
  }
  const { canaryMs, autoRollback } = input.cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const ill = members.find(({ isHealthy }) => !isHealthy);
  if (ill !== undefined) {
    const time = isoSeconds(failsAtMs(input, ill));
    const end = `${autoRollback ? 'is rolled back' : 'stops'} by ${time}`;
    return `${ill.name} has the new template; unless it becomes healthy, the update ${end}`;
  }
  if (phase !== 'Canary') return 'the canary has passed; the others follow, the leader last';
  const [canary] = members;
  if (canary === undefined) return 'one member tries the new template';
  return `canary ${canary.name} must stay healthy for ${canaryMs / 1_000} s from ${canary.since}`;
}
