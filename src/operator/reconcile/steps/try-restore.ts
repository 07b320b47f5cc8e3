import { openRestore, wantedRestore } from '../../api/replaced-cluster.ts';
import { describeSource } from '../../api/restore-spec.ts';
import { missingBackup } from '../../model/named-backups.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { restoreObstacle, trialOf } from '../../model/restore-trial.ts';
import type { PlanInput } from '../../model/step.ts';
import { waitFor } from '../member-changes.ts';

/**
 * Before `spec.restore` stops anything its backup is restored for a trial. Nothing waits for that
 * here: the members serve meanwhile, and all other steps look after them. A trial that nobody asks
 * for any more is removed, also the one whose result the status has.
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

/** Says how far the restore is, when there is nothing else to say of the cluster. */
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
