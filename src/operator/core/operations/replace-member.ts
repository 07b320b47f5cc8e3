/**
 * The two ways to replace a member: add first, or remove first. Both need a quorum. The new member
 * is called the successor, and the member that it replaces the predecessor.
 */

import { defaultRecovery } from '../../api/cluster/recovery.ts';
import { type Action, event, volumeNamed } from '../action.ts';
import { reconcileLimits } from '../limits.ts';
import { deletedNodeOf } from '../node-problem.ts';
import { volumeHasData } from '../pod-state.ts';
import { hasAntiAffinityConflict, isEligible, matches } from '../scheduling.ts';
import { isHealthy, isInMemory, type MemberState, ownMembers, voters } from '../state.ts';
import type { PlanInput } from '../step.ts';
import { withheldRemoval } from '../unsupported-members.ts';
import { awaitEndpointSync } from './endpoint-sync.ts';
import { gated, join, removal, retire } from './phases.ts';
import { memberSubject, type OperationRequest, type Turn } from './request.ts';

type Exchange = Omit<OperationRequest, keyof Turn> & { readonly why?: string };

/**
 * Adds the successor first. It votes before the member leaves, so the cluster never tolerates fewer
 * failures than before.
 */
export function replaceMember(
  input: PlanInput,
  member: MemberState,
  { why = 'another member has taken its place', ...wanted }: Exchange,
): OperationRequest {
  const { cluster, state } = input;
  const subject = { ...wanted, ...memberSubject(member) };
  const withheld = withheldRemoval(input, member);
  if (withheld) return { ...subject, ...withheld };
  // A learner leaves first: it has no vote to hand on, and etcd allows only one learner.
  if (member.isLearner) return { ...subject, ...retire(input, member, why) };
  const request = { ...subject, needsSuccessor: true } as const;
  const { length } = ownMembers(state).filter(({ isLearner }) => !isLearner);
  if (length > cluster.spec.size) {
    const { phase, outcome } = retire(input, member, why);
    const canWait = outcome.then === 'act' && isHealthy(member);
    const wait = canWait ? awaitEndpointSync(input, member) : undefined;
    return { ...request, phase, outcome: wait ?? outcome };
  }
  if (length < cluster.spec.size)
    return { ...request, ...join(input), rank: 'Last', phase: 'Waiting' };
  // A successor may be placed where its predecessor is, unless the move is meant to change that.
  const predecessor = wanted.cause === 'Placement' ? undefined : member.name;
  if (wanted.undoAtMs !== undefined || !holdsLastNode(input, member))
    return { ...request, ...join(input, predecessor) };
  return { ...request, ...retire(input, member, 'its successor needs its node') };
}

/**
 * Whether a required anti-affinity leaves the successor no node but this member's, as with three
 * members on three nodes. The member then leaves first, and at least two voters keep the data.
 */
function holdsLastNode(input: PlanInput, member: MemberState): boolean {
  const { observed, state, nowMs } = input;
  const learner = ownMembers(state).find(({ isLearner }) => isLearner);
  if (!learner?.isUpdated || learner.verdict.cause !== 'Scheduling') return false;
  if (voters(state).length < 3 || nowMs - learner.verdict.sinceMs < reconcileLimits.newNodeMsMax)
    return false;
  // A damaged voter may exit at any write, so the quorum must not come to depend on that voter.
  if (voters(state).some((one) => one !== member && one.damage)) return false;
  const terms = observed.volumeAffinities?.get(learner.volume?.id ?? '') ?? [];
  const rivals = [...(observed.nodes?.values() ?? [])]
    .filter((node) => isEligible(input, node) && matches(node, terms))
    .map((node) =>
      observed.pods.filter((one) =>
        hasAntiAffinityConflict(input, { ...one, memberName: learner.name }, node),
      ),
    );
  return (
    rivals.every(({ length }) => length > 0) &&
    rivals.some((pods) => pods.every(({ memberName }) => memberName === member.name))
  );
}

/**
 * Removes a failed member first, because the smaller quorum is safer, and etcd 3.6 adds no member
 * while one is down. The successor then joins because the cluster lacks a member (size.ts).
 */
export function rebuildMember(
  input: PlanInput,
  member: MemberState,
  cause: string,
  why: string,
): OperationRequest {
  const outcome = gated(input, { kind: 'remove', member }, 'ReplacingMember', (permit) => [
    ...keepVolumeForAWhile(input, member, why),
    ...removal(input, member, `${why}; a new member replaces it`, permit),
  ]);
  const turn = withheldRemoval(input, member) ?? { phase: 'Leaving', outcome };
  return { kind: 'Rebuild', cause, ...memberSubject(member), ...turn };
}

/** The last time that RFC 3339 can express. */
const LATEST_MS = Date.UTC(9999, 11, 31);

/**
 * Keeps a failed member's volume for inspection. This must precede the removal, after which the
 * member looks like one that was scaled away. A silent member with a retained volume counts as
 * lost, so an operator that is killed in between still removes it. A volume with a damaged store
 * (database) does not expire, and is retained after the removal.
 */
function keepVolumeForAWhile(
  input: PlanInput,
  member: MemberState,
  why: string,
): readonly Action[] {
  const { cluster, nowMs } = input;
  const { name: memberName, volume } = member;
  const { recovery = defaultRecovery, storageSpec } = cluster.spec;
  if (!volume || isInMemory(cluster) || member.damage || !volumeHasData(member)) return [];
  if (recovery.keepDamagedVolumeMs === 0) return [];
  if (storageSpec.retentionPolicy.whenScaled === 'Retain') return [];
  // A claim whose node was deleted cannot be mounted anywhere. It is kept only until the cluster
  // has all its members again.
  const keptMs = deletedNodeOf(input, member) === undefined ? recovery.keepDamagedVolumeMs : 0;
  const until = new Date(Math.min(nowMs + keptMs, LATEST_MS)).toISOString();
  return [
    { kind: 'retain-volume', ...volumeNamed(volume), until },
    event('Normal', 'VolumeRetained', `the volume of ${memberName} is kept until ${until}: ${why}`),
  ];
}
