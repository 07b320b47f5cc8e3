import { isBefore } from '../../../../base/bytes.ts';
import type { LoadedRange, RangeToLoad } from '../backend.ts';
import {
  childAt,
  compareKeyAt,
  countBelow,
  isLeaf,
  keyAt,
  keyCountOf,
  lastNotAbove,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  overflowAt,
  pageNumberOf,
  type TreeRoot,
} from '../lmdb/lmdb-page.ts';
import { pageBytes } from '../lmdb/prepare-file.ts';
import type { PageRun } from './page-loader.ts';

/** The file of a store, as a prefetch uses it. */
export interface PrefetchedFile {
  load(runs: readonly PageRun[]): Promise<void>;
  /** Reads a page that has been loaded. Throws if the file is closed. */
  read(target: Buffer, page: number): void;
}

/** Leaves that follow each other, and the lowest key that lies beyond them. */
type Leaves = { readonly numbers: readonly number[]; readonly next: Uint8Array | undefined };

const scratchPage = Buffer.alloc(pageBytes);

/**
 * Loads the pages that reads of one table will touch, and no others. It goes down the tree a level
 * at a time, so all pages of a level are read from the disk together.
 *
 * No transaction pins the tree, so a page may have been reused when a slow prefetch reaches it. The
 * prefetch then throws or loads the wrong pages, which costs time but changes no answer.
 */
export class TreePrefetch {
  readonly #file: PrefetchedFile;
  readonly #root: TreeRoot;

  constructor(file: PrefetchedFile, root: TreeRoot) {
    this.#file = file;
    this.#root = root;
  }

  /** Loads the leaves of these keys, and their values. */
  async keys(keys: readonly Uint8Array[]): Promise<void> {
    const { page: top, depth, overflowPages } = this.#root;
    if (top === undefined) return;
    let level = new Map([[top, [...keys]]]);
    for (let height = depth - 1; height > 0; height--) {
      await this.#loadPages([...level.keys()]);
      level = this.#levelBelow(level);
    }
    await this.#loadPages([...level.keys()]);
    if (overflowPages === 0) return;
    const values = [...level].flatMap(([number, some]) => {
      const leaf = this.#page(number, 'leaf');
      return some.flatMap((key) => {
        const element = lastNotAbove(leaf, key);
        const isFound = element >= 0 && compareKeyAt(leaf, element, key) === 0;
        return (isFound && valuePagesAt(leaf, element)) || [];
      });
    });
    await this.#file.load(values);
  }

  /** See `Backend.loadRange`. */
  async range({ from, to, entriesMax, bytesMax }: RangeToLoad): Promise<LoadedRange> {
    const { page: top, entries, leafPages, overflowPages } = this.#root;
    const loaded = { entries: 0, bytes: 0, next: top === undefined ? undefined : from };
    const isFull = (): boolean => loaded.entries >= entriesMax || loaded.bytes >= bytesMax;
    while (loaded.next !== undefined && isBefore(loaded.next, to) && !isFull()) {
      const start = loaded.next;
      const byEntries = ((entriesMax - loaded.entries) * leafPages) / entries;
      const byBytes = (bytesMax - loaded.bytes) / pageBytes / (1 + overflowPages / leafPages);
      const leaves = await this.#leavesFrom(start, to, Math.ceil(Math.min(byEntries, byBytes)) + 1);
      await this.#loadPages(leaves.numbers);
      loaded.next = leaves.next;
      const values: PageRun[] = [];
      visit: for (const number of leaves.numbers) {
        const leaf = this.#page(number, 'leaf');
        const [first, end] = [
          countBelow(leaf, start),
          to ? countBelow(leaf, to) : keyCountOf(leaf),
        ];
        for (let element = first; element < end; element++) {
          if (isFull()) {
            loaded.next = Buffer.from(keyAt(leaf, nodeAt(leaf, element)));
            break visit;
          }
          const pages = valuePagesAt(leaf, element);
          if (pages !== undefined) values.push(pages);
          loaded.bytes += ((element === 0 ? 1 : 0) + (pages?.count ?? 0)) * pageBytes;
          loaded.entries += 1;
        }
      }
      await this.#file.load(values);
    }
    const isDone = loaded.next === undefined || !isBefore(loaded.next, to);
    return { ...loaded, next: isDone ? undefined : loaded.next };
  }

  #levelBelow(level: ReadonlyMap<number, readonly Uint8Array[]>): Map<number, Uint8Array[]> {
    const below = new Map<number, Uint8Array[]>();
    for (const [number, keys] of level) {
      const branch = this.#page(number, 'branch');
      for (const key of keys) {
        const child = childAt(branch, nodeAt(branch, lastNotAbove(branch, key)));
        if (below.get(child)?.push(key) === undefined) below.set(child, [key]);
      }
    }
    return below;
  }

  /**
   * Finds the leaf of `from` and the following leaves under the same branch, up to the leaf of
   * `to`.
   */
  async #leavesFrom(from: Uint8Array, to: Uint8Array | undefined, max: number): Promise<Leaves> {
    let numbers = [this.#root.page as number];
    let next: Uint8Array | undefined;
    for (let height = this.#root.depth - 1; height > 0; height--) {
      await this.#loadPages(numbers);
      const branch = this.#page(numbers[0] as number, 'branch');
      const first = lastNotAbove(branch, from);
      const last = to === undefined ? keyCountOf(branch) - 1 : lastNotAbove(branch, to);
      const length = height > 1 ? 1 : Math.max(1, Math.min(max, last - first + 1));
      numbers = Array.from({ length }, (_, i) => childAt(branch, nodeAt(branch, first + i)));
      if (first + length < keyCountOf(branch))
        next = Buffer.from(keyAt(branch, nodeAt(branch, first + length)));
    }
    if (!isBefore(from, next)) throw reused();
    return { numbers, next };
  }

  #loadPages(numbers: readonly number[]): Promise<void> {
    return this.#file.load(numbers.map((page) => ({ page, count: 1 })));
  }

  #page(number: number, kind: 'branch' | 'leaf'): Buffer {
    this.#file.read(scratchPage, number);
    const isRight =
      pageNumberOf(scratchPage) === number && isLeaf(scratchPage) === (kind === 'leaf');
    if (!isRight) throw reused();
    return scratchPage;
  }
}

/** The pages of a value that does not fit into its leaf. */
function valuePagesAt(leaf: Buffer, element: number): PageRun | undefined {
  const node = nodeAt(leaf, element);
  if (nodeFlagsAt(leaf, node) !== nodeFlag.bigData) return undefined;
  const { page, pages } = overflowAt(leaf, node);
  return { page, count: pages };
}

function reused(): Error {
  return new Error('a page was reused while it was prefetched');
}
