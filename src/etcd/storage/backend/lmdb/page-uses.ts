import { u64 } from './lmdb-page.ts';

/** `damage`: data is lost or would be served wrongly. `waste`: only space is lost. */
export type Severity = 'damage' | 'waste';

/**
 * Something that a walk (a check of all pages, see tree-walk.ts) has found wrong. The kinds are
 * listed in docs/reference/db-command.md.
 */
export type PageProblem = {
  readonly severity: Severity;
  readonly kind: string;
  readonly page: number | undefined;
  readonly message: string;
};

export type PageCounts = {
  /** The number of pages in the commit. */
  readonly pages: number;
  readonly usedPages: number;
  readonly freePages: number;
  /** Pages that are neither used nor free; they are lost until the store is rewritten. */
  readonly leakedPages: number;
};

const used = 1;
const free = 2;

/** Checks that each page of a commit is used once, or else is free. */
export class PageUses {
  /** One byte per page: two megabytes for a file of eight gigabytes. */
  readonly #marks: Uint8Array;
  readonly #lastPage: number;

  constructor(lastPage: number, filePages: number) {
    this.#lastPage = lastPage;
    this.#marks = new Uint8Array(Math.min(lastPage + 1, filePages)).fill(used, 0, 2);
  }

  get length(): number {
    return this.#marks.length;
  }

  /** Marks pages as used. If the problem is `free-and-used`, the pages can still be read. */
  use(first: number, count: number): PageProblem | undefined {
    const marks = this.#marks;
    if (!(first >= 2 && count >= 1 && first + count <= marks.length)) {
      return damage('reference', first, `there is no such page, there are ${marks.length}`);
    }
    let problem: PageProblem | undefined;
    for (let page = first; page < first + count; page++) {
      if (((marks[page] as number) & used) === 0) continue;
      return damage('used-twice', page, 'it is used in another place already');
    }
    for (let page = first; page < first + count; page++) {
      if (marks[page] === free) problem ??= damage('free-and-used', page, 'it is free and used');
      (marks[page] as number) |= used;
    }
    return problem;
  }

  /**
   * Marks the pages that a record of the free list names. free-list.ts shows the record's layout.
   */
  free(record: Buffer): PageProblem[] {
    const [marks, problems] = [this.#marks, [] as PageProblem[]];
    const count = record.length < 8 ? 0 : u64(record, 0);
    if (record.length < 8 * (count + 1)) {
      const message = `an entry of ${record.length} bytes says that it names ${count} pages`;
      return [damage('free-list', undefined, message)];
    }
    for (let at = 8, run = 1; at <= 8 * count; at += 8) {
      const number = record.readInt32LE(at + 4) * 2 ** 32 + record.readUInt32LE(at);
      if (number < 0) run = -number;
      if (number <= 0) continue;
      if (number < 2 || number + run > this.#lastPage + 1) {
        const message = `it names page ${number + run - 1}, there are ${this.#lastPage + 1}`;
        return [...problems, damage('free-list', undefined, message)];
      }
      // Free pages may lie beyond the end of the file.
      for (let page = number; page < Math.min(number + run, marks.length); page++) {
        const mark = marks[page] as number;
        if ((mark & used) !== 0)
          problems.push(damage('free-and-used', page, 'it is free and used'));
        else if (mark === free) problems.push(waste('free-twice', page, 'it is free twice'));
        marks[page] = mark | free;
      }
      run = 1;
    }
    return problems;
  }

  /** The used pages, apart from the meta pages. */
  used(): number[] {
    return [...this.#marks.keys()].filter((page) => page >= 2 && this.#isUsed(page));
  }

  /** Counts the pages and reports the leaked pages. Valid only after a walk of all tables. */
  count(report: (problem: PageProblem) => void): PageCounts {
    const counts = { pages: this.length, usedPages: 0, freePages: 0, leakedPages: 0 };
    this.#marks.forEach((mark, page) => {
      if (this.#isUsed(page)) counts.usedPages += 1;
      else if (mark === free) counts.freePages += 1;
      else {
        counts.leakedPages += 1;
        report(waste('leaked', page, 'it is neither used nor free'));
      }
    });
    return counts;
  }

  #isUsed(page: number): boolean {
    return ((this.#marks[page] as number) & used) !== 0;
  }
}

export function damage(kind: string, page: number | undefined, message: string): PageProblem {
  return { severity: 'damage', kind, page, message };
}

export function waste(kind: string, page: number, message: string): PageProblem {
  return { severity: 'waste', kind, page, message };
}
