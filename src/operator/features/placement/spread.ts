import { reconcileLimits } from '../../core/limits.ts';
import type { ObservedNode } from '../../core/observed/placement.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { replaceMember } from '../../core/operations/replace-member.ts';
import { requester } from '../../core/operations/request.ts';
import { isEligible } from '../../core/scheduling.ts';
import { firstBy, type MemberState, ownMembers, quorumOf, voters } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { withheldRemoval } from '../../core/unsupported-members.ts';

/** Finds a node or zone whose failure would lose the quorum, and the member to move off it. */

type Domain = {
  readonly kind: 'node' | 'zone';
  readonly of: (node: ObservedNode) => string | undefined;
};

const domains: readonly Domain[] = [
  { kind: 'node', of: ({ name }) => name },
  { kind: 'zone', of: ({ labels }) => labels['topology.kubernetes.io/zone'] },
];

export type Risk = {
  readonly kind: Domain['kind'];
  readonly name: string;
  readonly members: readonly MemberState[];
  /** Whether there are enough eligible nodes or zones to do better. */
  readonly isAvoidable: boolean;
};

/** The nodes and zones whose failure would stop the cluster, nodes first. */
export function risksOf(input: PlanInput): readonly Risk[] {
  const { observed, state } = input;
  const all = voters(state);
  const tolerated = all.length - quorumOf(all.length);
  const nodeOf = ({ pod }: MemberState): ObservedNode | undefined => {
    const name = pod?.nodeName ?? '';
    const unknown = { name, labels: {}, taints: [], silentSinceMs: undefined };
    return name === '' ? undefined : (observed.nodes?.get(name) ?? unknown);
  };
  return domains.flatMap(({ kind, of }) => {
    const groups = Map.groupBy(all, (member) => {
      const node = nodeOf(member);
      return node && of(node);
    });
    return [...groups].flatMap(([name, members]) => {
      if (name === undefined || members.length <= tolerated) return [];
      const eligible = [...(observed.nodes?.values() ?? [])].filter((one) =>
        isEligible(input, one),
      );
      const count = new Set(eligible.flatMap((one) => of(one) ?? [])).size;
      return [{ kind, name, members, isAvoidable: count * tolerated >= all.length }];
    });
  });
}

/** The members must have been healthy this long, so that a round of drains can finish first. */
const calmMs = 60_000;
/**
 * The scheduler may place the new member no better, so the pause after each move grows fourfold, up
 * to a day.
 */
const pauseMs = { first: 60_000, longest: 86_400_000 };

/**
 * Whether a new member is down for lack of room. Any other cause would also keep the replacement of
 * a lost member down, so it is reported instead.
 */
export function lacksRoom({ verdict }: MemberState): boolean {
  return ['Scheduling', 'Node', 'Volume', 'Admission'].includes(verdict.cause ?? '');
}

/**
 * Moves a member by replacing it. The new member joins wherever the scheduler finds room, and the
 * move is undone if there is no room.
 */
export const rebalance = requester({ order: 'Optional', needs: ['quorum'] }, (input) => {
  const member = movingMember(input);
  if (!member) return [];
  const { moving, lastMoveTime = '' } = input.cluster.status?.placement ?? {};
  const isBegun = moving !== undefined;
  const isStuck = isBegun && input.state.members.some((one) => one.isLearner && lacksRoom(one));
  const undoAtMs = isStuck ? Date.parse(lastMoveTime) + reconcileLimits.joinMsMax : undefined;
  const withdrawal = withdrawalRemedy(input, 'turn rebalancing off', {
    placement: { rebalance: false },
  });
  return [
    replaceMember(input, member, {
      kind: 'Move',
      cause: 'Placement',
      isBegun,
      undoAtMs,
      withdrawal,
    }),
  ];
});

/** The member that is being moved, or that is moved next. */
export function movingMember(input: PlanInput): MemberState | undefined {
  const { cluster, state, nowMs } = input;
  if (!cluster.spec.placement.rebalance) return undefined;
  const { moves = 0, lastMoveTime, moving } = cluster.status?.placement ?? {};
  if (moving !== undefined)
    return state.members.find(({ listed }) => listed?.id.toString(16) === moving);
  const sinceMs = nowMs - Date.parse(lastMoveTime ?? '1970');
  if (moves > 0 && sinceMs < Math.min(pauseMs.first * 4 ** moves, pauseMs.longest))
    return undefined;
  const isSettled = ownMembers(state).every(({ verdict }) => nowMs - verdict.sinceMs >= calmMs);
  if (!isSettled || state.isLoginRefused) return undefined;
  const crowded = risksOf(input).find(({ isAvoidable }) => isAvoidable)?.members ?? [];
  return firstBy(
    crowded.filter((one) => one.identity && !withheldRemoval(input, one)),
    ({ isLeader }) => Number(!isLeader),
  );
}
