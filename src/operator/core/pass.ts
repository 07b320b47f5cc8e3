/**
 * Plans one reconcile pass from the steps that the features contribute, without knowing any
 * feature. An operation is a change to the members, and only one runs at a time. A sub-reconciler
 * is work that disturbs no member, such as applying a Service, and runs beside the operation.
 */

import type { Cause } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { oncePer } from '../resources/memoize.ts';
import type { Action } from './action.ts';
import { stateOf } from './derive-state.ts';
import { reconcileLimits } from './limits.ts';
import { type ArbiterResult, arbitrate, withoutDeadline } from './operations/arbiter.ts';
import { operationsIn, type Requester } from './operations/request.ts';
import { inOrder } from './precedence.ts';
import { withKnownRefusals } from './refusals.ts';
import { type ClusterState, haltReasonOf } from './state.ts';
import { computeStatus } from './status.ts';
import {
  mayRun,
  type PlanInput,
  proceed,
  type Reporter,
  type Step,
  type StepInput,
  type StepOutcome,
  type SubReconciler,
} from './step.ts';

/** The pure part of a feature. */
export type Steps = {
  /** Completes the input before the state is derived. */
  readonly prepare?: (input: StepInput) => StepInput;
  /** Runs after every feature's `prepare`, for a default that depends on their results. */
  readonly applyDefaults?: (input: StepInput) => StepInput;
  /**
   * Can suspend all other work. If a hold returns anything but `continue`, that outcome is all that
   * the pass does. Only a hold may wait for a person.
   */
  readonly hold?: (input: PlanInput) => StepOutcome;
  readonly subReconcilers?: readonly SubReconciler[];
  readonly requests?: readonly Requester[];
  /**
   * Names a problem that keeps any wait from ending, so that the status reports the problem before
   * the deadline.
   */
  readonly blocker?: Step<Cause | undefined>;
  /** If two reports set the same field, the later report wins. */
  readonly reports?: readonly Reporter[];
  /**
   * Whether the cluster waits for something that no watch reports, and so must not switch to the
   * long polling interval.
   */
  readonly polls?: (input: StepInput, status: EtcdClusterStatus) => boolean;
};

const stepsOf = oncePer((features: readonly Steps[]) => ({
  preparations: [
    ...features.flatMap(({ prepare = [] }) => prepare),
    ...features.flatMap(({ applyDefaults = [] }) => applyDefaults),
  ],
  holds: features.flatMap(({ hold = [] }) => hold),
  subReconcilers: inOrder(features.flatMap(({ subReconcilers = [] }) => subReconcilers)),
  requests: inOrder(features.flatMap(({ requests = [] }) => requests)),
  blockers: inOrder(features.flatMap(({ blocker = [] }) => blocker)),
  reports: features.flatMap(({ reports = [] }) => reports),
}));

/**
 * The runner writes `status`, executes the batches, and runs the next pass within `requeueAfterMs`.
 */
export type ReconcileResult = {
  /**
   * One list of actions for each step. A list stops at its first failed action, and the next list
   * runs regardless.
   */
  readonly batches: readonly (readonly Action[])[];
  readonly actions: readonly Action[];
  readonly status: EtcdClusterStatus;
  readonly requeueAfterMs: number;
  /** The outcome that the conditions report for this pass. */
  readonly outcome: StepOutcome;
  readonly state: ClusterState;
};

export function planPass(seen: StepInput, features: readonly Steps[]): ReconcileResult {
  const input = planInputOf(seen, features);
  const { outcomes, ...ruling } = held(input, features) ?? working(input, features);
  const work = outcomes.map(actionsOf);
  const remedies = [
    ...outcomes.flatMap((outcome) => ('remedies' in outcome && outcome.remedies) || []),
    ...(ruling.remedies ?? []),
  ];
  const { reports } = stepsOf(features);
  const reported = computeStatus(input, { ...ruling, remedies }, work.flat(), reports);
  const batches = [...work, reported.events].filter(({ length }) => length > 0);
  const isUrgent = reported.isUrgent || outcomes.some(({ then }) => then === 'act');
  const waits = outcomes.flatMap((one) => (one.then === 'wait' ? [one.ms] : []));
  const waitMs = waits.length > 0 ? Math.min(...waits) : reconcileLimits.stableWaitMs;
  return {
    batches,
    actions: batches.flat(),
    status: reported.status,
    outcome: ruling.outcome,
    state: input.state,
    requeueAfterMs: isUrgent ? 0 : waitMs,
  };
}

export function planInputOf(seen: StepInput, features: readonly Steps[]): PlanInput {
  const prepared = stepsOf(features).preparations.reduce((input, prepare) => prepare(input), seen);
  return { ...prepared, state: stateOf(prepared) };
}

type Planned = ArbiterResult & { readonly outcomes: readonly StepOutcome[] };

function held(input: PlanInput, features: readonly Steps[]): Planned | undefined {
  const { status } = input.cluster;
  for (const hold of stepsOf(features).holds) {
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

function working(input: PlanInput, features: readonly Steps[]): Planned {
  const { subReconcilers, requests, blockers } = stepsOf(features);
  const planAll = <Result>(steps: readonly Step<Result>[]): readonly Result[] =>
    steps.filter((step) => mayRun(input, step)).map(({ plan }) => plan(input));
  const planned = (isOfKind: (one: SubReconciler) => boolean | undefined) =>
    planAll(subReconcilers.filter(isOfKind)).map((outcome) => withKnownRefusals(input, outcome));
  const first = planned((one) => one.goesFirst);
  const unreported = planned((one) => one.isUnreported);
  const rest = planned((one) => !one.goesFirst && !one.isUnreported);
  const ruling = arbitrate(input, planAll(requests).flat());
  // No operation acts while a step with `goesFirst` acts. If such a step fails, it holds operations
  // back only until the cluster has formed: a refused object must not keep members from being
  // repaired.
  const needed = first.find(
    ({ then }) => then === 'act' || (then === 'fail' && !input.state.hasFormed),
  );
  const cause = ruling.outcome.then === 'wait' && planAll(blockers).find(Boolean);
  const own = cause ? ({ ...cause, then: 'fail' } as const) : ruling.outcome;
  const ofSub = (then: StepOutcome['then']) => [...first, ...rest].find((one) => one.then === then);
  const ownIf = (then: StepOutcome['then']) => (own.then === then ? own : undefined);
  // The conditions report the first of these outcomes that exists.
  const precedence = [
    needed,
    ownIf('act'),
    ownIf('fail'),
    ofSub('act'),
    ownIf('wait'),
    ofSub('wait'),
    ofSub('fail'),
  ];
  const outcome = precedence.find((one) => one !== undefined) ?? proceed;
  // The operation acts before the other sub-reconcilers, while the members' answers that its quorum
  // checks have used are still fresh.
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
