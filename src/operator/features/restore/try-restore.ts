import { describeSource } from '../../api/cluster/restore.ts';
import { withRemedies } from '../../api/conditions.ts';
import type { Action } from '../../core/action.ts';
import { activeRestore, requestedRestore, restoreLimitMs } from '../../core/active-restore.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import type { Requester } from '../../core/operations/request.ts';
import { requested } from '../../core/operations/request.ts';
import { act, blockedBy, chore, fail, proceed } from '../../core/step.ts';
import { missingBackup } from './named-backups.ts';
import { restoreObstacle, trialOf } from './restore-trial.ts';

/**
 * Runs a trial restore before `spec.restore` stops any member. Meanwhile the
 * cluster keeps serving and being reconciled. A trial is removed once it is no longer wanted or its
 * result is in the status.
 */
export const tryRestore = chore({ needs: [], goesFirst: true }, (input) => {
  const { cluster, observed, state } = input;
  if (cluster.spec.hibernate && !cluster.status?.restoring) return proceed;
  const { trial } = observed;
  const isOpen = activeRestore(cluster) !== undefined;
  const source = requestedRestore(cluster);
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
export const awaitTrial: Requester = (input) => {
  const { cluster, settings } = input;
  const restore = requestedRestore(cluster);
  if (restore === undefined || activeRestore(cluster) !== undefined) return [];
  const obstacle = restoreObstacle(input);
  const trial = trialOf(input);
  const hasFailed = obstacle !== undefined && trial?.state === 'failed';
  const message = `${describeSource(restore)} is being restored as a trial; the members stop once that succeeds`;
  const withdrawal = withdrawalRemedy(input, 'remove spec.restore', { restore: null });
  const bounds = { limitMs: restoreLimitMs(restore), withdrawal };
  const makeRoom = {
    action: 'Raise the quota or meet the policy, and the restore begins',
    command: settings.advice.describe(cluster, 'resourcequota,limitrange'),
  };
  const outcome = (hasFailed || trial?.claimRefusal ? fail : blockedBy)(
    'Restoring',
    obstacle ?? message,
  );
  return requested(
    { kind: 'Restore', cause: 'Backup', rank: 'Last', phase: 'Verifying', ...bounds },
    trial?.claimRefusal ? withRemedies(outcome, makeRoom, withdrawal) : outcome,
  );
};
