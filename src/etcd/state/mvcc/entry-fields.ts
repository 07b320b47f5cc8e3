import { VarintReader } from '../../../proto/fields.ts';

/**
 * The fields that sorting and filtering use, of one encoded KeyValue in a Range response.
 * entry-run.ts describes such an entry.
 */
export type EntryFields = {
  /** The entry is `bytes` from `start` to `end`; its message starts at `message`. */
  readonly bytes: Buffer;
  readonly memory: ChunkMemory;
  readonly start: number;
  readonly message: number;
  readonly end: number;
  readonly keyStart: number;
  readonly keyEnd: number;
  createRevision: number;
  modRevision: number;
  version: number;
  valueStart: number;
  /** The lease follows, if the key has one. */
  valueEnd: number;
};

/**
 * The buffer and offset of `bytes`. They are cached, because asking a typed array for them is a
 * call into the runtime.
 */
type ChunkMemory = { readonly buffer: ArrayBufferLike; readonly offset: number };

const scratchReader = new VarintReader();

/** Parses the entries of encoded chunks, in order. */
export function entriesIn(chunks: readonly Uint8Array[]): EntryFields[] {
  const found: EntryFields[] = [];
  for (const chunk of chunks) {
    const memory = { buffer: chunk.buffer, offset: chunk.byteOffset };
    const bytes = Buffer.from(memory.buffer, memory.offset, chunk.length);
    for (let at = 0; at < bytes.length; ) {
      const entry = entryAt(bytes, memory, at);
      found.push(entry);
      at = entry.end;
    }
  }
  return found;
}

function entryAt(bytes: Buffer, memory: ChunkMemory, start: number): EntryFields {
  scratchReader.start(bytes, start + 1);
  const length = scratchReader.next();
  const message = scratchReader.at;
  const end = message + length;
  scratchReader.at++;
  const keyBytes = scratchReader.next();
  const keyStart = scratchReader.at;
  const keyEnd = keyStart + keyBytes;
  const fields: EntryFields = {
    bytes,
    memory,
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
  scratchReader.at = keyEnd;
  readRest(bytes, fields);
  return fields;
}

/** Stops at the value: only the lease can follow, and it is not a sort target. */
function readRest(bytes: Buffer, fields: EntryFields): void {
  while (scratchReader.at < fields.end) {
    switch (bytes[scratchReader.at++]) {
      case 0x10:
        fields.createRevision = scratchReader.next();
        break;
      case 0x18:
        fields.modRevision = scratchReader.next();
        break;
      case 0x20:
        fields.version = scratchReader.next();
        break;
      case 0x2a: {
        const length = scratchReader.next();
        fields.valueStart = scratchReader.at;
        fields.valueEnd = scratchReader.at + length;
        return;
      }
      default:
        fields.valueStart = fields.valueEnd = scratchReader.at - 1;
        return;
    }
  }
}
