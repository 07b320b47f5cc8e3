/** Plans one pass from what the features contribute, without knowing any of them. */

import type { Cause } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { Action } from './action.ts';
import { stateOf } from './derive-state.ts';
import { reconcileLimits } from './limits.ts';
import type { ArbiterResult } from './operations/arbiter.ts';
import { arbitrate, withoutDeadline } from './operations/arbiter.ts';
import type { Requester } from './operations/request.ts';
import { operationsIn } from './operations/request.ts';
import { withKnownRefusals } from './refusals.ts';
import type { ClusterState } from './state.ts';
import { haltReasonOf } from './state.ts';
import { computeStatus } from './status.ts';
import type { Chore, Feature, PlanInput, StepInput, StepOutcome } from './step.ts';
import { meetsPreconditions, proceed } from './step.ts';

export type Parts = {
  readonly features: readonly Feature[];
  /** The first that has an outcome is all that the pass does. Only these may wait for a person. */
  readonly holds: readonly ((input: PlanInput) => StepOutcome)[];
  readonly chores: readonly Chore[];
  /** Requests of one rank keep this order. */
  readonly requesters: readonly Requester[];
  /** Each names what keeps any wait from ending, so that a person need not await the deadline. */
  readonly obstacles: readonly ((input: PlanInput) => Cause | undefined)[];
};

/** The runner writes `status`, executes the batches, and is back within `requeueAfterMs`. */
export type ReconcileResult = {
  /** A batch stops at its first failure, and the next one runs regardless. */
  readonly batches: readonly (readonly Action[])[];
  readonly actions: readonly Action[];
  readonly status: EtcdClusterStatus;
  readonly requeueAfterMs: number;
  /** What the conditions say of the pass. */
  readonly outcome: StepOutcome;
  readonly state: ClusterState;
};

export function planPass(seen: StepInput, parts: Parts): ReconcileResult {
  const input = planInputOf(seen, parts);
  const { outcomes, ...ruling } = held(input, parts) ?? working(input, parts);
  const work = outcomes.map(actionsOf);
  const remedies = [
    ...outcomes.flatMap((outcome) => ('remedies' in outcome && outcome.remedies) || []),
    ...(ruling.remedies ?? []),
  ];
  const { status, events } = computeStatus(
    input,
    { ...ruling, remedies },
    work.flat(),
    parts.features,
  );
  const batches = [...work, events].filter(({ length }) => length > 0);
  // A passed trial opens a restore only once it is in the status.
  const isUrgent =
    outcomes.some(({ then }) => then === 'act') ||
    (status.restoring && !input.cluster.status?.restoring);
  const waits = outcomes.flatMap((one) => (one.then === 'wait' ? [one.ms] : []));
  const waitMs = waits.length > 0 ? Math.min(...waits) : reconcileLimits.stableWaitMs;
  return {
    batches,
    actions: batches.flat(),
    status,
    outcome: ruling.outcome,
    state: input.state,
    requeueAfterMs: isUrgent ? 0 : waitMs,
  };
}

export function planInputOf(seen: StepInput, { features }: Parts): PlanInput {
  const prepared = features.reduce((input, { prepare }) => prepare?.(input) ?? input, seen);
  return { ...prepared, state: stateOf(prepared) };
}

type Planned = ArbiterResult & { readonly outcomes: readonly StepOutcome[] };

function held(input: PlanInput, { holds }: Parts): Planned | undefined {
  const { status } = input.cluster;
  for (const hold of holds) {
    const outcome = withKnownRefusals(input, hold(input));
    if (outcome.then === 'continue') continue;
    const queue = operationsIn(status).map(withoutDeadline);
    const record = haltReasonOf(input.cluster)
      ? { queuedOperations: queue.length > 0 ? queue : undefined }
      : outcome.then === 'act' && {
          operation: status?.operation,
          queuedOperations: status?.queuedOperations,
        };
    return { ...record, outcome, outcomes: [outcome], events: [] };
  }
  return undefined;
}

function working(input: PlanInput, { chores, requesters, obstacles }: Parts): Planned {
  const planned = (isOfKind: (one: Chore) => boolean | undefined) =>
    chores
      .filter((one) => isOfKind(one) && meetsPreconditions(input, ...one.needs))
      .map(({ plan }) => withKnownRefusals(input, plan(input)));
  const first = planned((one) => one.goesFirst);
  const unreported = planned((one) => one.isUnreported);
  const rest = planned((one) => !one.goesFirst && !one.isUnreported);
  const ruling = arbitrate(
    input,
    requesters.flatMap((ask) => ask(input)),
  );
  // Once there are members to look after, an object that is refused holds none of them up.
  const needed = first.find(
    ({ then }) => then === 'act' || (then === 'fail' && !input.state.hasFormed),
  );
  const [cause] = ruling.outcome.then === 'wait' ? obstacles.flatMap((of) => of(input) ?? []) : [];
  const own = cause ? ({ ...cause, then: 'fail' } as const) : ruling.outcome;
  const ofChore = (then: StepOutcome['then']) =>
    [...first, ...rest].find((one) => one.then === then);
  const ownIf = (then: StepOutcome['then']) => (own.then === then ? own : undefined);
  // The conditions report the first of these that there is.
  const precedence = [
    needed,
    ownIf('act'),
    ownIf('fail'),
    ofChore('act'),
    ownIf('wait'),
    ofChore('wait'),
    ofChore('fail'),
  ];
  const outcome = precedence.find((one) => one !== undefined) ?? proceed;
  // The operation acts before the rest, while the answers that the gate has judged are fresh.
  return {
    ...ruling,
    outcome,
    outcomes: [...first, ...unreported, ...(needed ? [] : [own]), ...rest],
  };
}

function actionsOf(outcome: StepOutcome): readonly Action[] {
  if (outcome.then === 'act') return outcome.actions;
  return outcome.then === 'fail' ? (outcome.retries ?? []) : [];
}
