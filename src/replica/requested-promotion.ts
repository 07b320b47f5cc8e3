/** Answers the operator's requests for a promotion, which are in the replica's record. */
import { messageOf } from '../base/text/error-text.ts';
import type { PromotionRequest } from '../proto/generated/replicapb.ts';
import { promotePlanned, quietMsDefault, requireNoLoss } from './promote.ts';
import { Refusal, type Sides } from './sides.ts';

const lookMs = 100;
const retryMs = 500;
/**
 * The follower's own calls refresh the record with each revision, but only once a second while the
 * clients are cut off. So for this long after the last revision, the record is read every `lookMs`.
 */
const pauseMsMax = 30_000;

/**
 * Returns when it is told to stop. A follower that is killed before it has recorded a refusal
 * leaves the request open, and its successor tries again until the request expires.
 */
export async function answerRequests(sides: Sides): Promise<void> {
  const { replica, clock, stop } = sides;
  let refusal: PromotionRequest | undefined;
  let last = { revision: 0, atMs: 0 };
  while (!stop.aborted && !replica.hasEnded) {
    const nowMs = clock.monotonicMs();
    if (replica.revision !== last.revision) last = { revision: replica.revision, atMs: nowMs };
    else if (nowMs - last.atMs < pauseMsMax) await replica.refresh().catch(() => {});
    const isOpen = replica.record.request?.reason === '';
    refusal = await answerRequest(sides, refusal);
    await clock.after(isOpen ? retryMs : lookMs, stop).catch(() => {});
  }
}

/** Answers the record's request if it is open, and resolves to the last refusal. */
export async function answerRequest(sides: Sides, last?: PromotionRequest) {
  const { replica, stop } = sides;
  const { request, promotion } = replica.record;
  if (request?.reason !== '' || promotion !== undefined) return last;
  const refusal = last?.id === request.id ? last : await attempt(sides, request);
  if (refusal && !stop.aborted) await replica.replay([{ refusal }]).catch(() => {});
  return refusal;
}

/** Tries the promotion, and resolves to the refusal if there is one. */
async function attempt(sides: Sides, request: PromotionRequest) {
  const { id: requestId, acknowledgedUsers } = request;
  const kind = request.isForced ? 'forced' : 'planned';
  sides.say(`a ${kind} promotion is requested: comparing the replica with its source`);
  try {
    if (request.isForced) {
      // The operator waits only three seconds for this answer.
      await requireNoLoss(sides, 0);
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
