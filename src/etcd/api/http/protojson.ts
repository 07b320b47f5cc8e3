import { base64 } from '../../../base/bytes.ts';
import type { FieldDescriptor, MessageDescriptor } from '../../../proto/descriptor.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import { enums, messages } from '../../../proto/generated/descriptors.ts';
import { nestingMax } from '../../../proto/wire.ts';

/*
 * Messages as JSON, as Go's protojson does it with etcd's settings:
 *   out: names as in the .proto, empty fields left out, 64-bit numbers as strings, bytes as
 *        standard base64, enums by name
 *   in:  either spelling of a name, unknown names and enum names ignored, numbers as numbers or
 *        strings, either base64 alphabet with or without padding, null for "not there"
 */

/** Go's protojson takes 10,000 levels of nesting, and each level has two brackets. */
const PLAIN_LENGTH_MAX = 20_000;

type Plain = Readonly<Record<string, unknown>>;

/** The JSON text of a decoded message. */
export function messageToJson(type: string, message: object): string {
  let text = '';
  for (const field of descriptorOf(type)) {
    const value = (message as Plain)[field.jsonName];
    const json = field.repeated
      ? listToJson(field, value as readonly unknown[])
      : fieldToJson(field, value);
    if (json !== undefined) text += `${text === '' ? '' : ','}"${field.name}":${json}`;
  }
  return `{${text}}`;
}

function listToJson(field: FieldDescriptor, values: readonly unknown[]): string | undefined {
  if (values.length === 0) return undefined;
  return `[${values.map((value) => valueToJson(field, value)).join(',')}]`;
}

/** Undefined when the field is left out; a oneof member that is set is never left out. */
export function fieldToJson(field: FieldDescriptor, value: unknown): string | undefined {
  if (value === undefined) return undefined;
  if (field.type === 'message' || field.oneof !== undefined) return valueToJson(field, value);
  const isEmpty = field.type === 'bytes' ? (value as Uint8Array).length === 0 : !value;
  return isEmpty ? undefined : valueToJson(field, value);
}

export function valueToJson(field: FieldDescriptor, value: unknown): string {
  switch (field.type) {
    case 'message':
      return messageToJson(field.typeName ?? '', value as object);
    case 'bytes':
      return `"${base64(value as Uint8Array)}"`;
    case 'string':
      return JSON.stringify(value);
    case 'enum':
      return enumToJson(field.typeName ?? '', value as number);
    case 'int64':
    case 'uint64':
      return `"${String(value)}"`;
    case 'bool':
    case 'uint32':
      return String(value);
  }
}

function enumToJson(type: string, value: number): string {
  for (const [name, number] of Object.entries(enums[type] ?? {})) {
    if (number === value) return `"${name}"`;
  }
  return String(value);
}

/** Converts parsed JSON to an encoder's input. Throws InvalidArgument with the field's path. */
export function messageFromJson(type: string, json: unknown): object {
  return readMessage(type, json, 0);
}

/**
 * Parses JSON for `messageFromJson`; integers too large for a number become `bigint`. Throws
 * InvalidArgument.
 */
export function parseJson(text: string): unknown {
  // A reviver makes parsing several times slower, so it is used only in two cases. An integer of 16
  // digits or more needs it to stay exact. And a long text may be nested too deeply, which only
  // parsing with a reviver refuses.
  const isPlain = text.length <= PLAIN_LENGTH_MAX && !/\d{16}/.test(text);
  try {
    return isPlain ? JSON.parse(text) : JSON.parse(text, withBigIntegers);
  } catch (error) {
    // The parser's stack overflowed, which takes far deeper nesting than any valid message has.
    if (error instanceof RangeError) throw invalid('proto: exceeded max recursion depth');
    throw invalid(`proto: syntax error: ${(error as Error).message}`);
  }
}

function withBigIntegers(
  _key: string,
  value: unknown,
  context?: { readonly source?: string },
): unknown {
  if (typeof value !== 'number' || Number.isSafeInteger(value)) return value;
  const source = context?.source ?? '';
  // No field holds more digits, and converting a million would take most of a second.
  return /^-?\d{1,20}$/.test(source) ? BigInt(source) : value;
}

function readMessage(type: string, json: unknown, depth: number): object {
  if (depth > nestingMax) throw invalid('proto: exceeded max recursion depth');
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw invalid(`proto: syntax error: unexpected token ${show(json)}`);
  }
  const message: Record<string, unknown> = {};
  let seenOneofs: Set<string> | undefined;
  for (const name of Object.keys(json)) {
    const value = (json as Plain)[name];
    const field = fieldNamed(type, name);
    if (field === undefined || value === null) continue;
    if (field.jsonName in message) throw invalid(`proto: duplicate field ${JSON.stringify(name)}`);
    if (field.oneof !== undefined && seenOneofs?.has(field.oneof) === true) {
      const oneof = `${type}.${field.oneof}`;
      throw invalid(`proto: error parsing ${JSON.stringify(name)}, oneof ${oneof} is already set`);
    }
    const read = field.repeated ? readList(field, value, depth) : readValue(field, value, depth);
    if (read === undefined) continue;
    message[field.jsonName] = read;
    if (field.oneof !== undefined) (seenOneofs ??= new Set()).add(field.oneof);
  }
  return message;
}

function readList(field: FieldDescriptor, json: unknown, depth: number): unknown[] {
  if (!Array.isArray(json)) throw invalid(`proto: syntax error: unexpected token ${show(json)}`);
  return json.flatMap((item: unknown) => readValue(field, item, depth) ?? []);
}

/** Undefined only for an enum name that is not known, which counts as unset. */
function readValue(field: FieldDescriptor, json: unknown, depth: number): unknown {
  switch (field.type) {
    case 'message':
      return readMessage(field.typeName ?? '', json, depth + 1);
    case 'bytes':
      return readBytes(field, json);
    case 'string':
      if (typeof json === 'string') return json;
      throw wrongValue(field, json);
    case 'bool':
      if (typeof json === 'boolean') return json;
      throw wrongValue(field, json);
    case 'enum':
      return readEnum(field, json);
    case 'uint32':
    case 'int64':
    case 'uint64':
      return readInteger(field, json);
  }
}

function readBytes(field: FieldDescriptor, json: unknown): Uint8Array {
  if (typeof json !== 'string') throw wrongValue(field, json);
  const bytes = Buffer.from(json, 'base64');
  // Most clients write canonical base64. Encoding the bytes again and comparing the two texts is
  // quicker than validating the text.
  if (bytes.toString('base64') !== json && !isBase64(json)) throw wrongValue(field, json);
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Padding is optional but must be correct if present. A value must not mix the two alphabets. */
function isBase64(lines: string): boolean {
  const text = lines.replace(/[\r\n]/g, '');
  return (
    /^(?:[A-Za-z\d+/]*|[\w-]*)={0,2}$/.test(text) &&
    (text.endsWith('=') ? text.length % 4 === 0 : text.length % 4 !== 1)
  );
}

function readEnum(field: FieldDescriptor, json: unknown): number | undefined {
  if (typeof json === 'string') return enums[field.typeName ?? '']?.[json];
  if (typeof json === 'number' && Number.isInteger(json) && (json | 0) === json) return json;
  throw wrongValue(field, json);
}

const integerRange = {
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
} as const;

function readInteger(field: FieldDescriptor, json: unknown): number | bigint {
  const value = toInteger(json);
  const [min, max] = integerRange[field.type as keyof typeof integerRange];
  if (value === undefined || value < min || value > max) throw wrongValue(field, json);
  if (field.big === true) return value;
  // Values beyond 2^53 are clamped, as they are by the wire decoder.
  const limit = BigInt(Number.MAX_SAFE_INTEGER);
  return Number(value > limit ? limit : value < -limit ? -limit : value);
}

/** Matches a leading number. Go's protojson reads that far and ignores what follows. */
const leadingNumber = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d{1,4}))?(?![-+.\w])/;
/** The number of digits in the largest 64-bit integer. */
const digitsMax = 20;

function toInteger(json: unknown): bigint | undefined {
  if (typeof json === 'bigint') return json;
  if (typeof json === 'number') return Number.isInteger(json) ? BigInt(json) : undefined;
  if (typeof json !== 'string' || json.trim() !== json) return undefined;
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = leadingNumber.exec(json) ?? [];
  if (whole === '') return undefined;
  // Works on the digits to stay exact. For example, 12.50e1 is the digits 125 followed by no zeros.
  const digits = (whole + fraction).replace(/0+$/, '');
  const zeros = whole.length + Number(exponent) - digits.length;
  if (/^0*$/.test(digits)) return 0n;
  if (zeros < 0 || digits.length + zeros > digitsMax) return undefined;
  return BigInt(sign + digits + '0'.repeat(zeros));
}

const fieldsByName = new Map<string, ReadonlyMap<string, FieldDescriptor>>();

function fieldNamed(type: string, name: string): FieldDescriptor | undefined {
  let fields = fieldsByName.get(type);
  if (fields === undefined) {
    fields = new Map(
      descriptorOf(type).flatMap((field) => [
        [field.name, field],
        [field.jsonName, field],
      ]),
    );
    fieldsByName.set(type, fields);
  }
  return fields.get(name);
}

export function descriptorOf(type: string): MessageDescriptor {
  return messages[type] ?? [];
}

function wrongValue(field: FieldDescriptor, json: unknown): StatusError {
  return invalid(`proto: invalid value for ${field.type} field ${field.jsonName}: ${show(json)}`);
}

/** Abbreviates a value for an error message. */
function show(json: unknown): string {
  if (typeof json === 'bigint') return String(json);
  if (Array.isArray(json)) return '[';
  if (typeof json === 'object' && json !== null) return '{';
  const text = JSON.stringify(json);
  return text.length > 200 ? `${text.slice(0, 200)}…` : text;
}

function invalid(message: string): StatusError {
  return new StatusError(Code.invalidArgument, message);
}
