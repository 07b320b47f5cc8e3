import { defaultUpdateStrategy } from '../../api/cluster/upgrades.ts';
import { event } from '../../core/action.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { memberSubject, requester } from '../../core/operations/request.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { ownMembers } from '../../core/state.ts';
import { act, blockedBy, fail, proceed, subReconciler, waitFor } from '../../core/step.ts';
import { isRollingOut } from '../../core/template/last-good.ts';
import { progressOf, stallOf } from './explain.ts';
import { backupOf, backupTargetOf, startWaitReason, updateOf } from './update.ts';

const subject = { kind: 'Update', cause: 'Template' } as const;

/**
 * Blocks all planned changes to the members while the canary, the first updated member, is healthy
 * and being observed. An unhealthy canary blocks them anyway, through the quorum checks. A missing
 * voter is added first.
 */
export const awaitCanary = requester({ order: 'Template', needs: ['quorum'] }, (input) => {
  const { cluster, state } = input;
  const update = updateOf(input);
  const name = update?.members.find(({ isHealthy }) => isHealthy)?.name;
  const canary = state.members.find((one) => one.name === name);
  if (update?.phase !== 'Canary' || canary === undefined) return [];
  if (ownMembers(state).filter(({ isLearner }) => !isLearner).length < cluster.spec.size) return [];
  const { canaryMs } = cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const limitMs = canaryMs + reconcileLimits.phaseMsMax;
  const outcome = waitFor('RollingOut', progressOf(input, update));
  return [
    { ...subject, ...memberSubject(canary), rank: 'Canary', phase: 'Verifying', limitMs, outcome },
  ];
});

/**
 * The backup's name is in the status before the backup is created, so a crash here makes no second
 * backup.
 */
export const backUpFirst = subReconciler({ needs: ['quorum'] }, (input) => {
  const update = updateOf(input);
  const place = backupTargetOf(input);
  if (update?.phase !== 'BackingUp' || update.failure !== undefined) return proceed;
  if (place === undefined || backupOf(input, update) !== undefined) return proceed;
  const save = { kind: 'save-backup', name: update.backup ?? '', place } as const;
  if (isBackingOff(input, save)) return proceed;
  return act('BackingUp', [
    save,
    event('Normal', 'BackupStarted', `backup ${save.name} precedes the update`),
  ]);
});

/** An update that has not begun or has failed holds up no other work. */
export const awaitUpdate = requester({ order: 'Last', needs: ['quorum'] }, (input) => {
  const update = updateOf(input);
  if (update === undefined) return [];
  const request = { ...subject, rank: 'Last', phase: 'Waiting' } as const;
  const stall = stallOf(input, update);
  if (stall !== undefined) return [{ ...request, outcome: fail(stall.reason, stall.message) }];
  const outcome = blockedBy('BackingUp', progressOf(input, update));
  if (update.phase === 'Pending')
    return [{ ...request, outcome, window: startWaitReason(input) ?? 'its turn' }];
  if (update.phase === 'BackingUp' && backupOf(input, update) !== undefined) {
    const withdrawal = withdrawalRemedy(input, 'remove spec.updateStrategy.backup', {
      updateStrategy: { backup: null },
    });
    return [{ ...request, phase: 'Verifying', outcome, limitMs: backupMsMax, withdrawal }];
  }
  if (!isRollingOut(update) || input.requestedUpdate?.isHeld !== true) return [];
  const begins = waitFor('RollingOut', 'the update begins', reconcileLimits.recordWaitMs);
  return [{ ...request, outcome: begins }];
});

/** A backup that takes longer continues, but is reported. */
const backupMsMax = 3_600_000;
