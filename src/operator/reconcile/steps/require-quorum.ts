import { reconcileLimits } from '../../model/limits.ts';
import { troublesOf } from '../../model/member-health.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { PlanInput } from '../../model/step.ts';

/**
 * Blocks all later steps unless the members agree on the cluster id and a quorum has just confirmed
 * the member list.
 */
export function requireQuorum(input: PlanInput): StepOutcome {
  const { picture } = input;
  if (picture.clusterIdConflict !== undefined) {
    return {
      then: 'fail',
      reason: 'ClusterIdMismatch',
      message: `members speak of different clusters: ${picture.clusterIdConflict}`,
    };
  }
  if (picture.list !== undefined && picture.leader !== undefined) return { then: 'continue' };
  const { isElecting } = picture;
  const troubles = troublesOf(picture.members);
  return {
    then: 'wait',
    ms: reconcileLimits.settleWaitMs,
    reason: 'WaitingForQuorum',
    message: [
      isElecting ? 'the members are electing a leader' : 'no quorum of members answers',
      picture.tls.advice,
      ...absentOf(input),
      troubles,
    ]
      .filter((text) => text !== '')
      .join('; '),
  };
}

/** Members that a survivor lists but that have neither a process nor a volume. */
function absentOf({ observed, picture }: PlanInput): readonly string[] {
  const lists = observed.views.flatMap((view) =>
    view.kind === 'reported' ? [view.report.memberList?.members ?? []] : [],
  );
  const names = new Set(lists.flat().map(({ name }) => name));
  for (const { name } of picture.members) names.delete(name);
  names.delete('');
  return names.size === 0 ? [] : [`${[...names].sort().join(', ')}: neither process nor volume`];
}
