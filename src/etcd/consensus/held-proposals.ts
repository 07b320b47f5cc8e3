import { limits } from '../config/limits.ts';
import type { Message } from '../proto/generated/raftpb.ts';

/**
 * Holds forwarded proposals that arrive during a leadership transfer or an election. Raft would
 * drop them; holding them briefly lets them reach the next leader without an error for the caller.
 * Their number and age are bounded: a request must not surface after its caller has given up and
 * retried. The caller of a dropped proposal gets an error after the leader change.
 */
export class HeldProposals {
  readonly #holdMs: number;
  #held: { readonly message: Message; readonly untilMs: number }[] = [];

  /** `holdMs` is one election timeout, within which a transfer completes or is aborted. */
  constructor(holdMs: number) {
    this.#holdMs = holdMs;
  }

  hold(message: Message, nowMs: number): void {
    if (this.#held.length >= limits.heldProposalsMax) return;
    this.#held.push({ message, untilMs: nowMs + this.#holdMs });
  }

  /** Retries the unexpired proposals. Those that `step` rejects again keep their deadline. */
  retry(nowMs: number, step: (message: Message) => boolean): void {
    if (this.#held.length === 0) return;
    const waiting = this.#held;
    this.#held = [];
    for (const held of waiting) {
      if (held.untilMs > nowMs && !step(held.message)) this.#held.push(held);
    }
  }
}
