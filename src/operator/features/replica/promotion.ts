/**
 * Handles `spec.replica.promote`, which turns a replica (a live copy of a source cluster) into a
 * cluster that takes writes. For a planned promotion the operator writes a request into the
 * replica's record, the replication state that its members store. The follower, which is the
 * process that replays the source's changes, then makes one attempt.
 */
import type { Suggestion } from '../../api/cluster/remedies.ts';
import type { PromotionStatus } from '../../api/cluster/replica.ts';
import { isoSeconds, timeOf, withRemedies } from '../../api/conditions.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { requested, requester } from '../../core/operations/request.ts';
import { hasQuorum } from '../../core/state.ts';
import {
  blockedBy,
  fail,
  meetsPreconditions,
  type PlanInput,
  proceed,
  type StepOutcome,
  waitFor,
} from '../../core/step.ts';
import { force, planForced } from './forced-promotion.ts';
import type { PromotionRequest, ReplicaRecord } from './observed.ts';
import {
  forcedRequest,
  mayNeedForce,
  nextId,
  objection,
  type Promote,
  promotionRequestId,
  valuesIn,
} from './requests.ts';
import { observedRole, recordedRole, roleOf } from './role.ts';
import { lookMs, writeRequest } from './write-request.ts';

/** Clients are cut off while a planned promotion is open, so it expires after this time. */
export const promotionMsMax = 120_000;

type Refusal = Pick<PromotionRequest, 'reason' | 'message'>;

const repeated: Refusal = { reason: 'Repeated', message: 'this value has had its one attempt' };

function storedRequest(record: ReplicaRecord | undefined, value: string) {
  return valuesIn(record)[0] === value ? record?.request : undefined;
}

/** `spec.replica.promote`, if it names this cluster and the cluster is still a replica. */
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
  const { record } = observedRole(input) ?? {};
  const { reason, message } =
    (promote.force
      ? (objectionTo(request, record, before) ?? blockerOf(input, promote))
      : // An open request may still promote, so it counts as refused only once the replica says so.
        (storedRequest(record, request) ?? before)) ?? {};
  return { request, requestTime, ...(reason && { reason, message }) };
}

/**
 * The follower's objection to a forced promotion. It holds for as long as the same value stays in
 * the spec. Otherwise a value that was left in Git would promote at the source's next short outage.
 * The status records the objection too, because a recovery may lose it from the replica.
 */
function objectionTo(value: string, record: ReplicaRecord | undefined, before?: PromotionStatus) {
  const stored = forcedRequest(record);
  const answers = [stored?.value === value ? stored.request : undefined, before];
  return answers.find((one) => one?.reason === objection);
}

/** A reason to refuse the promotion that the operator can see without asking the source. */
function blockerOf(input: PlanInput, promote: Promote): Refusal | undefined {
  const { restore } = input.cluster.spec;
  if (restore?.replaces !== promote.clusterID) return undefined;
  const message =
    'spec.restore names this cluster, and would replace its data right afterwards: remove it first';
  return { reason: 'RestorePending', message };
}

export const promote = requester({ order: 'First', notDuring: 'Restoring' }, (input) => {
  const asked = askedPromotion(input);
  const withdrawal = withdrawalRemedy(input, 'remove spec.replica.promote', {
    replica: { promote: null },
  });
  const cause = asked === undefined ? 'Settling' : asked.force ? 'Forced' : 'Planned';
  const outcome = asked ? planPromotion(input, asked, withdrawal) : settle(input);
  // A refusal only tells a person what to do, and holds no other work up.
  const rank = outcome.then === 'fail' ? 'Last' : 'Promote';
  // Without a quorum, the wait for the quorum is reported instead, because it names the cause and
  // what helps.
  if (rank === 'Promote' && !hasQuorum(input.state)) return [];
  return requested(
    { kind: 'Promote', cause, rank, phase: 'Verifying', ...(asked && { withdrawal }) },
    outcome,
  );
});

/** The replica's record, if a quorum has confirmed it and accepts the operator's calls. */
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
    return withRemedies(fail('PromotionRefused', why), ...remedies);
  }
  if (record === undefined)
    return blockedBy('Promoting', 'the promotion needs a quorum of the replica that answers');
  if (asked.force) return planForced(input, asked, record);
  // The status records the request's time before the request is sent, so a restart of the operator
  // cannot extend the deadline.
  const untilMs = (timeOf(requestTime) ?? 0) + promotionMsMax;
  const stored = storedRequest(record, value);
  const refusal = ownRefusal(input, asked, record, stored?.untilMs ?? untilMs);
  if (stored === undefined)
    return writeRequest(input, record, 'request-promotion', {
      id: nextId(record, value),
      untilMs,
      acknowledgedUsers: asked.acknowledgeUsers ?? '',
      isForced: false,
      reason: '',
      message: '',
      ...refusal,
    });
  if (refusal === undefined)
    return waitFor('Promoting', 'the follower makes the replica equal to its source', lookMs);
  return writeRequest(input, record, 'refuse-promotion', { ...stored, ...refusal });
}

function ownRefusal(input: PlanInput, asked: Promote, record: ReplicaRecord, untilMs: number) {
  if (record.stop) return { reason: 'Stopped', message: `it has stopped: ${record.stop.message}` };
  if (valuesIn(record).indexOf(promotionRequestId(asked)) > 0) return repeated;
  if (input.nowMs <= untilMs) return blockerOf(input, asked);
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
  if (reason === objection) {
    const attempt = nextAttempt(input, asked);
    const planned = {
      action: 'To lose nothing, switch over while all clients are cut off from the source',
      command: patch({ force: false, attempt }),
    };
    return [
      ...(observedRole(input)?.record?.stop ? [] : [planned]),
      { action: 'Only to give those changes up', command: patch({ acceptLoss: true }) },
    ];
  }
  const again = retry(input, asked, reason);
  const forced = {
    action: 'Only if the source is lost, and at the cost of its last changes',
    command: patch({ force: true }),
  };
  if (reason === 'Stopped') return [forced];
  return mayNeedForce.includes(reason) ? [again, forced] : [again];
}

/**
 * The next value of `attempt`. No earlier request has this number, provided that the numbers came
 * from this function or from the kubectl plugin.
 */
function nextAttempt({ cluster }: PlanInput, asked: Promote): number {
  return Math.max(cluster.metadata.generation, (asked.attempt ?? 0) + 1);
}

/**
 * The command also removes the cause of the last refusal, or the next attempt would be refused too.
 */
function retry(input: PlanInput, asked: Promote, reason: string): Suggestion {
  const { cluster, settings } = input;
  const attempt = nextAttempt(input, asked);
  const users = reason === 'UsersChanged' && observedRole(input)?.record?.changedUsers;
  const promote = { attempt, ...(users && { acknowledgeUsers: users }) };
  const restore = blockerOf(input, asked) && { restore: null };
  const first = users ? 'once the same users and roles are here, and ' : '';
  const again = `To try again${restore ? ' without spec.restore' : ''}`;
  return {
    action: `${again}, ${first}while all clients are cut off from the source`,
    command: settings.advice.patch(cluster, { replica: { promote }, ...restore }),
  };
}

/** Updates the replica's record once the spec no longer asks for a promotion. */
function settle(input: PlanInput): StepOutcome {
  const record = confirmedRecord(input);
  if (record === undefined || record.promotion !== undefined) return proceed;
  if (roleOf(input) === 'Promoted')
    return force(input, 'the data is from before the promotion, so it was promoted again');
  const { request } = record;
  // If the same forced value returns later, that is a new decision, which the old answer must not
  // settle.
  if (request && forcedRequest(record)) {
    const closed = { ...request, ...repeated, id: nextId(record), isForced: false };
    return writeRequest(input, record, 'request-promotion', closed);
  }
  if (request?.reason !== '') return proceed;
  const withdrawn = { ...request, reason: 'Withdrawn', message: 'the request was withdrawn' };
  return writeRequest(input, record, 'refuse-promotion', withdrawn);
}
