import { methods } from '../../../proto/generated/descriptors.ts';
import { primarySuffix } from '../../api/cluster/replica.ts';
import { type Warning, warn } from '../../api/cluster/warnings.ts';
import {
  clusterStatus,
  type EtcdClusterStatus,
  type RestoredStatus,
} from '../../api/etcd-cluster.ts';
import { type Action, event } from '../../core/action.ts';
import type { PlanInput, Reporter, StepInput, StepOutcome } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { callMembers } from '../../member-client/member-actions.ts';
import { laterHistory } from './later-history.ts';
import { withNamedBackups } from './named-backups.ts';
import { refusedRestore } from './refused-restore.ts';
import { restoreInPlace } from './restore-in-place.ts';
import { restoreBlocker, restoringOf, trialOf } from './restore-trial.ts';
import { keepExpiringVolumes, raiseRevision, revisionDrop } from './revision-drop.ts';
import { skippedRestore } from './skipped-restore.ts';
import { awaitTrial, tryRestore } from './try-restore.ts';

const report: Reporter = (input, outcome, { phase }) => {
  const isShown =
    input.state.lifecycle === 'Restoring' && phase !== 'Paused' && phase !== 'Deleting';
  const restored = restoredOf(input);
  const blocker = restoreBlocker(input);
  const restoring = restoringOf(input);
  return {
    status: {
      phase: isShown ? 'Restoring' : phase,
      restoring,
      ...(restored && { restored }),
    },
    warnings: [
      ...restoreWarnings(input),
      ...(blocker === undefined ? [] : warn('RestoreNotStarted', blocker)),
    ],
    events: restoreNotices(input, outcome),
    // A restore begins only once the status records that a trial restore into temporary space has
    // succeeded.
    isUrgent: restoring !== undefined && !input.cluster.status?.restoring,
  };
};

/**
 * Rebuilds a status that was lost after the old cluster stopped and before the new cluster started.
 * Only the volumes that were set aside then show the restore, and keep an empty cluster from
 * forming. The old cluster resumes, and the restore begins again.
 */
function withReplacedId(input: StepInput): StepInput {
  const { cluster, observed } = input;
  const { workloads, volumes, keptVolumes, replacedVolumes = [] } = observed;
  const { restore: asked, replica } = cluster.spec;
  const clusterID = replica?.reseeds?.replace(primarySuffix, '') ?? asked?.replaces;
  // An EtcdCluster that was just created has never had a status, so those volumes are another
  // cluster's.
  if (cluster.status !== undefined || cluster.metadata.generation <= 1) return input;
  if (workloads.length + keptVolumes.length > 0) return input;
  if (volumes.some(({ state, isRetained }) => state !== 'pending' && !isRetained)) return input;
  if (!replacedVolumes.some(({ clusterId }) => clusterId === clusterID)) return input;
  const status = clusterStatus.parse({ clusterID }) as EtcdClusterStatus;
  return { ...input, cluster: { ...cluster, status } };
}

/**
 * The restore result appears only on the first pod of the member that restored the backup, so the
 * status keeps it.
 */
function restoredOf({ cluster, observed }: PlanInput): RestoredStatus | undefined {
  const founder = observed.pods.find(({ restored }) => restored !== undefined);
  // A replica cluster's first copy of its source reports only a cluster ID, and is not a restored
  // backup.
  const seen = cluster.spec.replica && !founder?.restored?.backup ? undefined : founder?.restored;
  const before = cluster.status?.restored;
  return seen === undefined || seen.clusterID === before?.clusterID ? before : seen;
}

/** Warns about volumes kept from before a restore, and a `spec.restore` for another cluster. */
function restoreWarnings({ cluster, observed }: PlanInput): readonly Warning[] {
  const removals = Map.groupBy(observed.replacedVolumes ?? [], ({ removal }) => removal);
  const kept = [...removals].map(([removal, volumes]): Warning => {
    const names = volumes.map(({ name }) => name).sort();
    const what = volumes.some(({ clusterId }) => clusterId.endsWith('-unused'))
      ? 'unused data (to start on it instead, see docs/guides/deleted-namespace.md)'
      : 'data from before a restore';
    const message = `${names.join(', ')}: ${what}, kept until you remove it`;
    const remedies = [{ action: 'To delete these volumes', command: removal }];
    return { reason: 'VolumesKept', message, remedies, text: `${message}: ${removal}` };
  });
  const { restore } = cluster.spec;
  const recorded = cluster.status?.clusterID ?? '';
  const isDone = kept.length > 0 || cluster.status?.restored?.clusterID === recorded;
  if (restore === undefined || recorded === '' || restore.replaces === recorded || isDone) {
    return kept;
  }
  const message = `spec.restore is for cluster ${restore.replaces}, and this is ${recorded}: nothing is restored`;
  return [...kept, ...warn('RestoreForOtherCluster', message)];
}

/**
 * Warns once about a failed trial restore, unless the reconcile pass's outcome already reports it.
 */
function restoreNotices(plan: PlanInput, outcome: StepOutcome): readonly Action[] {
  const message = trialOf(plan)?.state === 'failed' ? restoreBlocker(plan) : undefined;
  const isReported = outcome.then === 'fail' && outcome.message === message;
  if (message === undefined || isReported || plan.cluster.status?.warnings.includes(message))
    return [];
  return [event('Warning', 'RestoreNotStarted', message)];
}

export const restore: Feature = {
  prepare: (input) => withNamedBackups(withReplacedId(input)),
  subReconcilers: [keepExpiringVolumes, raiseRevision, tryRestore],
  requests: [restoreInPlace, awaitTrial],
  blocker: { plan: refusedRestore },
  reports: [report, revisionDrop, skippedRestore, laterHistory],
  io: ({ members }) => ({
    execute: {
      'raise-revision': ({ revision, ...call }) =>
        callMembers(call, members.clientOf, (member) =>
          member.change(methods.Data.RaiseRevision, { revision }),
        ),
    },
  }),
};
