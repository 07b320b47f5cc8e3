/**
 * Exported keys: lines of JSON in UTF-8.
 *
 *   {"format":"etcd-ts keys 1","clusterId":"…","revision":88121,"prefix":"/tenants/a/"}
 * {"key":"/tenants/a/x","value":"text","createRevision":…,"modRevision":…,"version":…}
 * {"key":"/tenants/a/y","valueBase64":"/w==","createRevision":…,…,"lease":"…","ttl":60}
 * {"end":true,"keys":2}
 *
 * Lines may be taken out, changed or added by hand, also after the closing line. The header and the
 * closing line must be there: a file without the closing line counts as cut short.
 */
import { isUtf8 } from 'node:buffer';
import {
  bytesField,
  bytesOfField,
  countOf,
  type Fields,
  fieldsOf,
  type KeyRecord,
  keyFields,
} from '../format/key-line.ts';
import type { ExportedLease } from './key-leases.ts';

const format = 'etcd-ts keys 1';
/** A line is held in memory. A value of 40 MiB fits even if each of its bytes is escaped. */
const lineBytesMax = 256 * 1024 * 1024;

export type KeysHeader = {
  readonly clusterId: string;
  readonly revision: number;
  readonly prefix: Uint8Array;
};

export function headerLine({ clusterId, revision, prefix }: KeysHeader): string {
  return lineOf({ format, clusterId, revision, ...bytesField('prefix', prefix) });
}

/**
 * `ttl` is the granted TTL of the key's lease. It is 0 if the key has no lease, or the lease has
 * ended.
 */
export function recordLine(record: KeyRecord, ttl = 0): string {
  const fields = keyFields(record);
  if (ttl > 0) fields['ttl'] = ttl;
  return lineOf(fields);
}

export function endLine(keys: number): string {
  return lineOf({ end: true, keys });
}

function lineOf(fields: Fields): string {
  return `${JSON.stringify(fields)}\n`;
}

/** The fields of a key that an import uses. */
export type KeyToImport = {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: ExportedLease | undefined;
  readonly line: number;
};

export type KeysFile = {
  readonly header: KeysHeader;
  /** Throws after the last key if the file is truncated. */
  readonly keys: AsyncIterable<KeyToImport>;
};

type Line = { readonly number: number; readonly bytes: Buffer };

/** Parses an export. Errors include the line number. */
export async function readKeys(chunks: AsyncIterable<Uint8Array>): Promise<KeysFile> {
  const lines = linesOf(chunks);
  for (let next = await lines.next(); next.done !== true; next = await lines.next()) {
    const header = headerOf(next.value);
    if (header !== undefined) return { header, keys: keysIn(lines) };
  }
  throw new Error('it is not an export of keys: it is empty');
}

/** Undefined for a blank line. */
function headerOf(line: Line): KeysHeader | undefined {
  if (/^(fffe|feff|7b00|007b)/.test(line.bytes.toString('hex', 0, 2))) {
    throw new Error('it is UTF-16 text: save it as UTF-8');
  }
  const notExport = `it is not an export of keys: its first line does not say "${format}"`;
  if (!line.bytes.includes(format) && line.bytes.toString().trim() !== '') {
    throw new Error(notExport);
  }
  const fields = fieldsIn(line);
  if (fields === undefined) return undefined;
  if (fields['format'] !== format) throw new Error(notExport);
  return numbered(line.number, () => ({
    clusterId: String(fields['clusterId']),
    revision: countOf(fields, 'revision'),
    prefix: bytesOfField(fields, 'prefix'),
  }));
}

async function* keysIn(lines: AsyncIterable<Line>): AsyncGenerator<KeyToImport> {
  let isClosed = false;
  for await (const line of lines) {
    const fields = fieldsIn(line);
    if (fields === undefined) continue;
    if (fields['format'] === format) {
      throw new Error(`line ${line.number}: another export begins here: import each on its own`);
    }
    if (fields['end'] === true && !('key' in fields || 'keyBase64' in fields)) {
      isClosed = true;
      continue;
    }
    yield numbered(line.number, () => ({
      key: keyOf(fields),
      value: bytesOfField(fields, 'value'),
      lease: leaseIn(fields, line.number),
      line: line.number,
    }));
  }
  if (!isClosed) throw new Error('it is cut short: its last line is missing');
}

/** Undefined for a blank line. */
function fieldsIn({ number, bytes }: Line): Fields | undefined {
  return numbered(number, () => {
    if (!isUtf8(bytes)) throw new Error('it is not UTF-8 text: save the file as UTF-8');
    // `trim` also removes a byte order mark.
    const text = bytes.toString('utf8').trim();
    if (text === '') return undefined;
    try {
      return fieldsOf(text);
    } catch (cause) {
      if (!(cause instanceof SyntaxError)) throw cause;
      if (text.includes('}\r{')) throw new Error('its lines end with CR alone: use LF', { cause });
      throw new Error(`it is not one whole JSON object: ${cause.message}`, { cause });
    }
  });
}

function keyOf(fields: Fields): Uint8Array {
  const key = bytesOfField(fields, 'key');
  if (key.length === 0) throw new Error('a key cannot be empty');
  return key;
}

/** A lease may be a number, as in etcdctl's JSON. A key with only a TTL gets its own lease. */
function leaseIn(fields: Fields, line: number): ExportedLease | undefined {
  if (fields['lease'] === undefined && fields['ttl'] === undefined) return undefined;
  const id = JSON.stringify(fields['lease'] ?? 0);
  const ttlSeconds = fields['ttl'] === undefined ? 0 : countOf(fields, 'ttl');
  if (!/^"?0*"?$/.test(id)) return { id, ttlSeconds };
  return ttlSeconds > 0 ? { id: `line ${line}`, ttlSeconds } : undefined;
}

function numbered<T>(line: number, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new Error(`line ${line}: ${(cause as Error).message}`, { cause });
  }
}

/** Splits at newlines only. Node's readline also splits at characters that a value may contain. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Line, undefined> {
  let begun: Uint8Array[] = [];
  let [number, begunBytes] = [1, 0];
  for await (const chunk of chunks) {
    let start = 0;
    for (let end = chunk.indexOf(0x0a); end !== -1; end = chunk.indexOf(0x0a, start)) {
      yield { number, bytes: Buffer.concat([...begun, chunk.subarray(start, end)]) };
      [begun, begunBytes] = [[], 0];
      number += 1;
      start = end + 1;
    }
    begun.push(chunk.subarray(start));
    begunBytes += chunk.length - start;
    if (begunBytes > lineBytesMax) throw new Error(`line ${number}: it is longer than 256 MiB`);
  }
  yield { number, bytes: Buffer.concat(begun) };
  return undefined;
}
