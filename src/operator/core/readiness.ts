import { type Cause, conditionIn, type KstatusType, kstatusConditions } from '../api/conditions.ts';
import type { Condition, EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { event } from './action.ts';
import { isUnmet } from './conditions.ts';
import { reconcileLimits } from './limits.ts';
import {
  cannotRunReason,
  persistentFailure,
  remediesOf,
  urgentRemedies,
  withRestoreOutage,
} from './operations/remedy.ts';
import type { Steps } from './pass.ts';
import { haltReasonOf } from './state.ts';
import type { PlanInput, Reporter, StepOutcome } from './step.ts';
import { isRollingOut } from './template/last-good.ts';
import { refuseImage, reportUnsupported } from './unsupported-members.ts';
import { awaitHealth, haltReconcile } from './waits.ts';

/** Sums the other conditions up as Ready, Reconciling and Stalled. */
const reportReadiness: Reporter = (input, outcome, soFar) => {
  // A failed update has an event of its own.
  const isRefused = outcome.then === 'fail' && outcome.reason !== soFar.update?.reason;
  const before = conditionIn(input.cluster.status, 'Progressing');
  const isNewRefusal = isRefused && before?.message !== outcome.message;
  const [kstatus, found] = withLockout(kstatusOf(input, outcome, soFar), soFar);
  const outage = kstatus === 'Stalled' ? withRestoreOutage(input, found) : undefined;
  const cause = outage ?? found;
  const wasLate = conditionIn(input.cluster.status, 'Stalled')?.reason === late;
  const own = outage?.remedies ?? (cause.reason === cannotRunReason ? cause.remedies : undefined);
  const refusal = own ?? (isRefused ? remediesOf(input, outcome) : []);
  const lacksRemedy = kstatus === 'Stalled' && !soFar.remedies && refusal.length === 0;
  return {
    conditions: kstatusConditions(kstatus, cause),
    remedies: [
      ...refusal,
      ...(lacksRemedy ? remediesOf(input, { ...cause, remedies: undefined }) : []),
      ...urgentRemedies(input),
    ],
    events: [
      ...(isNewRefusal ? [event('Warning', 'Refused', outcome.message)] : []),
      ...(cause.reason === late && !wasLate ? [event('Warning', late, cause.message)] : []),
    ],
  };
};

const late = 'DeadlineExceeded';
/**
 * While the operator works for one of these reasons, a ready cluster stays Ready, unless its
 * manifest has changed.
 */
const routine = [
  'Defragmenting',
  'TrackingVolumes',
  'ExpandingVolumes',
  'ApplyingServices',
  'IssuingCertificates',
  'ChangingAccess',
  'HoldingRestarts',
  'Paused',
];

/** These reasons of TLSReady only warn about certificates that are still valid. */
const warnings = ['Expiring', 'RenewalFailed'];

/**
 * Reports the cluster as Stalled while etcd refuses the operator's login. Only a person can end
 * that lockout, and it may be the cause of any other stall except a lost quorum.
 */
function withLockout(
  [kstatus, cause]: [KstatusType | undefined, Cause],
  status: EtcdClusterStatus,
): [KstatusType | undefined, Cause] {
  const auth = conditionIn(status, 'AuthReady');
  if (auth?.reason !== 'OperatorRefused' || status.phase === 'QuorumLost') return [kstatus, cause];
  if (kstatus !== 'Stalled' || cause.reason === auth.reason) return ['Stalled', auth];
  return ['Stalled', { reason: cause.reason, message: `${auth.message}; also, ${cause.message}` }];
}

/**
 * Reasons of TLSReady and AuthReady that waiting does not fix. A missing Secret is not among them,
 * because it may still be created.
 */
const blocking = ['NotPermitted', 'NameTaken', 'SecretInvalid', 'NoLogins'];
const notFollowing = ['ReplicaStopped', 'SourceReplaced', 'SourceRemoved'];
/**
 * Waiting does not fix these reasons of TLSReady either, unless cert-manager is about to issue
 * another certificate.
 */
const badCertificate = [
  'SecretIncomplete',
  'KeyMismatch',
  'Expired',
  'WrongUsage',
  'NamesMissing',
  'UnknownAuthority',
  'NoAuthority',
  'AuthorityWithdrawn',
];

function needsPerson({ spec: { tls } }: EtcdCluster, { reason }: Cause): boolean {
  const isManaged = [tls?.peer, tls?.client].some((one) => one?.source.kind === 'cert-manager');
  if (notFollowing.includes(reason)) return true;
  return blocking.includes(reason) || (badCertificate.includes(reason) && !isManaged);
}

/**
 * These kinds of operation (change to the members) only wait for a failed member. Other kinds may
 * still replace the member, or roll it back.
 */
const waiting = ['Repair', 'Bootstrap', 'Scale'];

function kstatusOf(
  input: PlanInput,
  outcome: StepOutcome,
  status: EtcdClusterStatus,
): [KstatusType | undefined, Cause] {
  const { cluster, nowMs } = input;
  const { reason, message = '' } = status.update ?? {};
  if (outcome.then === 'fail') {
    // Both messages are shown, or a refusal of the last good template would read as a refusal of
    // the spec.
    const both = reason === 'RollbackBlocked' && outcome.reason !== reason;
    return ['Stalled', both ? { reason, message: `${outcome.message}; ${message}` } : outcome];
  }
  const asleep = conditionIn(status, 'Hibernated');
  if (asleep?.status === 'True' && cluster.spec.hibernate === true) return ['Ready', asleep];
  const lost = conditionIn(status, 'QuorumLost');
  const overdue = overdueOf(status, nowMs);
  if (lost?.status === 'True') {
    const isLate = lost.reason === 'Recovering' && overdue !== undefined;
    return ['Stalled', isLate ? { ...lost, message: overdue } : lost];
  }
  // A failed update stays reported while other work goes on.
  if (reason !== undefined)
    return ['Stalled', { reason, message: overdue ? `${overdue}. Also, ${message}` : message }];
  if (overdue !== undefined) return ['Stalled', { reason: late, message: overdue }];
  const isWaiting = outcome.then === 'wait' && waiting.includes(status.operation?.kind ?? '');
  const trouble = isWaiting && !isRollingOut(status.update) ? persistentFailure(input) : undefined;
  if (trouble !== undefined) return ['Stalled', trouble];
  const before = conditionIn(cluster.status, 'Ready');
  const wasReady =
    before?.status === 'True' && before.observedGeneration === cluster.metadata.generation;
  const isSettled = outcome.then === 'continue' || (wasReady && routine.includes(outcome.reason));
  const unless = (type: Condition['type'], good: string) => {
    const found = conditionIn(status, type);
    return found?.status === good || warnings.includes(found?.reason ?? '') ? undefined : found;
  };
  const cause =
    unless('Available', 'True') ??
    (isSettled ? undefined : conditionIn(status, 'Progressing')) ??
    unless('Degraded', 'False') ??
    unless('TLSReady', 'True') ??
    unless('AuthReady', 'True') ??
    unless('Following', 'True');
  if (cause === undefined)
    return [
      'Ready',
      { reason: 'ClusterReady', message: 'the cluster is serving and matches its spec' },
    ];
  if (haltReasonOf(cluster) === 'Paused') return [undefined, cause];
  // No operation sets a deadline for a full store (database) or a missing Secret, so the age of the
  // condition decides. A member that `spec.fencedMembers` has stopped does not make the cluster
  // Stalled, because it is meant to stay stopped.
  const isIdle = outcome.then === 'continue' && before?.reason === cause.reason;
  const isLate = nowMs - Date.parse(cause.lastTransitionTime) >= reconcileLimits.phaseMsMax;
  const isStalled =
    isIdle && (isLate || needsPerson(cluster, cause)) && !status.fencedMembers?.length;
  return [isStalled ? 'Stalled' : 'Reconciling', cause];
}

function overdueOf({ operation }: EtcdClusterStatus, nowMs: number): string | undefined {
  if (operation?.deadline === undefined || nowMs < Date.parse(operation.deadline)) return undefined;
  const { kind, member, message } = operation;
  return `${kind}${member ? ` of ${member}` : ''} is overdue: ${message}`;
}

/** The core's own steps. They come after the features' steps, because they sum up those reports. */
export const summary: Steps = {
  hold: haltReconcile,
  requests: [awaitHealth, refuseImage],
  reports: [reportUnsupported, reportReadiness],
  polls: (_, status) => isUnmet(status, 'Ready'),
};
