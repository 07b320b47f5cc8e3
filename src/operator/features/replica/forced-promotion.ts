/**
 * Handles `spec.replica.promote.force`, which makes a replica cluster writable without its source
 * cluster's help. The operator promotes by itself. But if the follower runs, which is the process
 * that replays the source's changes, the operator first asks it whether the source is alive and
 * ahead. The question and the answer are stored in the replica's own data (its record), so they
 * survive a restart of the operator.
 */
import { type Action, event } from '../../core/action.ts';
import { membersToCall } from '../../core/state.ts';
import { act, type PlanInput, type StepOutcome, waitFor } from '../../core/step.ts';
import type { ReplicaRecord } from './observed.ts';
import { forcedId, forcedRequest, type Promote, promotionRequestId } from './requests.ts';
import { lookMs, writeRequest } from './write-request.ts';

/** The follower looks at the source for two seconds. */
const answerMsMax = 3_000;
/** An operator that was away for longer asks again, because the source may be back. */
const questionMsMax = 60_000;
/** A follower reports to the replica once a second. */
const reportMsMax = 5_000;

/** Plans a forced promotion to which the follower has not objected. */
export function planForced(input: PlanInput, asked: Promote, record: ReplicaRecord): StepOutcome {
  const { nowMs } = input;
  const promote = (why: string) => force(input, `promoted the replica by force: ${why}`);
  if (asked.acceptLoss) return promote('acceptLoss gives up what the source has beyond it');
  const value = promotionRequestId(asked);
  const stored = forcedRequest(record);
  // The clock of an earlier operator may have been ahead.
  const ageMs = stored?.value === value ? Math.abs(nowMs - stored.askedMs) : Infinity;
  const runs = followerRuns(input, record);
  if (stored === undefined || ageMs > questionMsMax) {
    if (!runs) return promote('no follower runs that could look at the source');
    const open = { untilMs: 0, isForced: true, acknowledgedUsers: '', reason: '', message: '' };
    const request = { id: forcedId(record, value, nowMs), ...open };
    return writeRequest(input, record, 'request-promotion', request);
  }
  const { request } = stored;
  if (request.reason !== '') return promote(`the follower has not objected (${request.reason})`);
  if (runs && ageMs < answerMsMax)
    return waitFor('Promoting', 'the follower looks whether the source is ahead', lookMs);
  // The question is closed first, so that no objection can be recorded beside the promotion.
  const closed = { ...request, reason: 'Unanswered', message: 'the follower has not answered' };
  return writeRequest(input, record, 'refuse-promotion', closed);
}

/** The follower's status port may be slow or blocked, so its reports to the replica count too. */
function followerRuns({ observed: { follower }, nowMs }: PlanInput, record: ReplicaRecord) {
  if (follower === undefined) return false;
  return follower.report !== undefined || Math.abs(nowMs - record.reportMs) <= reportMsMax;
}

export function force({ cluster, state, nowMs }: PlanInput, what: string): StepOutcome {
  const seenRevision = cluster.status?.highestRevision ?? 0;
  const actions: Action[] = [
    {
      kind: 'force-promotion',
      what: 'promoting the replica by force',
      seenRevision,
      atMs: nowMs,
      via: membersToCall(state),
    },
    event('Warning', 'PromotionForced', what),
  ];
  return act('Promoting', actions);
}
