/**
 * The conditions `Following`, `Verified` and `UsersMatch` of a replica, which is a live copy of a
 * source cluster. Their messages have no figure that keeps changing.
 *
 * The follower is the process that replays the source's changes on the replica. The record is the
 * state of that replication, which the replica's members store.
 */
import { changedUsersText } from '../../../base/reports/different-users.ts';
import { type BareCondition, type Cause, conditionIn, withRemedies } from '../../api/conditions.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { PlanInput } from '../../core/step.ts';
import { type ReplicaRecord, startingFollower } from './observed.ts';
import { problemRemedies, stopRemedies } from './remedies.ts';

const lagMsMax = reconcileLimits.replicaLagMsMax;

export const roleUnread: BareCondition = {
  type: 'Following',
  status: 'Unknown',
  reason: 'RoleUnread',
  message: "no member tells the operator the replica's state",
};

/** `record` is undefined if no member has answered. */
export function replicaConditions(
  input: PlanInput,
  record: ReplicaRecord | undefined,
): readonly (BareCondition | undefined)[] {
  const { status } = input.cluster;
  return [
    following(input, record),
    record ? verified(record) : conditionIn(status, 'Verified'),
    record ? usersMatch(record) : conditionIn(status, 'UsersMatch'),
  ];
}

function following(input: PlanInput, record: ReplicaRecord | undefined): BareCondition {
  const { cluster, settings } = input;
  const type = 'Following';
  const not = (cause: Cause): BareCondition => ({ type, status: 'False', ...cause });
  if (cluster.spec.replica === undefined) {
    const message =
      'this cluster is a replica and refuses writes, but without spec.replica nothing follows its source';
    const action = 'Put spec.replica back, to follow again or to promote it';
    const remedy = { action, command: settings.advice.edit(cluster) };
    return not(withRemedies({ reason: 'SourceRemoved', message }, remedy));
  }
  if (record?.stop) return not(stopped(input, record.stop.reason, record.stop.message));
  if (record === undefined) return roleUnread;
  const trouble = troubleOf(input, record);
  if (trouble?.reason === 'FollowerStarting') return { type, status: 'Unknown', ...trouble };
  if (trouble !== undefined) return not(trouble);
  const message = `cluster ${formedClusterId(cluster)} follows cluster ${record.sourceId}, and refuses writes`;
  return { type, status: 'True', reason: 'Following', message };
}

function stopped(input: PlanInput, reason: string, why: string): Cause {
  const message = `the replica has stopped (${reason}), because ${why}`;
  return withRemedies({ reason: 'ReplicaStopped', message }, ...stopRemedies(input, reason));
}

/**
 * A follower that restarts or switches members fails for a moment, so trouble counts only once the
 * replica lags.
 */
function troubleOf(input: PlanInput, record: ReplicaRecord): Cause | undefined {
  const { observed } = input;
  const nowMs = Math.max(input.nowMs, record.reportClockMs ?? 0);
  const { follower, refusedWrites = [] } = observed;
  const isLate = nowMs - record.completeMs > lagMsMax;
  if (record.reportMs > 0 && !isLate) return undefined;
  const blocker =
    refusedWrites.find(({ what }) => what === startingFollower)?.why ?? follower?.blocker;
  const isHeard = nowMs - record.reportMs <= lagMsMax;
  if (blocker) {
    const message = `the follower does not run: ${blocker}`;
    return withRemedies({ reason: 'FollowerFailing', message }, ...problemRemedies(input, ''));
  }
  const told = [follower?.report, isHeard ? record : undefined].find((one) => one?.problem);
  if (told !== undefined) {
    const { problem, problemReason = '' } = told;
    // The follower's own message is replaced, because its advice is for a replica without an
    // operator.
    const other = `the source was cluster ${record.sourceId}, but another one answers at its endpoints, and nothing is copied`;
    const cause: Cause =
      problemReason === 'OtherCluster'
        ? { reason: 'SourceReplaced', message: other }
        : { reason: 'FollowerFailing', message: problem };
    return withRemedies(cause, ...problemRemedies(input, problemReason));
  }
  if (!isHeard) return { reason: 'FollowerStarting', message: 'the follower has not reported yet' };
  const message = `the replica is more than ${lagMsMax / 1_000} s behind its source, and is catching up`;
  return { reason: 'Lagging', message };
}

function verified({ stop, verified: last, unverified }: ReplicaRecord): BareCondition {
  const type = 'Verified';
  if (stop?.reason === 'WrongHash')
    return { type, status: 'False', reason: 'HashesDiffer', message: stop.message };
  if (last !== undefined && unverified === '') {
    const message = "the last comparison found the source's hash";
    return { type, status: 'True', reason: 'HashesEqual', message };
  }
  return { type, status: 'Unknown', reason: 'NotCompared', message: unverified };
}

function usersMatch({ changedUsers, usersLeft = '' }: ReplicaRecord): BareCondition {
  const type = 'UsersMatch';
  if (changedUsers === undefined) {
    const message = "the follower has not read the source's users yet";
    return { type, status: 'Unknown', reason: 'UsersUnread', message };
  }
  if (changedUsers === '') {
    const message = "the replica has followed every change of the source's users and roles";
    return { type, status: 'True', reason: 'UsersUnchanged', message };
  }
  const message = changedUsersText(changedUsers, usersLeft);
  return { type, status: 'False', reason: 'UsersChanged', message };
}
