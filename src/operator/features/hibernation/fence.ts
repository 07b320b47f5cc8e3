import { event, stopAll } from '../../core/action.ts';
import { planHandOver } from '../../core/safety.ts';
import {
  type ClusterState,
  hasQuorum,
  type MemberState,
  quorumOf,
  voters,
} from '../../core/state.ts';
import { act, type PlanInput, proceed, step } from '../../core/step.ts';

export type Fences = {
  /** The members that are stopped or may be stopped now. */
  readonly granted: readonly string[];
  /** Why the other names have no effect. Each is considered again in every pass. */
  readonly refusals: readonly string[];
};

/** Grants the fences in the order of the spec, after those that are already in effect. */
export function fencesOf({ cluster, state }: PlanInput): Fences {
  const wanted = [...new Set(cluster.spec.fencedMembers)];
  const memberOf = (name: string) => state.members.find((one) => one.name === name && one.identity);
  const granted = wanted.filter((name) => {
    const member = memberOf(name);
    const isStopped = member?.volume !== undefined && member.workload?.isBeingDeleted !== false;
    return isStopped && cluster.status?.fencedMembers?.includes(name);
  });
  const refusals: string[] = [];
  for (const name of wanted.filter((one) => !granted.includes(one))) {
    const why = refusalOf(state, memberOf(name), granted);
    if (why === undefined) granted.push(name);
    else refusals.push(`${name} is not fenced: ${why}`);
  }
  return { granted, refusals };
}

function refusalOf(
  state: ClusterState,
  member: MemberState | undefined,
  granted: readonly string[],
): string | undefined {
  if (member === undefined) return 'the cluster has no such member';
  if (member.volume?.state !== 'bound') return 'it has no volume that would outlast its pod';
  const isOther = ({ name }: MemberState): boolean =>
    name !== member.name && !granted.includes(name);
  // Without a quorum a running member may be needed for one. A stopped one, as after a hibernation,
  // is not if enough others have their data.
  const [all, able] = hasQuorum(state)
    ? [voters(state), voters(state).filter(({ health }) => health.isHealthy)]
    : [
        state.members,
        state.members.filter((one) => !member.workload && one.volume && !one.isVolumeLost),
      ];
  return able.filter(isOther).length >= quorumOf(all.length)
    ? undefined
    : 'the other members would not be a quorum';
}

/** Stops a fenced member. A leader hands over first. */
export const fence = step({ needs: ['quorum'] }, ({ state }) => {
  const member = state.members.find(
    ({ intent, workload }) => intent === 'stop' && workload?.isBeingDeleted === false,
  );
  if (member === undefined) return proceed;
  // Without a login, the leader hands over by itself when it is stopped.
  if (member.isLeader && !state.isLoginRefused) return planHandOver(state, member, 'Fencing');
  const notice = event('Warning', 'Fenced', `stopped ${member.name}; its volume stays`);
  return act('Fencing', [...stopAll([member.workload]), notice]);
});
