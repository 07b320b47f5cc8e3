/** Lays out lmdb's trees from sorted entries, in the format that lmdb-page.ts describes. */
import { emptyBytes, writeU64 } from '../../../../base/bytes.ts';
import { copyBytes } from '../../../../base/cursor.ts';
import type { Bucket } from '../backend.ts';
import {
  bodyBytes,
  headerBytes,
  keyAt,
  nodeAt,
  nodeBytesMax,
  nodeFlag,
  nodeHeadBytes,
  overflowPagesFor,
  overflowRefBytes,
  pageFlag,
  type TreeRoot,
} from '../lmdb/lmdb-page.ts';
import { pageBytes } from '../lmdb/prepare-file.ts';

/**
 * The records of the table `history` never change, so its leaves are filled completely. Other
 * tables keep some room, because their records grow and would split every full leaf.
 */
export function leafFillOf(bucket: Bucket): number {
  return bucket === 'history' ? 1 : 7 / 8;
}

/** New pages at the end of a file, in two buffers: one fills while the other is being written. */
export class NewPages {
  readonly transaction: number;
  nextPage: number;
  filledBytes = 0;
  #filling = Buffer.alloc(0);
  #taken = Buffer.alloc(0);

  constructor(firstPage: number, transaction: number) {
    this.nextPage = firstPage;
    this.transaction = transaction;
  }

  /** Appends pages with a header of this kind. The caller overwrites the rest, from byte 20 on. */
  add(flags: number, count: number): Buffer {
    const end = this.filledBytes + count * pageBytes;
    if (end > this.#filling.length) {
      const grown = Buffer.allocUnsafeSlow(2 * end);
      this.#filling.copy(grown, 0, 0, this.filledBytes);
      this.#filling = grown;
    }
    const page = this.#filling.subarray(this.filledBytes, end);
    writeU64(page, 0, this.nextPage);
    writeU64(page, 8, this.transaction);
    page.writeUInt32LE(flags << 16, 16);
    this.filledBytes = end;
    this.nextPage += count;
    return page;
  }

  /** The pages added since the last call; valid until the next one. */
  take(): { readonly bytes: Buffer; readonly position: number } {
    const bytes = this.#filling.subarray(0, this.filledBytes);
    [this.#filling, this.#taken] = [this.#taken, this.#filling];
    this.filledBytes = 0;
    return { bytes, position: this.nextPage * pageBytes - bytes.length };
  }
}

/** The room that a node takes in its page, with its offset. */
export function nodeBytesWithOffset(nodeBytes: number): number {
  return 2 + nodeBytes + (nodeBytes & 1);
}

function roomFor(contentBytes: number): number {
  return nodeBytesWithOffset(nodeHeadBytes + contentBytes);
}

/** Up to this length, a loop over words is faster than a call into the runtime. */
const loopBytesMax = 400;

/** A branch or leaf that is being filled: offsets from the front, nodes from the back. */
class OpenPage {
  readonly bytes = Buffer.alloc(pageBytes);
  readonly #fields = new DataView(this.bytes.buffer);
  #lower = 0;
  #upper = bodyBytes;

  get usedBytes(): number {
    return this.#lower + bodyBytes - this.#upper;
  }

  /** Writes a node's head and returns the offset for its key, which the value follows. */
  addNode(lowAndHigh: number, flags: number, keyBytes: number, valueBytes: number): number {
    this.#upper -= roomFor(keyBytes + valueBytes) - 2;
    const node = headerBytes + this.#upper;
    this.#fields.setUint16(headerBytes + this.#lower, this.#upper, true);
    this.#lower += 2;
    this.#fields.setUint32(node, lowAndHigh, true);
    this.#fields.setUint16(node + 4, flags, true);
    this.#fields.setUint16(node + 6, keyBytes, true);
    return node + nodeHeadBytes;
  }

  /** Takes over a node of another page. Its length must be even. */
  copyNode(page: DataView, node: number, length: number): void {
    const fields = this.#fields;
    this.#upper -= length;
    const at = headerBytes + this.#upper;
    fields.setUint16(headerBytes + this.#lower, this.#upper, true);
    this.#lower += 2;
    if (length > loopBytesMax) {
      this.bytes.set(new Uint8Array(page.buffer, page.byteOffset + node, length), at);
      return;
    }
    for (let i = 0; i + 4 <= length; i += 4) {
      fields.setInt32(at + i, page.getInt32(node + i, true), true);
    }
    fields.setUint16(at + length - 2, page.getUint16(node + length - 2, true), true);
  }

  /** Moves the nodes into a new page and returns its number. */
  moveTo(pages: NewPages, flags: number): number {
    this.#fields.setUint16(20, this.#lower, true);
    this.#fields.setUint16(22, this.#upper, true);
    this.bytes.fill(0, headerBytes + this.#lower, headerBytes + this.#upper);
    this.bytes.copy(pages.add(flags, 1), 20, 20);
    this.#lower = 0;
    this.#upper = bodyBytes;
    return pages.nextPage - 1;
  }
}

type Child = { readonly firstKey: Uint8Array; readonly page: number };
/** The pages of one height that have no parent yet, and the room that they will take in it. */
type Level = { children: Child[]; bytes: number };

/** Builds one tree from the leaves up. It holds one page for each level, whatever the size. */
export class TreeBuilder {
  readonly #pages: NewPages;
  readonly #leafBytesMax: number;
  readonly #leaf = new OpenPage();
  readonly #branch = new OpenPage();
  readonly #levels: Level[] = [];
  readonly #counts = { branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };

  /** `fill` is the fraction of each leaf to use, above one half. */
  constructor(pages: NewPages, fill: number) {
    this.#pages = pages;
    this.#leafBytesMax = Math.floor(bodyBytes * fill);
  }

  /** Copies an entry out of larger buffers. Keys must ascend. The value may get a `head`. */
  add(
    key: Uint8Array,
    keyStart: number,
    keyBytes: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    head: Uint8Array = emptyBytes,
    headBytes = 0,
  ): void {
    const leaf = this.#leaf;
    const valueBytes = headBytes + valueEnd - valueStart;
    const isBig = nodeHeadBytes + keyBytes + valueBytes > nodeBytesMax;
    const storedBytes = isBig ? overflowRefBytes : valueBytes;
    if (leaf.usedBytes + roomFor(keyBytes + storedBytes) > this.#leafBytesMax) this.#endLeaf();
    const start = leaf.addNode(valueBytes, isBig ? nodeFlag.bigData : 0, keyBytes, storedBytes);
    copyBytes(key, keyStart, keyStart + keyBytes, leaf.bytes, start);
    const target = isBig ? this.#overflow(valueBytes, start + keyBytes) : leaf.bytes;
    const at = isBig ? headerBytes : start + keyBytes;
    copyBytes(head, 0, headBytes, target, at);
    copyBytes(value, valueStart, valueEnd, target, at + headBytes);
    this.#counts.entries += 1;
  }

  /** Like `add` and faster, for a node of another leaf that holds its value itself. */
  copyNode(page: DataView, node: number, end: number): void {
    const room = nodeBytesWithOffset(end - node);
    if (this.#leaf.usedBytes + room > this.#leafBytesMax) this.#endLeaf();
    this.#leaf.copyNode(page, node, room - 2);
    this.#counts.entries += 1;
  }

  finish(): TreeRoot {
    if (this.#leaf.usedBytes > 0) this.#endLeaf();
    // Ending a branch can add a level, which this loop then visits.
    for (const [height, { children }] of this.#levels.entries()) {
      if (children.length > 1) this.#endBranch(height, children);
    }
    const page = this.#levels.at(-1)?.children[0]?.page;
    return { ...this.#counts, depth: this.#levels.length, page };
  }

  /** Returns pages with room for the value after their header. */
  #overflow(valueBytes: number, refAt: number): Buffer {
    const count = overflowPagesFor(valueBytes);
    writeU64(this.#leaf.bytes, refAt, this.#pages.nextPage);
    writeU64(this.#leaf.bytes, refAt + 8, this.#pages.transaction);
    writeU64(this.#leaf.bytes, refAt + 16, count);
    const page = this.#pages.add(pageFlag.overflow, count);
    page.writeUInt32LE(count, 20);
    page.fill(0, headerBytes + valueBytes);
    this.#counts.overflowPages += count;
    return page;
  }

  #endLeaf(): void {
    const { bytes } = this.#leaf;
    const firstKey = Buffer.from(keyAt(bytes, nodeAt(bytes, 0)));
    this.#counts.leafPages += 1;
    this.#addChild(0, { firstKey, page: this.#leaf.moveTo(this.#pages, pageFlag.leaf) });
  }

  /**
   * A branch needs at least two children, so a full branch leaves its last child to the next
   * branch. Three children always fit into a page.
   */
  #addChild(height: number, child: Child): void {
    const level = this.#levels[height];
    if (level === undefined) {
      this.#levels.push({ children: [child], bytes: roomFor(0) });
      return;
    }
    const room = roomFor(child.firstKey.length);
    if (level.bytes + room > bodyBytes) {
      this.#endBranch(height, level.children.splice(0, level.children.length - 1));
      level.bytes = roomFor(0);
    }
    level.children.push(child);
    level.bytes += room;
  }

  #endBranch(height: number, children: readonly Child[]): void {
    const branch = this.#branch;
    for (const [i, { firstKey, page }] of children.entries()) {
      const key = i === 0 ? emptyBytes : firstKey;
      branch.bytes.set(key, branch.addNode(page, Math.floor(page / 2 ** 32), key.length, 0));
    }
    this.#counts.branchPages += 1;
    const { firstKey } = children[0] as Child;
    this.#addChild(height + 1, { firstKey, page: branch.moveTo(this.#pages, pageFlag.branch) });
  }
}
