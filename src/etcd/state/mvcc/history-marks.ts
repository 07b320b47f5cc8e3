/**
 * A mark counts the bytes of old versions in a range of revisions. A compaction at `last` removes
 * all of these bytes, and a compaction before `first` removes none.
 */
type Mark = { readonly first: number; last: number; bytes: number };

/**
 * When there are this many marks, neighbors merge into marks of up to `markShare` of all bytes,
 * which halves their number.
 */
const marksMax = 128;
const markShare = 1 / 32;

/**
 * Bytes of old versions, by the revision at which a compaction removes them. A compaction inside
 * a merged mark leaves the sum too high by that one mark, until the next compaction.
 */
export class HistoryMarks {
  bytes = 0;
  #marks: Mark[] = [];
  /**
   * The newest mark is kept in these fields. Most changes add to it, and so touch no other object.
   */
  #first = 0;
  #last = 0;
  #openBytes = 0;
  /** While there are few marks, each change gets its own. */
  #hasMany = false;

  /** Revisions may come in any order. */
  add(bytes: number, revision: number): void {
    this.bytes += bytes;
    if (revision < this.#last) return this.#push({ first: revision, last: revision, bytes });
    if (!this.#hasMany || this.#openBytes + bytes > this.bytes * markShare) this.#closeMark();
    if (this.#openBytes === 0) this.#first = revision;
    this.#last = revision;
    this.#openBytes += bytes;
  }

  compacted(revision: number): void {
    this.#closeMark();
    this.#marks = this.#marks.filter((mark) => mark.last > revision);
    this.#hasMany = this.#marks.length >= marksMax / 2;
    this.bytes = this.#marks.reduce((sum, mark) => sum + mark.bytes, 0);
  }

  #closeMark(): void {
    if (this.#openBytes === 0) return;
    this.#push({ first: this.#first, last: this.#last, bytes: this.#openBytes });
    this.#openBytes = 0;
  }

  #push(mark: Mark): void {
    const count = this.#marks.push(mark);
    if (count >= marksMax / 2) this.#hasMany = true;
    if (count >= marksMax) this.#merge();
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
