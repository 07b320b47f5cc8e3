/**
 * `spec.replica.promote`. The operator forces a promotion itself. For a planned one it writes a
 * request into the replica, and the follower, which reaches the source, makes one attempt.
 */
import type { Suggestion } from '../../api/cluster/remedies.ts';
import type { PromotionStatus, ReplicaSpec } from '../../api/cluster/replica.ts';
import { isoSeconds, timeOf, withRemedies } from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { activeRestore, formedClusterId } from '../../core/active-restore.ts';
import type { PromotionRequest, ReplicaRecord } from '../../core/observed/replica.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { type Requester, requested } from '../../core/operations/request.ts';
import { hasQuorum, membersToCall } from '../../core/state.ts';
import {
  act,
  blockedBy,
  meetsPreconditions,
  type PlanInput,
  proceed,
  type StepOutcome,
  waitFor,
} from '../../core/step.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { observedRole, recordedRole, roleOf } from './role.ts';

/** Clients are cut off while a planned promotion is open, and nobody waits longer for them. */
export const promotionMsMax = 120_000;
/** Writes pause for as long as it takes. */
const lookMs = 250;
/** How many values the record remembers. A rollback in Git brings one of the last few back. */
const valuesMax = 16;

type Promote = NonNullable<ReplicaSpec['promote']>;
type Refusal = Pick<PromotionRequest, 'reason' | 'message'>;

export function promotionRequestId(promote: Promote): string {
  return contentHash(promote);
}

/** The record has room for one request, so its ID also lists the earlier values, newest first. */
function valuesIn(record: ReplicaRecord | undefined): readonly string[] {
  return record?.request?.id.split(',') ?? [];
}

function storedRequest(record: ReplicaRecord | undefined, value: string) {
  return valuesIn(record)[0] === value ? record?.request : undefined;
}

/** The field, if it names this cluster and that is still a replica. */
export function askedPromotion(input: PlanInput): Promote | undefined {
  const promote = input.cluster.spec.replica?.promote;
  const isOurs = promote?.clusterID === formedClusterId(input.cluster);
  return isOurs && roleOf(input) === 'Replica' ? promote : undefined;
}

/** The state of the request in the spec. */
export function requestStatus(input: PlanInput): PromotionStatus | undefined {
  const promote = askedPromotion(input);
  if (promote === undefined) return undefined;
  const request = promotionRequestId(promote);
  const last = recordedRole(input)?.promotion;
  const before = last?.request === request ? last : undefined;
  const requestTime = before?.requestTime ?? isoSeconds(input.nowMs);
  const stored = storedRequest(observedRole(input)?.record, request);
  // An open request may still promote, so it counts as refused only once the replica says so.
  const refusal = stored ?? (promote.force ? undefined : before);
  const { reason, message } = (refusal?.reason ? refusal : obstacleOf(input, promote)) ?? {};
  const isShown = reason && (promote.force || refusal?.reason);
  return { request, requestTime, ...(isShown && { reason, message }) };
}

/** What the operator can tell without the source. */
function obstacleOf(input: PlanInput, promote: Promote): Refusal | undefined {
  const { restore } = input.cluster.spec;
  if (restore?.replaces !== promote.clusterID) return undefined;
  const message =
    'spec.restore names this cluster, and would replace its data right afterwards: remove it first';
  return { reason: 'RestorePending', message };
}

export const promote: Requester = (input) => {
  if (activeRestore(input.cluster)) return [];
  const asked = askedPromotion(input);
  const withdrawal = withdrawalRemedy(input, 'remove spec.replica.promote', {
    replica: { promote: null },
  });
  const cause = asked === undefined ? 'Settling' : asked.force ? 'Forced' : 'Planned';
  const outcome = asked ? planPromotion(input, asked, withdrawal) : settle(input);
  // A refusal only tells a person what to do, and holds no other work up.
  const rank = outcome.then === 'fail' ? 'Last' : 'Promote';
  // The repair knows why there is no quorum, and what helps.
  if (rank === 'Promote' && !hasQuorum(input.state)) return [];
  return requested(
    { kind: 'Promote', cause, rank, phase: 'Verifying', ...(asked && { withdrawal }) },
    outcome,
  );
};

/** The record, if a quorum stands behind it and takes the operator's calls. */
function confirmedRecord(input: PlanInput): ReplicaRecord | undefined {
  const seen = observedRole(input);
  return seen?.isConfirmed && meetsPreconditions(input, 'quorum', 'login')
    ? seen.record
    : undefined;
}

function planPromotion(input: PlanInput, asked: Promote, withdrawal: Suggestion): StepOutcome {
  const { request: value = '', requestTime, reason, message = '' } = requestStatus(input) ?? {};
  const record = confirmedRecord(input);
  if (reason !== undefined) {
    const why = `the replica is not promoted, because ${message}`;
    const remedies = [...retries(input, asked, reason), withdrawal];
    return {
      ...withRemedies({ reason: 'PromotionRefused', message: why }, ...remedies),
      then: 'fail',
    };
  }
  if (record === undefined)
    return blockedBy('Promoting', 'the promotion needs a quorum of the replica that answers');
  if (asked.force) return force(input, 'promoted the replica by force');
  // The status has the time before the request is sent, so no restart of the operator extends it.
  const untilMs = (timeOf(requestTime) ?? 0) + promotionMsMax;
  const id = [...new Set([value, ...valuesIn(record)])].slice(0, valuesMax).join();
  const open = { id, untilMs, acknowledgedUsers: asked.acknowledgeUsers ?? '' };
  const stored = storedRequest(record, value);
  const refusal = ownRefusal(input, asked, record, stored?.untilMs ?? untilMs);
  const call = { sourceId: record.sourceId, via: membersToCall(input.state) };
  if (stored === undefined) {
    const request = { ...open, reason: '', message: '', ...refusal };
    return act('Promoting', [{ kind: 'request-promotion', ...call, request }]);
  }
  if (refusal === undefined)
    return waitFor('Promoting', 'the follower compares the replica with its source', lookMs);
  return act('Promoting', [
    { kind: 'refuse-promotion', ...call, request: { ...stored, ...refusal } },
  ]);
}

function ownRefusal(input: PlanInput, asked: Promote, record: ReplicaRecord, untilMs: number) {
  if (record.stop) return { reason: 'Stopped', message: `it has stopped: ${record.stop.message}` };
  if (valuesIn(record).indexOf(promotionRequestId(asked)) > 0)
    return { reason: 'Repeated', message: 'this value has had its one attempt' };
  if (input.nowMs <= untilMs) return obstacleOf(input, asked);
  const message = `it took more than ${promotionMsMax / 1_000} s, and clients may be back at the source`;
  return { reason: 'Expired', message };
}

function retries(input: PlanInput, asked: Promote, reason: string): Suggestion[] {
  const { cluster, settings } = input;
  if (reason === 'RestorePending' && asked.force)
    return [
      { action: 'To promote it', command: settings.advice.patch(cluster, { restore: null }) },
    ];
  const patch = (more: object) => settings.advice.patch(cluster, { replica: { promote: more } });
  const again = retry(input, asked, reason);
  const forced = {
    action: 'Only if the source is lost, and at the cost of its last changes',
    command: patch({ force: true }),
  };
  if (reason === 'Stopped') return [forced];
  return reason === 'Failed' || reason === 'Expired' ? [again, forced] : [again];
}

/** Also removes what the last attempt has met, or the next one would be refused too. */
function retry(input: PlanInput, asked: Promote, reason: string): Suggestion {
  const { cluster, settings } = input;
  // No earlier value has this number, if it came from here or from the plugin.
  const attempt = Math.max(cluster.metadata.generation, (asked.attempt ?? 0) + 1);
  const users = reason === 'UsersChanged' && observedRole(input)?.record?.changedUsers;
  const promote = { attempt, ...(users && { acknowledgeUsers: users }) };
  const restore = obstacleOf(input, asked) && { restore: null };
  const first = users ? 'once the same users and roles are here, and ' : '';
  const again = `To try again${restore ? ' without spec.restore' : ''}`;
  return {
    action: `${again}, ${first}while all clients are cut off from the source`,
    command: settings.advice.patch(cluster, { replica: { promote }, ...restore }),
  };
}

function force({ cluster, state, nowMs }: PlanInput, what: string): StepOutcome {
  const seenRevision = cluster.status?.highestRevision ?? 0;
  const actions: Action[] = [
    { kind: 'force-promotion', seenRevision, atMs: nowMs, via: membersToCall(state) },
    event('Warning', 'PromotionForced', what),
  ];
  return act('Promoting', actions);
}

/** Brings the replica's record in line with a spec that asks for nothing. */
function settle(input: PlanInput): StepOutcome {
  const record = confirmedRecord(input);
  if (record === undefined || record.promotion !== undefined) return proceed;
  if (roleOf(input) === 'Promoted')
    return force(input, 'the data is from before the promotion, so it was promoted again');
  if (record.request?.reason !== '') return proceed;
  const request = { ...record.request, reason: 'Withdrawn', message: 'the request was withdrawn' };
  const call = { sourceId: record.sourceId, via: membersToCall(input.state) };
  return act('Promoting', [{ kind: 'refuse-promotion', ...call, request }]);
}
