import { concatBytes } from '../../base/bytes.ts';
import type { SharedEvent } from './shared-event.ts';

/** The events of one response (or its fragments); always whole revisions. */
export type RunPart = {
  readonly events: readonly SharedEvent[];
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The `events` fields of a WatchResponse, end to end. Shared: must never change. */
  readonly fields: Uint8Array;
};

/**
 * The sequence of events that a watcher gets in one batch. Watchers with the same events share a
 * run, so their response is encoded only once:
 *
 *   event 1 alone ──with 2──▶ 1, 2 ──with 3──▶ 1, 2, 3
 *
 * Events are offered to all watchers one after the other, so a run only needs to remember the
 * latest run that continues it.
 */
export class EventRun {
  readonly #before: EventRun | undefined;
  readonly #event: SharedEvent;
  #continued: EventRun | undefined;
  #plain: RunParts | undefined;
  #withPrevious: RunParts | undefined;

  private constructor(before: EventRun | undefined, event: SharedEvent) {
    this.#before = before;
    this.#event = event;
  }

  /** The run that continues `run` (undefined: nothing yet) with the event. */
  static extend(run: EventRun | undefined, event: SharedEvent): EventRun {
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

  #events(): readonly SharedEvent[] {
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
  readonly #events: readonly SharedEvent[];
  readonly #prevKv: boolean;
  readonly #bytesSoftMax: number;
  readonly #parts: RunPart[] = [];
  /** The first event that is in no part yet. */
  #next = 0;

  constructor(events: readonly SharedEvent[], prevKv: boolean, bytesSoftMax: number) {
    this.#events = events;
    this.#prevKv = prevKv;
    this.#bytesSoftMax = bytesSoftMax;
  }

  /** Ask in ascending order; undefined after the last part. */
  at(position: number): RunPart | undefined {
    if (position < this.#parts.length) return this.#parts[position];
    const events = this.#events;
    const from = this.#next;
    if (from === events.length) return undefined;
    for (let bytes = 0; this.#next < events.length; this.#next += 1) {
      const event = events[this.#next] as SharedEvent;
      const isFull = this.#next > from && bytes >= this.#bytesSoftMax;
      if (isFull && event.change.main !== events[this.#next - 1]?.change.main) break;
      bytes += event.field(this.#prevKv).length;
    }
    const part = partOf(events.slice(from, this.#next), this.#prevKv);
    this.#parts.push(part);
    return part;
  }
}

function partOf(events: readonly SharedEvent[], prevKv: boolean): RunPart {
  const [first] = events as readonly [SharedEvent];
  const isAlone = events.length === 1;
  return {
    events,
    firstRevision: first.change.main,
    lastRevision: (events.at(-1) as SharedEvent).change.main,
    fields: isAlone ? first.field(prevKv) : concatBytes(events.map((event) => event.field(prevKv))),
  };
}
