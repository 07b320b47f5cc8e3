/** The bytes that a compaction at `last` removes, and one before `first` does not. */
type Mark = { readonly first: number; last: number; bytes: number };

/** At this many, neighbors merge into marks of up to `markShare` of the sum, which halves them. */
const marksMax = 128;
const markShare = 1 / 32;

/**
 * Bytes of old versions, by the revision at which a compaction removes them. A compaction inside
 * a merged mark leaves the sum too high by that one mark, until the next compaction.
 */
export class HistoryMarks {
  bytes = 0;
  #marks: Mark[] = [];
  #newest = 0;

  /** Revisions may come in any order. */
  add(bytes: number, revision: number): void {
    this.bytes += bytes;
    const marks = this.#marks;
    // With enough marks, most changes join the last one, and so allocate nothing.
    const open = marks.length >= marksMax / 2 ? marks[marks.length - 1] : undefined;
    if (
      open !== undefined &&
      open.last === this.#newest &&
      revision >= open.last &&
      open.bytes + bytes <= this.bytes * markShare
    ) {
      open.last = revision;
      open.bytes += bytes;
    } else if (marks.push({ first: revision, last: revision, bytes }) >= marksMax) {
      this.#merge();
    }
    this.#newest = Math.max(this.#newest, revision);
  }

  compacted(revision: number): void {
    this.#marks = this.#marks.filter((mark) => mark.last > revision);
    this.bytes = this.#marks.reduce((sum, mark) => sum + mark.bytes, 0);
  }

  #merge(): void {
    const merged: Mark[] = [];
    const bytesMax = this.bytes * markShare;
    for (const mark of this.#marks.sort((a, b) => a.first - b.first)) {
      const open = merged.at(-1);
      // Marks that overlap always merge, so that a revision lies in one at most.
      if (open !== undefined && (mark.first <= open.last || open.bytes + mark.bytes <= bytesMax)) {
        open.last = Math.max(open.last, mark.last);
        open.bytes += mark.bytes;
      } else {
        merged.push(mark);
      }
    }
    this.#marks = merged;
  }
}
