import { emptyBytes, utf8Text } from '../../../base/bytes.ts';
import { comparePlaced, copyBytes, type PlacedCursor } from '../../../base/cursor.ts';
import { limits } from '../../config/limits.ts';
import { type ByteSource, openFileSource } from '../file-system/file-source.ts';
import {
  BUCKET_ELEMENT,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  META_BYTES,
  META_PAGES,
  type Meta,
  maybeReadMeta,
  PAGE_HEADER_BYTES,
  PageFlag,
  readPageHeader,
} from './bbolt-format.ts';

export class BboltCorruptError extends Error {
  override readonly name = 'BboltCorruptError';
}

/**
 * Reads a bbolt file that is not being written. Every step is bounds-checked and no walk visits a
 * page twice, so damage causes an error that names the page, never a loop or a huge allocation.
 */
export class BboltFile {
  readonly #source: ByteSource;
  readonly #meta: Meta;
  readonly #buckets = new Map<string, Buffer>();
  readonly #reads: ChunkedReads;
  /** Counted across all walks, for progress reports. */
  leafPagesRead = 0;

  constructor(source: ByteSource) {
    this.#source = source;
    this.#meta = readMeta(source);
    this.#reads = new ChunkedReads(source, this.sizeBytes, 'kept');
    for (const root = new LeafCursor(this.#leaves(this.#meta.root, this.#reads)); root.next(); ) {
      const [key, value] = root.views();
      const name = utf8Text(key);
      if (root.flags !== BUCKET_ELEMENT) throw corrupt(`the root holds ${name}, not a bucket`);
      if (value.length < BUCKET_HEADER_BYTES) throw corrupt(`bucket ${name} has no header`);
      this.#buckets.set(name, Buffer.from(value));
    }
  }

  /**
   * Bytes in use, which is what a snapshot of the file would have; the file itself may be longer.
   */
  get sizeBytes(): number {
    return this.#meta.highWater * this.#meta.pageBytes;
  }

  /** Names in key order. */
  buckets(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** Entries in key order; none for a bucket that does not exist. The views stay valid. */
  *entries(bucket: string): Iterable<readonly [Uint8Array, Uint8Array]> {
    for (const cursor = this.#cursor(bucket, this.#reads); cursor.next(); ) yield cursor.views();
  }

  /**
   * Yields the same entries as `entries`, as offsets into one buffer instead of a view for each.
   */
  placed(bucket: string): PlacedCursor {
    return this.#cursor(bucket, new ChunkedReads(this.#source, this.sizeBytes, 'reused'));
  }

  /** The entry with the greatest key, without reading the others; undefined in an empty bucket. */
  last(bucket: string): readonly [Uint8Array, Uint8Array] | undefined {
    let id = Number(this.#buckets.get(bucket)?.readBigUInt64LE(0) ?? 0);
    if (id === 0) return [...this.entries(bucket)].at(-1);
    const visited = new Uint8Array(Math.ceil(this.#meta.highWater / 8));
    for (;;) {
      const { page, flags, count } = this.#page(id, visited);
      const where = `page ${id}`;
      if (count === 0) return undefined;
      if (flags !== PageFlag.branch) {
        const cursor = new LeafCursor([{ page, count, where }]);
        while (cursor.next());
        return cursor.views();
      }
      id = branchChild(page, count - 1, count, where);
    }
  }

  /** Counts a bucket's leaf pages without reading them, since all leaves are at the same depth. */
  leafPages(bucket: string): number {
    const root = Number(this.#buckets.get(bucket)?.readBigUInt64LE(0) ?? 0);
    const visited = new Uint8Array(Math.ceil(this.#meta.highWater / 8));
    for (let level = root === 0 ? [] : [root]; ; ) {
      const pages = level.slice(0, 1).map((id) => this.#page(id, visited));
      if (pages[0]?.flags !== PageFlag.branch) return level.length;
      for (const id of level.slice(1)) pages.push(this.#page(id, visited));
      level = pages.flatMap(({ page, count }, at) =>
        Array.from({ length: count }, (_, i) => branchChild(page, i, count, `page ${level[at]}`)),
      );
    }
  }

  close(): void {
    this.#source.close();
  }

  #cursor(bucket: string, reads: ChunkedReads): LeafCursor {
    const value = this.#buckets.get(bucket);
    if (value === undefined) return new LeafCursor([]);
    const root = Number(value.readBigUInt64LE(0));
    if (root !== 0) return new LeafCursor(this.#leaves(root, reads), bucket);
    return new LeafCursor([inlineLeaf(bucket, value.subarray(BUCKET_HEADER_BYTES))], bucket);
  }

  /** All leaves below a page, depth first, with an explicit stack of half-read branch pages. */
  *#leaves(root: number, reads: ChunkedReads): Iterable<Leaf> {
    const visited = new Uint8Array(Math.ceil(this.#meta.highWater / 8));
    const stack: number[] = [root];
    for (let id = stack.pop(); id !== undefined; id = stack.pop()) {
      const { page, flags, count } = this.#page(id, visited, reads);
      const where = `page ${id}`;
      if (flags === PageFlag.branch) {
        if (count === 0) throw corrupt(`${where} is a branch without children`);
        for (let i = count - 1; i >= 0; i -= 1) stack.push(branchChild(page, i, count, where));
        continue;
      }
      if (flags !== PageFlag.leaf) throw corrupt(`${where} is neither branch nor leaf (${flags})`);
      this.leafPagesRead += 1;
      yield { page, count, where };
    }
  }

  #page(
    id: number,
    visited: Uint8Array,
    reads = this.#reads,
  ): { page: Buffer; flags: number; count: number } {
    const { pageBytes, highWater } = this.#meta;
    if (id < META_PAGES || id >= highWater) throw corrupt(`page ${id} is out of bounds`);
    const bit = 1 << (id & 7);
    if (((visited[id >> 3] as number) & bit) !== 0) throw corrupt(`page ${id} is reached twice`);
    visited[id >> 3] = (visited[id >> 3] as number) | bit;
    const first = reads.read(id * pageBytes, pageBytes);
    const header = readPageHeader(first);
    if (header.id !== id) throw corrupt(`page ${id} says it is page ${header.id}`);
    if (id + header.overflow >= highWater) throw corrupt(`page ${id} overflows out of bounds`);
    if ((header.overflow + 1) * pageBytes > limits.bboltPageBytesMax) {
      throw corrupt(`page ${id} claims ${header.overflow} further pages`);
    }
    if (header.overflow === 0) return { page: first, flags: header.flags, count: header.count };
    const page = reads.read(id * pageBytes, (header.overflow + 1) * pageBytes);
    return { page, flags: header.flags, count: header.count };
  }
}

/** Reads further ahead the longer the reads are sequential. */
class ChunkedReads {
  readonly #source: ByteSource;
  readonly #sizeBytes: number;
  /** Undefined if each chunk gets a buffer of its own, so that views stay valid. */
  #reused: Buffer | undefined;
  #chunk: Buffer = Buffer.alloc(0);
  #chunkPosition = 0;

  constructor(source: ByteSource, sizeBytes: number, buffers: 'kept' | 'reused') {
    this.#source = source;
    this.#sizeBytes = sizeBytes;
    this.#reused = buffers === 'reused' ? this.#chunk : undefined;
  }

  read(position: number, bytes: number): Buffer {
    const at = position - this.#chunkPosition;
    const { length } = this.#chunk;
    if (at >= 0 && at + bytes <= length) return this.#chunk.subarray(at, at + bytes);
    const ahead = at >= 0 && at <= length ? Math.min(2 * length, limits.bboltChunkBytes) : 0;
    const chunk = this.#buffer(Math.min(Math.max(bytes, ahead), this.#sizeBytes - position));
    this.#source.read(chunk, position);
    this.#chunk = chunk;
    this.#chunkPosition = position;
    return chunk.subarray(0, bytes);
  }

  #buffer(bytes: number): Buffer {
    if (this.#reused === undefined) return Buffer.allocUnsafe(bytes);
    if (this.#reused.length < bytes) this.#reused = Buffer.allocUnsafeSlow(bytes);
    return this.#reused.subarray(0, bytes);
  }
}

export function openBbolt(path: string): BboltFile {
  const source = openFileSource(path);
  try {
    return new BboltFile(source);
  } catch (error) {
    source.close();
    throw error;
  }
}

/** `where` is the page's name in errors. */
type Leaf = { readonly page: Buffer; readonly count: number; readonly where: string };

/** Steps through the elements of leaves, and checks that their keys ascend. */
class LeafCursor implements PlacedCursor {
  bytes: Buffer = Buffer.alloc(0);
  keyStart = 0;
  valueStart = 0;
  end = 0;
  flags = 0;
  readonly #leaves: Iterator<Leaf>;
  readonly #bucket: string | undefined;
  #where = '';
  /** The offsets of the leaf's next element and of the end of its elements. */
  #element = 0;
  #elementsEnd = 0;
  /** A copy of the previous leaf's last key, since the next leaf may overwrite it. */
  #keyBefore: Uint8Array = emptyBytes;

  /** Only the root, which has no `bucket` name, may hold buckets. */
  constructor(leaves: Iterable<Leaf>, bucket?: string) {
    this.#leaves = leaves[Symbol.iterator]();
    this.#bucket = bucket;
  }

  next(): boolean {
    const isFirst = this.#element === this.#elementsEnd;
    if (isFirst && !this.#nextLeaf()) return false;
    const { bytes } = this;
    const element = this.#element;
    this.#element += ELEMENT_BYTES;
    const start = element + uint32LeAt(bytes, element + 4);
    const keyBytes = uint32LeAt(bytes, element + 8);
    const end = start + keyBytes + uint32LeAt(bytes, element + 12);
    if (end > bytes.length) {
      const i = (element - PAGE_HEADER_BYTES) / ELEMENT_BYTES;
      throw corrupt(`${this.#where}: element ${i} ends out of bounds`);
    }
    if (keyBytes === 0) throw corrupt(`${this.#where} holds an empty key`);
    const order = isFirst
      ? comparePlaced(this.#keyBefore, 0, this.#keyBefore.length, bytes, start, keyBytes)
      : comparePlaced(
          bytes,
          this.keyStart,
          this.valueStart - this.keyStart,
          bytes,
          start,
          keyBytes,
        );
    if (order >= 0) throw corrupt(`${this.#where}: keys do not ascend`);
    this.flags = uint32LeAt(bytes, element);
    if (this.flags !== 0 && this.#bucket !== undefined) {
      throw corrupt(`bucket ${this.#bucket} holds a bucket of its own`);
    }
    this.keyStart = start;
    this.valueStart = start + keyBytes;
    this.end = end;
    return true;
  }

  /** The current key and value; after the end, the last ones. */
  views(): readonly [Uint8Array, Uint8Array] {
    const { bytes, keyStart, valueStart, end } = this;
    const { buffer, byteOffset } = bytes;
    return [
      new Uint8Array(buffer, byteOffset + keyStart, valueStart - keyStart),
      new Uint8Array(buffer, byteOffset + valueStart, end - valueStart),
    ];
  }

  #nextLeaf(): boolean {
    const keyBytes = this.valueStart - this.keyStart;
    if (this.#keyBefore.length !== keyBytes) this.#keyBefore = new Uint8Array(keyBytes);
    copyBytes(this.bytes, this.keyStart, this.valueStart, this.#keyBefore, 0);
    for (let step = this.#leaves.next(); step.done !== true; step = this.#leaves.next()) {
      const { page, count, where } = step.value;
      if (count === 0) continue;
      this.#elementsEnd = elementOffset(page, count, count, where);
      this.#element = PAGE_HEADER_BYTES;
      this.#where = where;
      this.bytes = page;
      return true;
    }
    return false;
  }
}

/** Reads a little-endian number without the argument checks of Buffer's method. */
function uint32LeAt(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return (low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24)) >>> 0;
}

function inlineLeaf(bucket: string, image: Buffer): Leaf {
  const where = `inline bucket ${bucket}`;
  if (image.length < PAGE_HEADER_BYTES) throw corrupt(`${where} has no page`);
  const { flags, count } = readPageHeader(image);
  if (flags !== PageFlag.leaf) throw corrupt(`${where} is not a leaf`);
  return { page: image, count, where };
}

function branchChild(page: Buffer, i: number, count: number, where: string): number {
  const element = elementOffset(page, i, count, where);
  return Number(page.readBigUInt64LE(element + 8));
}

function elementOffset(page: Buffer, i: number, count: number, where: string): number {
  if (PAGE_HEADER_BYTES + count * ELEMENT_BYTES > page.length) {
    throw corrupt(`${where}: ${count} elements do not fit`);
  }
  return PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
}

/** The valid meta with the higher txid. Page 1 must be found even when page 0 cannot be read. */
function readMeta(source: ByteSource): Meta {
  let best = maybeMetaAt(source, 0);
  const pageSizes = best === undefined ? [1024, 2048, 4096, 8192, 16384, 32768, 65536] : [];
  for (const pageBytes of best === undefined ? pageSizes : [best.pageBytes]) {
    const other = maybeMetaAt(source, pageBytes);
    if (other === undefined || other.pageBytes !== pageBytes) continue;
    if (best === undefined || other.txid > best.txid) best = other;
  }
  if (best === undefined) throw corrupt('no valid meta page: this is not a bbolt file');
  const { pageBytes, highWater } = best;
  if (pageBytes < 512 || pageBytes > 65536 || (pageBytes & (pageBytes - 1)) !== 0) {
    throw corrupt(`page size ${pageBytes}`);
  }
  if (highWater * pageBytes > source.sizeBytes) {
    throw corrupt(`${highWater} pages do not fit into ${source.sizeBytes} bytes: the file is cut`);
  }
  return best;
}

function maybeMetaAt(source: ByteSource, position: number): Meta | undefined {
  const end = position + PAGE_HEADER_BYTES + META_BYTES;
  if (end > source.sizeBytes) return undefined;
  const body = Buffer.alloc(META_BYTES);
  source.read(body, position + PAGE_HEADER_BYTES);
  return maybeReadMeta(body);
}

function corrupt(reason: string): BboltCorruptError {
  return new BboltCorruptError(`bbolt: ${reason}`);
}
