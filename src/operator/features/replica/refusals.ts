/**
 * Refuses what a manifest may not do to a replica, and refuses `spec.replica` on a cluster that has
 * data. A replica is a live copy of a source cluster. It begins with a seed, which is a full copy
 * of the source's data.
 */
import { isReplica } from '../../api/cluster/replica.ts';
import { seedOf } from '../../api/cluster/restore.ts';
import { type Cause, withRemedies } from '../../api/conditions.ts';
import { bootstrapSource, formedClusterId, requestedRestore } from '../../core/active-restore.ts';
import { otherImagePatch, withdrawalRemedy } from '../../core/operations/remedy.ts';
import { requester } from '../../core/operations/request.ts';
import { lastExitReason } from '../../core/pod-state.ts';
import { reseedRemedy } from '../../core/restore-advice.ts';
import type { PlanInput } from '../../core/step.ts';
import { askedImage, predatesReplicas } from '../../core/template/image.ts';
import { roleOf } from './role.ts';

/** These refusals only tell a person what to do, and hold no other work up. */
export const refuseForReplica = requester({ order: 'Last' }, (input) => {
  const cause = notAReplica(input) ?? refusedRestore(input) ?? oldImage(input);
  if (cause === undefined) return [];
  const outcome = { ...cause, then: 'fail' } as const;
  return [{ kind: 'Repair', cause: cause.reason, rank: 'Last', phase: 'Waiting', outcome }];
});

/**
 * `spec.replica` with `promote` is not refused: it is the manifest of a promoted cluster that has
 * been restored since.
 */
function notAReplica(input: PlanInput): Cause | undefined {
  const { cluster } = input;
  const { replica } = cluster.spec;
  if (!replica || replica.promote || roleOf(input) !== 'Primary') return undefined;
  if (formedClusterId(cluster) === '' || requestedRestore(cluster)) return undefined;
  const message = 'spec.replica has no effect, because this cluster has data of its own';
  return withRemedies(
    { reason: 'NotAReplica', message },
    withdrawalRemedy(input, 'remove spec.replica', { replica: null }),
    reseedRemedy(input, 'all of that data, also writes that the source lacks,'),
  );
}

function refusedRestore(input: PlanInput): Cause | undefined {
  const { cluster } = input;
  const id = formedClusterId(cluster);
  if (cluster.spec.restore?.replaces !== id || requestedRestore(cluster)) return undefined;
  // The cluster is no longer a replica, and the status is about to say so.
  if (roleOf(input) === 'Promoted' || roleOf(input) === 'Primary') return undefined;
  const message =
    'spec.restore is refused, because a restored cluster would take writes beside its source. ' +
    'Promote this replica first, or restore into a new EtcdCluster';
  return withRemedies(
    { reason: 'RefusedForReplica', message },
    withdrawalRemedy(input, 'remove spec.restore', { restore: null }),
  );
}

function oldImage(input: PlanInput): Cause | undefined {
  const { cluster, settings, state } = input;
  const needsRole = isReplica(cluster) || seedOf(requestedRestore(cluster));
  if (!needsRole) return undefined;
  return imageRefusal(input, askedImage(cluster, settings.defaultImage, state.template.image));
}

function imageRefusal({ cluster, settings }: PlanInput, image: string): Cause | undefined {
  if (settings.ignoresImages || !predatesReplicas(image, settings.defaultImage)) return undefined;
  const command = settings.advice.patch(cluster, {
    ...otherImagePatch,
    image: settings.defaultImage,
  });
  return withRemedies(
    {
      reason: 'RefusedForReplica',
      message: `image ${image} is refused: a replica needs 0.8 or later`,
    },
    { action: "To use the operator's image", command },
  );
}

/** Whether a new seed is asked for with an image that is too old for a replica. */
export function isReseedRefused(input: PlanInput): boolean {
  const isAsked = seedOf(requestedRestore(input.cluster)) !== undefined;
  return isAsked && imageRefusal(input, input.state.template.image) !== undefined;
}

/** Why a new cluster must not begin to seed. */
export function seedRefusal(input: PlanInput): Cause | undefined {
  const { cluster, settings, state } = input;
  if (seedOf(bootstrapSource(cluster)) === undefined) return undefined;
  if (!cluster.spec.replica?.promote || state.lifecycle === 'Restoring')
    return imageRefusal(input, state.template.image);
  const message =
    'this manifest is that of a promoted cluster, so its source may lack all later writes. Nothing is seeded';
  const hasBackup = cluster.spec.bootstrap?.restore !== undefined;
  const restore = {
    action: hasBackup
      ? 'To restore the backup in spec.bootstrap.restore'
      : 'To restore a backup, name it in spec.bootstrap.restore, and in the same edit remove spec.replica',
    command: hasBackup
      ? settings.advice.patch(cluster, { replica: null })
      : settings.advice.edit(cluster),
  };
  return withRemedies({ reason: 'SourceIsStale', message }, restore, {
    action: 'Only if the source has the newest data, copy it again',
    command: settings.advice.patch(cluster, { replica: { promote: null } }),
  });
}

/** Reports a seed that has failed once, although its pod keeps trying. */
export function failedSeed({ cluster, observed, settings, state }: PlanInput): Cause | undefined {
  if (state.hasFormed || seedOf(bootstrapSource(cluster)) === undefined) return undefined;
  const failed = observed.pods.find(
    (one) => one.restoringSinceMs !== undefined && one.lastOutput !== '' && !one.isBeingDeleted,
  );
  if (failed === undefined) return undefined;
  const why = lastExitReason(failed).replace(/^Error: /, '');
  return withRemedies(
    { reason: 'SeedFailed', message: `${failed.memberName} cannot copy the source: ${why}` },
    {
      action:
        'Correct spec.replica.source. A corrected Secret, firewall or source is tried within five minutes',
      command: settings.advice.edit(cluster),
    },
  );
}
