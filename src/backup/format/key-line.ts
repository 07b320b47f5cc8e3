/**
 * Encodes a key as a readable JSON line, for exports and change files. Text is stored as text
 * (`value`), other bytes as base64 (`valueBase64`).
 */
import { isUtf8 } from 'node:buffer';
import { formatId, maybeParseId } from '../../proto/ids.ts';

export type KeyRecord = {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0 means no lease. */
  readonly lease: bigint;
};

export type Fields = Readonly<Record<string, unknown>>;

/** The fields are assigned one by one, because spreading them takes most of an export's time. */
export function keyFields(record: KeyRecord): Record<string, unknown> {
  const fields = bytesField('value', record.value, bytesField('key', record.key));
  fields['createRevision'] = record.createRevision;
  fields['modRevision'] = record.modRevision;
  fields['version'] = record.version;
  if (record.lease !== 0n) fields['lease'] = formatId(record.lease);
  return fields;
}

/** Throws if a field is missing or has the wrong type. */
export function recordOf(fields: Fields): KeyRecord {
  const lease = fields['lease'];
  return {
    key: bytesOfField(fields, 'key'),
    value: bytesOfField(fields, 'value'),
    createRevision: countOf(fields, 'createRevision'),
    modRevision: countOf(fields, 'modRevision'),
    version: countOf(fields, 'version'),
    lease: lease === undefined ? 0n : leaseOf(lease),
  };
}

/** Adds the field to `fields`, and returns them. */
export function bytesField(
  name: string,
  bytes: Uint8Array,
  fields: Record<string, unknown> = {},
): Record<string, unknown> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (isUtf8(buffer)) fields[name] = buffer.toString('utf8');
  else fields[`${name}Base64`] = buffer.toString('base64');
  return fields;
}

export function bytesOfField(fields: Fields, name: string): Uint8Array {
  const [text, base64] = [fields[name], fields[`${name}Base64`]];
  if (typeof text === 'string' && base64 === undefined) {
    if (text.isWellFormed()) return Buffer.from(text, 'utf8');
    throw new Error(`its ${name} has half of a surrogate pair, which UTF-8 cannot hold`);
  }
  if (typeof base64 === 'string' && text === undefined) {
    const bytes = Buffer.from(base64, 'base64');
    // Node.js silently skips invalid base64 characters.
    const again = bytes.toString('base64');
    if (again === base64 || again.replace(/=+$/, '') === base64.replace(/=+$/, '')) return bytes;
  }
  throw new Error(`it has no ${name} as text or in base64`);
}

export function countOf(fields: Fields, name: string): number {
  const count = fields[name];
  if (Number.isSafeInteger(count) && Number(count) >= 0) return Number(count);
  throw new Error(`its ${name} is not a number`);
}

export function leaseOf(text: unknown): bigint {
  const id = typeof text === 'string' ? maybeParseId(text) : undefined;
  if (id === undefined) throw new Error('its lease is not a hexadecimal id');
  return BigInt.asIntN(64, id);
}

/** Throws if the line is not a JSON object. */
export function fieldsOf(line: string): Fields {
  const fields = JSON.parse(line) as unknown;
  if (typeof fields === 'object' && fields !== null && !Array.isArray(fields)) {
    return fields as Fields;
  }
  throw new Error('it is not a JSON object');
}
