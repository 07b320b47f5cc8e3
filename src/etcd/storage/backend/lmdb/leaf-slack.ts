/**
 * Estimates a store's slack, which is the size of the leaves that a defragmentation would save by
 * filling the other leaves. lmdb merges a leaf only when it is three quarters empty, and keeps no
 * count of the bytes used in leaves.
 */
import { read, readSync } from 'node:fs';
import { promisify } from 'node:util';
import { buckets, type FileCommit } from '../backend.ts';
import { leafFillOf, nodeBytesWithOffset } from '../bulk-load/tree-builder.ts';
import { FileTables } from './file-cursor.ts';
import { bodyBytes, childAt, keyCountOf, nodeAt, nodeBytes, type TreeRoot } from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

/**
 * The estimate reads a sample of about this many runs (groups of neighbouring leaves), 2 MiB,
 * whatever the store's size.
 */
const runsMax = 64;
const runLeaves = 8;

const readAt = promisify(read);

/**
 * Reads the sample off the event loop, one run at a time. A read transaction must hold the commit
 * meanwhile.
 */
export async function slackBytesOf({ fd, meta }: FileCommit): Promise<number> {
  const tables = new FileTables(meta, (...where) => readSync(fd, ...where));
  const scratchPages = Array.from({ length: runLeaves }, () => Buffer.alloc(pageBytes));
  const readPages: ReadPages = (numbers, height) =>
    allEnded(
      numbers.map(async (number, i) => {
        const page = scratchPages[i] as Buffer;
        await readAt(fd, page, 0, pageBytes, number * pageBytes);
        tables.check(page, number, height);
        return page;
      }),
    );
  const allLeaves = buckets.reduce((sum, bucket) => sum + tables.rootOf(bucket).leafPages, 0);
  let slackPages = 0;
  for (const bucket of buckets) {
    const root = tables.rootOf(bucket);
    if (root.leafPages < 2) continue;
    const count = Math.ceil((runsMax * root.leafPages) / allLeaves);
    const runs = spread(inRuns(await someLeaves(root, count, readPages)), count);
    let saved = 0;
    for (const run of runs) saved += savedLeaves(await readPages(run, 0), leafFillOf(bucket));
    slackPages += (root.leafPages * saved) / runs.flat().length;
  }
  return Math.floor(slackPages) * pageBytes;
}

/** Reads at most `runLeaves` pages. The buffers are valid until the next call. */
type ReadPages = (numbers: readonly number[], height: number) => Promise<readonly Buffer[]>;

/**
 * Returns the leaves below at most `count` branches. All leaves are equally likely to be chosen.
 */
async function someLeaves(root: TreeRoot, count: number, readPages: ReadPages): Promise<number[]> {
  let level = [root.page as number];
  for (let height = root.depth - 1; height > 0; height--) {
    const below: number[] = [];
    for (const run of inRuns(spread(level, count))) {
      for (const branch of await readPages(run, height)) {
        for (let i = 0; i < keyCountOf(branch); i++) below.push(childAt(branch, nodeAt(branch, i)));
      }
    }
    level = below;
  }
  return level;
}

/**
 * Returns how many leaves would be saved if the entries were laid out as `TreeBuilder` does. So
 * leaves that `TreeBuilder` has filled have no slack, however badly their entries fit a page, and a
 * store is not defragmented again for nothing.
 */
function savedLeaves(leaves: readonly Buffer[], fill: number): number {
  const leafBytesMax = Math.floor(bodyBytes * fill);
  let [fullLeaves, usedBytes, allBytes] = [0, 0, 0];
  for (const leaf of leaves) {
    for (let i = 0; i < keyCountOf(leaf); i++) {
      const room = nodeBytesWithOffset(nodeBytes(leaf, nodeAt(leaf, i), true));
      if (usedBytes + room > leafBytesMax) [fullLeaves, usedBytes] = [fullLeaves + 1, 0];
      usedBytes += room;
      allBytes += room;
    }
  }
  if (fullLeaves + 1 >= leaves.length) return 0;
  // The entries after the run would make the last leaf as full as the others.
  const fullBytes = fullLeaves === 0 ? leafBytesMax : (allBytes - usedBytes) / fullLeaves;
  return leaves.length - fullLeaves - Math.min(1, usedBytes / fullBytes);
}

function inRuns(numbers: readonly number[]): number[][] {
  const length = Math.ceil(numbers.length / runLeaves);
  return Array.from({ length }, (_, i) => numbers.slice(i * runLeaves, (i + 1) * runLeaves));
}

/** At most `count` items, at equal distances. */
function spread<T>(items: readonly T[], count: number): readonly T[] {
  if (items.length <= count) return items;
  const distance = items.length / count;
  return Array.from({ length: count }, (_, i) => items[Math.floor((i + 0.5) * distance)] as T);
}

/**
 * Like `Promise.all`, but waits for all reads before it rejects, because the caller may then close
 * the file.
 */
async function allEnded<T>(reads: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(reads);
  return await Promise.all(reads);
}
