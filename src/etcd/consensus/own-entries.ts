import type { Entry } from '../../proto/generated/raftpb.ts';

type Batch<T> = { readonly firstIndex: number; readonly proposals: readonly T[] };

/**
 * The unapplied proposals that this member appended as leader, by index. Another leader can
 * overwrite the end of the log, so a proposal matches an entry only if both hold the same buffer
 * object; equal bytes are not enough.
 */
export class OwnEntries<T extends { readonly bytes: Uint8Array }> {
  readonly #max: number;
  /** Batches in index order. They may overlap where the log was overwritten. */
  readonly #batches: Batch<T>[] = [];
  #count = 0;

  /**
   * Remembers at most `max` proposals, because a leader that cannot commit still takes requests.
   */
  constructor(max: number) {
    this.#max = max;
  }

  get count(): number {
    return this.#count;
  }

  /** Records proposals that have just become the last entries of the log, in this order. */
  appended(proposals: readonly T[], lastIndex: number): void {
    const firstIndex = lastIndex - proposals.length + 1;
    for (;;) {
      const last = this.#batches.at(-1);
      if (last === undefined || last.firstIndex < firstIndex) break;
      this.#batches.pop();
      this.#count -= last.proposals.length;
    }
    if (this.#count + proposals.length > this.#max) return;
    this.#batches.push({ firstIndex, proposals });
    this.#count += proposals.length;
  }

  /** Returns the entry's proposal. Call it in log order: earlier indexes are discarded. */
  take(entry: Entry): T | undefined {
    for (;;) {
      const batch = this.#batches[0];
      if (batch === undefined || entry.index < batch.firstIndex) return undefined;
      const at = entry.index - batch.firstIndex;
      if (at >= batch.proposals.length - 1) {
        this.#batches.shift();
        this.#count -= batch.proposals.length;
      }
      const proposal = batch.proposals[at];
      if (proposal !== undefined) return proposal.bytes === entry.data ? proposal : undefined;
    }
  }
}
