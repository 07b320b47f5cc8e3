import type { FieldDescriptor } from '../../proto/descriptor.ts';
import { messages } from '../../proto/generated/descriptors.ts';
import { stringifyBigJson } from '../../proto/ids.ts';

/**
 * Converts a message as Go's encoding/json does, which differs from protobuf's JSON mapping:
 * integers and enums are numbers, fields keep their .proto names, and zero values are omitted.
 */
export function goJson(type: string, message: object): Readonly<Record<string, unknown>> {
  const values = message as Readonly<Record<string, unknown>>;
  const shown: Record<string, unknown> = {};
  for (const field of fieldsOf(type)) {
    const value = values[field.jsonName];
    if (isZero(value)) continue;
    shown[field.name] = Array.isArray(value)
      ? value.map((one) => valueOf(field, one))
      : valueOf(field, value);
  }
  return shown;
}

const chunkLength = 256 * 1024;

/**
 * `goJson` as one line of text. It comes in chunks, because a long list exceeds V8's longest
 * string.
 */
export function* goJsonChunks(type: string, message: object): Iterable<string> {
  const values = message as Readonly<Record<string, unknown>>;
  let [text, separator] = ['{', ''];
  for (const field of fieldsOf(type)) {
    const value = values[field.jsonName];
    if (isZero(value)) continue;
    const isList = Array.isArray(value);
    text += `${separator}"${field.name}":${isList ? '[' : ''}`;
    separator = '';
    for (const one of isList ? (value as unknown[]) : [value]) {
      text += separator + stringifyBigJson(valueOf(field, one));
      separator = ',';
      if (text.length < chunkLength) continue;
      yield text;
      text = '';
    }
    if (isList) text += ']';
  }
  yield `${text}}\n`;
}

function fieldsOf(type: string): readonly FieldDescriptor[] {
  const fields = messages[type];
  if (fields === undefined) throw new Error(`no message ${type}`);
  return fields;
}

function isZero(value: unknown): boolean {
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0;
  return value === undefined || value === 0 || value === 0n || value === '' || value === false;
}

function valueOf({ type, typeName = '' }: FieldDescriptor, value: unknown): unknown {
  if (value instanceof Uint8Array)
    return Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64');
  if (typeof value === 'bigint') {
    return type === 'int64' ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value);
  }
  return type === 'message' ? goJson(typeName, value as object) : value;
}
