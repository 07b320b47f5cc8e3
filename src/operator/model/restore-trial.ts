import { isSuccessors, openRestore, wantedRestore } from '../api/replaced-cluster.ts';
import { describeSource, type RestoringStatus } from '../api/restore-spec.ts';
import { restoreHash } from '../resources/founder-restore.ts';
import { missingBackup } from './named-backups.ts';
import type { ObservedTrial } from './observed.ts';
import type { StepInput } from './outcome.ts';

/**
 * What the status is to say of a restore after this pass; until it says something, the members
 * serve and are looked after as ever. It begins with a trial that has passed. Another backup in the
 * manifest needs another trial, but only as long as a member is left that could go on: with the
 * last one stopped, waiting would only make clients wait, too.
 */
export function restoringOf({ cluster, observed }: StepInput): RestoringStatus | undefined {
  const recorded = cluster.status?.clusterID ?? '';
  const before = cluster.status?.restoring;
  const known = before?.replaces === recorded ? before : undefined;
  const isOver = observed.workloads.every(
    ({ isBeingDeleted, birth }) => isBeingDeleted || isSuccessors(cluster, birth),
  );
  if (known !== undefined && isOver) return known;
  const restore = wantedRestore(cluster);
  if (restore === undefined || missingBackup(restore) !== undefined) return undefined;
  const hash = restoreHash(restore);
  if (known !== undefined && restoreHash(known.source) === hash) return known;
  const { trial } = observed;
  if (trial?.state !== 'passed' || trial.hash !== hash) return undefined;
  const { replaces, ...source } = restore;
  return { replaces, source };
}

/** Of the backup that is asked for now, or why there can be none; undefined: it has not begun. */
export function trialOf({ cluster, observed }: StepInput): ObservedTrial | undefined {
  const restore = wantedRestore(cluster);
  const { trial } = observed;
  if (restore === undefined || trial === undefined) return undefined;
  return trial.uid === '' || trial.hash === restoreHash(restore) ? trial : undefined;
}

/** Why the members go on although a restore is asked for; undefined: nothing is in its way. */
export function restoreObstacle(input: StepInput): string | undefined {
  const { cluster } = input;
  const restore = wantedRestore(cluster);
  if (restore === undefined || openRestore(cluster) !== undefined) return undefined;
  const missing = missingBackup(restore);
  const trial = trialOf(input);
  const why = missing ?? trial?.message ?? '';
  if (why === '') return undefined;
  const what = trial?.state === 'failed' ? `${describeSource(restore)} cannot be restored: ` : '';
  return `spec.restore has stopped no member: ${what}${why}`;
}
