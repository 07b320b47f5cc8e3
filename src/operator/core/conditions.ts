import { plural } from '../../base/text/plural.ts';
import { type BareCondition, type Cause, conditionIn } from '../api/conditions.ts';
import type { Condition, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { writeBlockingAlarm } from './alarms.ts';
import { describeMemberProblems, describeUnhealthy } from './member-reason.ts';
import { type ClusterState, hasQuorum, voters } from './state.ts';
import { describeOutcome, type PlanInput, type StepOutcome } from './step.ts';

/** Available, Progressing and Degraded. Every other condition belongs to a feature. */
export function conditionsOf(input: PlanInput, outcome: StepOutcome): readonly BareCondition[] {
  const { state } = input;
  const outage = outageOf(state);
  const message = `${state.leader?.name} leads ${plural(voters(state).length, 'voter')}`;
  return [
    {
      type: 'Available',
      status: state.isUnseen ? 'Unknown' : outage ? 'False' : 'True',
      ...(outage ?? { reason: 'ClusterAvailable', message }),
    },
    { type: 'Progressing', ...progressing(outcome) },
    { type: 'Degraded', ...degraded(input, outcome, outage) },
  ];
}

/** Why the cluster takes no writes; undefined if it does. */
function outageOf(state: ClusterState): Cause | undefined {
  if (!state.hasFormed) {
    const why = describeMemberProblems(state).join('; ');
    return { reason: 'NotFormed', message: `the cluster is being formed${why && `, but ${why}`}` };
  }
  if (state.isElecting) return { reason: 'Electing', message: 'the members are electing a leader' };
  if (state.isUnseen) {
    const what = 'the operator cannot reach the members, although their pods are ready';
    return {
      reason: 'MembersUnreachable',
      message: [what, ...describeUnhealthy(state.members)].join('; '),
    };
  }
  return hasQuorum(state)
    ? writeBlockingAlarm(state)
    : { reason: 'QuorumLost', message: quorumLost(state) };
}

function quorumLost({ members, tls }: ClusterState): string {
  if (members.length === 0) {
    return (
      'no member and no volume of this cluster is left; for a new, empty one delete this ' +
      'EtcdCluster and apply it again'
    );
  }
  const why = describeUnhealthy(members.filter(({ identity, old }) => identity ?? old));
  return ['no quorum of members answers', ...(tls.advice === '' ? [] : [tls.advice]), ...why].join(
    '; ',
  );
}

function progressing(outcome: StepOutcome): Omit<BareCondition, 'type'> {
  const reason = outcome.then === 'continue' ? 'ClusterStable' : outcome.reason;
  const isIdle =
    outcome.then === 'fail' || ['ClusterStable', 'Paused', 'WaitingForQuorum'].includes(reason);
  return { status: isIdle ? 'False' : 'True', reason, message: describeOutcome(outcome) };
}

function degraded(
  { cluster, state }: PlanInput,
  outcome: StepOutcome,
  outage: Cause | undefined,
): Omit<BareCondition, 'type'> {
  if (!state.hasFormed && outage) return { status: 'Unknown', ...outage };
  const cause = outcome.then === 'fail' ? outcome : outage;
  if (cause !== undefined) return { status: 'True', reason: cause.reason, message: cause.message };
  const ill = describeUnhealthy(voters(state));
  if (ill.length > 0)
    return { status: 'True', reason: 'MembersUnhealthy', message: ill.join('; ') };
  const { length } = voters(state);
  if (length < cluster.spec.size) {
    const joining = describeUnhealthy(state.members.filter(({ isLearner }) => isLearner));
    const message = [`${length} of ${cluster.spec.size} members vote`, ...joining].join('; ');
    return { status: 'True', reason: 'MembersMissing', message };
  }
  return { status: 'False', reason: 'ClusterHealthy', message: 'all voters are healthy' };
}

/** Whether the status has this condition, and it is false or unknown. */
export function isUnmet(status: EtcdClusterStatus, type: Condition['type']): boolean {
  return (conditionIn(status, type)?.status ?? 'True') !== 'True';
}
