import type { Message } from '../../proto/generated/raftpb.ts';
import { limits } from '../config/limits.ts';

/**
 * Holds forwarded proposals that arrive during a leadership transfer or an election. Raft would
 * drop them, and their callers would time out. Their number is bounded.
 *
 * A proposal that names its term is useful only if the transfer is aborted, and raft discards it
 * when the term ends. A proposal from Go etcd or an earlier release names no term, and goes on to
 * the next leader. Its age is bounded instead, so that it is not applied long after its caller has
 * given up.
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
    const untilMs = message.term === 0 ? nowMs + this.#holdMs : Number.POSITIVE_INFINITY;
    this.#held.push({ message, untilMs });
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
