/**
 * Selects the one operation that runs now, and tracks the status and deadline of each. An operation
 * is a change to the members, such as scaling, a rolling update or a replacement. Features request
 * operations in every reconcile pass (request.ts).
 */

import type { Operation } from '../../api/cluster/operation.ts';
import { formatRemedy, type Remedy } from '../../api/cluster/remedies.ts';
import { defaultUpdateStrategy } from '../../api/cluster/upgrades.ts';
import { isoSeconds, joinSentences } from '../../api/conditions.ts';
import { type Action, event } from '../action.ts';
import { reconcileLimits } from '../limits.ts';
import { withKnownRefusals } from '../refusals.ts';
import {
  hasQuorum,
  isHealthy,
  isOnlyDamaged,
  isServing,
  recordedVoters,
  voters,
} from '../state.ts';
import { describeOutcome, type PlanInput, proceed, type StepOutcome } from '../step.ts';
import { overdueRemedies } from './remedy.ts';
import {
  type OperationRequest,
  operationsIn,
  operationTable,
  type Subject,
  subjectOf,
} from './request.ts';
import { isFenced, sizeRequests } from './size.ts';

export type ArbiterResult = {
  readonly outcome: StepOutcome;
  readonly operation?: Operation | undefined;
  readonly queuedOperations?: readonly Operation[] | undefined;
  /** The commands to suggest to the user, if the operation has missed its deadline. */
  readonly remedies?: readonly Remedy[] | undefined;
  readonly events: readonly Action[];
};

type Entry = OperationRequest & {
  /** The request's entry in the last status. */
  readonly before: Operation | undefined;
  readonly deadlineMs: number;
};

const ranks = Object.keys(operationTable);
const ruleOf = ({ kind, rank = kind }: OperationRequest) => operationTable[rank];
const placeOf = ({ kind, rank = kind }: OperationRequest) => ranks.indexOf(rank);

/**
 * Runs the most urgent request that can make progress. A request that is blocked, refused or
 * overdue yields to the next request, which may unblock it. Any order is safe, because every
 * operation passes the quorum checks in gate.ts.
 */
export function arbitrate(input: PlanInput, asked: readonly OperationRequest[]): ArbiterResult {
  // A member that is stopped by `spec.fencedMembers` gets no other operation.
  const entries = asked
    .filter(({ kind, member }) => kind === 'Fence' || !isFenced(asked, member))
    .map((request) => entryOf(input, request));
  const abandoned = entries.filter((entry) => isAbandoned(input, entry));
  const wanted = entries.filter((entry) => !abandoned.includes(entry));
  const due = byUrgency(dueNow(input, wanted));
  const chosen = choose(input, contenders(input, due));
  const operation = chosen && runningRecord(input, chosen);
  const endsOthers = chosen !== undefined && ruleOf(chosen).begun === 'ends';
  const queue = endsOthers ? [] : queueOf(input, [...due, ...wanted.filter(canWait)], operation);
  return {
    outcome: chosen?.outcome ?? proceed,
    operation,
    remedies: chosen && overdueRemedies(input, chosen),
    queuedOperations: queue.length > 0 ? queue : undefined,
    events: abandoned.map(undoneEvent),
  };
}

function isOverdue({ nowMs }: PlanInput, { deadlineMs }: Entry): boolean {
  return nowMs >= deadlineMs;
}

/**
 * An optional move of a member, such as to a better zone, is dropped if the new member does not
 * join in time. That learner is then surplus, and scaling removes it.
 */
function isAbandoned(input: PlanInput, entry: Entry): boolean {
  if (entry.undoAtMs === undefined || entry.phase !== 'Joining') return false;
  return isOverdue(input, entry) || input.nowMs >= entry.undoAtMs;
}

function undoneEvent({ kind, member, outcome }: Entry): Action {
  const message = `${kind} of ${member} is undone: ${describeOutcome(outcome)}`;
  return event('Warning', 'OperationUndone', message);
}

/**
 * Whether the operation begins only in a maintenance window, or only while all members are healthy
 * and nothing else is requested.
 */
function canWait(entry: Entry): boolean {
  return Boolean(entry.window) || (ruleOf(entry).needsRest === true && !entry.isBegun);
}

/**
 * Returns the requests that cannot wait, and the scaling that follows from them. The other requests
 * are added once all members are healthy and undamaged, and nothing urgent has work to do.
 */
function dueNow(input: PlanInput, wanted: readonly Entry[]): readonly Entry[] {
  const pressing = wanted.filter((entry) => !canWait(entry));
  const scaling = sizeRequests(input, pressing).map((request) => entryOf(input, request));
  const urgent = [...pressing, ...scaling];
  const isAtRest =
    urgent.every(({ rank }) => rank === 'Last') &&
    input.state.members.every((one) => (isHealthy(one) && !one.damage) || one.isRemoved);
  if (!isAtRest) return urgent;
  return [...urgent, ...wanted.filter((entry) => canWait(entry) && !entry.window)];
}

/**
 * Sorts by `operationTable`. Among the rows with `begun: 'finishes'`, an operation that has already
 * begun goes first.
 */
function byUrgency(entries: readonly Entry[]): readonly Entry[] {
  const tierOf = (entry: Entry): number => {
    if (ruleOf(entry).begun !== 'finishes') return 0;
    const hasBegun = entry.isBegun || (entry.before?.phase ?? 'Waiting') !== 'Waiting';
    return hasBegun && entry.rank !== 'Last' ? 1 : 2;
  };
  return entries.toSorted((a, b) => tierOf(a) - tierOf(b) || placeOf(a) - placeOf(b));
}

/** The requests that have something to do, down to the first exclusive request. */
function contenders(input: PlanInput, due: readonly Entry[]): readonly Entry[] {
  const exclusiveAt = due.findIndex((entry) => ruleOf(entry).isExclusive);
  return (exclusiveAt < 0 ? due : due.slice(0, exclusiveAt + 1)).filter(
    (entry) => entry.outcome.then !== 'continue' && !restartsLeavingMember(input, entry, due),
  );
}

/**
 * A member that is about to leave is not restarted, unless its old template (image, options and pod
 * settings) may be what keeps its replacement from being scheduled.
 */
function restartsLeavingMember({ state }: PlanInput, entry: Entry, due: readonly Entry[]): boolean {
  if (entry.kind !== 'Update' || entry.phase !== 'Starting') return false;
  if (state.members.some(({ verdict }) => verdict.cause === 'Scheduling')) return false;
  const isUp = state.members.some(
    (member) => member.name === entry.member && (isServing(member) || isOnlyDamaged(member)),
  );
  return (
    isUp && due.some(({ needsSuccessor, member }) => needsSuccessor && member === entry.member)
  );
}

/**
 * Chooses the first request that acts, or that waits for its own work within its deadline.
 * Otherwise it chooses a request that retries a refused write. If all requests are blocked, it
 * chooses the most urgent, so that the status names the cause.
 */
function choose(input: PlanInput, entries: readonly Entry[]): Entry | undefined {
  const makesProgress = (entry: Entry): boolean => {
    const { outcome } = entry;
    if (outcome.then === 'wait') return !outcome.isBlocked && !isOverdue(input, entry);
    return outcome.then === 'act';
  };
  return (
    entries.find(makesProgress) ??
    entries.find(({ outcome }) => outcome.then === 'fail' && outcome.retries) ??
    entries[0]
  );
}

function isSame(a: Subject, b: Subject): boolean {
  return a.kind === b.kind && a.cause === b.cause && a.member === b.member;
}

/** A request keeps its deadline for as long as it stays in one phase. */
function entryOf(input: PlanInput, request: OperationRequest): Entry {
  const { cluster, nowMs } = input;
  const before = operationsIn(cluster.status).find((record) => isSame(record, request));
  const { deadlineMs: allowedMs } = cluster.spec.updateStrategy ?? defaultUpdateStrategy;
  const { limitMs = Math.max(allowedMs, reconcileLimits.phaseMsMax) } = request;
  const isSamePhase = before?.phase === request.phase && !hasMovedOn(input);
  const keptMs = isSamePhase ? Date.parse(before.deadline ?? '') : 0;
  const deadlineMs = keptMs || Math.min(nowMs + limitMs, Date.UTC(9999, 0));
  return { ...request, outcome: withKnownRefusals(input, request.outcome), before, deadlineMs };
}

/**
 * Whether all deadlines start again: the manifest has changed, or a member was added, removed or
 * promoted.
 */
function hasMovedOn({ cluster: { metadata, status }, state }: PlanInput): boolean {
  if (status?.observedGeneration !== metadata.generation) return true;
  if (!hasQuorum(state)) return false;
  return (
    recordedVoters(status).length !== voters(state).length ||
    status.memberCount !== state.list?.length
  );
}

function recordOf({ nowMs }: PlanInput, entry: Entry): Operation {
  const { phase, successor, before, deadlineMs, outcome } = entry;
  return {
    ...subjectOf(entry),
    successor: successor ?? before?.successor,
    phase,
    startTime: before?.startTime ?? isoSeconds(nowMs),
    deadline: isoSeconds(deadlineMs),
    message: describeOutcome(outcome),
  };
}

function runningRecord(input: PlanInput, entry: Entry): Operation {
  const record = recordOf(input, entry);
  const { length } = voters(input.state);
  const hasNoSpare = entry.phase === 'Joining' && length === 2 && input.cluster.spec.size > 2;
  const message = joinSentences(
    record.message,
    ...(hasNoSpare ? ['Until it votes, the cluster tolerates no failure'] : []),
    ...overdueRemedies(input, entry).map(formatRemedy),
  );
  return { ...record, message };
}

/**
 * Returns the queued operations. An operation gets its phase and its deadline when it first runs,
 * and keeps both if it returns to the queue.
 */
function queueOf(input: PlanInput, entries: readonly Entry[], running: Operation | undefined) {
  const { cluster, state } = input;
  const waiting = entries.flatMap((entry): readonly Operation[] => {
    const { before, outcome, window, rank, isBegun } = entry;
    if (outcome.then === 'continue') return [];
    const record = recordOf(input, entry);
    if (!window && (isBegun || before?.deadline !== undefined)) return [record];
    if (rank === 'Last' && entry.kind === 'Repair') return [];
    const message = `waits for ${window ?? 'its turn'}`;
    return [{ ...record, phase: 'Waiting', successor: undefined, deadline: undefined, message }];
  });
  // Without a quorum no member is listed, so no feature requests an operation for a member. The
  // recorded operations are only interrupted, and stay in the queue.
  const interrupted = operationsIn(hasQuorum(state) ? undefined : cluster.status)
    .filter(({ kind, memberID }) => memberID !== undefined && kind !== 'Repair')
    .map((record) => (cluster.status?.leaderID === '' ? withoutDeadline(record) : record));
  return [...waiting, ...interrupted]
    .filter((record) => running === undefined || !isSame(record, running))
    .filter((record, at, all) => all.findIndex((other) => isSame(record, other)) === at);
}

/** The time in which an operation cannot run does not count towards its deadline. */
export function withoutDeadline(operation: Operation): Operation {
  return { ...operation, deadline: undefined };
}
