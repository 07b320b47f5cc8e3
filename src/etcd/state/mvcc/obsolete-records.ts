import type { Revision } from './revision.ts';

export type ObsoleteRecord = Revision & { readonly isTombstone: boolean };

/**
 * Records are grouped by main revision, this many revisions to a group, and each group is sorted by
 * itself.
 */
const groupMains = 1_024;
/** The memory that a group itself takes, counted in records. */
const groupRecords = 24;
/** About 2 MB. The more records are deleted together, the fewer pages change twice. */
const recordsMax = 250_000;
/** A sub revision has 32 bits, and one more marks a tombstone. */
const subValues = 2 ** 33;

/**
 * The records that a compaction will delete. They are found in any order and taken in revision
 * order, so that each lmdb page is changed only once. A record takes one number of memory.
 */
export class ObsoleteRecords {
  size = 0;
  readonly #groups = new Map<number, number[]>();

  get isFull(): boolean {
    return this.size + groupRecords * this.#groups.size >= recordsMax;
  }

  add(main: number, sub: number, isTombstone: boolean): void {
    const number = Math.floor(main / groupMains);
    let group = this.#groups.get(number);
    if (group === undefined) {
      group = [];
      this.#groups.set(number, group);
    }
    group.push((main % groupMains) * subValues + 2 * sub + Number(isTombstone));
    this.size += 1;
  }

  /** Yields and forgets all records. Nothing may be added meanwhile. */
  *take(): Iterator<ObsoleteRecord, undefined> {
    for (const number of Float64Array.from(this.#groups.keys()).sort()) {
      const group = new Float64Array(this.#groups.get(number) as number[]).sort();
      this.#groups.delete(number);
      for (const packed of group) {
        this.size -= 1;
        const main = number * groupMains + Math.floor(packed / subValues);
        yield { main, sub: Math.floor((packed % subValues) / 2), isTombstone: packed % 2 === 1 };
      }
    }
  }
}
