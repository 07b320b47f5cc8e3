/**
 * Exported keys: lines of JSON in UTF-8.
 *
 *   {"format":"etcd-ts keys 1","clusterId":"…","revision":88121,"prefix":"/tenants/a/"}
 *   {"key":"/tenants/a/x","value":"text","createRevision":…,"modRevision":…,"version":…}
 *   {"key":"/tenants/a/y","valueBase64":"/w==","createRevision":…,"modRevision":…,…,"lease":"…"}
 *   {"end":true,"keys":2}
 *
 * Lines may be taken out or changed by hand. Only the first and the last must be there: without the
 * last one the file was cut short.
 */
import {
  bytesField,
  bytesOfField,
  countOf,
  type Fields,
  fieldsOf,
  type KeyRecord,
  keyFields,
} from './key-line.ts';

const format = 'etcd-ts keys 1';

export type KeysHeader = {
  readonly clusterId: string;
  readonly revision: number;
  readonly prefix: Uint8Array;
};

export function headerLine({ clusterId, revision, prefix }: KeysHeader): string {
  return lineOf({ format, clusterId, revision, ...bytesField('prefix', prefix) });
}

export function recordLine(record: KeyRecord): string {
  return lineOf(keyFields(record));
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
  readonly hasLease: boolean;
};

export type KeysFile = {
  readonly header: KeysHeader;
  /** Throws after the last key if the file is truncated. */
  readonly keys: AsyncIterable<KeyToImport>;
};

/** Parses an export. Errors include the line number. */
export async function readKeys(chunks: AsyncIterable<Uint8Array>): Promise<KeysFile> {
  const lines = linesOf(chunks);
  const first = await lines.next();
  const fields = first.done === true ? {} : numbered(1, () => fieldsOf(first.value));
  if (fields['format'] !== format) {
    throw new Error(`it is not an export of keys: its first line does not say "${format}"`);
  }
  const header = numbered(1, () => ({
    clusterId: String(fields['clusterId']),
    revision: countOf(fields, 'revision'),
    prefix: bytesOfField(fields, 'prefix'),
  }));
  return { header, keys: keysIn(lines) };
}

async function* keysIn(lines: AsyncIterable<string>): AsyncGenerator<KeyToImport> {
  let number = 1;
  for await (const line of lines) {
    number += 1;
    if (line.trim() === '') continue;
    const fields = numbered(number, () => fieldsOf(line));
    if (fields['end'] === true) return;
    yield numbered(number, () => ({
      key: keyOf(fields),
      value: bytesOfField(fields, 'value'),
      hasLease: fields['lease'] !== undefined,
    }));
  }
  throw new Error('it is cut short: its last line is missing');
}

function keyOf(fields: Fields): Uint8Array {
  const key = bytesOfField(fields, 'key');
  if (key.length === 0) throw new Error('a key cannot be empty');
  return key;
}

function numbered<T>(line: number, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new Error(`line ${line}: ${(cause as Error).message}`, { cause });
  }
}

/** Splits at newlines only. Node's readline also splits at characters that a value may contain. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string, undefined> {
  let begun: Uint8Array[] = [];
  for await (const chunk of chunks) {
    let start = 0;
    for (let end = chunk.indexOf(0x0a); end !== -1; end = chunk.indexOf(0x0a, start)) {
      yield Buffer.concat([...begun, chunk.subarray(start, end)]).toString('utf8');
      begun = [];
      start = end + 1;
    }
    if (start < chunk.length) begun.push(chunk.subarray(start));
  }
  if (begun.length > 0) yield Buffer.concat(begun).toString('utf8');
  return undefined;
}
