import type { Message } from '../../../proto/generated/raftpb.ts';
import type { Tracker } from './progress/tracker.ts';

/** A read and the commit index at the moment when the leader accepted it. */
export type PendingRead = { readonly request: Message; readonly index: number };

/**
 * Linearizable reads without log entries (dissertation section 6.4). Reads are numbered from 1 in
 * each leadership, and heartbeats carry the number of the newest read. An answer that echoes n
 * confirms that this leader was still followed after read n was accepted, and so confirms all reads
 * up to n.
 *
 * The followers that were quickest to confirm a read are the only ones asked for the next reads. If
 * they keep a read waiting, all followers are asked for every read. `raceAgain` starts over, and
 * finds the quickest followers anew.
 */
export class ReadOnly {
  readonly #limit: number;
  readonly #acks = new Map<bigint, number>();
  /** Reads accepted in this leadership, oldest first, numbered from `#confirmed + 1`. */
  #unconfirmed: PendingRead[] = [];
  #confirmed = 0;
  /** Reads that arrived before the term's first commit, when the commit index may be stale. */
  #postponed: Message[] = [];

  /** The members whose answers have made a quorum first. */
  #quickest: readonly bigint[] | 'unknown' | 'too-slow' = 'unknown';
  /** The newest read for which only the quickest followers were asked. */
  #lastPartlyAsked = 0;
  #partlyAsked = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get isFull(): boolean {
    return this.#unconfirmed.length + this.#postponed.length >= this.#limit;
  }

  /**
   * The number of a read for which only the quickest followers were asked, or 0. The value does not
   * change until that read is confirmed.
   */
  get partlyAsked(): number {
    return this.#partlyAsked;
  }

  /** The followers to ask for the newest reads; undefined for all. */
  takeFollowersToAsk(): readonly bigint[] | undefined {
    if (typeof this.#quickest === 'string') return undefined;
    this.#lastPartlyAsked = this.#newest();
    this.#updatePartlyAsked();
    return this.#quickest;
  }

  /** Returns true if reads are waiting for which all followers must now be asked. */
  giveUpOnQuickest(): boolean {
    if (this.#partlyAsked === 0) return false;
    this.#quickest = 'too-slow';
    this.#lastPartlyAsked = 0;
    this.#partlyAsked = 0;
    return true;
  }

  raceAgain(): void {
    this.#quickest = 'unknown';
  }

  postpone(request: Message): void {
    this.#postponed.push(request);
  }

  takePostponed(): readonly Message[] {
    const taken = this.#postponed;
    if (taken.length > 0) this.#postponed = [];
    return taken;
  }

  /** The leader itself acknowledges at once. */
  add(request: Message, commitIndex: number, self: bigint): void {
    this.#unconfirmed.push({ request, index: commitIndex });
    this.#acks.set(self, this.#newest());
  }

  acknowledge(from: bigint, context: Uint8Array): void {
    const count = decodeReadCount(context);
    // Ignore a context beyond the newest read: a follower cannot confirm what was never sent.
    if (count === undefined || count > this.#newest()) return;
    if (count > (this.#acks.get(from) ?? 0)) this.#acks.set(from, count);
  }

  /** The reads that a quorum has now confirmed, oldest first. */
  takeConfirmed(tracker: Tracker): readonly PendingRead[] {
    const confirmed = Math.min(tracker.quorumAck(this.#acks), this.#newest());
    if (confirmed <= this.#confirmed) return [];
    const taken = this.#unconfirmed.splice(0, confirmed - this.#confirmed);
    this.#confirmed = confirmed;
    if (this.#quickest === 'unknown' && confirmed > this.#lastPartlyAsked)
      this.#quickest = tracker.voters.filter((id) => (this.#acks.get(id) ?? 0) >= confirmed);
    this.#updatePartlyAsked();
    return taken;
  }

  /** The context for heartbeats; undefined if no read is waiting. */
  heartbeatContext(): Uint8Array | undefined {
    return this.#unconfirmed.length === 0 ? undefined : encodeReadCount(this.#newest());
  }

  #updatePartlyAsked(): void {
    if (this.#partlyAsked > this.#confirmed) return;
    this.#partlyAsked = this.#lastPartlyAsked > this.#confirmed ? this.#lastPartlyAsked : 0;
  }

  #newest(): number {
    return this.#confirmed + this.#unconfirmed.length;
  }
}

/** 8 bytes, little-endian: what raft 3.7 leaders send and read. */
function encodeReadCount(count: number): Uint8Array {
  const bytes = new Uint8Array(8);
  let rest = count;
  for (let i = 0; i < 8; i += 1) {
    bytes[i] = rest % 256;
    rest = Math.floor(rest / 256);
  }
  return bytes;
}

function decodeReadCount(bytes: Uint8Array): number | undefined {
  if (bytes.length !== 8) return undefined;
  let count = 0;
  for (let i = 7; i >= 0; i -= 1) count = count * 256 + (bytes[i] as number);
  return count;
}
