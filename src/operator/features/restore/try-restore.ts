import type { Action } from '../../core/action.ts';
import {
  act,
  alsoInRecovery,
  fail,
  type PlanInput,
  proceed,
  type StepOutcome,
  step,
  waitFor,
} from '../../core/step.ts';
import { missingBackup } from './named-backups.ts';
import { openRestore, wantedRestore } from './open-restore.ts';
import { restoreObstacle, trialOf } from './restore-trial.ts';
import { describeSource } from './spec.ts';

/**
 * Runs a trial restore before `spec.restore` stops any member. This step does not block, so the
 * cluster keeps serving and being reconciled. A trial is removed once it is no longer wanted or its
 * result is in the status.
 */
export const tryRestore = step({ needs: [], modes: [...alsoInRecovery, 'Replacing'] }, (input) => {
  const { cluster, observed, state } = input;
  const { trial } = observed;
  const isOpen = openRestore(cluster) !== undefined;
  const source = wantedRestore(cluster);
  const begin = (isFullSize: boolean): readonly Action[] => {
    if (source === undefined || isOpen || missingBackup(source) !== undefined) return [];
    const { replaces: _, ...backup } = source;
    const size = isFullSize && { isFullSize };
    return [{ kind: 'try-restore', source: backup, image: state.template.image, ...size }];
  };
  if (trial === undefined) return act('Restoring', begin(false));
  if (trial.isBeingDeleted || trial.uid === '') return proceed;
  const end = { kind: 'end-trial', uid: trial.uid } as const;
  if (isOpen || trialOf(input) === undefined) return act('Restoring', [end]);
  // The members' own requests are known to satisfy the namespace's LimitRange.
  return act('Restoring', trial.mayLackRequests === true ? [end, ...begin(true)] : []);
});

/** Reports the trial's progress. A restore needs no quorum, so it comes before the lack of one. */
export const awaitTrial = step({ needs: ['quorum'] }, trialProgress);
export const awaitTrialWithoutQuorum = step({ needs: ['noQuorum'] }, trialProgress);

function trialProgress(input: PlanInput): StepOutcome {
  const { cluster } = input;
  const restore = wantedRestore(cluster);
  if (restore === undefined || openRestore(cluster) !== undefined) return proceed;
  const obstacle = restoreObstacle(input);
  if (obstacle !== undefined && trialOf(input)?.state === 'failed') {
    return fail('Restoring', obstacle);
  }
  const message = `${describeSource(restore)} is being restored as a trial; the members stop once that succeeds`;
  return waitFor('Restoring', obstacle ?? message);
}
