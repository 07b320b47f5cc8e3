import { event, workloadNamed } from '../../core/action.ts';
import { gated } from '../../core/operations/phases.ts';
import { memberSubject, requester } from '../../core/operations/request.ts';
import { isRunning } from '../../core/pod-state.ts';
import {
  hasQuorum,
  isHealthy,
  isLost,
  type MemberState,
  quorumOf,
  voters,
} from '../../core/state.ts';
import {
  blockedBy,
  meetsPreconditions,
  type PlanInput,
  proceed,
  type StepOutcome,
} from '../../core/step.ts';

export type Fences = {
  /**
   * The members in `spec.fencedMembers` that are stopped or may be stopped now. To fence a member
   * is to stop it and keep its volume.
   */
  readonly granted: readonly string[];
  /**
   * Why the other names in `spec.fencedMembers` have no effect. Every reconcile pass checks them
   * again.
   */
  readonly refusals: readonly string[];
};

/**
 * Decides which members may be fenced. Members that are already stopped count first, and then the
 * others in the order of the spec.
 */
export function fencesOf(input: PlanInput): Fences {
  const { cluster, state } = input;
  const wanted = [...new Set(cluster.spec.fencedMembers)];
  const memberOf = (name: string) => state.members.find((one) => one.name === name && one.identity);
  const granted = wanted.filter((name) => {
    const member = memberOf(name);
    const isStopped = member?.volume !== undefined && member.workload?.isBeingDeleted !== false;
    return isStopped && cluster.status?.fencedMembers?.includes(name);
  });
  const refusals: string[] = [];
  for (const name of wanted.filter((one) => !granted.includes(one))) {
    const why = refusalOf(input, memberOf(name), granted);
    if (why === undefined) granted.push(name);
    else refusals.push(`${name} is not fenced: ${why}`);
  }
  return { granted, refusals };
}

function refusalOf(
  input: PlanInput,
  member: MemberState | undefined,
  granted: readonly string[],
): string | undefined {
  if (member === undefined) return 'the cluster has no such member';
  if (member.volume?.state !== 'bound') return 'it has no volume that would outlast its pod';
  const { state } = input;
  const all = hasQuorum(state) ? voters(state).map(({ name }) => name) : lastKnownVoters(input);
  // etcd allows only one learner, so a stopped learner would keep any other member from joining.
  if (!all.includes(member.name)) return 'it is not a voter';
  const isOther = ({ name }: MemberState): boolean =>
    all.includes(name) && name !== member.name && !granted.includes(name);
  // Without a quorum, a running member may be needed to regain it. A stopped member, as after a
  // hibernation, is not needed if enough others have their data.
  const able = state.members.filter((one) =>
    hasQuorum(state) ? isHealthy(one) : !member.workload && one.volume && !isLost(one),
  );
  return able.filter(isOther).length >= quorumOf(all.length)
    ? undefined
    : 'the other members would have no quorum';
}

/**
 * Without a member list, only the status knows which members are learners, and which voters have no
 * objects left.
 */
function lastKnownVoters({ cluster, state }: PlanInput): readonly string[] {
  const recorded = cluster.status?.members ?? [];
  const names = new Set([...state.members, ...recorded].map(({ name }) => name));
  for (const { name, isLearner, phase } of recorded) {
    if (isLearner || phase === 'Removing') names.delete(name);
  }
  return [...names];
}

/**
 * Requests the stop of each fenced member. The request stays while the member is stopped, so that
 * the operator does not restart or replace the member.
 */
export const fence = requester({}, (input) => {
  const { granted } = fencesOf(input);
  return input.state.members
    .filter(({ name, isRemoved }) => granted.includes(name) && !isRemoved)
    .map((member) => ({
      kind: 'Fence',
      cause: 'Requested',
      phase: 'Stopping',
      ...memberSubject(member),
      outcome: meetsPreconditions(input, 'quorum') ? planFence(input, member) : proceed,
    }));
});

function planFence(input: PlanInput, member: MemberState): StepOutcome {
  if (!isRunning(member, input.nowMs)) return proceed;
  const { workload } = member;
  if (workload?.isBeingDeleted !== false) return blockedBy('Fencing', `${member.name} is stopping`);
  const notice = event('Warning', 'Fenced', `stopped ${member.name}; its volume stays`);
  return gated(input, { kind: 'stop', member }, 'Fencing', (permit) => [
    { kind: 'delete-member', ...workloadNamed(workload), permit },
    notice,
  ]);
}
