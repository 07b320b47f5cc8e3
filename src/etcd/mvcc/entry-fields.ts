import { VarintReader } from '../proto/fields.ts';

/** The fields of a list entry (entry-run.ts) that sorting and filtering use. */
export type EntryFields = {
  /** The entry is `bytes` from `start` to `end`; its message starts at `message`. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly message: number;
  readonly end: number;
  readonly keyStart: number;
  readonly keyEnd: number;
  createRevision: number;
  modRevision: number;
  version: number;
  valueStart: number;
  valueEnd: number;
};

const reader = new VarintReader();

/** Parses the entries of encoded chunks, in order. */
export function entriesIn(chunks: readonly Uint8Array[]): EntryFields[] {
  const found: EntryFields[] = [];
  for (const chunk of chunks) {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    for (let at = 0; at < bytes.length; ) {
      const entry = entryAt(bytes, at);
      found.push(entry);
      at = entry.end;
    }
  }
  return found;
}

function entryAt(bytes: Buffer, start: number): EntryFields {
  reader.start(bytes, start + 1);
  const length = reader.next();
  const message = reader.at;
  const end = message + length;
  reader.at++;
  const keyBytes = reader.next();
  const keyStart = reader.at;
  const keyEnd = keyStart + keyBytes;
  const fields: EntryFields = {
    bytes,
    start,
    message,
    end,
    keyStart,
    keyEnd,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    valueStart: end,
    valueEnd: end,
  };
  reader.at = keyEnd;
  readRest(bytes, fields);
  return fields;
}

/** Stops at the value: only the lease can follow, and it is not a sort target. */
function readRest(bytes: Buffer, fields: EntryFields): void {
  while (reader.at < fields.end) {
    switch (bytes[reader.at++]) {
      case 0x10:
        fields.createRevision = reader.next();
        break;
      case 0x18:
        fields.modRevision = reader.next();
        break;
      case 0x20:
        fields.version = reader.next();
        break;
      case 0x2a: {
        const length = reader.next();
        fields.valueStart = reader.at;
        fields.valueEnd = reader.at + length;
        return;
      }
      default:
        return;
    }
  }
}
