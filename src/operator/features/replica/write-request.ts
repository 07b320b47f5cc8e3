import type {
  PromotionAction,
  PromotionRequest,
  ReplicaRecord,
} from './observed.ts';
import { membersToCall } from '../../core/state.ts';
import { act, type PlanInput, type StepOutcome } from '../../core/step.ts';

/** How soon the operator looks for the follower's answer. Writes pause meanwhile. */
export const lookMs = 100;

/** Puts a request into the replica's record, or closes the one that is there. */
export function writeRequest(
  { state }: PlanInput,
  { sourceId }: ReplicaRecord,
  kind: Exclude<PromotionAction['kind'], 'force-promotion'>,
  request: PromotionRequest,
): StepOutcome {
  return act('Promoting', [{ kind, sourceId, request, via: membersToCall(state) }]);
}
