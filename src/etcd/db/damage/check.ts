import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { noProgress, type Progress } from '../../../base/progress.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { plural } from '../../../base/text/plural.ts';
import type { Meta } from '../../storage/backend/lmdb/lmdb-page.ts';
import { DbRefusal, ExitCode } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { openBbolt } from '../../storage/snap/bbolt-reader.ts';
import { parseSnapFileBytes } from '../../storage/snap/snap-file.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { type DbCommand, operand } from '../command.ts';
import { walDirFlag } from '../database.ts';
import type { Result } from '../output.ts';
import {
  type MetaChoice,
  metaFlag,
  openStateFile,
  openStoreDir,
  parseMetaChoice,
} from '../store-dir.ts';
import { checkLayout, checkTables, type TableStats } from './check-tables.ts';
import { checkAppliedAgainstWal, checkWal, type WalStats } from './check-wal.ts';
import { type Finding, Findings, locationText } from './findings.ts';
import type { LmdbFile } from './lmdb-file.ts';
import { LmdbReads } from './lmdb-reads.ts';
import { checkStructure, type StructureStats } from './lmdb-structure.ts';

/** The result of `db check`. */
export type CheckReport = {
  readonly findings: Findings;
  readonly file: string;
  readonly metasFrom: 'file' | 'checkpoint';
  readonly transaction: number;
  readonly structure: StructureStats | undefined;
  readonly tables: TableStats | undefined;
  readonly wal: WalStats | undefined;
  /** lmdb's previous commit, if its newest is damaged. Shows whether `revert-meta` would help. */
  readonly previous: { readonly transaction: number; readonly isWhole: boolean } | undefined;
};

export const checkCommand: DbCommand = {
  name: 'check',
  operands: 'DIR',
  summary: 'every page, table and log record of a data directory',
  operandCount: 1,
  flags: [walDirFlag, metaFlag],
  run: async (call) => {
    const meta = parseMetaChoice(call.flags.text('meta'));
    const walDir = call.flags.text('wal-dir');
    const report = await checkDir(operand(call, 0), walDir, meta, call.progress);
    call.printResult(checkResult(report));
    if (!report.findings.isDamaged) return;
    throw new DbRefusal('the data is damaged; docs/damaged-data.md says what to do', {
      exitCode: ExitCode.damaged,
    });
  },
};

/** Read-only. Throws if the path is not a store or is in use; other problems become findings. */
export async function checkDir(
  path: string,
  walDir: string,
  choice: MetaChoice = 'auto',
  progress = noProgress,
): Promise<CheckReport> {
  const dir = await openStoreDir(path, walDir);
  const findings = new Findings();
  try {
    const { file, metasFrom, isDiscarded } = await openStateFile(dir.state, choice, findings);
    let state: StateReport;
    try {
      state = isDiscarded ? emptyState : checkState(file, findings, progress);
    } finally {
      file.close();
    }
    let wal: WalStats | undefined;
    if (dir.member !== undefined) {
      wal = await checkLog(dir.member.wal, state, findings);
      if (wal !== undefined && state.tables !== undefined) {
        checkAppliedAgainstWal(state.tables, wal, findings);
      }
      await checkSnapFiles(dir.member.snap, findings);
    }
    return { findings, file: file.path, metasFrom, wal, ...state };
  } finally {
    await dir.release();
  }
}

type StateReport = Pick<CheckReport, 'transaction' | 'structure' | 'tables' | 'previous'>;

const emptyState: StateReport = {
  transaction: 0,
  structure: undefined,
  tables: {
    keys: 0,
    deletedKeys: 0,
    revisions: 0,
    lastRevision: 0,
    compactRevision: -1,
    appliedIndex: 0,
    appliedTerm: 0,
    members: [],
  },
  previous: undefined,
};

function checkState(file: LmdbFile, findings: Findings, progress: Progress): StateReport {
  for (const problem of file.metaProblems) findings.damage('meta', { file: file.path }, problem);
  const [newest, previous] = file.metas;
  if (newest === undefined) {
    return { transaction: 0, structure: undefined, tables: undefined, previous: undefined };
  }
  const structure = checkStructure(file, newest, findings, progress);
  const isWhole = !findings.isDamaged;
  // Damaged pages are already reported, so the table checks skip them.
  const reads = new LmdbReads(file, newest, { onDamage: () => {} });
  checkLayout(reads, findings, file.hasChecksums);
  const entries = ['index', 'index_long', 'history'].reduce(
    (sum, table) => sum + (reads.root(table)?.entries ?? 0),
    0,
  );
  progress.begin('comparing the keys', entries, 'entries');
  return {
    transaction: newest.transaction,
    structure,
    tables: checkTables(reads, findings, progress),
    previous: isWhole || previous === undefined ? undefined : previousState(file, previous),
  };
}

function previousState(file: LmdbFile, meta: Meta): NonNullable<CheckReport['previous']> {
  const findings = new Findings();
  checkStructure(file, meta, findings);
  return { transaction: meta.transaction, isWhole: !findings.isDamaged };
}

async function checkLog(
  dir: string,
  { tables }: StateReport,
  findings: Findings,
): Promise<WalStats | undefined> {
  if (await Wal.exists(dir, nodeDisk)) return await checkWal(dir, nodeDisk, findings);
  const elsewhere = 'if it is elsewhere, --wal-dir says where';
  // A first start makes the store before the log, and may have failed in between.
  if (tables?.appliedIndex === 0 && !findings.isDamaged) {
    throw new DbRefusal(
      `the store is empty and ${dir} has no log, as after a first start that failed; ${elsewhere}`,
    );
  }
  findings.damage('wal', { file: dir }, `there is no log; ${elsewhere}`);
  return undefined;
}

async function checkSnapFiles(dir: string, findings: Findings): Promise<void> {
  if (!(await nodeDisk.exists(dir))) return;
  for (const name of await nodeDisk.list(dir)) {
    const file = join(dir, name);
    if (name.endsWith('.snap')) {
      const parsed = parseSnapFileBytes(await readFile(file));
      if ('reason' in parsed) findings.damage('snapshot', { file }, parsed.reason);
    } else if (name.endsWith('.snap.db')) checkSnapDatabase(file, findings);
    else if (name.endsWith('.part') || name.endsWith('.broken')) {
      findings.waste('left-over', { file }, 'left over and unused');
    }
  }
}

function checkSnapDatabase(file: string, findings: Findings): void {
  try {
    const database = openBbolt(file);
    try {
      for (const bucket of database.buckets()) {
        for (const [key] of database.entries(bucket)) void key;
      }
    } finally {
      database.close();
    }
  } catch (error) {
    findings.damage('snapshot', { file }, messageOf(error));
  }
}

export function checkResult(report: CheckReport): Result {
  const { findings, structure, tables, wal } = report;
  const counts = [...findings.counts].map(([kind, count]) => `${count} ${kind}`).join(', ');
  const verdict = findings.isDamaged ? 'damaged' : 'whole';
  const first = findings.first === undefined ? '' : findingText(findings.first);
  return {
    columns: [
      ['state', verdict],
      ['pages', String(structure?.pages ?? 0)],
      ['keys', String(tables?.keys ?? 0)],
      ['revision', String(tables?.lastRevision ?? 0)],
      ['applied index', String(tables?.appliedIndex ?? 0)],
      ['log records', String(wal?.records ?? 0)],
      ['findings', counts],
    ],
    fields: [
      ['State', verdict],
      ['Transaction', report.transaction],
      ['MetaPages', report.metasFrom],
      ...Object.entries({ ...structure, ...tables, ...wal }).map(
        ([name, value]) => [pascal(name), String(value)] as const,
      ),
      ['Findings', counts],
      ['First', first],
    ],
    json: {
      state: verdict,
      file: report.file,
      metaPages: report.metasFrom,
      transaction: report.transaction,
      structure,
      tables,
      wal,
      previous: report.previous,
      counts: Object.fromEntries(findings.counts),
      findings: findings.described,
    },
    text: checkText(report, verdict),
  };
}

function checkText(report: CheckReport, verdict: string): string {
  const { findings, structure, tables, wal, previous } = report;
  const lines = findings.described.map(findingText);
  for (const [kind, count] of findings.counts) {
    const shown = findings.described.filter((finding) => finding.kind === kind).length;
    if (count > shown) lines.push(`${kind}: ${count - shown} more`);
  }
  if (structure !== undefined) {
    const { pages, usedPages, freePages, leakedPages } = structure;
    const parts = `${usedPages} used, ${freePages} free, ${leakedPages} neither`;
    lines.push(`store: transaction ${report.transaction}, ${plural(pages, 'page')} (${parts})`);
  } else if (tables !== undefined) {
    lines.push('store: no checkpoint yet, so the next start fills it from the log');
  }
  if (tables !== undefined) {
    const { keys, deletedKeys, revisions, lastRevision, compactRevision } = tables;
    const compacted = compactRevision < 0 ? 'never compacted' : `compacted at ${compactRevision}`;
    lines.push(
      `contents: ${plural(keys, 'key')}, ${deletedKeys} deleted, ` +
        `${plural(revisions, 'version')}, revision ` +
        `${lastRevision}, ${compacted}, applied index ${tables.appliedIndex}`,
    );
  }
  if (wal !== undefined) {
    const { segments, records, firstIndex, lastIndex, commit } = wal;
    lines.push(
      `log: ${plural(segments, 'segment')}, ${plural(records, 'record')}, ` +
        `entries ${firstIndex} to ${lastIndex}, ` +
        `commit index ${commit}`,
    );
  }
  if (previous !== undefined) {
    const state = previous.isWhole ? 'is whole: surgery revert-meta' : 'is damaged, too';
    lines.push(`the state before it, transaction ${previous.transaction}, ${state}`);
  }
  lines.push(verdict);
  return lines.join('\n');
}

function findingText({ severity, kind, place, message }: Finding): string {
  return `${severity} ${kind}: ${locationText(place)}: ${message}`;
}

function pascal(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}
