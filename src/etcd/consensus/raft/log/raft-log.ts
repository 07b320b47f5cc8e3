import { assert, broken } from '../../../../base/assert.ts';
import type { HasExitReason } from '../../../../base/reports/exit-reason.ts';
import type { Entry, Snapshot } from '../../../../proto/generated/raftpb.ts';
import { EntryPack, EntryPacks } from './entry-pack.ts';

/**
 * The log of one member, in memory from the last compaction on.
 *
 *              base      stable          writing    last
 *     compacted │ on disk  │ being written  │ queued │
 *     ──────────┴──────────┴────────────────┴────────┘
 *                applied ≤ applying ≤ min(committed, stable)
 *
 * Each index is the last entry of the part to its left.
 * Always: base ≤ applied ≤ committed ≤ last, and stable ≤ last. Committed may be ahead of stable: a
 * quorum of others can commit what this disk does not have yet.
 *
 * A received snapshot replaces the log at once; until it is installed nothing is applied.
 */
export class RaftLog {
  /** `#entries[#head + i]` has index `#base + 1 + i`; slots before the head are released. */
  #entries: (Entry | EntryPack)[];
  readonly #packs = new EntryPacks();
  /**
   * Applied entries are copied into shared buffers, the packs of entry-pack.ts. No entry after this
   * index is in a pack.
   */
  #packed = 0;
  #head = 0;
  #base: number;
  #baseTerm: number;
  #stable: number;
  /** The index up to which the WAL write in progress matches this log. */
  #writing: number;
  #committed: number;
  #applied: number;
  #applying: number;
  #pendingSnapshot: Snapshot | undefined;

  constructor(from: {
    readonly snapshotIndex: number;
    readonly snapshotTerm: number;
    readonly entries: readonly Entry[];
    readonly committed: number;
    readonly applied: number;
  }) {
    this.#base = from.snapshotIndex;
    this.#baseTerm = from.snapshotTerm;
    this.#entries = continuation(from);
    this.#stable = this.lastIndex;
    this.#writing = this.#stable;
    assert(from.applied >= this.#base, 'the state is older than the start of the log');
    assert(from.applied <= from.committed, 'more entries applied than committed');
    assert(from.committed <= this.lastIndex, 'the log ends before the commit index');
    this.#committed = from.committed;
    this.#applied = from.applied;
    this.#applying = from.applied;
  }

  /** Index of the first entry held; `lastIndex + 1` if the log is empty. */
  get firstIndex(): number {
    return this.#base + 1;
  }
  get lastIndex(): number {
    return this.#base + this.#entries.length - this.#head;
  }
  get lastTerm(): number {
    return this.termAt(this.lastIndex) as number;
  }
  get stableIndex(): number {
    return this.#stable;
  }
  get committed(): number {
    return this.#committed;
  }
  get applied(): number {
    return this.#applied;
  }
  get pendingSnapshot(): Snapshot | undefined {
    return this.#pendingSnapshot;
  }

  /** The term of the entry at `index`; undefined when it is compacted or not there yet. */
  termAt(index: number): number | undefined {
    if (index === this.#base) return this.#baseTerm;
    if (index < this.#base || index > this.lastIndex) return undefined;
    const slot = this.#slotAt(index);
    return slot instanceof EntryPack ? slot.termAt(index) : slot.term;
  }

  entryAt(index: number): Entry {
    const slot = this.#slotAt(index);
    return slot instanceof EntryPack ? slot.entryAt(index) : slot;
  }

  #slotAt(index: number): Entry | EntryPack {
    const entry = this.#entries[this.#head + index - this.#base - 1];
    assert(entry !== undefined && index > this.#base, 'no entry at this index');
    return entry;
  }

  /** True when a log that ends with this position has at least what this one has (paper, 5.4.1). */
  isUpToDate(lastTerm: number, lastIndex: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** Entries from `from` to `to`, within `maxEntries` and `maxBytes`. The first one always fits. */
  entriesFrom(from: number, to: number, maxBytes: number, maxEntries: number): Entry[] {
    assert(from > this.#base, 'these entries are compacted');
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= to && entries.length < maxEntries; index += 1) {
      const entry = this.entryAt(index);
      bytes += entrySize(entry);
      if (bytes > maxBytes && index > from) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Appends the leader's entries, which must continue this log. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /**
   * Appends a leader's entries after `prevIndex` (paper, figure 2, AppendEntries 2 to 4). Returns
   * false if the term there is not `prevTerm`. Matching entries stay; a conflicting entry and all
   * later ones are replaced.
   */
  maybeAppend(prevIndex: number, prevTerm: number, entries: readonly Entry[]): boolean {
    if (this.termAt(prevIndex) !== prevTerm) return false;
    let fresh = 0;
    while (fresh < entries.length && this.#holds(entries[fresh] as Entry)) fresh += 1;
    if (fresh === entries.length) return true;
    const keep = prevIndex + fresh;
    assert(keep >= this.#committed, 'a committed entry must not be replaced');
    if (keep < this.lastIndex) this.#truncateAfter(keep);
    this.append(fresh === 0 ? entries : entries.slice(fresh));
    return true;
  }

  /**
   * Moves the commit index forward; it never goes back. A leader sends only a commit index that it
   * knows this member to have. So an index beyond the log means that the disk has lost acknowledged
   * entries, and going on could elect a leader that lacks them.
   */
  commitTo(index: number): void {
    if (index <= this.#committed) return;
    if (index > this.lastIndex) {
      const error = broken(
        `commit ${index} is beyond the last index ${this.lastIndex}: the log has lost entries, ` +
          'as when a data directory goes back to an older copy. Bring the newer data back, or ' +
          'remove this member from the cluster and add it again with an empty data directory',
      );
      throw Object.assign(error, { exitReason: 'DamagedData' } satisfies HasExitReason);
    }
    this.#committed = index;
  }

  /**
   * The largest index ≤ `index` whose term is ≤ `term`, with its term (0 when it is compacted).
   * Both sides of a refused append use it to skip a whole term per round trip.
   */
  findConflictByTerm(
    index: number,
    term: number,
  ): { readonly index: number; readonly term: number } {
    let at = Math.min(index, this.lastIndex);
    for (; at > this.#base; at -= 1) {
      const own = this.termAt(at) as number;
      if (own <= term) return { index: at, term: own };
    }
    if (at === this.#base && this.#baseTerm <= term) return { index: at, term: this.#baseTerm };
    return { index: Math.max(0, Math.min(at, this.#base - 1)), term: 0 };
  }

  // The methods below track what is on disk. The caller runs one write at a time, so when a write
  // ends, the disk holds what that write contained. `#writing` says how much of that write still
  // matches this log.

  takeUnstable(): { readonly entries: readonly Entry[]; readonly snapshot: Snapshot | undefined } {
    const entries = this.entriesFrom(this.#stable + 1, this.lastIndex, Infinity, Infinity);
    this.#writing = this.lastIndex;
    return { entries, snapshot: this.#pendingSnapshot };
  }

  get hasUnstable(): boolean {
    return this.#stable < this.lastIndex || this.#pendingSnapshot !== undefined;
  }

  /** The write that `takeUnstable` began is on disk. */
  wroteUnstable(snapshot: Snapshot | undefined): void {
    if (snapshot !== undefined) this.#installed(snapshot);
    if (this.#writing > this.#stable) this.#stable = this.#writing;
  }

  // The methods below hand out committed entries to be applied.

  takeCommitted(maxBytes: number, maxEntries: number): Entry[] {
    if (this.#applying > this.#applied || this.#pendingSnapshot !== undefined) return [];
    const to = Math.min(this.#committed, this.#stable);
    if (to <= this.#applied) return [];
    const entries = this.entriesFrom(this.#applied + 1, to, maxBytes, maxEntries);
    this.#applying = this.#applied + entries.length;
    return entries;
  }

  get hasCommitted(): boolean {
    return (
      this.#applying <= this.#applied &&
      this.#pendingSnapshot === undefined &&
      Math.min(this.#committed, this.#stable) > this.#applied
    );
  }

  startsAtNextUnapplied([first]: readonly Entry[]): boolean {
    return this.#pendingSnapshot === undefined && first?.index === this.#applied + 1;
  }

  /** A late acknowledgement of entries that a snapshot has overtaken is ignored. */
  appliedTo(index: number): void {
    if (index <= this.#applied) return;
    assert(index <= this.#committed, `applied ${index} is beyond commit ${this.#committed}`);
    this.#applied = index;
    if (this.#applying < index) this.#applying = index;
  }

  /** Moves the applied entries into packs. They are committed, so nothing replaces them. */
  packApplied(): void {
    for (let index = Math.max(this.#packed, this.#base) + 1; index <= this.#applied; index += 1) {
      this.#entries[this.#head + index - this.#base - 1] = this.#packs.add(this.entryAt(index));
    }
    this.#packed = this.#applied;
  }

  /** Drops entries up to `index`, which must be applied. Only slow followers still need them. */
  compact(index: number): void {
    if (index <= this.#base) return;
    assert(index <= this.#applied, 'entries that are not applied must stay in the log');
    const term = this.termAt(index) as number;
    this.#packs.release(index);
    const end = this.#head + index - this.#base;
    this.#entries.fill(released, this.#head, end);
    this.#head = end;
    this.#base = index;
    this.#baseTerm = term;
    // Copy only when most slots are released, which amortizes the cost.
    if (this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Replaces the whole log by a snapshot that is ahead of it. */
  restore(snapshot: Snapshot): void {
    const { index, term } = positionOf(snapshot);
    this.#entries = [];
    this.#packs.release(index);
    this.#head = 0;
    this.#base = index;
    this.#baseTerm = term;
    this.#stable = index;
    this.#writing = index;
    this.#committed = index;
    this.#pendingSnapshot = snapshot;
  }

  #installed(snapshot: Snapshot): void {
    const { index } = positionOf(snapshot);
    if (this.#pendingSnapshot === snapshot) this.#pendingSnapshot = undefined;
    if (index <= this.#applied) return;
    this.#applied = index;
    this.#applying = index;
  }

  #holds(entry: Entry): boolean {
    return this.termAt(entry.index) === entry.term;
  }

  #truncateAfter(index: number): void {
    this.#entries.length = this.#head + index - this.#base;
    if (this.#stable > index) this.#stable = index;
    if (this.#writing > index) this.#writing = index;
  }
}

const released = {} as Entry;

/**
 * Returns the entries that really continue the snapshot. Terms never go down within a log. If they
 * do on disk, the entries from there on were written before the snapshot was received, and the
 * snapshot has replaced them. Keeping such a tail would make this member's log look older than it
 * is, and its vote could go to a candidate that lacks committed entries.
 */
function continuation(from: {
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly entries: readonly Entry[];
}): Entry[] {
  const kept: Entry[] = [];
  let term = from.snapshotTerm;
  for (const entry of from.entries) {
    if (entry.term < term) break;
    assert(entry.index === from.snapshotIndex + 1 + kept.length, 'the restored log has a gap');
    term = entry.term;
    kept.push(entry);
  }
  return kept;
}

function positionOf(snapshot: Snapshot): { readonly index: number; readonly term: number } {
  const metadata = snapshot.metadata;
  assert(metadata !== undefined, 'a snapshot has a position');
  return metadata;
}

/** Tag and length bytes of an entry with full-size term and index; close enough for limits. */
const ENTRY_OVERHEAD_BYTES = 24;

/** The approximate size of the entry on the wire and in memory. */
function entrySize(entry: Entry): number {
  return ENTRY_OVERHEAD_BYTES + payloadSize(entry);
}

/** The size counted against the limit of uncommitted bytes. An empty entry is free. */
export function payloadSize(entry: Entry): number {
  return entry.data.length;
}
