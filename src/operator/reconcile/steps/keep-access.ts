import type { Action } from '../../model/action.ts';
import type { StepInput, StepOutcome } from '../../model/outcome.ts';
import { describeChange } from '../../users/describe-change.ts';
import { planAccess } from '../../users/plan-access.ts';

/**
 * Reconciles users, roles and the authentication setting. This needs a quorum but disturbs no
 * member, so it runs before membership changes. Problems that need a user block no other step.
 */
export function keepAccess({ cluster, observed }: StepInput): StepOutcome {
  if (observed.access === undefined) return { then: 'continue' };
  const { change } = planAccess(cluster, observed.access);
  if (change === undefined) return { then: 'continue' };
  const event: Action = {
    kind: 'emit-event',
    type: 'Normal',
    reason: 'AccessChanged',
    message: describeChange(change),
  };
  const actions = [{ kind: 'change-access', change } as const, event];
  return { then: 'act', reason: 'ChangingAccess', actions };
}
