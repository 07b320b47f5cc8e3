import { EtcdError } from '../../../proto/errors.ts';
import type { Member } from '../../state/membership/member.ts';

/** etcd counts a peer as active only after it has been connected for this long. */
const ACTIVE_MS_MIN = 5_000;

export type ReconfigView = {
  readonly selfId: bigint;
  readonly members: readonly Member[];
  /** For how long this member has been connected to another one; undefined when it is not. */
  readonly connectedForMs: (id: bigint) => number | undefined;
};

/**
 * `--strict-reconfig-check` refuses a membership change that would leave the cluster without a
 * quorum, judging by which members have ever started and which are reachable now.
 */

/** The new member enlarges the quorum, but counts neither as started nor as reachable. */
export function checkAdd(view: ReconfigView, isLearner: boolean): void {
  const voters = view.members.filter((member) => !member.isLearner);
  const votersAfter = voters.length + (isLearner ? 0 : 1);
  if (!isLearner) {
    const started = voters.filter(hasStarted).length;
    // The only exception is a single member adding a second, since it could not grow otherwise.
    const grows = started === 1 && votersAfter === 2;
    if (!grows && started < quorum(votersAfter)) throw new EtcdError('MemberNotEnoughStarted');
    if (grows) return checkConnected(view, voters, voters.length);
  }
  checkConnected(view, voters, votersAfter);
}

/** Removing a learner or a member that is already down does not weaken the current quorum. */
export function checkRemove(view: ReconfigView, id: bigint): void {
  if (view.members.find((member) => member.id === id)?.isLearner === true) return;
  const voters = view.members.filter((member) => !member.isLearner);
  const remaining = voters.filter((member) => member.id !== id);
  if (remaining.filter(hasStarted).length < quorum(remaining.length)) {
    throw new EtcdError('MemberNotEnoughStarted');
  }
  if (id !== view.selfId && view.connectedForMs(id) === undefined) return;
  if (countConnected(view, voters) - 1 < quorum(voters.length - 1))
    throw new EtcdError('Unhealthy');
}

/**
 * True if the quorum after this removal needs an initial member of the cluster that has not yet
 * published its client URLs. Such a member joins only once there is a leader
 * (bootstrap/peer-verdicts.ts), so the cluster could never elect a leader again. This check applies
 * without `--strict-reconfig-check` too.
 */
export function needsAbsentFounder(members: readonly Member[], removedId: bigint): boolean {
  const isAbsent = (member: Member) => hasStarted(member) && member.clientUrls.length === 0;
  const voters = members.filter((member) => !member.isLearner);
  const present = voters.filter((member) => !isAbsent(member));
  if (present.length === voters.length || !present.some(({ id }) => id === removedId)) return false;
  return present.length - 1 < quorum(voters.length - 1);
}

/** The promoted learner counts as started, because the leader has just seen it caught up. */
export function checkPromote(view: ReconfigView): void {
  const voters = view.members.filter((member) => !member.isLearner);
  const started = voters.filter(hasStarted).length + 1;
  if (started < quorum(voters.length + 1)) throw new EtcdError('MemberNotEnoughStarted');
}

function checkConnected(view: ReconfigView, voters: readonly Member[], size: number): void {
  if (countConnected(view, voters) < quorum(size)) throw new EtcdError('Unhealthy');
}

function countConnected(view: ReconfigView, voters: readonly Member[]): number {
  return voters.filter(({ id }) => {
    if (id === view.selfId) return true;
    return (view.connectedForMs(id) ?? 0) >= ACTIVE_MS_MIN;
  }).length;
}

function hasStarted(member: Member): boolean {
  return member.name !== '';
}

function quorum(size: number): number {
  return Math.floor(size / 2) + 1;
}
