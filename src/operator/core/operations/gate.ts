/**
 * The quorum gate: the safety check before a member is added or disrupted. A restart, a stop and a
 * removal each need a permit. Only this file issues permits, after its checks or for a named
 * exemption.
 */
import type { Permit } from '../action.ts';
import { withReason } from '../member-reason.ts';
import type { ObservedWorkload } from '../observed.ts';
import { hasOutdatedRevision } from '../pod-state.ts';
import { reschedulingBlocker } from '../scheduling.ts';
import {
  hasQuorum,
  isHealthy,
  isOnlyDamaged,
  isServing,
  type MemberState,
  ownMembers,
  quorumOf,
  voters,
} from '../state.ts';
import type { PlanInput } from '../step.ts';
import { cannotStart } from '../voting-status.ts';

export type Change =
  | { readonly kind: 'add' }
  | { readonly kind: keyof typeof checks; readonly member: MemberState };

/** The disruptions that need no check, because there is no quorum to protect, or none is wanted. */
export type Exemption =
  /** No member has reported a leader yet. Founders whose pods are ready restart one at a time. */
  | 'NotFormed'
  /** The member's claim never got a volume, so the member has never run. */
  | 'NoVolume'
  /** A quorum has confirmed that the member was removed. */
  | 'Removed'
  /** The manifest asks for all members to stop. */
  | 'Hibernation'
  /**
   * The manifest asks for a restore of a backup that has passed its trial restore, or has withdrawn
   * that restore.
   */
  | 'Restore'
  /** The quorum is permanently lost, and its recovery is confirmed. */
  | 'Recovery'
  /** The takeover of an existing etcd StatefulSet is finished, and one of its pods is left over. */
  | 'TakenOver';

/** The change being checked. `others` are all voters except `member`. */
type Case = {
  readonly input: PlanInput;
  readonly member: MemberState;
  readonly others: readonly MemberState[];
};

/**
 * The checks for each kind of change. A check returns why the change must wait, or undefined. The
 * first reason counts.
 */
const checks = {
  promote: [learnerIsHealthy, largerQuorumIsHealthy],
  restart: [quorumCanSpareDamaged, otherVotersAreHealthy, learnerHasProvedTemplate, nextPodHasNode],
  stop: [quorumSurvivesStop],
  /** A planned removal, which can wait until all other voters are healthy. */
  retire: [undamagedCopyStays, noFailedVoterStays, quorumSurvivesRemoval],
  /** The removal of a member that has failed. */
  remove: [undamagedCopyStays, quorumSurvivesRemoval],
} as const;

/** Why the change must wait; undefined if it is safe now. */
export function gate(input: PlanInput, change: Change): string | undefined {
  // Every check counts voters, and only a list that a quorum has confirmed is current.
  if (!hasQuorum(input.state)) return 'no quorum of members answers';
  const all = voters(input.state);
  // A learner is added only if it could be promoted.
  if (change.kind === 'add')
    return mayGrow(all) ? undefined : 'too many voters are unhealthy to add a member';
  const { kind, member } = change;
  const others = all.filter((voter) => voter !== member);
  for (const check of checks[kind]) {
    const wait = check({ input, member, others });
    if (wait !== undefined) return wait;
  }
  return undefined;
}

export function requestPermit(
  input: PlanInput,
  change: Change,
): { readonly permit: Permit } | { readonly wait: string } {
  const wait = gate(input, change);
  if (wait !== undefined) return { wait };
  const workload = change.kind === 'add' ? undefined : change.member.workload;
  return { permit: permitFor('Checked', workload) };
}

export function exempt(exemption: Exemption, workload: Judged | undefined): Permit {
  return permitFor(exemption, workload);
}

type Judged = Pick<ObservedWorkload, 'uid' | 'version'>;

function permitFor(
  ground: Exemption | 'NoVote' | 'Restarting' | 'Checked',
  workload: Judged | undefined,
): Permit {
  return { ground, uid: workload?.uid, version: workload?.version } as Permit;
}

/**
 * The permit to restart a member that is known not to vote, because a new template (image, options
 * and pod settings) may fix it. A learner that can start gets no such permit, and waits for its
 * turn like any member.
 */
export function nonVotingPermit(member: MemberState): Permit | undefined {
  if (member.verdict.votes !== 'no' || (member.listed?.isLearner && !cannotStart(member)))
    return undefined;
  return permitFor('NoVote', member.workload);
}

/**
 * Returns the permit to delete a pod that the StatefulSet controller should have replaced, but has
 * not. Only an unready pod gets this permit. If the controller leaves a ready, outdated pod alone,
 * the controller is not working, and would not create the next pod either.
 */
export function pendingRestartPermit({ pod, workload }: MemberState): Permit | undefined {
  if (!pod || !workload || pod.isReady) return undefined;
  return hasOutdatedRevision(pod, workload) ? permitFor('Restarting', workload) : undefined;
}

export function mayRemove(input: PlanInput, member: MemberState): boolean {
  return gate(input, { kind: 'remove', member }) === undefined;
}

function learnerIsHealthy({ member }: Case): string | undefined {
  return isHealthy(member) ? undefined : `learner ${withReason(member)}`;
}

/** One more voter may raise the quorum by one. */
function largerQuorumIsHealthy({ member, others }: Case): string | undefined {
  return mayGrow(others) ? undefined : `too many voters are unhealthy to promote ${member.name}`;
}

function mayGrow(present: readonly MemberState[]): boolean {
  return reliableVotes(present) + 1 >= quorumOf(present.length + 1);
}

/**
 * A damaged member may not start again: while it runs it serves users and leases from memory, but
 * it needs their records on disk to start. So it restarts only if the others are a quorum.
 */
function quorumCanSpareDamaged({ member, others }: Case): string | undefined {
  if (!member.damage || member.isLearner || others.length >= quorumOf(others.length + 1))
    return undefined;
  return `${member.name} is not restarted: its store is damaged, so it may not start again`;
}

/** The operator never has two voters down, even if the quorum could spare them. */
function otherVotersAreHealthy({ member, others }: Case): string | undefined {
  // Members that only a sidecar keeps unready do vote, and would wait for each other for ever.
  const ill = others.find(
    (voter) => !isHealthy(voter) && !(isUnreadyBySidecar(voter) && isUnreadyBySidecar(member)),
  );
  return ill && `the next member waits for ${withReason(ill)}`;
}

/**
 * A learner has the newest template and no vote to lose. Serving voters therefore restart only
 * after the learner has shown that the template works.
 */
function learnerHasProvedTemplate(restart: Case): string | undefined {
  const { input, member } = restart;
  if (member.isLearner || !isServing(member)) return undefined;
  const learner = ownMembers(input.state).find(
    (other) => other.isLearner && !mayOvertake(restart, other),
  );
  return learner && `the next member waits for ${withReason(learner)}`;
}

/**
 * Whether the voter may restart without waiting for a learner whose problem is not the template.
 */
function mayOvertake({ input, member, others }: Case, learner: MemberState): boolean {
  // A guessed list comes from the status, so it may show as a learner a member that already votes.
  // The restart would then leave two voters down.
  if (input.state.membership.isGuessed) return false;
  const { cause } = learner.verdict;
  const canBeSpared = others.length >= 2;
  if (cause === 'Scheduling') {
    // The voter's old anti-affinity may be what keeps the learner off the nodes.
    const template = member.workload?.template;
    const mayRepel = template === undefined || template.podTemplate.spec.affinity !== undefined;
    return mayRepel || canBeSpared;
  }
  const isClaimRefused = cause === 'Admission' && learner.workload === undefined;
  return canBeSpared && (cause === 'Volume' || cause === 'Node' || isClaimRefused);
}

/**
 * A running pod survives a cordon or a taint, but the pod that replaces it could not be scheduled.
 * No rollback would help then.
 */
function nextPodHasNode({ input, member }: Case): string | undefined {
  if (input.observed.isPlacementUnread && member.verdict.votes !== 'no')
    return `${member.name} is not restarted until the nodes and PersistentVolumes have been read`;
  const lack = reschedulingBlocker(input, member);
  if (lack === undefined) return undefined;
  const why =
    lack.cause === 'Taint'
      ? `has the taint ${lack.key}`
      : { Cordon: 'is cordoned', Template: 'does not fit spec.podTemplate' }[lack.cause];
  return `${member.name} is not restarted: node ${lack.nodeName} ${why}, and no other node can take its pod and volume`;
}

/** A stopped voter stays in the list, so the quorum does not shrink. */
function quorumSurvivesStop({ member, others }: Case): string | undefined {
  if (member.isLearner || reliableVotes(others) >= quorumOf(others.length + 1)) return undefined;
  return `the quorum needs ${member.name}`;
}

/**
 * A serving voter is not removed while another voter is unhealthy, because the unhealthy voter may
 * have to be removed instead.
 */
function noFailedVoterStays({ member, others }: Case): string | undefined {
  if (member.isLearner || !isServing(member)) return undefined;
  // A damaged voter does not wait for another damaged voter, or neither could ever leave.
  const ill = others.find((one) => !isHealthy(one) && !(isOnlyDamaged(one) && member.damage));
  return ill && `waiting for ${ill.name} before removing a member`;
}

/**
 * The last undamaged voter stays, even if it is down for now: replacements of the other members can
 * copy its data.
 */
function undamagedCopyStays({ member, others }: Case): string | undefined {
  const isUndamaged = ({ damage, verdict }: MemberState) => !damage && verdict.hasData !== 'no';
  if (member.isLearner || !isUndamaged(member) || others.some(isUndamaged)) return undefined;
  return others.some(({ damage }) => damage)
    ? `${member.name} is not removed: it has the only undamaged store`
    : undefined;
}

function quorumSurvivesRemoval({ member, others }: Case): string | undefined {
  if (member.isLearner) return undefined;
  // A voter whose store (database) differs from the others still votes. Unless that vote counts, a
  // lost member could never be removed while such a voter exists.
  const differing = others.filter(
    ({ verdict }) => verdict.votes === 'yes' && verdict.hasData !== 'yes',
  );
  const voting = reliableVotes(others) + (member.report === undefined ? differing.length : 0);
  if (voting >= quorumOf(others.length)) return undefined;
  return `${member.name} cannot be removed yet: the others would have no quorum`;
}

/** Whether the server runs, and only another container keeps its pod unready. */
export function isUnreadyBySidecar({ verdict: { state, cause }, report }: MemberState): boolean {
  return state === 'Unready' && cause === 'Pod' && report !== undefined && !report.isLoading;
}

/**
 * Counts the votes on which a change may rely. A voter that lags or is unready does vote, but does
 * not count. A damaged voter counts. Otherwise two damaged voters could never be replaced by copies
 * of one undamaged voter, and a lost voter could never be removed while another voter is damaged.
 */
function reliableVotes(members: readonly MemberState[]): number {
  const voting = members.filter(({ verdict }) => verdict.votes === 'yes');
  return voting.filter((one) => isHealthy(one) || isOnlyDamaged(one)).length;
}

export function healthyCount(members: readonly MemberState[]): number {
  return members.filter(isHealthy).length;
}
