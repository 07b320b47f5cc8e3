import { VarintReader, writeVarint } from '../../../proto/fields.ts';
import { historyRoom } from '../../storage/backend/checksums/record-checksum.ts';
import type { Revision } from './revision.ts';

/*
 * Value of the history bucket: how to reach older versions of the same key, then the KeyValue.
 *
 *   header length u8 | flags u8 | [main − previous.main, previous.sub]
 *                               | [main − jump.main, jump.sub]           (varints)
 *   | room for the checksum, which the backend fills | mvccpb.KeyValue
 *
 * `previous` is the key's next older record. `jump` is an older one chosen so that any version is
 * reached in O(log versions) steps (the jump pointers of a skew-binary list; Myers 1983). It is
 * left out when it would be the same as `previous`. Both carry the revision they lead to, so a walk
 * decides without reading the target. A target may be gone: compaction removes what no reader at or
 * after the compacted revision can need, and such a reader never follows a pointer there.
 */
const flag = { tombstone: 1, previous: 2, jump: 4, previousIsTombstone: 8 } as const;

export const historyHeaderBytesMax = 2 + 4 * 8 + historyRoom.bytes;

/**
 * Writes the header for a record at `main` and returns the KeyValue's offset. A `previousMain` or
 * `jumpMain` of 0 means that there is no such version.
 */
export function writeHistoryHeader(
  target: Uint8Array,
  start: number,
  main: number,
  tombstone: boolean,
  previousMain: number,
  previousSub: number,
  previousIsTombstone: boolean,
  jumpMain: number,
  jumpSub: number,
): number {
  let at = start + 2;
  let flags = tombstone ? flag.tombstone : 0;
  if (previousMain !== 0) {
    flags |= previousIsTombstone ? flag.previous | flag.previousIsTombstone : flag.previous;
    at = writeVarint(target, at, main - previousMain);
    at = writeVarint(target, at, previousSub);
  }
  if (jumpMain !== 0 && (jumpMain !== previousMain || jumpSub !== previousSub)) {
    flags |= flag.jump;
    at = writeVarint(target, at, main - jumpMain);
    at = writeVarint(target, at, jumpSub);
  }
  for (let i = 0; i < historyRoom.bytes; i++) target[at++] = 0;
  target[start] = at - start;
  target[start + 1] = flags | historyRoom.flag;
  return at;
}

export type HistoryHeader = {
  readonly tombstone: boolean;
  readonly previous: Revision | undefined;
  readonly previousIsTombstone: boolean;
  /** Equal to `previous` when the record stores no jump pointer. */
  readonly jump: Revision | undefined;
};

const scratchReader = new VarintReader();

export function readHistoryHeader(record: Uint8Array, main: number): HistoryHeader {
  const flags = record[1] as number;
  scratchReader.start(record, 2);
  const previous =
    (flags & flag.previous) === 0
      ? undefined
      : { main: main - scratchReader.next(), sub: scratchReader.next() };
  const jump =
    (flags & flag.jump) === 0
      ? previous
      : { main: main - scratchReader.next(), sub: scratchReader.next() };
  return {
    tombstone: (flags & flag.tombstone) !== 0,
    previous,
    previousIsTombstone: (flags & flag.previousIsTombstone) !== 0,
    jump,
  };
}

export function isTombstone(bytes: Uint8Array, start = 0): boolean {
  return ((bytes[start + 1] as number) & flag.tombstone) !== 0;
}

/** A view of the KeyValue. */
export function keyValueOf(record: Uint8Array): Uint8Array {
  return record.subarray(keyValueOffset(record, 0));
}

/** The KeyValue's offset relative to the record at `start`. */
export function keyValueOffset(bytes: Uint8Array, start: number): number {
  return bytes[start] as number;
}
