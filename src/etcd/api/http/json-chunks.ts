import { broken } from '../../../base/assert.ts';
import { concatBytes, emptyBytes, sizeOf, utf8Text } from '../../../base/bytes.ts';
import type { FieldDescriptor } from '../../../proto/descriptor.ts';
import { decodeEvent, decodeKeyValue } from '../../../proto/generated/mvccpb.ts';
import { Reader } from '../../../proto/wire.ts';
import { limits } from '../../config/limits.ts';
import { descriptorOf, fieldToJson, valueToJson } from './protojson.ts';

/** The largest size of a protobuf field's tag together with its length or its numeric value. */
const FIELD_HEAD_BYTES_MAX = 15;

/** Reads a message that comes in parts, which may end anywhere. */
class Parts {
  /** The bytes taken so far. */
  position = 0;
  readonly #parts: readonly Uint8Array[];
  #index = 0;
  #offset = 0;

  constructor(parts: readonly Uint8Array[]) {
    this.#parts = parts;
  }

  /** Returns the next `length` bytes without taking them, or fewer if the message ends before. */
  peek(length: number): Uint8Array {
    const first = (this.#parts[this.#index] ?? emptyBytes).subarray(
      this.#offset,
      this.#offset + length,
    );
    if (first.length === length) return first;
    const pieces = [first];
    for (let at = this.#index + 1, left = length - first.length; left > 0; at += 1) {
      const piece = this.#parts[at]?.subarray(0, left);
      if (piece === undefined) break;
      pieces.push(piece);
      left -= piece.length;
    }
    return concatBytes(pieces);
  }

  skip(length: number): void {
    this.position += length;
    this.#offset += length;
    while (this.#offset >= (this.#parts[this.#index]?.length ?? Number.POSITIVE_INFINITY)) {
      this.#offset -= (this.#parts[this.#index++] as Uint8Array).length;
    }
  }

  take(length: number): Uint8Array {
    const bytes = this.peek(length);
    this.skip(length);
    return bytes;
  }
}

/** Long responses consist mostly of these messages, which their generated decoders read faster. */
const decoders: Readonly<Record<string, (bytes: Uint8Array) => object>> = {
  'mvccpb.KeyValue': decodeKeyValue,
  'mvccpb.Event': decodeEvent,
};

/**
 * Yields the output of `messageToJson` for one of our own encoded responses, in chunks, between
 * `before` and `after`. It never holds the decoded message or all of its JSON.
 */
export function* jsonChunks(
  type: string,
  parts: readonly Uint8Array[],
  before = '',
  after = '',
): Generator<string, void, undefined> {
  let text = before;
  for (const piece of piecesOf(type, new Parts(parts), sizeOf(parts))) {
    if (text.length >= limits.jsonChunkLength) {
      yield text;
      text = '';
    }
    text += piece;
  }
  yield text + after;
}

/** Our encoders write fields in the order of their numbers, which is their order in JSON. */
function* piecesOf(type: string, parts: Parts, end: number): Generator<string, void, undefined> {
  const fields = descriptorOf(type);
  let last: FieldDescriptor | undefined;
  while (parts.position < end) {
    const head = new Reader(parts.peek(FIELD_HEAD_BYTES_MAX));
    const number = head.tag() >>> 3;
    const field = fields.find((one) => one.number === number);
    if (field === undefined) throw broken(`${type} has no field ${number}`);
    const read = numberOf(field, head);
    parts.skip(head.pos);
    const { typeName = '' } = field;
    if (field.type === 'message' && decoders[typeName] === undefined) {
      yield leadOf(last, field);
      yield* piecesOf(typeName, parts, parts.position + Number(read));
    } else {
      const json = (field.repeated ? valueToJson : fieldToJson)(field, valueOf(field, read, parts));
      if (json === undefined) continue;
      yield leadOf(last, field) + json;
    }
    last = field;
  }
  yield last === undefined ? '{}' : last.repeated ? ']}' : '}';
}

function leadOf(last: FieldDescriptor | undefined, field: FieldDescriptor): string {
  if (last === field) return ',';
  const start = last === undefined ? '{' : last.repeated ? '],' : ',';
  return `${start}"${field.name}":${field.repeated ? '[' : ''}`;
}

/**
 * Reads the value of a numeric field, or the length of any other field. Packed lists of numbers are
 * not handled, because no response has one.
 */
function numberOf({ type }: FieldDescriptor, head: Reader): number | bigint {
  if (type === 'int64') return head.int64Big();
  if (type === 'uint64') return head.uint64Big();
  return type === 'enum' ? head.int32() : head.uint32();
}

function valueOf(
  { type, typeName = '' }: FieldDescriptor,
  read: number | bigint,
  parts: Parts,
): unknown {
  if (type === 'message') return decoders[typeName]?.(parts.take(Number(read)));
  if (type === 'bytes') return parts.take(Number(read));
  if (type === 'string') return utf8Text(parts.take(Number(read)));
  return type === 'bool' ? read !== 0 : read;
}
