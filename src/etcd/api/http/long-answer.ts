import type { Writable } from 'node:stream';
import { sizeOf } from '../../../base/bytes.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { drained } from '../../../base/node-http.ts';
import { limits } from '../../config/limits.ts';
import { decodeResponseHeader } from '../../proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../proto/generated/mvccpb.ts';
import { Reader } from '../../proto/wire.ts';
import { jsonFragments, messageToJson } from './protojson.ts';

/*
 * RangeResponse: header = 1, kvs = 2, more = 3, count = 4. Its parts come in that order, each with
 * whole fields, so that its JSON can be written while it is read.
 */
const HEADER = 1;
const KVS = 2;
const MORE = 3;
const COUNT = 4;

/** Whether a response is too long to convert to JSON in one turn of the event loop. */
export function isLong(parts: readonly Uint8Array[]): boolean {
  return sizeOf(parts) > limits.jsonAnswerBytesAtOnce;
}

/** Yields the JSON of a RangeResponse in chunks that add up to the output of `messageToJson`. */
export function* rangeJson(parts: readonly Uint8Array[]): Generator<string, void, undefined> {
  let text = '{';
  let kvs = 0;
  for (const part of parts) {
    const reader = new Reader(part);
    while (reader.pos < reader.end) {
      const field = reader.tag() >>> 3;
      if (field === KVS) {
        text += kvs++ === 0 ? `${text === '{' ? '' : ','}"kvs":[` : ',';
        text += messageToJson('mvccpb.KeyValue', decodeKeyValue(reader.bytes()));
      } else {
        if (kvs > 0) text += ']';
        kvs = kvs > 0 ? 0 : kvs;
        text += `${text === '{' ? '' : ','}${scalarField(reader, field)}`;
      }
      if (text.length < limits.jsonChunkLength) continue;
      yield text;
      text = '';
    }
  }
  yield `${text}${kvs > 0 ? ']' : ''}}`;
}

/**
 * Yields the JSON of any message in chunks, since a transaction may read many ranges. Unlike a
 * range, the message is decoded all at once; decoding is the smaller part of the work.
 */
export function* messageJson(type: string, message: object): Generator<string, void, undefined> {
  let text = '';
  for (const fragment of jsonFragments(type, message)) {
    text += fragment;
    if (text.length < limits.jsonChunkLength) continue;
    yield text;
    text = '';
  }
  if (text !== '') yield text;
}

function scalarField(reader: Reader, field: number): string {
  switch (field) {
    case HEADER: {
      const header = decodeResponseHeader(reader.bytes());
      return `"header":${messageToJson('etcdserverpb.ResponseHeader', header)}`;
    }
    case MORE:
      return `"more":${reader.bool()}`;
    case COUNT:
      return `"count":"${reader.int64Exact()}"`;
    default:
      throw new Error(`a range answer has no field ${field}`);
  }
}

/**
 * Writes one chunk per turn of the event loop, with backpressure. An aborted response is destroyed
 * so that the client cannot mistake it for a complete one.
 */
export async function sendLong(
  response: Writable,
  chunks: Iterable<string>,
  signal: AbortSignal,
): Promise<void> {
  try {
    for (const chunk of chunks) {
      if (signal.aborted) return void response.destroy();
      const hasRoom = response.write(chunk);
      if (hasRoom) await yieldToLoop();
      else await drained(response);
    }
    response.end();
  } catch (error) {
    response.destroy();
    throw error;
  }
}
