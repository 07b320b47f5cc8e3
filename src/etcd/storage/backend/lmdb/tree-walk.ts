import { afterKey, compareBytes, emptyBytes } from '../../../../base/bytes.ts';
import { type Bucket, buckets } from '../backend.ts';
import { type Hole, mismatchText } from '../checksums/damage.ts';
import { isInline } from '../checksums/record-checksum.ts';
import { holeOfTable, sumText, Tally } from '../checksums/tally.ts';
import type { PageRun } from '../prefetch/page-loader.ts';
import type { Read } from './file-mapping.ts';
import {
  childAt,
  childBounds,
  depthMax,
  headerBytes,
  isLeaf,
  type KeyBounds,
  keyAt,
  keyCountOf,
  keyOrderProblem,
  lastNotAbove,
  type Meta,
  nodeAt,
  nodeFlag,
  nodeFlagsAt,
  nodeHeadBytes,
  nodePageProblem,
  overflowAt,
  overflowProblem,
  readRoot,
  rootBytes,
  type TreeRoot,
  tableNameAt,
  tablesName,
  transactionOf,
  u64,
  valueLengthAt,
  valueStartAt,
} from './lmdb-page.ts';
import { damage, type PageProblem, PageUses, waste } from './page-uses.ts';
import { pageBytes } from './prepare-file.ts';

export type TreeProblem = PageProblem & {
  readonly table: string | undefined;
  readonly hole?: Hole | undefined;
  /**
   * True if a table's count of entries or its sum of checksums is wrong. Only a second walk (see
   * `TreeWalk`) can confirm that.
   */
  readonly isOfTotal?: boolean;
};

export type TreeWalkParts = {
  readonly read: Read;
  readonly filePages: number;
  readonly meta: Meta;
  readonly hasChecksums: boolean;
  /** Limits the walk to these tables. lmdb's main database and free list are always walked. */
  readonly only?: readonly Bucket[] | undefined;
  readonly report: (problem: TreeProblem) => void;
};

const freeListName = 'free list';
/**
 * These tables grow with the number of keys. The other tables are walked first, because a start
 * reads them completely.
 */
const largeTables: readonly string[] = ['history', 'index', 'index_long', 'graves', 'lease_keys'];
/** A step reads this many leaves, or values of about as many pages. */
const stepPages = 64;

type Tree = {
  readonly name: string;
  readonly bucket: Bucket | undefined;
  readonly root: TreeRoot;
  readonly counts: Record<'branchPages' | 'leafPages' | 'overflowPages' | 'entries', number>;
  isWhole: boolean;
};
/** A page as its parent refers to it. */
type Child = KeyBounds & { readonly tree: Tree; readonly number: number; readonly depth: number };
type Branch = Child & { readonly transaction: number };
/** A walk yields the pages that it is about to read, so that the caller can load them, or pause. */
type WalkSteps<T = void> = Generator<readonly PageRun[], T, undefined>;

/**
 * Checks one commit of lmdb's file without lmdb, so that damage cannot crash the process. The walk
 * checks the pages of each tree, their order and counts, the free list, and the checksums and sums
 * of the records. It visits the branches of the latest transactions first, because a power cut
 * damages their pages.
 *
 * A problem with a page is reported only if a second read gives the same bytes. Otherwise the walk
 * throws, as it does for an I/O error.
 */
export class TreeWalk {
  readonly uses: PageUses;
  readonly #parts: TreeWalkParts;
  readonly #tally: Tally | undefined;
  readonly #trees: Tree[] = [];
  /** The branches whose children are yet to be read, sorted so that the newest branch is last. */
  readonly #branches: Branch[] = [];
  readonly #scratchLeaves = Buffer.allocUnsafeSlow(stepPages * pageBytes);
  #scratchValue = Buffer.alloc(0);

  constructor(parts: TreeWalkParts) {
    this.#parts = parts;
    this.#tally = parts.hasChecksums ? new Tally() : undefined;
    this.uses = new PageUses(parts.meta.lastPage, parts.filePages);
  }

  /** The number of entries read so far, without the entries of the free list. */
  get entries(): number {
    return this.#trees.reduce((sum, { counts }) => sum + counts.entries, 0);
  }

  *steps(): WalkSteps {
    const { meta, filePages, only, report } = this.#parts;
    if (meta.lastPage >= filePages) {
      // Trailing free pages may be absent; missing used pages are reported when they are read.
      const message = `the file ends at page ${filePages - 1}, the state at ${meta.lastPage}`;
      report({ ...waste('file-cut', meta.lastPage, message), table: undefined });
    }
    const tables = newTree(tablesName, meta.tables);
    yield* this.#walk([tables]);
    const trees = this.#trees.filter(({ bucket }) => !only || (bucket && only.includes(bucket)));
    this.#trees.push(tables);
    const isLarge = ({ name }: Tree): boolean => largeTables.includes(name) || name === 'checksums';
    yield* this.#walk(trees.filter((tree) => !isLarge(tree)));
    yield* this.#walk([newTree(freeListName, meta.freeList)]);
    yield* this.#walk(trees.filter(isLarge));
    if (!tables.isWhole || !trees.some(({ name }) => name === 'checksums')) return;
    for (const bucket of this.#tally?.mismatches(only) ?? []) {
      const problem = damage('checksum', undefined, sumText(bucket));
      report({ ...problem, table: bucket, hole: holeOfTable(bucket), isOfTotal: true });
    }
  }

  *#walk(trees: readonly Tree[]): WalkSteps {
    for (const tree of trees) {
      const { page: number } = tree.root;
      if (number !== undefined) {
        yield* this.#visit([{ tree, number, depth: 1, from: undefined, to: undefined }]);
      }
    }
    for (let branch = this.#branches.pop(); branch; branch = this.#branches.pop()) {
      const page = this.#readPages(Buffer.allocUnsafe(pageBytes), branch.number, 1);
      const { tree, depth } = branch;
      if (nodePageProblem(page, branch.number) !== undefined) throw unstable(branch.number);
      const children = Array.from({ length: keyCountOf(page) }, (_, i): Child => {
        const { from, to } = childBounds(page, i, branch);
        return { tree, number: childAt(page, nodeAt(page, i)), depth: depth + 1, from, to };
      });
      for (let at = 0; at < children.length; at += stepPages) {
        yield* this.#visit(children.slice(at, at + stepPages));
      }
    }
    for (const tree of trees) if (tree.isWhole) this.#compareCounts(tree);
  }

  *#visit(children: readonly Child[]): WalkSteps {
    const existing = children.filter((child) => this.#use(child, child.number, 1));
    const runs = runsOf(existing);
    yield runs;
    let at = 0;
    for (const { page, count } of runs) {
      this.#readPages(this.#scratchLeaves.subarray(at), page, count);
      at += count * pageBytes;
    }
    for (const [i, child] of existing.entries()) {
      const page = this.#scratchLeaves.subarray(i * pageBytes, (i + 1) * pageBytes);
      const { tree, number, depth } = child;
      const problem =
        nodePageProblem(page, number) ??
        this.#ageProblem(page) ??
        depthProblem(page, depth, tree.root.depth) ??
        (isLeaf(page) ? undefined : orderProblem(page, child));
      if (problem !== undefined) this.#lose(child, damage('page', number, problem), page);
      else if (isLeaf(page)) yield* this.#visitLeaf(child, page);
      else this.#addBranch({ ...child, transaction: transactionOf(page) });
    }
  }

  #addBranch(branch: Branch): void {
    branch.tree.counts.branchPages += 1;
    const at = this.#branches.findLastIndex(({ transaction }) => transaction <= branch.transaction);
    this.#branches.splice(at + 1, 0, branch);
  }

  *#visitLeaf(leaf: Child, page: Buffer): WalkSteps {
    const { tree, number } = leaf;
    const count = keyCountOf(page);
    const large: number[] = [];
    let isEachIntact = true;
    for (let i = 0; i < count; i++) {
      const node = nodeAt(page, i);
      const start = valueStartAt(page, node);
      if (nodeFlagsAt(page, node) === nodeFlag.bigData) large.push(i);
      else if (!this.#visitEntry(leaf, page, node, page, start)) isEachIntact = false;
    }
    for (let at = 0; at < large.length; ) {
      const step: number[] = [];
      const runs: PageRun[] = [];
      for (let pages = 0; at < large.length && pages < stepPages; at++) {
        const ref = overflowAt(page, nodeAt(page, large[at] as number));
        if (!this.#use(leaf, ref.page, ref.pages, large[at])) continue;
        step.push(large[at] as number);
        runs.push({ page: ref.page, count: ref.pages });
        pages += ref.pages;
      }
      yield runs;
      for (const i of step) if (!this.#visitLargeValue(leaf, page, i)) isEachIntact = false;
    }
    tree.counts.leafPages += 1;
    tree.counts.entries += count;
    // A damaged key has been reported already, so the wrong order that it causes is reported only
    // in the index. There the key also misleads the searches of commits, which then put sound
    // records where reads do not find them.
    const problem = isEachIntact || tree.name === 'index' ? orderProblem(page, leaf) : undefined;
    if (problem === undefined) return;
    const isSeenByReads = this.#tally !== undefined && !isInline(tree.name);
    this.#lose(leaf, damage('page', number, problem), page, !isSeenByReads);
  }

  #visitLargeValue(leaf: Child, page: Buffer, element: number): boolean {
    const node = nodeAt(page, element);
    const ref = overflowAt(page, node);
    if (this.#scratchValue.length < ref.pages * pageBytes) {
      this.#scratchValue = Buffer.allocUnsafeSlow(ref.pages * pageBytes);
    }
    const pages = this.#readPages(this.#scratchValue, ref.page, ref.pages);
    leaf.tree.counts.overflowPages += ref.pages;
    const problem =
      overflowProblem(pages, ref, valueLengthAt(page, node)) ?? this.#ageProblem(pages);
    if (problem === undefined) return this.#visitEntry(leaf, page, node, pages, headerBytes);
    this.#confirm(page, leaf.number);
    this.#confirm(pages, ref.page);
    const message = `${problem} (value of element ${element} of page ${leaf.number})`;
    // lmdb copies as many bytes as the leaf says, even from beyond the file.
    const isTooLong = headerBytes + valueLengthAt(page, node) > pages.length;
    this.#lose(leaf, damage('page', ref.page, message), undefined, isTooLong);
    return false;
  }

  /** Returns false if the record does not match its checksum. */
  #visitEntry(leaf: Child, page: Buffer, node: number, value: Buffer, start: number): boolean {
    const { name, bucket } = leaf.tree;
    const end = start + valueLengthAt(page, node);
    const isTable = nodeFlagsAt(page, node) === nodeFlag.subData;
    let problems: readonly PageProblem[];
    if (name === tablesName && isTable && end - start === rootBytes) {
      this.#trees.push(newTree(tableNameAt(page, node), readRoot(page, start)));
      return true;
    }
    if (name === tablesName) {
      problems = [damage('stray-entry', leaf.number, 'an entry that is not a table')];
    } else if (isTable) problems = [damage('stray-table', leaf.number, 'a table inside a table')];
    else if (name === freeListName) problems = this.uses.free(value.subarray(start, end));
    else {
      if (bucket === undefined || this.#tally === undefined) return true;
      const keyEnd = valueStartAt(page, node);
      if (this.#tally.add(bucket, page, node + nodeHeadBytes, keyEnd, value, start, end))
        return true;
      problems = [damage('checksum', leaf.number, mismatchText(bucket, keyAt(page, node)))];
    }
    if (problems.length === 0) return true;
    this.#confirm(page, leaf.number);
    if (value !== page) this.#confirm(value, overflowAt(page, node).page);
    for (const problem of problems) {
      this.#parts.report({ ...problem, page: problem.page ?? leaf.number, table: name });
    }
    return false;
  }

  /**
   * Marks pages as used, and returns false if they cannot be read. If `element` is given, they are
   * the overflow pages of that element of the leaf.
   */
  #use(child: Child, first: number, count: number, element?: number): boolean {
    const problem = this.uses.use(first, count);
    if (problem === undefined) return true;
    const by =
      element === undefined ? '' : ` (value of element ${element} of page ${child.number})`;
    const told = { ...problem, message: problem.message + by };
    if (problem.kind !== 'free-and-used') this.#lose(child, told, undefined);
    else this.#parts.report({ ...told, table: child.tree.name, isOfTotal: true });
    return problem.kind === 'free-and-used';
  }

  /** Reports that some records of this page, or of the pages below it, cannot be reached. */
  #lose(child: Child, problem: PageProblem, read: Buffer | undefined, hasHole = true): void {
    const { tree } = child;
    const { name: table, bucket } = tree;
    if (read !== undefined) this.#confirm(read, child.number);
    tree.isWhole = false;
    const hole = bucket !== undefined && hasHole ? this.#holeAround(child, bucket) : undefined;
    this.#parts.report({ ...problem, table, hole });
  }

  /**
   * Returns the range of keys that a damaged page makes unreadable. A search for a key next to the
   * page can step onto the page, so the range includes the nearest key on each side.
   */
  #holeAround({ tree, from, to }: Child, bucket: Bucket): Hole {
    const before = from && this.#keyBeside(tree, from, 'before');
    const after = to && this.#keyBeside(tree, to, 'after');
    return { bucket, from: before ?? emptyBytes, to: after && afterKey(after) };
  }

  /** The nearest key on one side of a page's bound, or the bound if that side is damaged too. */
  #keyBeside({ root }: Tree, bound: Buffer, side: 'before' | 'after'): Uint8Array {
    const page = Buffer.allocUnsafe(pageBytes);
    for (let number = root.page ?? 0, depth = 1; depth <= root.depth; depth++) {
      if (!(number >= 2 && number < this.uses.length)) break;
      if (nodePageProblem(this.#readPages(page, number, 1), number) !== undefined) break;
      if (isLeaf(page)) {
        const key = keyAt(page, nodeAt(page, side === 'before' ? keyCountOf(page) - 1 : 0));
        const isWider = compareBytes(key, bound) < 0 === (side === 'before');
        return Buffer.from(isWider ? key : bound);
      }
      const last = lastNotAbove(page, bound);
      const isAtBound = last > 0 && keyAt(page, nodeAt(page, last)).equals(bound);
      number = childAt(page, nodeAt(page, side === 'before' && isAtBound ? last - 1 : last));
    }
    return Buffer.from(bound);
  }

  #compareCounts({ name, bucket, root, counts }: Tree): void {
    const names = { branchPages: 'branch pages', leafPages: 'leaf pages' };
    const wrong = Object.entries({ ...names, overflowPages: 'overflow pages', entries: 'entries' })
      .map(([field, what]) => [what, field as keyof typeof counts] as const)
      .filter(([, field]) => root[field] !== counts[field])
      .map(([what, field]) => `${root[field]} ${what}, not ${counts[field]}`);
    if (wrong.length === 0) return;
    const problem = damage('count', undefined, `its root says ${wrong.join(', ')}`);
    const hole = bucket && root.entries !== counts.entries ? holeOfTable(bucket) : undefined;
    this.#parts.report({ ...problem, table: name, hole, isOfTotal: true });
  }

  /** Detects a page that a later transaction has overwritten. */
  #ageProblem(page: Buffer): string | undefined {
    const { transaction } = this.#parts.meta;
    const found = transactionOf(page);
    if (found <= transaction) return undefined;
    return `it was written by transaction ${found}, the state is that of ${transaction}`;
  }

  #readPages(into: Buffer, first: number, count: number): Buffer {
    const bytes = count * pageBytes;
    const got = this.#parts.read(into, 0, bytes, first * pageBytes);
    // The part that a truncated file lacks becomes zeros, which then fail the page checks.
    return into.fill(0, got, bytes).subarray(0, bytes);
  }

  #confirm(pages: Buffer, first: number): void {
    const again = this.#readPages(
      Buffer.allocUnsafe(pages.length),
      first,
      pages.length / pageBytes,
    );
    if (!again.equals(pages)) throw unstable(first);
  }
}

function newTree(name: string, root: TreeRoot): Tree {
  const bucket = buckets.find((known) => known === name);
  const counts = { branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
  return { name, bucket, root, counts, isWhole: true };
}

function runsOf(children: readonly Child[]): PageRun[] {
  const runs: { page: number; count: number }[] = [];
  for (const { number } of children) {
    const last = runs.at(-1);
    if (last !== undefined && last.page + last.count === number) last.count += 1;
    else runs.push({ page: number, count: 1 });
  }
  return runs;
}

function unstable(page: number): Error {
  return new Error(`two reads of page ${page} of the store gave different bytes`);
}

function orderProblem(page: Buffer, child: Child): string | undefined {
  return keyOrderProblem(
    page,
    child,
    child.tree.name === freeListName ? compareIntegers : undefined,
  );
}

function depthProblem(page: Buffer, depth: number, treeDepth: number): string | undefined {
  if (treeDepth > depthMax) return `the tree says that it is ${treeDepth} pages deep`;
  if (isLeaf(page) === (depth === treeDepth)) return undefined;
  const kind = isLeaf(page) ? 'leaf' : 'branch';
  return `a ${kind} at depth ${depth} of a tree of depth ${treeDepth}`;
}

function compareIntegers(a: Uint8Array, b: Uint8Array): number {
  return integerOf(a) - integerOf(b);
}

function integerOf(key: Uint8Array): number {
  return key.length === 8 ? u64(Buffer.from(key.buffer, key.byteOffset, 8), 0) : Number.NaN;
}
