import { type Action, event } from './action.ts';
import { type ClusterState, type MemberState, quorumOf, via, voters } from './state.ts';
import { act, proceed, type StepOutcome, waitFor } from './step.ts';

/** Safety checks, removal and leadership transfer. All of them need a confirmed member list. */

/** The first unhealthy voter other than `except`. While there is one, no member is disturbed. */
export function disturbedVoter(
  state: ClusterState,
  except: MemberState | undefined,
): MemberState | undefined {
  return voters(state).find((member) => member !== except && !member.health.isHealthy);
}

/** Whether the healthy voters are still a quorum after removing this member. */
export function canRemove(state: ClusterState, member: MemberState): boolean {
  if (member.isLearner) return true;
  const others = voters(state).filter((one) => one !== member);
  return others.length > 0 && healthyCount(others) >= quorumOf(others.length);
}

/** Whether the healthy voters are a quorum after promoting this learner. */
export function canPromote(state: ClusterState, learner: MemberState): boolean {
  const after = [...voters(state), learner];
  return learner.health.isHealthy && healthyCount(after) >= quorumOf(after.length);
}

/** Whether enough voters are healthy to add a learner and later promote it. */
export function canAdd(state: ClusterState): boolean {
  const present = voters(state);
  return healthyCount(present) + 1 >= quorumOf(present.length + 1);
}

/** Picks the next leader: a healthy voter, preferably updated, with the most advanced log. */
export function transferee(state: ClusterState, from: MemberState): MemberState | undefined {
  const able = voters(state).filter((member) => member !== from && member.health.isHealthy);
  return able.sort(
    (a, b) =>
      Number(b.isUpdated) - Number(a.isUpdated) ||
      (b.report?.raftIndex ?? 0) - (a.report?.raftIndex ?? 0) ||
      (a.identity?.ordinal ?? Infinity) - (b.identity?.ordinal ?? Infinity),
  )[0];
}

export function healthyCount(members: readonly MemberState[]): number {
  return members.filter(({ health }) => health.isHealthy).length;
}

/**
 * Removes a member from etcd's list. A leader hands over first and is removed in a later pass.
 * Workload and volume are deleted afterwards as leftovers. That order is crash-safe: a process
 * without a member is harmless, while a member without a process is a lost voter.
 */
export function planRemoval(
  state: ClusterState,
  member: MemberState,
  reason: string,
  why: string,
): StepOutcome {
  if (member.listed === undefined) return proceed;
  if (!canRemove(state, member)) {
    return waitFor(reason, `${member.name} cannot be removed yet: the others are not a quorum`);
  }
  if (member.isLeader) return planHandOver(state, member, reason);
  const removal: Action = {
    kind: 'remove-member',
    memberName: member.name,
    memberId: member.listed.id,
    via: via(state).filter((name) => name !== member.name),
  };
  const type = member.isVolumeLost ? 'Warning' : 'Normal';
  const message = `removed member ${member.name} (${member.listed.id.toString(16)}): ${why}`;
  return act(reason, [
    removal,
    ...(member.isVolumeLost ? [event('Warning', 'VolumeLost', `${member.name}: ${why}`)] : []),
    event(type, 'MemberRemoved', message),
  ]);
}

/** Moves leadership away from a member that is about to be disturbed. */
export function planHandOver(
  state: ClusterState,
  leader: MemberState,
  reason: string,
): StepOutcome {
  const target = transferee(state, leader);
  if (target?.listed === undefined) {
    return waitFor(reason, `no healthy member can take over from the leader ${leader.name}`);
  }
  const move = { fromName: leader.name, toName: target.name, toId: target.listed.id };
  return act(reason, [
    { kind: 'move-leader', ...move, via: [leader.name] },
    event('Normal', 'LeaderMoved', `moved leadership from ${leader.name} to ${target.name}`),
  ]);
}
