import { VarintReader, writeVarint } from '../../../proto/fields.ts';
import { indexRoom, readChecksum } from '../../storage/backend/checksums/record-checksum.ts';
import { readLeaseId, writeLeaseId } from './lease-bytes.ts';
import type { Revision } from './revision.ts';

/*
 * A key's record in the index:
 *
 *   flags u8 | newest.main | [newest.sub] | newest.main − create_revision | version
 *   | [lease, 8 bytes]
 *   | number of trees u8 | size of the first tree u8 { main before − main | sub | size u8 }…
 *   | room for the checksum, which `KeyIndex` or the backend fills
 *
 * The trees form the skew-binary list of the key's versions. Each entry is the root of a complete
 * tree of 2^size − 1 versions, newest first; the first root is the newest version. They give the
 * next version's jump pointer without reading the history (history-record.ts), and let a read at an
 * old revision start near its target. There are about log2(versions) entries at most. The next
 * write drops roots at or below the compacted revision, which no read visits.
 */
const flag = { tombstone: 1, lease: 2, sub: 4 } as const;

export type Tree = Revision & { readonly size: number };

export const indexRecordBytesMax = 1 + 4 * 8 + 8 + 1 + 64 * 17 + indexRoom.bytes;

const scratch = Buffer.alloc(indexRecordBytesMax);
/** Views of `scratch` by length, so that encoding allocates nothing. */
const scratchViews: Uint8Array[] = [];
const scratchReader = new VarintReader();

/**
 * Adds a version to a key's record: `read`, `addVersion`, `encode`. One instance is reused, because
 * this runs for every change.
 */
export class IndexUpdate {
  /** False for a key that has no record. */
  exists = false;
  main = 0;
  sub = 0;
  tombstone = false;
  /** 0 in a tombstone, like `version`. */
  createRevision = 0;
  version = 0;
  lease = 0n;
  /** The checksum of the record that was read, or 0 if there was no record. */
  checksum = 0;
  /** The added version's jump target; `jumpMain` is 0 if it has no target. */
  jumpMain = 0;
  jumpSub = 0;
  /** The trees, newest first. Elements from `#count` on are stale. */
  readonly #mains: number[] = [];
  readonly #subs: number[] = [];
  readonly #sizes: number[] = [];
  #count = 0;

  /** The record begins at `start`. */
  read(bytes: Uint8Array | undefined, start = 0): void {
    this.exists = bytes !== undefined;
    if (bytes === undefined) {
      this.main = 0;
      this.sub = 0;
      this.tombstone = false;
      this.createRevision = 0;
      this.version = 0;
      this.lease = 0n;
      this.#count = 0;
      this.checksum = 0;
      return;
    }
    const flags = bytes[start] as number;
    scratchReader.start(bytes, start + 1);
    this.main = scratchReader.next();
    this.sub = (flags & flag.sub) === 0 ? 0 : scratchReader.next();
    this.tombstone = (flags & flag.tombstone) !== 0;
    const age = scratchReader.next();
    this.createRevision = this.tombstone ? 0 : this.main - age;
    this.version = scratchReader.next();
    this.lease = takeLease(bytes, flags);
    this.#readTrees(bytes);
    this.checksum = (flags & indexRoom.flag) === 0 ? 0 : readChecksum(bytes, scratchReader.at);
  }

  /**
   * If the first two trees have the same size, they merge under the new version, whose jump pointer
   * skips both. Otherwise the new version forms its own tree and jumps to its predecessor.
   */
  addVersion(main: number, sub: number, compactRevision: number): void {
    const joins = this.#count > 1 && this.#sizes[0] === this.#sizes[1];
    const jumpsTo = joins ? 2 : 0;
    const hasJump = jumpsTo < this.#count;
    this.jumpMain = hasJump ? (this.#mains[jumpsTo] as number) : 0;
    this.jumpSub = hasJump ? (this.#subs[jumpsTo] as number) : 0;
    if (joins) this.#joinFirst(main, sub);
    else this.#insertFirst(main, sub);
    const kept = joins ? 1 : Math.min(2, this.#count);
    while (this.#count > kept && (this.#mains[this.#count - 1] as number) <= compactRevision) {
      this.#count--;
    }
    this.main = main;
    this.sub = sub;
  }

  /** A view of a scratch buffer, valid until the next call: the backend copies it at once. */
  encode(): Uint8Array {
    let flags = this.tombstone ? flag.tombstone : 0;
    if (this.lease !== 0n) flags |= flag.lease;
    if (this.sub !== 0) flags |= flag.sub;
    scratch[0] = flags | indexRoom.flag;
    let at = writeVarint(scratch, 1, this.main);
    if (this.sub !== 0) at = writeVarint(scratch, at, this.sub);
    at = writeVarint(scratch, at, this.tombstone ? 0 : this.main - this.createRevision);
    at = writeVarint(scratch, at, this.version);
    if (this.lease !== 0n) at = writeLeaseId(scratch, at, this.lease);
    scratch[at++] = this.#count;
    let before = this.main;
    for (let i = 0; i < this.#count; i++) {
      const main = this.#mains[i] as number;
      if (i > 0) {
        at = writeVarint(scratch, at, before - main);
        at = writeVarint(scratch, at, this.#subs[i] as number);
      }
      before = main;
      scratch[at++] = this.#sizes[i] as number;
    }
    for (let i = 0; i < indexRoom.bytes; i++) scratch[at++] = 0;
    scratchViews[at] ??= new Uint8Array(scratch.buffer, scratch.byteOffset, at);
    return scratchViews[at] as Uint8Array;
  }

  #readTrees(bytes: Uint8Array): void {
    const count = bytes[scratchReader.at++] as number;
    let before = this.main;
    for (let i = 0; i < count; i++) {
      if (i > 0) before -= scratchReader.next();
      this.#mains[i] = before;
      this.#subs[i] = i > 0 ? scratchReader.next() : this.sub;
      this.#sizes[i] = bytes[scratchReader.at++] as number;
    }
    this.#count = count;
  }

  #joinFirst(main: number, sub: number): void {
    this.#mains[0] = main;
    this.#subs[0] = sub;
    this.#sizes[0] = (this.#sizes[0] as number) + 1;
    for (let i = 2; i < this.#count; i++) this.#move(i, i - 1);
    this.#count--;
  }

  #insertFirst(main: number, sub: number): void {
    for (let i = this.#count; i > 0; i--) this.#move(i - 1, i);
    this.#mains[0] = main;
    this.#subs[0] = sub;
    this.#sizes[0] = 1;
    this.#count++;
  }

  #move(from: number, to: number): void {
    this.#mains[to] = this.#mains[from] as number;
    this.#subs[to] = this.#subs[from] as number;
    this.#sizes[to] = this.#sizes[from] as number;
  }
}

function takeLease(bytes: Uint8Array, flags: number): bigint {
  if ((flags & flag.lease) === 0) return 0n;
  const at = scratchReader.at;
  scratchReader.at += 8;
  return readLeaseId(bytes, at);
}

/** The part of a record that range scans need, filled in place: one object serves a whole scan. */
export class IndexHead {
  main = 0;
  sub = 0;
  tombstone = false;
  createRevision = 0;
  version = 0;
  /** Where the lease id is in the record's bytes, or 0. Most scans do not pay for decoding it. */
  #leaseAt = 0;

  /** The record begins at `start`. */
  read(bytes: Uint8Array, start = 0): void {
    const flags = bytes[start] as number;
    scratchReader.start(bytes, start + 1);
    this.main = scratchReader.next();
    this.sub = (flags & flag.sub) === 0 ? 0 : scratchReader.next();
    this.tombstone = (flags & flag.tombstone) !== 0;
    this.createRevision = this.main - scratchReader.next();
    this.version = scratchReader.next();
    this.#leaseAt = (flags & flag.lease) === 0 ? 0 : scratchReader.at;
  }

  /** `bytes` must be those that were read last. */
  leaseIn(bytes: Uint8Array): bigint {
    return this.#leaseAt === 0 ? 0n : readLeaseId(bytes, this.#leaseAt);
  }
}

export function isTombstoneRecord(bytes: Uint8Array, start = 0): boolean {
  return ((bytes[start] as number) & flag.tombstone) !== 0;
}

/** The fields of a live key that compares and puts need. */
export type LiveKey = Revision & {
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
};

/** The record must not be a tombstone. */
export function decodeLiveKey(bytes: Uint8Array, start = 0): LiveKey {
  const flags = bytes[start] as number;
  scratchReader.start(bytes, start + 1);
  const main = scratchReader.next();
  const sub = (flags & flag.sub) === 0 ? 0 : scratchReader.next();
  const createRevision = main - scratchReader.next();
  const version = scratchReader.next();
  return { main, sub, createRevision, version, lease: takeLease(bytes, flags) };
}

/** Returns at least one tree; the first is rooted at the newest version. */
export function decodeTrees(bytes: Uint8Array): Tree[] {
  const flags = bytes[0] as number;
  scratchReader.start(bytes, 1);
  const main = scratchReader.next();
  const sub = (flags & flag.sub) === 0 ? 0 : scratchReader.next();
  scratchReader.next();
  scratchReader.next();
  if ((flags & flag.lease) !== 0) scratchReader.at += 8;
  const count = bytes[scratchReader.at++] as number;
  const trees: Tree[] = [{ main, sub, size: bytes[scratchReader.at++] as number }];
  let before = main;
  for (let i = 1; i < count; i++) {
    before -= scratchReader.next();
    const treeSub = scratchReader.next();
    trees.push({ main: before, sub: treeSub, size: bytes[scratchReader.at++] as number });
  }
  return trees;
}
