/**
 * A member cannot start if its WAL has a hole: a damaged part with intact records after it. But a
 * quorum recovery can truncate the WAL at the hole. The member's last output says what that would
 * keep, so the member counts as a copy of the data.
 */
import { hasNoUsableMember, logHoleOf } from '../../core/lost-data.ts';
import type { PlanInput } from '../../core/step.ts';
import { compareLogs, type LostQuorum } from './lost-quorum.ts';

/**
 * `quorum` is derived from the members that answer. If logs are equally long, a member that answers
 * is preferred.
 */
export function withLogHoles(
  input: PlanInput,
  quorum: LostQuorum | undefined,
): LostQuorum | undefined {
  const { members } = input.state;
  const withHoles = members
    .flatMap((member) => {
      const hole = logHoleOf(input, member);
      return hole === undefined ? [] : [{ name: member.name, hole }];
    })
    .sort((a, b) => compareLogs(b.hole, a.hole));
  const [first] = withHoles;
  if (first === undefined || (quorum === undefined && !hasNoUsableMember(input))) return quorum;
  const names = withHoles.map(({ name }) => name);
  if (quorum !== undefined && compareLogs(quorum.logEnd, first.hole) >= 0)
    return { ...quorum, others: [...quorum.others, ...names] };
  const { term, index, revision } = first.hole;
  const answering = quorum === undefined ? [] : [quorum.best, ...quorum.others];
  const lost = quorum?.lost ?? members.map(({ name }) => name);
  return {
    voterCount: quorum?.voterCount ?? members.length,
    lost: lost.filter((name) => name !== first.name),
    best: first.name,
    logEnd: { term, index },
    revision,
    others: [...answering, ...names.slice(1)],
    hasLogHole: true,
  };
}
