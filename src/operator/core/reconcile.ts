import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { planFailover } from '../features/failover/forget-dead-leader.ts';
import { openRestore } from '../features/restore/open-restore.ts';
import type { Action } from './action.ts';
import { stateOf } from './derive-state.ts';
import { features, steps } from './features.ts';
import { reconcileLimits } from './limits.ts';
import { type ClusterState, type Intent, type MemberState, standstillOf } from './state.ts';
import { reportOn } from './status.ts';
import { fail, type PlanInput, proceed, type StepInput, type StepOutcome } from './step.ts';

/**
 * The result of one pass. The runner writes `status`, executes `actions` in order, and comes back
 * after `requeueAfterMs` at the latest.
 */
export type ReconcileResult = {
  readonly actions: readonly Action[];
  readonly status: EtcdClusterStatus;
  readonly requeueAfterMs: number;
  readonly outcome: StepOutcome;
  readonly state: ClusterState;
};

/** Plans one pass. The first step with work to do decides; the status is always computed. */
export function reconcile(seen: StepInput, order = steps): ReconcileResult {
  const input = planInputOf(seen);
  let outcome = proceed;
  for (const plan of order) if (outcome.then === 'continue') outcome = plan(input);
  outcome = withoutNameConflicts(input, outcome);
  for (const { review } of features) outcome = review?.(input, outcome) ?? outcome;
  const { status, events } = reportOn(input, outcome, features);
  const work =
    outcome.then === 'act' ? outcome.actions : outcome.then === 'fail' && outcome.retries;
  // A passed trial opens a restore only once it is in the status.
  const isUrgent = outcome.then === 'act' || (status.restoring && !input.cluster.status?.restoring);
  const waitMs = outcome.then === 'wait' ? outcome.ms : reconcileLimits.stableWaitMs;
  const actions = [...(work || []), ...events];
  return { actions, status, requeueAfterMs: isUrgent ? 0 : waitMs, outcome, state: input.state };
}

/** Derives the state, with one mode for the cluster and one intent for each member. */
export function planInputOf(seen: StepInput): PlanInput {
  const prepared = features.reduce((input, { prepare }) => prepare?.(input) ?? input, seen);
  const input = { ...prepared, state: stateOf(prepared) };
  const { state } = input;
  const intentOf = (member: MemberState): Intent => {
    if (state.list !== undefined && member.listed === undefined) return 'remove';
    if (member.identity === undefined) return 'ignore';
    const all = features.flatMap(({ intent }) => intent?.(input, member) ?? []);
    const last = all.at(-1) ?? 'keep';
    // A member that one feature has given up does not stay until a successor has joined.
    return last === 'exchange' && all.includes('replace') ? 'replace' : last;
  };
  const members = state.members.map((member) => ({ ...member, intent: intentOf(member) }));
  const leader = members.find(({ isLeader }) => isLeader);
  const mode =
    standstillOf(input.cluster) ?? features.flatMap((one) => one.mode?.(input) ?? []).at(-1);
  return { ...prepared, state: { ...state, mode: mode ?? 'Running', members, leader } };
}

/**
 * Plans only a failover, right after a stream breaks. `observed` needs fresh streams and instances;
 * its member list may be old, and nothing else is read.
 */
export function reconcileFailover(input: StepInput): StepOutcome {
  // A restore stops the members deliberately.
  const isMeant = standstillOf(input.cluster) ?? openRestore(input.cluster);
  return isMeant ? proceed : planFailover(input);
}

/**
 * Reports a foreign object that has the name of one of ours. It is never changed, and the write is
 * retried in every pass in case it has been removed.
 */
function withoutNameConflicts({ observed }: StepInput, outcome: StepOutcome): StepOutcome {
  if (outcome.then !== 'act') return outcome;
  const names = outcome.actions.flatMap(placesOf);
  const found = observed.foreignObjects.filter(({ kind, name }) =>
    names.includes(`${kind} ${name}`),
  );
  if (found.length === 0) return outcome;
  const text = found.map(({ kind, name }) => `${kind} ${name}`).join(', ');
  const message =
    `${text}: exists, does not belong to this EtcdCluster and is left alone; delete it, or give ` +
    'the cluster another name';
  return fail('NameTaken', message, outcome.actions);
}

function placesOf(action: Action): readonly string[] {
  switch (action.kind) {
    case 'apply-object':
      return [`${action.object.kind ?? ''} ${action.object.metadata?.name ?? ''}`];
    case 'ensure-volume':
      return [`PersistentVolumeClaim ${action.volume.name}`];
    case 'ensure-member':
      return [`StatefulSet ${action.member.workloadName}`];
    default:
      return [];
  }
}
