/**
 * Reports that the first member has refused to restore, and what a person can do. The member gives
 * a reason code. For example, the destination may hold no backup, or several histories (unbroken
 * sequences of revisions) to choose from.
 */
import { describeHistory } from '../../../base/reports/history-summary.ts';
import type { RestoreChoice } from '../../../base/reports/restore-refusal.ts';
import { bytesOf } from '../../../base/text/quantity.ts';
import { seedOf, startEmptyAnnotation } from '../../api/cluster/restore.ts';
import { type Cause, withRemedies } from '../../api/conditions.ts';
import { bootstrapSource } from '../../core/active-restore.ts';
import { isInMemory } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { volumeSizeFor } from '../storage/copy-limit.ts';

export function refusedRestore(input: PlanInput): Cause | undefined {
  const { restoreRefusal: refused, memberName = '' } =
    input.observed.pods.find((one) => one.restoreRefusal) ?? {};
  if (refused === undefined) return undefined;
  const { code, refusal, choices, storeBytes = 0 } = refused;
  if (code === 'no-space') return tooSmall(input, memberName, storeBytes);
  // A restore in place happens once, so it may name its history, and must never start empty.
  if (code === undefined || input.state.lifecycle === 'Restoring') return ambiguous(input, choices);
  return code === 'empty' ? empty(input, refusal) : undecided(input, choices, code === 'fork');
}

function ambiguous(
  { cluster, settings, state }: PlanInput,
  choices: readonly RestoreChoice[],
): Cause | undefined {
  if (choices.length === 0) return undefined;
  const isInPlace = state.lifecycle === 'Restoring';
  const field = isInPlace ? 'spec.restore' : 'spec.bootstrap.restore';
  const message = `several histories fit, so nothing is restored: choose ${field}.history`;
  const suggestions = choices.map(({ history, toRevision }) => {
    const restore = { history: history.id, ...(toRevision && { toRevision, toTime: null }) };
    const point = toRevision ? `revision ${toRevision} of ` : '';
    return {
      action: `To restore ${point}${describeHistory(history)}`,
      command: settings.advice.patch(cluster, isInPlace ? { restore } : { bootstrap: { restore } }),
    };
  });
  return withRemedies({ reason: 'Bootstrapping', message }, ...suggestions);
}

/**
 * Suggests the commands that leave exactly one history that is not given up. That decision is
 * recorded at the backups' destination, because in the manifest it would also affect any later
 * restore from that manifest.
 */
function undecided(
  { cluster, settings }: PlanInput,
  choices: readonly RestoreChoice[],
  isFork: boolean,
): Cause {
  const ids = choices.map(({ history }) => history.id);
  const suggestions = choices.map(({ history }) => ({
    action: `To restore ${describeHistory(history)}`,
    command: isFork
      ? settings.advice.giveUp(cluster, ['--history', ids.filter((id) => id !== history.id).join()])
      : settings.advice.giveUp(cluster, ['--history', history.id, '--undo']),
  }));
  const message = isFork
    ? 'the backups have several histories, and none continues the others, so nothing is restored ' +
      'until all but one are given up. That deletes nothing, and can be undone'
    : 'every history of the backups was given up, so nothing is restored';
  return withRemedies({ reason: 'Bootstrapping', message }, ...suggestions);
}

/**
 * Suggests the annotation that allows an empty start. It has the EtcdCluster's UID, so it cannot
 * affect a recreated cluster even if it gets into Git.
 */
function empty({ cluster, settings }: PlanInput, refusal: string): Cause {
  const message =
    `${refusal}, so the cluster waits. If there should be backups, check the bucket and the prefix ` +
    'in spec.bootstrap.restore, and whether the backups have expired';
  if (bootstrapSource(cluster)?.keyPrefix) return { reason: 'NoBackupFound', message };
  return withRemedies(
    { reason: 'NoBackupFound', message },
    {
      action: "Only if this is the cluster's very first start, let it begin without data",
      command: settings.advice.annotate(cluster, startEmptyAnnotation, cluster.metadata.uid),
    },
  );
}

function tooSmall(input: PlanInput, member: string, storeBytes: number): Cause {
  const { cluster, state, settings } = input;
  const { volumeSizeRequest: present } = cluster.spec.storageSpec;
  const volumeSizeRequest = volumeSizeFor(storeBytes);
  const volume = state.members.find(({ name }) => name === member)?.volume?.name ?? '';
  const reason = 'BackupDoesNotFit';
  const what = seedOf(bootstrapSource(cluster)) ? "the source's data" : 'the backup';
  const message = `${what} does not fit the volume of ${member}: it needs one of ${volumeSizeRequest}`;
  if (bytesOf(present) >= bytesOf(volumeSizeRequest)) {
    const waits = `${message}, and ${present} is requested. The restore is tried again within five minutes`;
    return withRemedies(
      { reason, message: waits },
      {
        action: 'If the volume does not grow, or shares a full disk, see why',
        command: settings.advice.describe(cluster, isInMemory(cluster) ? 'pods' : `pvc/${volume}`),
      },
    );
  }
  const note = isInMemory(cluster)
    ? ''
    : '. If the storage class cannot expand volumes, delete this EtcdCluster and its PVC, and apply it with that size';
  return withRemedies(
    { reason, message: state.lifecycle === 'Restoring' ? message : message + note },
    {
      action: 'Raise the size, also in the manifest that you keep',
      command: settings.advice.patch(cluster, { storageSpec: { volumeSizeRequest } }),
    },
  );
}
