import { dueMembers } from '../../model/defragmentation.ts';
import { isGuarded } from '../../model/guarded-members.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { PlanInput } from '../../model/step.ts';
import { event } from '../member-changes.ts';

/**
 * Defragments one member per pass, and only when all are healthy and earlier steps have nothing to
 * do, because copying a whole store loads the disk.
 */
export function defragment(input: PlanInput): StepOutcome {
  const { picture } = input;
  const [next] = dueMembers(input, picture);
  if (next?.report === undefined || isGuarded(input)) return { then: 'continue' };
  const isCalm = picture.members.every(({ health, isLearner }) => health.isHealthy && !isLearner);
  if (!isCalm) return { then: 'continue' };
  const { dbSize, dbSizeInUse } = next.report;
  const free = `${Math.round((dbSize - dbSizeInUse) / 1_024 ** 2)} MiB of ${next.name}'s file`;
  return {
    then: 'act',
    reason: 'Defragmenting',
    actions: [
      { kind: 'defragment', memberName: next.name, via: [next.name] },
      event('Normal', 'Defragmented', `${free} were unused and have been released`),
    ],
  };
}
