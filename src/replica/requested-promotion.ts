/** Answers the operator's requests for a promotion, which are in the replica's record. */
import { messageOf } from '../base/text/error-text.ts';
import type { PromotionRequest } from '../etcd/proto/generated/replicapb.ts';
import { promotePlanned, quietMsDefault, requireNoLoss } from './promote.ts';
import { Refusal, type Sides } from './sides.ts';

/** The follower's own calls refresh the record, at least once a second. */
const lookMs = 50;
const retryMs = 500;

/**
 * Returns when it is told to stop. A follower that is killed before it has recorded a refusal
 * leaves the request open, and its successor tries again until the request expires.
 */
export async function answerRequests(sides: Sides): Promise<void> {
  const { replica, clock, stop } = sides;
  let refusal: PromotionRequest | undefined;
  while (!stop.aborted && !replica.hasEnded) {
    const { request } = replica.record;
    const isOpen = request?.reason === '';
    if (isOpen && refusal?.id !== request.id) refusal = await attempt(sides, request);
    if (isOpen && refusal && !stop.aborted) await replica.replay([{ refusal }]).catch(() => {});
    await clock.after(isOpen ? retryMs : lookMs, stop).catch(() => {});
  }
}

/** Resolves to the refusal, if there is one. */
async function attempt(sides: Sides, request: PromotionRequest) {
  const { id: requestId, acknowledgedUsers } = request;
  const kind = request.isForced ? 'forced' : 'planned';
  sides.say(`a ${kind} promotion is requested: comparing the replica with its source`);
  try {
    if (request.isForced) {
      await requireNoLoss(sides);
      return { ...request, reason: 'NoObjection', message: '' };
    }
    await promotePlanned(sides, { quietMs: quietMsDefault, acknowledgedUsers, requestId });
    return undefined;
  } catch (error) {
    const [reason, message] = [
      error instanceof Refusal ? error.reason : 'Failed',
      messageOf(error),
    ];
    if (!sides.stop.aborted) sides.say(`the promotion is refused: ${message}`);
    return { ...request, reason, message };
  }
}
