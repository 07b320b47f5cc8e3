/**
 * Checks a member's store for damage (tree-walk.ts): before lmdb opens it, and later on a commit
 * that is pinned, that is, held by an open read transaction.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { exitError } from '../../../../base/reports/exit-reason.ts';
import type { Bucket, FileCommit } from '../backend.ts';
import type { PageRun } from '../prefetch/page-loader.ts';
import type { WalkOptions } from '../replaceable-backend.ts';
import { newestMeta, tablesName } from './lmdb-page.ts';
import { pageBytes, readMetaPages } from './prepare-file.ts';
import { type TreeProblem, TreeWalk, type TreeWalkParts } from './tree-walk.ts';

/** lmdb reads and writes some pages when it opens a file, and may abort if one is damaged. */
export function checkBeforeOpen(path: string): void {
  const finding = firstDamageIn(path, ['local']);
  if (finding === undefined) return;
  const remedy = 'docs/damaged-data.md says what to do';
  throw exitError('DamagedData', `${path} is damaged: ${finding}; ${remedy}`);
}

/**
 * Returns the first damage in the last commit of a file with checksums. Nothing may write to the
 * file meanwhile.
 */
export function firstDamageIn(path: string, only?: readonly Bucket[]): string | undefined {
  const fd = openSync(path, 'r');
  let first: string | undefined;
  try {
    const report = (problem: TreeProblem): void => {
      if (problem.severity === 'damage') first ??= findingOf(problem);
    };
    const meta = newestMeta(readMetaPages(fd));
    const walk = new TreeWalk({ ...fileOf(fd), meta, hasChecksums: true, only, report });
    for (const _ of walk.steps()) if (first !== undefined) break;
    return first;
  } finally {
    closeSync(fd);
  }
}

/** The commit must stay pinned. `load` brings pages into memory off the event loop. */
export async function walkCommit(
  { fd, meta }: FileCommit,
  load: (runs: readonly PageRun[]) => Promise<void>,
  { only, pause, found }: WalkOptions,
): Promise<void> {
  const report = (problem: TreeProblem): void => {
    if (problem.severity === 'waste') return;
    const { hole, table, isOfTotal } = problem;
    found({ finding: findingOf(problem), hole, totalOf: isOfTotal ? table : undefined });
  };
  const walk = new TreeWalk({ ...fileOf(fd), meta, hasChecksums: true, only, report });
  for (const runs of walk.steps()) {
    await load(runs);
    await pause();
  }
}

function fileOf(fd: number): Pick<TreeWalkParts, 'read' | 'filePages'> {
  const filePages = Math.floor(fstatSync(fd).size / pageBytes);
  return { filePages, read: (...where) => readSync(fd, ...where) };
}

function findingOf({ kind, table, page, message }: TreeProblem): string {
  if (kind === 'checksum') return message;
  const name = table === tablesName ? table : `table ${table}`;
  return `${page === undefined ? '' : `page ${page} of `}the ${name} is wrong: ${message}`;
}
