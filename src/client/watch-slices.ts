/**
 * Decodes a large watch response piece by piece, to limit memory. Each piece, a slice, has some of
 * the events, and looks to the reader like a fragment from the server.
 */

import { collector } from '../base/system/collector.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { decodeWatchResponse, type WatchResponse } from '../proto/generated/etcdserverpb.ts';
import { Reader } from '../proto/wire.ts';

/**
 * The encoded size of a slice. Decoded events take several times as much memory, and up to ten
 * times if they are deletions.
 */
const sliceBytes = 64 * 1024;
const eventsField = 11;
/** V8 lets more than 100 MiB of dead buffers pile up before it collects them. */
const collectionBytes = 8 * 1024 * 1024;
/**
 * After a large message, a garbage collection waits this long for the next message to begin,
 * because grpc-js lets go of a message's chunks only then.
 */
const settleMs = 10;
let uncollectedBytes = 0;

/** A response, or the fragments into which the client has cut it. */
export type SlicedResponse = WatchResponse | Iterable<WatchResponse>;

/** The Watch method, with a decoder that decodes large responses only as far as they are read. */
export const slicedWatch = {
  ...methods.Watch.Watch,
  decodeResponse: (bytes: Uint8Array): SlicedResponse =>
    bytes.length > sliceBytes ? readOnce(slicesOf(bytes)) : decodeWatchResponse(bytes),
};

export async function* unsliced(
  responses: AsyncIterable<SlicedResponse>,
): AsyncGenerator<WatchResponse, void> {
  for await (const response of responses) {
    if (Symbol.iterator in response) yield* response;
    else yield response;
  }
}

/**
 * A stream's reader keeps the last item until it has the next. This wrapper lets go of its items
 * once they are read, so that the reader does not keep the message.
 */
function readOnce<T>(items: Iterator<T>): Iterable<T> {
  const unread = [items];
  return { [Symbol.iterator]: () => unread.pop() ?? [].values() };
}

/** Each slice is a copy, so that a change that is kept does not keep the whole message. */
function* slicesOf(bytes: Uint8Array): Generator<WatchResponse, void> {
  const cuts: number[] = [];
  const others: Uint8Array[] = [];
  for (const reader = new Reader(bytes); reader.pos < reader.end; ) {
    const start = reader.pos;
    const tag = reader.tag();
    reader.skip(tag);
    if (tag >>> 3 !== eventsField) others.push(bytes.subarray(start, reader.pos));
    else if (start >= (cuts.at(-1) ?? -Infinity) + sliceBytes) cuts.push(start);
  }
  const whole = decodeWatchResponse(Buffer.concat(others));
  if (cuts.length === 0) yield whole;
  for (const [i, start] of cuts.entries()) {
    const end = cuts[i + 1];
    const { events } = decodeWatchResponse(new Uint8Array(bytes.subarray(start, end)));
    yield { ...whole, events, fragment: whole.fragment || end !== undefined };
    uncollectedBytes += (end ?? bytes.length) - start;
    if (uncollectedBytes >= collectionBytes) collect();
  }
  if (bytes.length >= collectionBytes) setTimeout(collect, settleMs).unref();
}

function collect(): void {
  uncollectedBytes = 0;
  collector()();
}
