import { combineHashes, type HashPart, KvHasher } from './kv-hasher.ts';

/**
 * A span is a range of revisions, from the previous span's `end` up to but excluding its own `end`,
 * with the hash of the live records in that range.
 */
export type Span = HashPart & { readonly end: number; readonly records: number };

/** About 1 MB. Beyond this, spans get twice as long. */
const spansMax = 16_384;
/** Opening a span costs about as much as reading this many records. */
export const spanRecordsMin = 8;

/**
 * The hashes of the old records that a compaction has kept, span by span. Most keys do not change
 * between two compactions, so the next one can hash most spans without reading them.
 */
export class HashedSpans {
  readonly spans: Span[] = [];
  readonly #whole: KvHasher;
  readonly #spansMax: number;
  #spanRecords = spanRecordsMin;
  /** The open span. */
  readonly #feed = new KvHasher('');
  #records = 0;
  #main = 0;

  /** Each span is also added to `whole`. */
  constructor(whole: KvHasher, countMax = spansMax) {
    this.#whole = whole;
    this.#spansMax = countMax;
  }

  record(main: number, sub: number, keyValue: Uint8Array): void {
    if (this.#records >= this.#spanRecords && main > this.#main) this.close(main);
    this.#feed.record(main, sub, false, keyValue);
    this.#records += 1;
    this.#main = main;
  }

  /** Ends the open span before this revision. */
  close(end: number): void {
    const { crc, bytes } = this.#feed.take();
    this.add({ crc, bytes, end, records: this.#records });
    this.#records = 0;
  }

  /** No span may be open. */
  add(span: Span): void {
    this.#whole.append(span);
    this.#push(span);
    while (this.spans.length > this.#spansMax) {
      this.#spanRecords *= 2;
      for (const shorter of this.spans.splice(0)) this.#push(shorter);
    }
  }

  #push(span: Span): void {
    const { spans } = this;
    const last = spans.at(-1);
    const records = (last?.records ?? 0) + span.records;
    if (last === undefined || (records > this.#spanRecords && span.records > 0)) {
      spans.push(span);
      return;
    }
    const crc = combineHashes(last.crc, span);
    spans[spans.length - 1] = { crc, bytes: last.bytes + span.bytes, end: span.end, records };
  }
}

/** The position of the span that has this revision; the number of spans if none has. */
export function findSpan(spans: readonly Span[], main: number): number {
  let [low, high] = [0, spans.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((spans[middle] as Span).end <= main) low = middle + 1;
    else high = middle;
  }
  return low;
}
