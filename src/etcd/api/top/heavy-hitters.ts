/**
 * Keeps the heaviest of any number of names in a fixed number of rows (Misra and Gries, 1982). When
 * the table is full, every row loses the median weight, and rows that reach zero are evicted. So a
 * name with more than 2 / `rowsMax` of all weight is always present. An evicted name starts again
 * from zero, so counts may be too low, never too high.
 */
export class HeavyHitters<Row> {
  readonly #entries = new Map<string, { weight: number; readonly row: Row }>();
  readonly #rowsMax: number;
  readonly #newRow: (name: string) => Row;

  constructor(rowsMax: number, newRow: (name: string) => Row) {
    this.#rowsMax = rowsMax;
    this.#newRow = newRow;
  }

  get rows(): Row[] {
    return Array.from(this.#entries.values(), ({ row }) => row);
  }

  /** Adds weight to a name, and returns its row to count in. */
  hit(name: string, weight: number): Row {
    const entry = this.#entries.get(name);
    if (entry !== undefined) {
      entry.weight += weight;
      return entry.row;
    }
    if (this.#entries.size >= this.#rowsMax) this.#halve();
    const row = this.#newRow(name);
    this.#entries.set(name, { weight, row });
    return row;
  }

  #halve(): void {
    const entries = [...this.#entries];
    const weights = new Float64Array(entries.map((entry) => entry[1].weight)).sort();
    const median = weights[weights.length >> 1] ?? 0;
    this.#entries.clear();
    for (const [name, entry] of entries) {
      entry.weight -= median;
      if (entry.weight > 0) this.#entries.set(name, entry);
    }
  }
}

/** A response has at most this many rows of one table for each measure (a column to sort by). */
export const rowsShownMax = 100;

/** The rows that are among the largest by any of the measures, so that a client can sort them. */
export function largest<Row>(rows: readonly Row[], ...measures: ((row: Row) => number)[]): Row[] {
  const tops = measures.map((of) => rows.toSorted((a, b) => of(b) - of(a)).slice(0, rowsShownMax));
  return [...new Set(tops.flat())];
}
