import type { Remedy, Suggestion } from '../api/cluster/remedies.ts';
import { type Warning, type WarningReason, warn } from '../api/cluster/warnings.ts';
import {
  type BareCondition,
  type Cause,
  conditionIn,
  isoSeconds,
  kstatusConditions,
  stampConditions,
  withRemedies,
} from '../api/conditions.ts';
import {
  type ClusterPhase,
  type Condition,
  clusterStatus,
  type EtcdCluster,
  type EtcdClusterStatus,
} from '../api/etcd-cluster.ts';
import { omitUndefined } from '../api/schema.ts';
import { clusterSelectorText } from '../resources/labels.ts';
import { type Action, event } from './action.ts';
import { formedClusterId } from './active-restore.ts';
import { alarmsOf, writeBlockingAlarm } from './alarms.ts';
import { conditionsOf } from './conditions.ts';
import { reconcileLimits } from './limits.ts';
import type { ArbiterResult } from './operations/arbiter.ts';
import { haltReasonOf, hasQuorum, isHealthy, isLost, type MemberState, voters } from './state.ts';
import type { PlanInput, Report, Reporter, StepOutcome } from './step.ts';
import { warningStatus } from './warnings.ts';

/**
 * Computes the whole status in every reconcile pass: the health of the members and the cluster, and
 * then each feature's report. Only records that cannot be observed, such as transition times and
 * the cluster id, are carried over.
 */
export function computeStatus(
  input: PlanInput,
  { outcome, events: told, remedies: known = [], ...record }: ArbiterResult,
  actions: readonly Action[],
  reporters: readonly Reporter[],
) {
  const { cluster } = input;
  const now = isoSeconds(input.nowMs);
  const status = Object.assign(emptyStatus(cluster), omitUndefined(record), {
    phase: phaseOf(input, outcome),
  });
  const conditions = new Map<string, Condition>();
  const events: Action[] = [...told];
  const ofConditions = new Map<string, readonly Remedy[]>();
  const ofReports = [...known];
  const warnings: Warning[] = [];
  let isUrgent = false;
  const add = (report: Report): void => {
    isUrgent ||= report.isUrgent === true;
    for (const one of report.conditions ?? []) {
      if (one === undefined) continue;
      conditions.set(one.type, stampConditions(cluster, one, now));
      ofConditions.set(one.type, one.remedies ?? []);
    }
    ofReports.push(...(report.remedies ?? []));
    const remedies = listed(cluster, [...ofConditions.values(), ofReports].flat());
    if (remedies ?? status.remedies) Object.assign(status, { remedies });
    Object.assign(status, report.status);
    if (report.conditions) Object.assign(status, { conditions: [...conditions.values()] });
    warnings.push(...(report.warnings ?? []));
    if (report.warnings) Object.assign(status, warningStatus(warnings));
    events.push(...(report.events ?? []));
  };
  add({
    conditions: conditionsOf(input, outcome),
    warnings: warningsOf(input),
    events: notices(input, outcome),
  });
  for (const report of reporters) add(report(input, outcome, status, actions));
  return { status: status as EtcdClusterStatus, events, isUrgent };
}

/**
 * Lists each remedy (a command suggested to the user) once, although several conditions may carry
 * it.
 */
function listed({ metadata }: EtcdCluster, all: readonly Remedy[]): EtcdClusterStatus['remedies'] {
  if (all.length === 0) return undefined;
  const keyOf = ({ cause, member, action, command }: Remedy) =>
    [cause, member, action, command].join();
  return all
    .filter((remedy, at) => all.findIndex((other) => keyOf(other) === keyOf(remedy)) === at)
    .map((remedy) => ({ ...remedy, object: remedy.object ?? `etcdcluster/${metadata.name}` }));
}

function emptyStatus(cluster: EtcdCluster): EtcdClusterStatus {
  const { metadata, spec } = cluster;
  const known = { observedGeneration: metadata.generation, selector: clusterSelectorText(cluster) };
  return { ...defaults, ...known, ready: `0/${spec.size}` };
}

const defaults = clusterStatus.parse({}) as EtcdClusterStatus;

/** Why a cluster is blocked, as a condition's reason and message. */
export type Blocker = Cause & {
  /** Whether the blocker clears by itself soon. Otherwise an event alerts the user. */
  readonly isPassing: boolean;
  /** The remedies to suggest if the blocker does not clear in time. */
  readonly ifOverdue?: readonly Suggestion[];
};

/** The status of a cluster that the operator cannot manage. The last known members are kept. */
export function blockedStatus(
  cluster: EtcdCluster,
  blocker: Blocker,
  nowMs: number,
): EtcdClusterStatus {
  const { metadata, status } = cluster;
  const hasFormed = (status?.clusterID ?? '') !== '';
  const condition = (type: BareCondition['type'], value: BareCondition['status']): Condition =>
    stampConditions(cluster, { type, status: value, ...blocker }, isoSeconds(nowMs));
  const { reason, lastTransitionTime = '' } = conditionIn(status, 'Progressing') ?? {};
  const waitedMs = reason === blocker.reason ? nowMs - Date.parse(lastTransitionTime) : 0;
  const isLate = blocker.isPassing && waitedMs >= reconcileLimits.phaseMsMax;
  const cause: Cause = isLate
    ? { ...withRemedies(blocker, ...(blocker.ifOverdue ?? [])), reason: 'DeadlineExceeded' }
    : blocker;
  const kstatus = kstatusConditions(
    blocker.isPassing && !isLate ? 'Reconciling' : 'Stalled',
    cause,
  );
  return {
    ...emptyStatus(cluster),
    ...status,
    observedGeneration: metadata.generation,
    phase: hasFormed ? 'Degraded' : 'Creating',
    remedies: listed(cluster, cause.remedies ?? []),
    conditions: [
      condition('Available', hasFormed ? 'Unknown' : 'False'),
      condition('Progressing', blocker.isPassing ? 'True' : 'False'),
      condition('Degraded', hasFormed ? 'True' : 'Unknown'),
      condition('StorageHealthy', 'Unknown'),
      ...(conditionIn(status, 'TLSReady') ? [condition('TLSReady', 'Unknown')] : []),
      ...(conditionIn(status, 'AuthReady') ? [condition('AuthReady', 'Unknown')] : []),
      ...(conditionIn(status, 'Following') ? [condition('Following', 'Unknown')] : []),
      // Existing backups are unaffected.
      ...(status?.conditions ?? []).filter(({ type }) => type === 'BackupReady'),
      ...kstatus.map((one) => stampConditions(cluster, one, isoSeconds(nowMs))),
    ],
  };
}

function phaseOf(input: PlanInput, outcome: StepOutcome): ClusterPhase {
  const { cluster, state } = input;
  const standstill = haltReasonOf(cluster);
  if (standstill !== undefined) return standstill;
  if (!state.hasFormed) return 'Creating';
  if (state.isElecting || state.isUnseen)
    return formedClusterId(cluster) === '' ? 'Creating' : 'Degraded';
  if (!hasQuorum(state)) return 'QuorumLost';
  if (writeBlockingAlarm(state) !== undefined || outcome.then === 'fail') return 'Degraded';
  if (outcome.then === 'continue') return 'Healthy';
  const hasUnhealthyVoter = voters(state).some((one) => !isHealthy(one) && !isStarting(input, one));
  const isPlannedRestart = outcome.reason === 'RollingOut' || outcome.reason === 'ChangingTls';
  const isShort =
    voters(state).length < cluster.spec.size &&
    state.members.some(({ isLearner, verdict }) => isLearner && verdict.state === 'Down');
  return (hasUnhealthyVoter && !isPlannedRestart) || isShort ? 'Degraded' : 'Progressing';
}

/**
 * Whether an unhealthy voter is only starting up because the operator has just created, promoted or
 * restarted it. A crash, a stuck pod or a start that takes too long is a fault.
 */
function isStarting({ cluster, nowMs }: PlanInput, member: MemberState): boolean {
  const { status } = cluster;
  const { pod } = member;
  if (status?.phase !== 'Creating' && status?.phase !== 'Progressing') return false;
  const before = status.members.find(({ name }) => name === member.name);
  if (before === undefined || isLost(member)) return false;
  const isCurrent = pod?.templateHash === member.workload?.templateHash;
  if (isCurrent && pod?.isBeingDeleted === false) {
    if (member.verdict.state === 'Down' || pod.lastEnd !== '') return false;
  }
  if (!before.isHealthy) {
    return nowMs - Date.parse(before.lastTransitionTime) < reconcileLimits.startingMs;
  }
  const doing = conditionIn(status, 'Progressing')?.reason;
  return before.isLearner || doing === 'RollingOut';
}

const alarmReasons: ReadonlyMap<string, WarningReason> = new Map([
  ['NOSPACE', 'AlarmNoSpace'],
  ['CORRUPT', 'AlarmCorrupt'],
]);

function warningsOf({ cluster, observed, state }: PlanInput): readonly Warning[] {
  return [
    ...warn('PassedOver', ...cluster.warnings),
    ...observed.foreignObjects.flatMap(({ kind, name }) =>
      warn('ForeignObject', `${kind} ${name} does not belong to this cluster and is left alone`),
    ),
    ...alarmsOf(state).map(({ memberName: member, alarm }) => ({
      reason: alarmReasons.get(alarm) ?? 'Alarm',
      message: `member ${member}: alarm ${alarm}`,
      member,
    })),
  ];
}

function notices({ cluster }: PlanInput, outcome: StepOutcome): readonly Action[] {
  const { metadata, status, warnings } = cluster;
  const before = conditionIn(status, 'Progressing');
  const isNewGeneration = status?.observedGeneration !== metadata.generation;
  // A warning can be new although the generation has not changed, for example when the API server
  // has dropped an unknown field.
  const found = warnings
    .filter(
      (text) => !metadata.isBeingDeleted && (isNewGeneration || !status.warnings.includes(text)),
    )
    .map((text) => event('Warning', 'PassedOver', text));
  if (outcome.then === 'wait' && outcome.reason === 'Paused' && before?.reason !== 'Paused') {
    found.push(event('Normal', 'Paused', outcome.message));
  }
  return found;
}
