import { emptyBytes } from '../../../../base/bytes.ts';
import {
  type Hole,
  type IndexPlaces,
  mismatchText,
  type PlacedDamage,
} from '../checksums/damage.ts';
import { isIntact, keyCrcOf } from '../checksums/record-checksum.ts';
import type { FileTables } from './file-cursor.ts';
import {
  childAt,
  childBounds,
  compareKeyAt,
  isLeaf,
  type KeyBounds,
  keyAt,
  keyCountOf,
  keyOrderProblem,
  lastNotAbove,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  nodePageProblem,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

/**
 * A page on the path to the key that was followed last. `element` is the child that the next level
 * holds.
 */
type Level = { readonly page: Buffer; element: number; bounds: KeyBounds };

const noBounds: KeyBounds = { from: undefined, to: undefined };
/**
 * One buffer for each depth. All instances can share the buffers, because all keys of a commit are
 * followed within one synchronous call.
 */
const scratchPages: Buffer[] = [];

/**
 * Follows keys down the index as lmdb's next commit will, and checks each page on the way. A
 * commit has its keys in order, so each page is read once.
 */
export class IndexLeaves implements IndexPlaces {
  readonly #tables: FileTables;
  readonly #path: Level[] = [];

  constructor(tables: FileTables) {
    this.#tables = tables;
  }

  damageAt(key: Uint8Array): PlacedDamage | undefined {
    const finding = this.#follow(key);
    if (finding === undefined) return undefined;
    const { from = emptyBytes, to } = (this.#path.at(-1) as Level).bounds;
    const hole: Hole = { bucket: 'index', from: Buffer.from(from), to: to && Buffer.from(to) };
    // The caller confirms damage by asking a second time, which must read the pages again.
    this.#path.length = 0;
    return { finding, hole };
  }

  /** Descends to the key's leaf. Stops at a damaged page, and returns what is wrong with it. */
  #follow(key: Uint8Array): string | undefined {
    const path = this.#path;
    const root = this.#tables.rootOf('index');
    if (root.page === undefined) return undefined;
    let finding = path.length === 0 ? this.#descend(root.page, noBounds) : undefined;
    for (let depth = 1; finding === undefined && depth <= root.depth; depth++) {
      const level = path[depth - 1] as Level;
      const { page } = level;
      const element = lastNotAbove(page, key);
      if (isLeaf(page)) {
        if (element >= 0 && compareKeyAt(page, element, key) === 0) return undefined;
        return mismatchAt(page, element) ?? mismatchAt(page, element + 1);
      }
      if (element === level.element) continue;
      level.element = element;
      path.length = depth;
      const child = childAt(page, nodeAt(page, element));
      finding = this.#descend(child, childBounds(page, element, level.bounds));
    }
    return finding;
  }

  #descend(number: number, bounds: KeyBounds): string | undefined {
    const page = (scratchPages[this.#path.length] ??= Buffer.allocUnsafeSlow(pageBytes));
    const count = this.#tables.readSome(page, 0, pageBytes, number * pageBytes);
    if (count < pageBytes) page.fill(0);
    this.#path.push({ page, element: -1, bounds });
    const problem = nodePageProblem(page, number) ?? keyOrderProblem(page, bounds);
    return problem && `page ${number} of the table index is wrong: ${problem}`;
  }
}

function mismatchAt(leaf: Buffer, element: number): string | undefined {
  if (element < 0 || element >= keyCountOf(leaf)) return undefined;
  const node = nodeAt(leaf, element);
  // Only a very long key has its value on overflow pages. Such a record is not checked here.
  if (nodeFlagsAt(leaf, node) === nodeFlag.bigData) return undefined;
  const start = valueStartAt(leaf, node);
  const keyCrc = keyCrcOf(leaf, node + nodeHeadBytes, start);
  if (isIntact('index', keyCrc, leaf, start, start + valueLengthAt(leaf, node))) return undefined;
  return mismatchText('index', keyAt(leaf, node));
}
