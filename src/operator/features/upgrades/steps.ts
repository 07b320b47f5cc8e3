import { describeAction, event } from '../../core/action.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { ownMembers } from '../../core/state.ts';
import { act, fail, proceed, step, waitFor } from '../../core/step.ts';
import { recentRefusals } from '../admission/observed.ts';
import { holdRestarts } from '../rollout/roll-out.ts';
import { progressOf, stallOf } from './explain.ts';
import { isUnderWay } from './held-spec.ts';
import { backupOf, backupPlaceOf, updateOf } from './update.ts';

/**
 * Holds restarts and exchanges while a healthy canary is watched; an unhealthy one holds them by
 * itself. A cluster that lacks a voter gets it first.
 */
export const awaitCanary = step({ needs: ['quorum'] }, (input) => {
  const update = updateOf(input);
  if (update?.phase !== 'Canary' || !update.members.some(({ isHealthy }) => isHealthy))
    return proceed;
  const { length } = ownMembers(input.state).filter(({ isLearner }) => !isLearner);
  if (length < input.cluster.spec.size) return proceed;
  const holding = holdRestarts(input);
  return holding.then === 'act' ? holding : waitFor('RollingOut', progressOf(input, update));
});

/** The backup's name is in the status before it is created, so a crash here makes no second one. */
export const backUpFirst = step({ needs: ['quorum'] }, (input) => {
  const update = updateOf(input);
  const place = backupPlaceOf(input);
  if (update?.phase !== 'BackingUp' || update.failure !== undefined) return proceed;
  if (place === undefined || backupOf(input, update) !== undefined) return proceed;
  const save = { kind: 'save-backup', name: update.backup ?? '', place } as const;
  const resting = recentRefusals(input.observed.refusedWrites, input.nowMs);
  if (resting.some(({ what }) => what === describeAction(save))) return proceed;
  return act('BackingUp', [
    save,
    event('Normal', 'BackupStarted', `backup ${save.name} precedes the update`),
  ]);
});

/** Comes last, so that a failed update holds up no other work. */
export const reportUpdate = step({ needs: ['quorum'] }, (input) => {
  const update = updateOf(input);
  const stall = update && stallOf(input, update);
  if (stall !== undefined) return fail(stall.reason, stall.message);
  if (update?.phase === 'BackingUp' && backupOf(input, update) !== undefined)
    return waitFor('BackingUp', progressOf(input, update));
  const isBeginning = isUnderWay(update) && input.askedUpdate?.isHeld === true;
  return isBeginning
    ? waitFor('RollingOut', 'the update begins', reconcileLimits.recordWaitMs)
    : proceed;
});
