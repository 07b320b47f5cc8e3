import type { V1Affinity } from '@kubernetes/client-node';
import { describeSource, restoreRequest, seedOf } from '../../api/cluster/restore.ts';
import { withRemedies } from '../../api/conditions.ts';
import type { Action } from '../../core/action.ts';
import { isRemote, requestedRestore, restoreLimitMs } from '../../core/active-restore.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { requested, requester } from '../../core/operations/request.ts';
import type { ClusterState } from '../../core/state.ts';
import { act, blockedBy, fail, proceed, subReconciler } from '../../core/step.ts';
import { backupImage } from '../../core/template/release.ts';
import { isReseedRefused } from '../replica/refusals.ts';
import { missingBackup } from './named-backups.ts';
import { restoreBlocker, trialOf } from './restore-trial.ts';

/**
 * Runs a trial, which restores the backup into temporary space, before `spec.restore` stops any
 * member. Meanwhile the cluster keeps serving and being reconciled. A trial is removed once it is
 * no longer wanted or its result is in the status.
 */
export const tryRestore = subReconciler({ order: 'Objects', goesFirst: true }, (input) => {
  const { cluster, observed, state } = input;
  if (cluster.spec.hibernate && !cluster.status?.restoring) return proceed;
  const { trial } = observed;
  const isOpen = state.lifecycle === 'Restoring';
  const source = isReseedRefused(input) ? undefined : requestedRestore(cluster);
  const nodes = isRemote(source) ? exclusiveNodes(state) : [];
  const begin = (isFullSize: boolean): readonly Action[] => {
    if (source === undefined || isOpen || missingBackup(source) !== undefined) return [];
    const { replaces: _, ...backup } = source;
    const size = isFullSize && { isFullSize };
    const { podTemplate } = state.template;
    const image = backupImage(cluster, state.template.image, input.settings.defaultImage);
    return [
      { kind: 'try-restore', source: backup, image, podTemplate, nodeName: nodes[0], ...size },
    ];
  };
  if (trial === undefined) return act('Restoring', begin(false));
  if (trial.isBeingDeleted || trial.uid === '') return proceed;
  const end = { kind: 'end-trial', uid: trial.uid } as const;
  // A trial on the node of a member that has no pod now would keep that member's next pod off the
  // node. So the trial starts over on another member's node.
  const isBlockingNode = trial.nodeName !== undefined && !nodes.includes(trial.nodeName);
  if (isOpen || isBlockingNode || trialOf(input) === undefined) return act('Restoring', [end]);
  // The members' own requests are known to satisfy the namespace's LimitRange.
  return act('Restoring', trial.mayLackRequests === true ? [end, ...begin(true)] : []);
});

/**
 * The nodes of the members that have a required anti-affinity, the leader's node last. A trial has
 * the members' labels, so the scheduler might find no node for it, or give it the node that a
 * member needs. The trial therefore bypasses the scheduler, and shares a member's node.
 */
function exclusiveNodes({ members, template }: ClusterState): readonly string[] {
  return members
    .toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader))
    .flatMap(({ pod, workload, verdict }) => {
      const affinity: V1Affinity = (workload?.template ?? template).podTemplate.spec.affinity ?? {};
      const rules = affinity.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
      const isPlaced = pod?.nodeName && !pod.isBeingDeleted && !verdict.nodeProblem;
      return rules?.length && isPlaced ? [pod.nodeName] : [];
    });
}

/**
 * Reports the trial's progress. A restore needs no quorum, so this is reported before a lost
 * quorum.
 */
export const awaitTrial = requester({ order: 'Trial', notDuring: 'Restoring' }, (input) => {
  const { cluster, settings } = input;
  const restore = requestedRestore(cluster);
  if (restore === undefined) return [];
  // An image that is too old for a replica cluster is reported by features/replica/refusals.ts.
  if (isReseedRefused(input)) return [];
  const blocker = restoreBlocker(input);
  const trial = trialOf(input);
  const hasFailed = blocker !== undefined && trial?.state === 'failed';
  const message = `${describeSource(restore)} is being restored as a trial; the members stop once that succeeds`;
  const { field, withdrawn } = restoreRequest(restore);
  const withdrawal = withdrawalRemedy(input, `remove ${field}`, withdrawn);
  const cause = seedOf(restore) ? 'Seed' : 'Backup';
  const bounds = { limitMs: restoreLimitMs(restore), withdrawal };
  const makeRoom = {
    action: 'Raise the quota or meet the policy, and the restore begins',
    command: settings.advice.describe(cluster, 'resourcequota,limitrange'),
  };
  const outcome = (hasFailed || trial?.claimRefusal ? fail : blockedBy)(
    'Restoring',
    blocker ?? message,
  );
  const remedies = trial?.claimRefusal
    ? [makeRoom, withdrawal]
    : hasFailed && seedOf(restore)
      ? [withdrawal]
      : [];
  return requested(
    { kind: 'Restore', cause, rank: 'Last', phase: 'Verifying', ...bounds },
    remedies.length > 0 ? withRemedies(outcome, ...remedies) : outcome,
  );
});
