/**
 * Steps through entries in ascending key order without allocating per entry. A value is only read
 * when it is copied, so measuring a bucket is cheap.
 */
export interface Cursor {
  /** Moves to the next entry, initially the first. Returns false from the end on. */
  next(): boolean;
  /** Owned by the cursor and valid until `next`. */
  readonly key: Uint8Array;
  readonly valueBytes: number;
  /** How much larger a cursor over sizes only has estimated this entry to be. */
  readonly spareBytes?: number;
  /** Copies the value's bytes from `start` up to `end` into `target` at `at`. */
  copyValue(target: Uint8Array, at: number, start: number, end: number): void;
}

type Entry = readonly [key: Uint8Array, value: Uint8Array];

export class IterableCursor implements Cursor {
  key: Uint8Array = new Uint8Array(0);
  valueBytes = 0;
  #value = this.key;
  readonly #entries: Iterator<Entry>;

  constructor(entries: Iterable<Entry>) {
    this.#entries = entries[Symbol.iterator]();
  }

  next(): boolean {
    const step = this.#entries.next();
    if (step.done === true) return false;
    this.key = step.value[0];
    this.#value = step.value[1];
    this.valueBytes = this.#value.length;
    return true;
  }

  copyValue(target: Uint8Array, at: number, start: number, end: number): void {
    copyBytes(this.#value, start, end, target, at);
  }
}

/** Up to this length a loop is faster than a call into the runtime. */
const loopBytesMax = 32;

export function copyBytes(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
): void {
  const length = end - start;
  if (length <= loopBytesMax) {
    for (let i = 0; i < length; i++) target[at + i] = source[start + i] as number;
  } else if (length === source.length) {
    target.set(source, at);
  } else {
    Buffer.prototype.copy.call(source, target, at, start, end);
  }
}
