import type { FieldDescriptor } from '../../proto/descriptor.ts';
import { messages } from '../../proto/generated/descriptors.ts';

/**
 * Converts a message as Go's encoding/json does, which differs from protobuf's JSON mapping:
 * integers and enums are numbers, fields keep their .proto names, and zero values are omitted.
 */
export function goJson(type: string, message: object): Readonly<Record<string, unknown>> {
  const fields = messages[type];
  if (fields === undefined) throw new Error(`no message ${type}`);
  const values = message as Readonly<Record<string, unknown>>;
  const shown: Record<string, unknown> = {};
  for (const field of fields) {
    const value = values[field.jsonName];
    if (Array.isArray(value)) {
      if (value.length > 0) shown[field.name] = value.map((one) => valueOf(field, one));
    } else if (!isZero(value)) {
      shown[field.name] = valueOf(field, value);
    }
  }
  return shown;
}

function isZero(value: unknown): boolean {
  if (value instanceof Uint8Array) return value.length === 0;
  return value === undefined || value === 0 || value === 0n || value === '' || value === false;
}

function valueOf({ type, typeName = '' }: FieldDescriptor, value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (typeof value === 'bigint') {
    return type === 'int64' ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value);
  }
  return type === 'message' ? goJson(typeName, value as object) : value;
}
