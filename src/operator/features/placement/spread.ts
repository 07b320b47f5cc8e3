import { isStuck } from '../../core/member-health.ts';
import {
  firstBy,
  hasQuorum,
  type MemberState,
  ownMembers,
  quorumOf,
  standstillOf,
  voters,
} from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import type { ObservedNode } from './observed.ts';
import { isEligible } from './scheduling.ts';

/** Whether one node or zone can stop the cluster, and which member's move would end that. */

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
export function risksOf({ cluster, observed, state }: PlanInput): readonly Risk[] {
  const all = voters(state);
  const tolerated = all.length - quorumOf(all.length);
  const nodeOf = ({ instance }: MemberState): ObservedNode | undefined => {
    const name = instance?.nodeName ?? '';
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
        isEligible(cluster, one),
      );
      const count = new Set(eligible.flatMap((one) => of(one) ?? [])).size;
      return [{ kind, name, members, isAvoidable: count * tolerated >= all.length }];
    });
  });
}

/** The members must have been healthy this long, so that a round of drains can finish first. */
const calmMs = 60_000;
/** The scheduler may not take the hint, so the pause after a move grows fourfold, up to a day. */
const pauseMs = { first: 60_000, longest: 86_400_000 };
/** A move whose new member finds no node in this time is given up. */
const unscheduledMsMax = 300_000;

/**
 * The member that is being moved, or should be now. A move is an exchange: a new member joins where
 * the scheduler finds room and catches up first, so the cluster never tolerates fewer failures.
 */
export function movingMember(input: PlanInput): MemberState | undefined {
  const { cluster, state, nowMs } = input;
  if (!cluster.spec.placement.rebalance) return undefined;
  const { moves = 0, lastMoveTime, moving } = cluster.status?.placement ?? {};
  const sinceMs = nowMs - Date.parse(lastMoveTime ?? '1970');
  if (moving !== undefined) {
    const isHopeless =
      sinceMs > unscheduledMsMax &&
      state.members.some(
        ({ isLearner, instance }) => isLearner && (!instance || isStuck(instance)),
      );
    return isHopeless
      ? undefined
      : state.members.find(({ listed }) => listed?.id.toString(16) === moving);
  }
  if (moves > 0 && sinceMs < Math.min(pauseMs.first * 4 ** moves, pauseMs.longest))
    return undefined;
  const isCalm = ownMembers(state).every(({ name, health, isUpdated, isLearner }) => {
    const before = cluster.status?.members.find((one) => one.name === name);
    const isSettled =
      before?.isHealthy === true && nowMs - Date.parse(before.lastTransitionTime) >= calmMs;
    return health.isHealthy && isUpdated && !isLearner && isSettled;
  });
  const isWanted = ownMembers(state).length === cluster.spec.size && !cluster.spec.hibernate;
  if (!isCalm || !isWanted || !hasQuorum(state) || state.isLoginRefused || standstillOf(cluster))
    return undefined;
  const crowded = risksOf(input).find(({ isAvoidable }) => isAvoidable)?.members ?? [];
  const movable = crowded.filter(
    ({ identity, name }) => identity && !cluster.spec.fencedMembers?.includes(name),
  );
  return firstBy(movable, ({ isLeader }) => Number(!isLeader));
}
