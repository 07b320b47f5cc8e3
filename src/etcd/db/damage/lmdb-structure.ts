import { noProgress, type Progress } from '../../../base/progress.ts';
import type { Meta } from '../../storage/backend/lmdb/lmdb-page.ts';
import type { PageCounts } from '../../storage/backend/lmdb/page-uses.ts';
import { type TreeProblem, TreeWalk } from '../../storage/backend/lmdb/tree-walk.ts';
import { Findings } from './findings.ts';
import type { LmdbFile } from './lmdb-file.ts';

export type StructureStats = PageCounts & { readonly entries: number };

/**
 * Checks the pages of one commit of an lmdb file with `TreeWalk`, as a running member does. It also
 * counts the pages that are neither used nor free.
 */
export function checkStructure(
  file: LmdbFile,
  meta: Meta,
  findings: Findings,
  progress = noProgress,
): StructureStats {
  const { uses, entries } = walk(file, meta, findings, progress);
  return { ...uses.count((problem) => add(findings, { ...problem, table: undefined })), entries };
}

/** The pages that an intact state uses, apart from the meta pages. */
export function usedPages(file: LmdbFile, meta: Meta): readonly number[] {
  return walk(file, meta, new Findings(), noProgress).uses.used();
}

function walk(file: LmdbFile, meta: Meta, findings: Findings, progress: Progress): TreeWalk {
  const { read, pageCount: filePages, hasChecksums } = file;
  const report = (problem: TreeProblem): void => add(findings, problem);
  const trees = new TreeWalk({ read, filePages, meta, hasChecksums, report });
  progress.begin('reading the pages', trees.uses.length, 'pages');
  let left = trees.uses.length;
  for (const runs of trees.steps()) {
    const pages = runs.reduce((sum, { count }) => sum + count, 0);
    progress.advance(pages);
    left -= pages;
  }
  // Free pages are not read, so they count as done at once.
  progress.advance(left);
  return trees;
}

function add(findings: Findings, { severity, kind, page, table, message }: TreeProblem): void {
  const place = { ...(page !== undefined && { page }), ...(table !== undefined && { table }) };
  findings[severity](kind, place, message);
}
