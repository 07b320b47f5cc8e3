import { emptyBytes, sizeOf } from '../base/bytes.ts';
import {
  bytesFieldSize,
  numberFieldSize,
  varintBytes,
  writeNumberField,
  writeVarint,
} from './fields.ts';

/*
 * Responses of the KV service, spliced together from stored KeyValues without decoding them.
 *
 * A top-level response is built without its header, which the API layer prepends. Inside a
 * TxnResponse each response has a header that holds only `revision`; the header of a nested
 * transaction is empty.
 */
const Tag = {
  header: 0x0a,
  headerRevision: 0x18,
  rangeMore: 0x18,
  rangeCount: 0x20,
  streamedRange: 0x0a,
  putPrevious: 0x12,
  deleted: 0x10,
  deletedPrevious: 0x1a,
  txnSucceeded: 0x10,
  txnResponses: 0x1a,
} as const;

/** The tags of ResponseOp's alternatives. */
export const OpTag = { range: 0x0a, put: 0x12, deleteRange: 0x1a, txn: 0x22 } as const;

export type Encoded = Uint8Array | SplicedMessage;

export type OpResponse = { readonly tag: number; readonly body: Encoded };

type RangeBody = {
  /** Encoded `kvs` fields, back to back. */
  readonly chunks: readonly Uint8Array[];
  readonly more: boolean;
  readonly count: number;
};

/** A message held as a list of varints and payloads, so that a payload is copied at most once. */
class SplicedMessage {
  length = 0;
  readonly #items: (number | Encoded)[] = [];

  /** Starts with a header unless `revision` is undefined. */
  constructor(revision: number | undefined) {
    if (revision === undefined) return;
    this.head(Tag.header, numberFieldSize(revision)).number(Tag.headerRevision, revision);
  }

  head(tag: number, length: number): this {
    this.length += 1 + varintBytes(length);
    this.#items.push(tag, length);
    return this;
  }

  number(tag: number, value: number): this {
    return value === 0 ? this : this.head(tag, value);
  }

  field(tag: number, payload: Encoded): this {
    return this.head(tag, payload.length).raw(payload);
  }

  raw(bytes: Encoded): this {
    this.length += bytes.length;
    this.#items.push(bytes);
    return this;
  }

  writeTo(out: Uint8Array, start: number): number {
    let at = start;
    for (const item of this.#items) {
      if (typeof item === 'number') at = writeVarint(out, at, item);
      else if (item instanceof SplicedMessage) at = item.writeTo(out, at);
      else {
        out.set(item, at);
        at += item.length;
      }
    }
    return at;
  }

  /** Appends the message to `into` as chunks that refer to its payloads instead of copying them. */
  chunks(into: Uint8Array[] = []): Uint8Array[] {
    const varints: number[] = [];
    for (const item of this.#items) {
      if (typeof item === 'number') {
        varints.push(item);
        continue;
      }
      if (varints.length > 0) into.push(encodeVarints(varints.splice(0)));
      if (item instanceof SplicedMessage) item.chunks(into);
      else into.push(item);
    }
    if (varints.length > 0) into.push(encodeVarints(varints));
    return into;
  }
}

function encodeVarints(values: readonly number[]): Uint8Array {
  const out = new Uint8Array(values.reduce((size, value) => size + varintBytes(value), 0));
  let at = 0;
  for (const value of values) at = writeVarint(out, at, value);
  return out;
}

/** Returns the message as one buffer. */
export function bytesOf(message: Encoded): Uint8Array {
  if (!(message instanceof SplicedMessage)) return message;
  if (message.length === 0) return emptyBytes;
  const out = Buffer.allocUnsafe(message.length);
  message.writeTo(out, 0);
  return out;
}

/** Shorter responses are concatenated, which is cheaper than sending separate chunks. */
const COPIED_ANSWER_BYTES = 16 * 1024;

/** `rest` is sent after `body` without being copied, so it must not change. */
export type ResponseParts = { readonly body: Uint8Array; readonly rest?: readonly Uint8Array[] };

export function responseParts(message: Encoded): ResponseParts {
  const isShort = !(message instanceof SplicedMessage) || message.length <= COPIED_ANSWER_BYTES;
  return isShort ? { body: bytesOf(message) } : { body: emptyBytes, rest: message.chunks() };
}

/** The last response is cached, because all puts of a transaction have the same one. */
let lastPut = new SplicedMessage(0);
let lastPutRevision = 0;

export function putResponse(previous: Uint8Array | undefined, revision?: number): Encoded {
  if (previous !== undefined) return new SplicedMessage(revision).field(Tag.putPrevious, previous);
  if (revision === undefined) return emptyBytes;
  if (revision !== lastPutRevision) lastPut = new SplicedMessage(revision);
  lastPutRevision = revision;
  return lastPut;
}

/** Encodes KeyValues as `prev_kvs` fields, for `deleteResponse`. */
export function deletedFields(keyValues: readonly Uint8Array[]): Uint8Array {
  const message = new SplicedMessage(undefined);
  for (const keyValue of keyValues) message.field(Tag.deletedPrevious, keyValue);
  return bytesOf(message);
}

export function deleteResponse(
  deleted: number,
  previous: readonly Uint8Array[],
  revision?: number,
): Encoded {
  const message = new SplicedMessage(revision).number(Tag.deleted, deleted);
  for (const fields of previous) message.raw(fields);
  return message;
}

export function txnResponse(
  succeeded: boolean,
  responses: readonly OpResponse[],
  isNested: boolean,
): SplicedMessage {
  const message = new SplicedMessage(isNested ? 0 : undefined);
  message.number(Tag.txnSucceeded, succeeded ? 1 : 0);
  for (const { tag, body } of responses) {
    message.head(Tag.txnResponses, bytesFieldSize(body.length)).field(tag, body);
  }
  return message;
}

/** The bytes that one operation's response adds to a TxnResponse. */
export function opResponseBytes(body: Encoded): number {
  return bytesFieldSize(bytesFieldSize(body.length));
}

export function rangeResponse(range: RangeBody, revision?: number): Encoded {
  const message = new SplicedMessage(revision);
  for (const chunk of rangeBody(range)) message.raw(chunk);
  return message;
}

/** A RangeResponse without its header, as chunks. */
export function rangeBody(range: RangeBody): readonly Uint8Array[] {
  const tail = new Uint8Array(rangeTailBytes(range));
  writeRangeTail(tail, 0, range);
  return [...range.chunks, tail];
}

/** Wraps the chunks of a RangeResponse in a RangeStreamResponse. */
export function rangeStreamResponse(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
  return [encodeVarints([Tag.streamedRange, sizeOf(chunks)]), ...chunks];
}

export function rangeBodyBytes(range: RangeBody): number {
  return sizeOf(range.chunks) + rangeTailBytes(range);
}

/** Writes the bytes of `rangeBody` in place and returns the offset after them. */
export function writeRangeBody(out: Uint8Array, start: number, range: RangeBody): number {
  let at = start;
  for (const chunk of range.chunks) {
    out.set(chunk, at);
    at += chunk.length;
  }
  return writeRangeTail(out, at, range);
}

function rangeTailBytes({ more, count }: RangeBody): number {
  return numberFieldSize(more ? 1 : 0) + numberFieldSize(count);
}

function writeRangeTail(out: Uint8Array, start: number, { more, count }: RangeBody): number {
  const at = writeNumberField(out, start, Tag.rangeMore, more ? 1 : 0);
  return writeNumberField(out, at, Tag.rangeCount, count);
}
