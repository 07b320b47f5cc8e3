/** The one check before a member is disturbed. It needs a member list that a quorum confirmed. */
import type { MemberState } from '../state.ts';
import { hasQuorum, isServing, ownMembers, quorumOf, voters, withReason } from '../state.ts';
import type { PlanInput } from '../step.ts';

export type Change =
  | { readonly kind: 'add' }
  /** `retire` is a removal that can wait for a whole cluster; `remove` needs only a quorum. */
  | {
      readonly kind: 'promote' | 'restart' | 'stop' | 'retire' | 'remove';
      readonly member: MemberState;
    };

/** Why the change must wait; undefined if it is safe now. */
export function gate(input: PlanInput, change: Change): string | undefined {
  const { state } = input;
  if (!hasQuorum(state)) return 'no quorum of members answers';
  const all = voters(state);
  if (change.kind === 'add') {
    // A learner is added only if it could be promoted.
    if (healthyCount(all) + 1 >= quorumOf(all.length + 1)) return undefined;
    return 'too many voters are unhealthy to add a member';
  }
  const { kind, member } = change;
  const { name } = member;
  const others = all.filter((one) => one !== member);
  const unless = (count: number, size: number, why: string) =>
    count >= quorumOf(size) ? undefined : why;
  const healthy = healthyCount(others);
  if (kind === 'promote') {
    if (!member.health.isHealthy) return `learner ${withReason(member)}`;
    return unless(healthy + 1, all.length + 1, `too many voters are unhealthy to promote ${name}`);
  }
  if (kind === 'restart') return restartWait(input, member, others);
  if (member.isLearner) return undefined;
  if (kind === 'stop') return unless(healthy, all.length, `the quorum needs ${name}`);
  const ill = others.find(({ health }) => !health.isHealthy);
  if (kind === 'retire' && ill && isServing(member))
    return `waiting for ${ill.name} before removing a member`;
  // A voter whose store differs still votes, and could otherwise never leave beside a lost one.
  const differing = others.filter(
    ({ health, report }) =>
      !health.isHealthy && (report?.store === 'alone' || report?.alarms.includes('CORRUPT')),
  );
  const voting = healthy + (member.report === undefined ? differing.length : 0);
  return unless(
    voting,
    others.length,
    `${name} cannot be removed yet: the others would have no quorum`,
  );
}

export function mayRemove(input: PlanInput, member: MemberState): boolean {
  return gate(input, { kind: 'remove', member }) === undefined;
}

/** All other voters must be healthy, so the operator never takes two down. */
function restartWait({ state }: PlanInput, member: MemberState, others: readonly MemberState[]) {
  // Members that only a sidecar keeps unready do vote, and would wait for each other for ever.
  const ill = others.find((one) => !one.health.isHealthy && !(isHeld(one) && isHeld(member)));
  const learner = ownMembers(state).find(
    (one) => one.isLearner && !isStuckAnyway(one, member, others),
  );
  const awaited = ill ?? (isServing(member) && !member.isLearner ? learner : undefined);
  return awaited && `the next member waits for ${withReason(awaited)}`;
}

/**
 * A learner has the newest template, and voters wait to see it run. But their own old template may
 * keep it off the nodes, and a missing volume or node says nothing about the template. A voter that
 * the quorum cannot spare goes ahead only if it has an anti-affinity.
 */
function isStuckAnyway(
  { liveness: { cause }, workload }: MemberState,
  voter: MemberState,
  others: readonly MemberState[],
) {
  // Workloads of 0.2.0 and earlier do not record their template.
  const { template } = voter.workload ?? {};
  const mayRepel = template === undefined || template.podTemplate.spec.affinity !== undefined;
  if (cause === 'Scheduling') return mayRepel || others.length >= 2;
  const lacksPlace = cause === 'Volume' || cause === 'Node' || (cause === 'Admission' && !workload);
  return lacksPlace && others.length >= 2;
}

export function isHeld({ liveness: { state, cause }, report }: MemberState): boolean {
  return state === 'Unready' && cause === 'Pod' && report?.isLoading !== true;
}

export function healthyCount(members: readonly MemberState[]): number {
  return members.filter(({ health }) => health.isHealthy).length;
}
