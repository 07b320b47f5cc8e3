import { Slab } from '../../../base/buffers/slab.ts';
import {
  bytesFieldSize,
  numberFieldSize,
  writeBytesField,
  writeFieldHead,
  writeNumberField,
} from '../../../proto/fields.ts';
import type { WatchedChange, WatchStore } from './watch-store.ts';

/** The tags of WatchResponse.events and of the fields of Event. */
const Tag = { events: 0x5a, type: 0x08, kv: 0x12, prevKv: 0x1a } as const;
const fields = new Slab();

/**
 * One event, encoded at most twice (with and without the previous value) however many watchers get
 * it. Lives only while one batch is being delivered.
 */
export class SharedEvent<Run> {
  readonly change: WatchedChange;
  /** The `EventRun` (a watcher's events in one batch) of only this event. event-run.ts sets it. */
  alone: Run | undefined;
  readonly #store: Pick<WatchStore, 'previousKeyValue'>;
  #plain: Uint8Array | undefined;
  #withPrevious: Uint8Array | undefined;

  constructor(change: WatchedChange, store: Pick<WatchStore, 'previousKeyValue'>) {
    this.change = change;
    this.#store = store;
  }

  /** The event as one `events` field of a WatchResponse: tag, length, message. */
  field(prevKv: boolean): Uint8Array {
    if (!prevKv) {
      this.#plain ??= encodeEventField(this.change, undefined);
      return this.#plain;
    }
    if (this.#withPrevious === undefined) {
      const previous = this.#store.previousKeyValue(this.change);
      if (previous === undefined) this.#withPrevious = this.field(false);
      else this.#withPrevious = encodeEventField(this.change, previous);
    }
    return this.#withPrevious;
  }
}

function encodeEventField(change: WatchedChange, previous: Uint8Array | undefined): Uint8Array {
  const { type, keyValue } = change;
  let length = numberFieldSize(type) + bytesFieldSize(keyValue.length);
  if (previous !== undefined) length += bytesFieldSize(previous.length);
  const start = fields.reserve(bytesFieldSize(length));
  const out = fields.bytes;
  let at = writeFieldHead(out, start, Tag.events, length);
  at = writeNumberField(out, at, Tag.type, type);
  at = writeBytesField(out, at, Tag.kv, keyValue);
  if (previous !== undefined) at = writeBytesField(out, at, Tag.prevKv, previous);
  return fields.take(start, at);
}
