/**
 * Answers the operator's requests to promote a replica, that is, to turn the live copy of a source
 * cluster into an ordinary cluster. The operator writes a request into the replica's record, the
 * state that the replica's members keep about the copy. This code runs in the follower, the process
 * that replays the source's changes.
 */
import { messageOf } from '../base/text/error-text.ts';
import type { PromotionRequest } from '../proto/generated/replicapb.ts';
import { promotePlanned, quietMsDefault, requireNoLoss } from './promote.ts';
import { Refusal, type Sides } from './sides.ts';

const lookMs = 100;
const retryMs = 500;
/**
 * Each replayed revision also refreshes the record. Once the clients are cut off for a promotion
 * there are no revisions, and the record would be refreshed only once a second. So for this long
 * after the last revision, it is read every `lookMs`.
 */
const pauseMsMax = 30_000;

/**
 * Answers requests until `stop` aborts, or the replica has stopped or is promoted. A follower that
 * is killed before it has recorded a refusal leaves the request open, and the next follower tries
 * again until the request expires.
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
