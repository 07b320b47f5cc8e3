import { openRestore, wantedRestore } from '../../api/replaced-cluster.ts';
import { describeSource } from '../../api/restore-spec.ts';
import { missingBackup } from '../../model/named-backups.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { restoreObstacle, trialOf } from '../../model/restore-trial.ts';
import type { PlanInput } from '../../model/step.ts';
import { waitFor } from '../member-changes.ts';

/**
 * Runs a trial restore before `spec.restore` stops any member. This step does not block, so the
 * cluster keeps serving and being reconciled. A trial is removed once it is no longer wanted or its
 * result is in the status.
 */
export function tryRestore(input: PlanInput): StepOutcome {
  const { cluster, observed, picture } = input;
  const { trial } = observed;
  const isOpen = openRestore(cluster) !== undefined;
  if (trial !== undefined) {
    const isWanted = !isOpen && trialOf(input) !== undefined;
    if (isWanted || trial.isBeingDeleted || trial.uid === '') return { then: 'continue' };
    const { uid } = trial;
    return { then: 'act', reason: 'Restoring', actions: [{ kind: 'end-trial', uid }] };
  }
  const source = wantedRestore(cluster);
  if (source === undefined || isOpen || missingBackup(source) !== undefined) {
    return { then: 'continue' };
  }
  const { replaces: _, ...backup } = source;
  const { image } = picture;
  const actions = [{ kind: 'try-restore', source: backup, image } as const];
  return { then: 'act', reason: 'Restoring', actions };
}

/** Reports the trial's progress when no other step has anything to report. */
export function awaitTrial(input: PlanInput): StepOutcome {
  const { cluster } = input;
  const restore = wantedRestore(cluster);
  if (restore === undefined || openRestore(cluster) !== undefined) return { then: 'continue' };
  const obstacle = restoreObstacle(input);
  if (obstacle !== undefined && trialOf(input)?.state === 'failed') {
    return { then: 'fail', reason: 'Restoring', message: obstacle };
  }
  const message = `${describeSource(restore)} is restored for a trial; the members stop when it is good`;
  return waitFor('Restoring', obstacle ?? message);
}
