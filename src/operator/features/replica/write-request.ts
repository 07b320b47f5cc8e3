import { membersToCall } from '../../core/state.ts';
import { act, type PlanInput, type StepOutcome } from '../../core/step.ts';
import type { PromotionRequest, ReplicaRecord } from './observed.ts';

/**
 * How often the operator polls for the answer to a request for a promotion. The answer comes from
 * the follower, the process that replays the source cluster's changes. Clients cannot write
 * meanwhile.
 */
export const lookMs = 100;

const descriptions = {
  'request-promotion': 'telling the follower of the promotion',
  'refuse-promotion': 'closing the request for a promotion',
};

/**
 * Puts a request into the replica's record (the replication state that its members store), or
 * closes the request that is there.
 */
export function writeRequest(
  { state }: PlanInput,
  { sourceId }: ReplicaRecord,
  kind: keyof typeof descriptions,
  request: PromotionRequest,
): StepOutcome {
  const what = descriptions[kind];
  return act('Promoting', [{ kind, what, sourceId, request, via: membersToCall(state) }]);
}
