import { compareBytes, utf8Text } from '../../base/bytes.ts';
import { limits } from '../config/limits.ts';
import { type ByteSource, openFileSource } from '../io/file-source.ts';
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
  #chunk = Buffer.alloc(0);
  #chunkPosition = 0;
  /** Counted across all walks, for progress reports. */
  leafPagesRead = 0;

  constructor(source: ByteSource) {
    this.#source = source;
    this.#meta = readMeta(source);
    for (const item of this.#rootItems()) {
      const name = utf8Text(item.key);
      if (item.flags !== BUCKET_ELEMENT) throw corrupt(`the root holds ${name}, not a bucket`);
      if (item.value.length < BUCKET_HEADER_BYTES) throw corrupt(`bucket ${name} has no header`);
      this.#buckets.set(name, Buffer.from(item.value));
    }
  }

  /** Bytes in use, which is what a snapshot of the file would have; the file itself may be longer. */
  get sizeBytes(): number {
    return this.#meta.highWater * this.#meta.pageBytes;
  }

  /** Names in key order. */
  buckets(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** Entries in key order; none for a bucket that does not exist. The views stay valid. */
  *entries(bucket: string): Iterable<readonly [Uint8Array, Uint8Array]> {
    const value = this.#buckets.get(bucket);
    if (value === undefined) return;
    const root = Number(value.readBigUInt64LE(0));
    const leaves =
      root === 0 ? [inlineLeaf(bucket, value.subarray(BUCKET_HEADER_BYTES))] : this.#leaves(root);
    const order = new KeyOrder();
    for (const leaf of leaves) {
      for (let i = 0; i < leaf.count; i += 1) {
        const { key, value: bytes, flags } = leaf.item(i);
        order.check(key, leaf.where);
        if (flags !== 0) throw corrupt(`bucket ${bucket} holds a bucket of its own`);
        yield [key, bytes];
      }
    }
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
        const { key, value } = new Leaf(page, count, where).item(count - 1);
        return [key, value];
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

  *#rootItems(): Iterable<LeafItem> {
    const order = new KeyOrder();
    for (const leaf of this.#leaves(this.#meta.root)) {
      for (let i = 0; i < leaf.count; i += 1) {
        const item = leaf.item(i);
        order.check(item.key, leaf.where);
        yield item;
      }
    }
  }

  /** All leaves below a page, depth first, with an explicit stack of half-read branch pages. */
  *#leaves(root: number): Iterable<Leaf> {
    const visited = new Uint8Array(Math.ceil(this.#meta.highWater / 8));
    const stack: number[] = [root];
    for (let id = stack.pop(); id !== undefined; id = stack.pop()) {
      const { page, flags, count } = this.#page(id, visited);
      const where = `page ${id}`;
      if (flags === PageFlag.branch) {
        if (count === 0) throw corrupt(`${where} is a branch without children`);
        for (let i = count - 1; i >= 0; i -= 1) stack.push(branchChild(page, i, count, where));
        continue;
      }
      if (flags !== PageFlag.leaf) throw corrupt(`${where} is neither branch nor leaf (${flags})`);
      this.leafPagesRead += 1;
      yield new Leaf(page, count, where);
    }
  }

  #page(id: number, visited: Uint8Array): { page: Buffer; flags: number; count: number } {
    const { pageBytes, highWater } = this.#meta;
    if (id < META_PAGES || id >= highWater) throw corrupt(`page ${id} is out of bounds`);
    const bit = 1 << (id & 7);
    if (((visited[id >> 3] as number) & bit) !== 0) throw corrupt(`page ${id} is reached twice`);
    visited[id >> 3] = (visited[id >> 3] as number) | bit;
    const first = this.#read(id * pageBytes, pageBytes);
    const header = readPageHeader(first);
    if (header.id !== id) throw corrupt(`page ${id} says it is page ${header.id}`);
    if (id + header.overflow >= highWater) throw corrupt(`page ${id} overflows out of bounds`);
    if ((header.overflow + 1) * pageBytes > limits.bboltPageBytesMax) {
      throw corrupt(`page ${id} claims ${header.overflow} further pages`);
    }
    if (header.overflow === 0) return { page: first, flags: header.flags, count: header.count };
    const page = this.#read(id * pageBytes, (header.overflow + 1) * pageBytes);
    return { page, flags: header.flags, count: header.count };
  }

  /** Reads further ahead the longer the reads are sequential. Returned views stay valid. */
  #read(position: number, bytes: number): Buffer {
    const at = position - this.#chunkPosition;
    const { length } = this.#chunk;
    if (at >= 0 && at + bytes <= length) return this.#chunk.subarray(at, at + bytes);
    const ahead = at >= 0 && at <= length ? Math.min(2 * length, limits.bboltChunkBytes) : 0;
    const chunk = Buffer.allocUnsafe(Math.min(Math.max(bytes, ahead), this.sizeBytes - position));
    this.#source.read(chunk, position);
    this.#chunk = chunk;
    this.#chunkPosition = position;
    return chunk.subarray(0, bytes);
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

type LeafItem = { readonly key: Uint8Array; readonly value: Uint8Array; readonly flags: number };

class Leaf {
  readonly count: number;
  /** The page's name in errors. */
  readonly where: string;
  readonly #page: Buffer;
  /** Cached, because asking a view for its memory costs as much as making a view. */
  readonly #memory: ArrayBufferLike;
  readonly #fields: DataView;

  constructor(page: Buffer, count: number, where: string) {
    this.count = count;
    this.where = where;
    this.#page = page;
    this.#memory = page.buffer;
    this.#fields = new DataView(this.#memory, page.byteOffset, page.length);
  }

  item(i: number): LeafItem {
    const { length, byteOffset } = this.#page;
    const element = elementOffset(this.#page, i, this.count, this.where);
    const start = element + this.#fields.getUint32(element + 4, true);
    const keyBytes = this.#fields.getUint32(element + 8, true);
    const valueBytes = this.#fields.getUint32(element + 12, true);
    if (start + keyBytes + valueBytes > length) {
      throw corrupt(`${this.where}: element ${i} ends out of bounds`);
    }
    return {
      key: new Uint8Array(this.#memory, byteOffset + start, keyBytes),
      value: new Uint8Array(this.#memory, byteOffset + start + keyBytes, valueBytes),
      flags: this.#fields.getUint32(element, true),
    };
  }
}

function inlineLeaf(bucket: string, image: Buffer): Leaf {
  const where = `inline bucket ${bucket}`;
  if (image.length < PAGE_HEADER_BYTES) throw corrupt(`${where} has no page`);
  const { flags, count } = readPageHeader(image);
  if (flags !== PageFlag.leaf) throw corrupt(`${where} is not a leaf`);
  return new Leaf(image, count, where);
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

/** Keys ascend through the whole bucket. */
class KeyOrder {
  #last: Uint8Array | undefined;

  check(key: Uint8Array, where: string): void {
    if (key.length === 0) throw corrupt(`${where} holds an empty key`);
    if (this.#last !== undefined && compareBytes(this.#last, key) >= 0) {
      throw corrupt(`${where}: keys do not ascend`);
    }
    this.#last = key;
  }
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
