import { concatBytes } from '../../../base/bytes.ts';
import { Fragments } from './fragments.ts';
import type { SharedEvent } from './shared-event.ts';

/** The encoded events of one response. */
export interface Events {
  readonly count: number;
  /** The `events` fields end to end. Shared: must never change. */
  readonly joined: Uint8Array;
  /** See `Fragments.cuts`. */
  cuts(bytesMax: number): readonly number[];
}

/**
 * The events of one response, or of its fragments. A revision is never split between two responses.
 */
class RunPart implements Events {
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The `events` fields of a WatchResponse. */
  readonly fields: readonly Uint8Array[];
  #joined: Uint8Array | undefined;

  constructor(firstRevision: number, lastRevision: number, fields: readonly Uint8Array[]) {
    this.firstRevision = firstRevision;
    this.lastRevision = lastRevision;
    this.fields = fields;
  }

  get count(): number {
    return this.fields.length;
  }

  cuts(bytesMax: number): readonly number[] {
    const fragments = new Fragments(bytesMax);
    for (const { length } of this.fields) fragments.add(length);
    return fragments.cuts;
  }

  get joined(): Uint8Array {
    this.#joined ??= this.#join();
    return this.#joined;
  }

  #join(): Uint8Array {
    if (this.fields.length > 1) return concatBytes(this.fields);
    const [only] = this.fields as readonly [Uint8Array];
    // The event is a view of a larger shared buffer. While it waits for a slow client, it would
    // keep that whole buffer alive, so it is copied.
    return only.length < only.buffer.byteLength ? only.slice() : only;
  }
}

/**
 * A revision with more bytes of events than this is "large". It is encoded over several turns of
 * the event loop: see `LargeRevisions`.
 */
const REVISION_BYTES_MAX = 4 * 1024 * 1024;

/**
 * A run is the sequence of events that a watcher gets from one batch of applied entries. Watchers
 * with the same events share a run, so their response is encoded only once:
 *
 *   event 1 alone ──with 2──▶ 1, 2 ──with 3──▶ 1, 2, 3
 *
 * Events are offered to all watchers one after the other, so a run only needs to remember the
 * latest run that continues it.
 */
export class EventRun {
  readonly #before: EventRun | undefined;
  readonly #event: SharedEvent<EventRun>;
  #continued: EventRun | undefined;
  #plain: RunParts | undefined;
  #withPrevious: RunParts | undefined;

  private constructor(before: EventRun | undefined, event: SharedEvent<EventRun>) {
    this.#before = before;
    this.#event = event;
  }

  /** The run that continues `run` (undefined: nothing yet) with the event. */
  static extend(run: EventRun | undefined, event: SharedEvent<EventRun>): EventRun {
    if (run === undefined) {
      event.alone ??= new EventRun(undefined, event);
      return event.alone;
    }
    let next = run.#continued;
    if (next === undefined || next.#event !== event) next = new EventRun(run, event);
    run.#continued = next;
    return next;
  }

  /** Splits the run at revision boundaries. `bytesSoftMax` must be the same on every call. */
  parts(prevKv: boolean, bytesSoftMax: number): RunParts {
    if (prevKv) {
      this.#withPrevious ??= new RunParts(this.#events(), true, bytesSoftMax);
      return this.#withPrevious;
    }
    this.#plain ??= new RunParts(this.#events(), false, bytesSoftMax);
    return this.#plain;
  }

  #events(): readonly SharedEvent<EventRun>[] {
    const events = [this.#event];
    for (let run = this.#before; run !== undefined; run = run.#before) events.push(run.#event);
    return events.reverse();
  }
}

/**
 * Encodes each part when a stream first has room for it. A thousand small deletions can have
 * gigabytes of previous values.
 */
class RunParts {
  readonly #events: readonly SharedEvent<EventRun>[];
  readonly #prevKv: boolean;
  readonly #bytesSoftMax: number;
  readonly #parts: RunPart[] = [];
  /** The first event that is in no part yet. */
  #next = 0;
  /** True if `#next` begins a large revision. */
  #isAtLarge = false;

  constructor(events: readonly SharedEvent<EventRun>[], prevKv: boolean, bytesSoftMax: number) {
    this.#events = events;
    this.#prevKv = prevKv;
    this.#bytesSoftMax = bytesSoftMax;
  }

  /** The first revision of a part; undefined after the last. Ask in ascending order. */
  revisionAt(position: number): number | undefined {
    return this.#parts[position]?.firstRevision ?? this.#events[this.#next]?.change.main;
  }

  /** The part that `revisionAt` has named; undefined if that revision is large. */
  at(position: number): RunPart | undefined {
    if (position === this.#parts.length && !this.#isAtLarge) this.#addPart();
    return this.#parts[position];
  }

  #addPart(): void {
    const mainAt = (at: number) => this.#events[at]?.change.main;
    const start = this.#next;
    const fields: Uint8Array[] = [];
    // A damaged previous value throws. The run's other watchers must not skip the events before it.
    let next = start;
    for (let at = start, bytes = 0, wholeBytes = 0; at < this.#events.length; at += 1) {
      const field = (this.#events[at] as SharedEvent<EventRun>).field(this.#prevKv);
      fields.push(field);
      bytes += field.length;
      if (mainAt(at + 1) === mainAt(at)) {
        this.#isAtLarge = bytes - wholeBytes > REVISION_BYTES_MAX;
        if (this.#isAtLarge) break;
      } else {
        next = at + 1;
        wholeBytes = bytes;
        if (bytes >= this.#bytesSoftMax) break;
      }
    }
    this.#next = next;
    if (this.#isAtLarge) fields.length = this.#next - start;
    if (fields.length === 0) return;
    this.#parts.push(
      new RunPart(mainAt(start) as number, mainAt(this.#next - 1) as number, fields),
    );
  }
}
