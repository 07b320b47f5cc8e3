/**
 * `status.replica`, with the conditions and warnings of a cluster that is or was a replica. A
 * replica is a live copy of another cluster, its source, until it is promoted. The follower is the
 * process that replays the source's changes on the replica.
 */
import { type ReplicaStatus, replicaStatusOf } from '../../api/cluster/replica.ts';
import type { Warning } from '../../api/cluster/warnings.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { requestedRestore } from '../../core/active-restore.ts';
import { reseedRemedy } from '../../core/restore-advice.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { persistentWarnings } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { replicaConditions, roleUnread } from './conditions.ts';
import { ensureFollower } from './follower.ts';
import { replicaIo } from './io/replica-io.ts';
import type { ObservedRole, ReplicaRecord } from './observed.ts';
import { promote, requestStatus } from './promotion.ts';
import { failedSeed, refuseForReplica } from './refusals.ts';
import { currentClusterId, observedRole, recordedRole, roleOf } from './role.ts';

const report: Reporter = (input) => {
  const status = statusOf(input);
  if (status === undefined) {
    const isUnread = input.cluster.spec.replica && currentClusterId(input) !== '';
    return isUnread ? { conditions: [roleUnread] } : {};
  }
  // While the source is being copied afresh, these conditions would be about a cluster that has
  // stopped.
  const hasConditions = roleOf(input) === 'Replica' && currentClusterId(input) !== '';
  const { warnings, events } = persistentWarnings(input, warningsOf(input, status));
  return {
    status: { replica: status },
    conditions: hasConditions ? replicaConditions(input, observedRole(input)?.record) : [],
    warnings,
    events: [...notices(input, status), ...events],
  };
};

function statusOf(input: PlanInput): ReplicaStatus | undefined {
  const [role, before, seen] = [roleOf(input), recordedRole(input), observedRole(input)];
  const clusterID = currentClusterId(input) || (before?.clusterID ?? '');
  if (role === undefined) return undefined;
  if (role === 'Primary') return input.cluster.spec.replica && { clusterID, role };
  const sourceClusterID = seen?.record?.sourceId ?? before?.sourceClusterID;
  if (role === 'Promoted') {
    const done = seen?.record?.promotion;
    const promotion = done ? promotionOf(done) : before?.promotion;
    // A late write is one that the source took after the promotion. The follower forgets it when it
    // restarts, so the status keeps it until the spec no longer names the source.
    const latePutRevision =
      input.cluster.spec.replica &&
      (before?.latePutRevision ?? input.observed.follower?.report?.latePutRevision);
    return { clusterID, role, sourceClusterID, promotion, latePutRevision };
  }
  const promotion = requestStatus(input);
  // A request for a promotion may have been carried out although it was withdrawn. Only a quorum
  // can rule that out.
  const mayBePromoted = seen?.isConfirmed
    ? seen.record?.request?.reason === ''
    : before?.role === 'Promoting';
  return {
    ...before,
    ...(seen?.record && figuresOf(input, seen, seen.record)),
    clusterID,
    sourceClusterID,
    promotion,
    role: mayBePromoted || (promotion && !promotion.reason) ? 'Promoting' : 'Replica',
  };
}

function figuresOf({ nowMs }: PlanInput, { revision }: ObservedRole, record: ReplicaRecord) {
  const { sourceRevision, completeMs, reportClockMs = 0, verified, stop } = record;
  // The follower confirms the time about once a second, so less than three seconds counts as no
  // lag.
  const seconds = Math.floor((Math.max(nowMs, reportClockMs) - completeMs) / 1_000);
  return {
    revision,
    sourceRevision: Math.max(sourceRevision, revision),
    lagSeconds: seconds < 3 ? 0 : seconds,
    stop,
    verifiedRevision: verified?.revision,
    verifiedTime: verified && isoSeconds(verified.atMs),
  };
}

function promotionOf({ revision, atMs, isForced }: NonNullable<ReplicaRecord['promotion']>) {
  const message = isForced
    ? `promoted by force at the source's revision ${revision}. Any later change is lost, and the revision was bumped, so that clients list again`
    : `promoted, equal to its source at revision ${revision}`;
  return { time: isoSeconds(atMs), revision, isForced, message };
}

function warningsOf(input: PlanInput, status: ReplicaStatus): readonly Warning[] {
  const { replica: spec } = input.cluster.spec;
  const { clusterID, role } = status;
  if (spec === undefined || requestedRestore(input.cluster)) return [];
  const named = spec.promote?.clusterID;
  if (role === 'Promoted')
    return [
      ...sourceWarnings(input, status),
      ...(named === undefined ? [notInSpec(input, clusterID)] : []),
    ];
  if (role !== 'Replica' || named === undefined || named === clusterID) return flagWarnings(input);
  const message = `spec.replica.promote is for cluster ${named}, and this is ${clusterID}: nothing is promoted`;
  return [...flagWarnings(input), { reason: 'PromotionForOtherCluster', message }];
}

/** The warnings about the former source of a promoted cluster. */
function sourceWarnings(
  { cluster, observed: { follower }, settings }: PlanInput,
  { latePutRevision, sourceClusterID }: ReplicaStatus,
): readonly Warning[] {
  const { formerSource = 'gone' } = follower?.report ?? {};
  const action = 'Once it is stopped, remove spec.replica, also from the manifest that you keep';
  const remedies = [{ action, command: settings.advice.patch(cluster, { replica: null }) }];
  const source = `the former source, cluster ${sourceClusterID},`;
  const warnings: Warning[] = [];
  if (latePutRevision) {
    const message =
      `${source} has taken writes from revision ${latePutRevision} on, ` +
      'which this cluster lacks: copy what you need, find the clients that use it, and stop it';
    warnings.push({ reason: 'SourceTakesPuts', message, remedies });
  } else if (formerSource !== 'gone') {
    const unseen = {
      compacted: ', and may have taken writes unseen',
      refuses: ", and refuses the follower's credentials, so its writes go unseen",
    }[formerSource as string];
    const message = `${source} still runs${unseen ?? ''}: stop it`;
    warnings.push({ reason: 'SourceStillRuns', message, remedies });
  }
  if (follower?.blocker) {
    const message = `nothing checks the former source for writes, because the follower does not run: ${follower.blocker}`;
    warnings.push({ reason: 'SourceNotWatched', message });
  }
  return warnings;
}

function notInSpec(input: PlanInput, clusterID: string): Warning {
  const message =
    'this cluster was promoted and stays so, but a rebuild from this manifest would copy its former source';
  const replica = { promote: { clusterID }, reseeds: null };
  const record = {
    action: 'Record the promotion, also in the manifest that you keep',
    command: input.settings.advice.patch(input.cluster, { replica }),
  };
  const reseed = reseedRemedy(input, 'all of its data, as a standby again,');
  return { reason: 'PromotionNotInSpec', message, remedies: [record, reseed] };
}

/**
 * Warns of flags that differ from the source's. The warning stays as it is while no member answers.
 */
function flagWarnings(input: PlanInput): readonly Warning[] {
  const { cluster, settings } = input;
  const reason = 'FlagsUnlikeSource';
  const before = cluster.status?.warningDetails?.find((one) => one.reason === reason);
  const record = observedRole(input)?.record;
  const message = record ? record.flagAdvice?.join('; ') : before?.message;
  const action = 'Set them in spec.etcdOptions, and a compaction in spec.maintenance.compaction';
  const remedies = [{ action, command: settings.advice.edit(cluster) }];
  return message ? [{ reason, message, remedies }] : [];
}

function notices({ cluster }: PlanInput, { role, promotion }: ReplicaStatus): readonly Action[] {
  const before = replicaStatusOf(cluster)?.role;
  if (role !== 'Promoted' || before === undefined || before === 'Promoted') return [];
  return [event('Normal', 'Promoted', `the replica was ${promotion?.message}`)];
}

export const replica: Feature = {
  subReconcilers: [ensureFollower],
  requests: [promote, refuseForReplica],
  blocker: { plan: failedSeed },
  reports: [report],
  // No event tells the operator of a failing follower, or of writes at the former source, so the
  // cluster is polled.
  polls: ({ observed }) => observed.follower !== undefined,
  io: replicaIo,
};
