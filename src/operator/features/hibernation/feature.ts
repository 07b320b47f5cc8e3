import { type BareCondition, type Cause, conditionIn, withMessage } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { event } from '../../core/action.ts';
import { isPlanning } from '../../core/lifecycle.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { unfenceRemedy } from '../../core/operations/remedy.ts';
import { isRunning } from '../../core/pod-state.ts';
import { haltReasonOf, hasQuorum } from '../../core/state.ts';
import type { PlanInput, Report, StepOutcome } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { fence, fencesOf } from './fence.ts';
import { hibernate } from './hibernate.ts';

function fenceReport(input: PlanInput, _: StepOutcome, soFar: EtcdClusterStatus): Report {
  const { granted, refusals } = fencesOf(input);
  if (granted.length + refusals.length === 0) return {};
  const reason = 'is fenced: remove it from spec.fencedMembers to start it';
  const members = soFar.members.map((one) =>
    granted.includes(one.name) && !one.isHealthy ? { ...one, reason } : one,
  );
  const ill = members
    .flatMap((one) => (one.isHealthy ? [] : [`${one.name}: ${one.reason}`]))
    .join('; ');
  const isDown = members.some((one) => one.reason === reason && one.phase !== 'Removing');
  const message = [...granted.map((name) => `${name} is fenced`), ...refusals].join('; ');
  const isNewRefusal =
    refusals.length > 0 && conditionIn(input.cluster.status, 'Fenced')?.message !== message;
  const isOperational = soFar.phase === 'Healthy' || soFar.phase === 'Progressing';
  const verdict =
    refusals.length > 0
      ? ({ status: 'False', reason: 'FenceRefused' } as const)
      : ({ status: 'True', reason: 'Fenced' } as const);
  return {
    status: {
      members,
      fencedMembers: granted,
      phase: isDown && isOperational ? 'Degraded' : soFar.phase,
    },
    conditions: [
      { type: 'Fenced', ...verdict, message },
      ...(isDown ? withMessage(soFar, 'MembersUnhealthy', ill) : []),
      // A fenced member is one that `spec.fencedMembers` has stopped. Starting it again loses
      // nothing, so that advice comes before any advice about a quorum recovery.
      ...(isDown && !soFar.recovery?.quorumLoss
        ? withMessage(soFar, 'QuorumLost', `no quorum of members answers; ${ill}`)
        : []),
    ],
    remedies: granted.map((name) => unfenceRemedy(input, name)),
    events: isNewRefusal ? [event('Warning', 'FenceRefused', refusals.join('; '))] : [],
  };
}

function hibernationReport(input: PlanInput, _: StepOutcome, soFar: EtcdClusterStatus): Report {
  const { cluster, state, nowMs } = input;
  const before = conditionIn(cluster.status, 'Hibernated');
  const type = 'Hibernated';
  // The outage is intended, so the conditions give its cause and not its symptoms.
  const outage = (cause: Cause, degraded: BareCondition['status']): readonly BareCondition[] => [
    ...(hasQuorum(state) ? [] : [{ type: 'Available', status: 'False', ...cause } as const]),
    { type: 'Degraded', status: degraded, ...cause },
    ...(conditionIn(soFar, 'TLSReady')?.reason === 'Changing'
      ? [{ type: 'TLSReady', status: 'Unknown', ...cause } as const]
      : []),
  ];
  if (haltReasonOf(cluster) !== undefined) return { conditions: [before] };
  if (state.lifecycle === 'Hibernated' && !isPlanning(cluster)) {
    const isDone = !state.members.some((one) => isRunning(one, nowMs));
    const cause: Cause = isDone
      ? {
          reason: 'Hibernated',
          message: 'all members are stopped; set spec.hibernate to false to start them',
        }
      : { reason: 'Hibernating', message: 'the members are stopping' };
    const members = soFar.members.map((one) =>
      one.isHealthy ? one : { ...one, reason: 'is hibernated' },
    );
    const waking = {
      cause: 'Hibernated',
      problem: 'all members are stopped',
      action: 'To start them',
      command: input.settings.advice.patch(cluster, { hibernate: false }),
    };
    // Repairs are left out, because stopped members only look as if they needed one.
    const queue = (soFar.queuedOperations ?? [])
      .filter(({ kind }) => kind !== 'Repair')
      .map((operation) => ({ ...operation, message: 'waits until the cluster wakes' }));
    return {
      status: {
        members,
        phase: isDone ? 'Hibernated' : 'Progressing',
        queuedOperations: queue.length > 0 ? queue : undefined,
      },
      remedies: isDone ? [waking] : [],
      conditions: [
        { type, status: isDone ? 'True' : 'False', ...cause },
        ...outage(cause, 'False'),
      ],
    };
  }

  if (cluster.spec.hibernate === true) {
    const message = 'the members stop when the bootstrap, restore, recovery or replacement is done';
    return { conditions: [{ type, status: 'False', reason: 'Waiting', message }] };
  }
  if (
    before === undefined ||
    (soFar.phase !== 'QuorumLost' && !state.isElecting && !state.isUnseen)
  )
    return {};
  const sinceMs = before.status === 'True' ? nowMs : Date.parse(before.lastTransitionTime);
  if (nowMs - sinceMs >= reconcileLimits.startingMs) return {};
  const cause: Cause = {
    reason: 'Waking',
    message: 'the members are starting after a hibernation',
  };
  return {
    status: { phase: 'Progressing' },
    conditions: [{ type, status: 'False', ...cause }, ...outage(cause, 'True')],
  };
}

export const hibernation: Feature = {
  requests: [hibernate, fence],
  reports: [fenceReport, hibernationReport],
};
