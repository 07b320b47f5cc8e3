import { revisionBump } from '../../../base/revision-bump.ts';
import { describeSource, type RestoringStatus, restoreRequest } from '../../api/cluster/restore.ts';
import {
  activeRestore,
  isOfRestoredCluster,
  requestedRestore,
  restoredWorkloads,
} from '../../core/active-restore.ts';
import type { ObservedTrial } from '../../core/observed/restore.ts';
import { mayHaveServed } from '../../core/pod-state.ts';
import { recordedVoters } from '../../core/state.ts';
import type { PlanInput, StepInput } from '../../core/step.ts';
import { restoreHash } from '../../resources/founder-restore.ts';
import { isReseedRefused } from '../replica/refusals.ts';
import { missingBackup } from './named-backups.ts';

/**
 * Computes `status.restoring`, which is set once a trial restore of the backup into temporary space
 * has succeeded; until then the members keep serving. A changed source needs a new trial only while
 * an old member remains. After the last old member has stopped, a trial would only prolong the
 * outage.
 */
export function restoringOf(input: PlanInput): RestoringStatus | undefined {
  const { cluster, observed } = input;
  const recorded = cluster.status?.clusterID ?? '';
  const before = cluster.status?.restoring;
  const known = before?.replaces === recorded ? before : undefined;
  const isOver = observed.workloads.every(
    ({ isBeingDeleted, bootstrap }) => isBeingDeleted || isOfRestoredCluster(cluster, bootstrap),
  );
  // Only the pod of the restoring member shows that the member has run, and that pod may be
  // deleted. So the status records it.
  if (known !== undefined && isOver)
    return successorMayHaveServed(input) ? { ...known, mayHaveServed: true } : known;
  const restore = requestedRestore(cluster);
  if (restore === undefined || missingBackup(restore) !== undefined) return undefined;
  if (isReseedRefused(input)) return undefined;
  const hash = restoreHash(restore);
  if (known !== undefined && restoreHash(known.source) === hash) return known;
  const { trial } = observed;
  if (trial?.state !== 'passed' || trial.hash !== hash || trial.claimRefusal) return undefined;
  const { replaces, ...source } = restore;
  const voters = known?.voters ?? longestKnownFirst(cluster);
  // A replica cluster's copy of its source needs no revision bump, but a backup that later takes
  // that copy's place does.
  return { replaces, source: { ...source, ...bumpBase(cluster) }, voters };
}

/** Whether a member of the restored cluster may have acknowledged a write. */
function successorMayHaveServed({ cluster, observed }: StepInput): boolean {
  const founders = restoredWorkloads(cluster, observed).map(({ memberName }) => memberName);
  return observed.pods.some((one) => founders.includes(one.memberName) && mayHaveServed(one));
}

function longestKnownFirst({ status }: StepInput['cluster']): readonly string[] {
  return recordedVoters(status)
    .toSorted((a, b) => (a.promotedTime ?? '').localeCompare(b.promotedTime ?? ''))
    .map(({ name }) => name);
}

/**
 * A restore or a quorum recovery bumps the revision by the large number `revisionBump`. Such a
 * cluster is that far ahead of its older backups. So the next bump must count from the cluster's
 * revision, or clients would see revisions repeat and keep stale caches.
 */
function bumpBase({ status }: StepInput['cluster']): { readonly bumpFrom?: number } {
  const { members = [], restored, recovery, highestRevision = 0 } = status ?? {};
  const start = restored ? (restored.bumpedRevision ?? (restored.revision ?? 0) + revisionBump) : 0;
  const seen = Math.max(start, highestRevision, ...members.map(({ revision }) => revision));
  // A survivor of a recovery may serve before the operator has seen its bumped revision, and the
  // record of that recovery may be gone. So in doubt one more bump is added.
  const isUnsure = members.every(({ revision }) => revision === 0);
  const mayBeAhead = isUnsure || recovery?.quorumLoss?.phase === 'Recovering';
  const bumpFrom = mayBeAhead ? seen + revisionBump : seen;
  return bumpFrom >= revisionBump ? { bumpFrom } : {};
}

/** Returns the trial of the current source, or its rejection; undefined if it has not started. */
export function trialOf({ cluster, observed }: StepInput): ObservedTrial | undefined {
  const restore = requestedRestore(cluster);
  const { trial } = observed;
  if (restore === undefined || trial === undefined) return undefined;
  return trial.uid === '' || trial.hash === restoreHash(restore) ? trial : undefined;
}

/** Returns what blocks a requested restore, if anything. */
export function restoreBlocker(input: StepInput): string | undefined {
  const { cluster } = input;
  const restore = requestedRestore(cluster);
  if (restore === undefined || activeRestore(cluster) !== undefined) return undefined;
  const missing = missingBackup(restore);
  const trial = trialOf(input);
  const noRoom =
    trial?.claimRefusal &&
    `the restore keeps the old volumes and needs a new one for each member, but the first is refused: ${trial.claimRefusal}`;
  const why = missing ?? noRoom ?? trial?.message ?? '';
  if (why === '') return undefined;
  const what = trial?.state === 'failed' ? `${describeSource(restore)} cannot be restored: ` : '';
  return `${restoreRequest(restore).field} has stopped no member: ${what}${why}`;
}
