import { lstat, mkdir, open, readdir, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { silentLog } from '../../../base/log.ts';
import { revisionBump } from '../../../base/revision-bump.ts';
import { plural } from '../../../base/text/plural.ts';
import type { Flag } from '../../../command-line/flag-values.ts';
import { cutLog } from '../../bootstrap/cut-log.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import type { Backend, Bucket } from '../../storage/backend/backend.ts';
import { openStore } from '../../storage/backend/checksums/open-store.ts';
import { writeCheckpoint } from '../../storage/backend/lmdb/checkpoint-file.ts';
import type { Meta } from '../../storage/backend/lmdb/lmdb-page.ts';
import {
  checkpointName,
  dataName,
  metaBytes,
  pageBytes,
} from '../../storage/backend/lmdb/prepare-file.ts';
import { partialMark } from '../../storage/backend/write-behind/commit-parts.ts';
import { stagingName } from '../../storage/data-dir/data-dir.ts';
import { DbRefusal, ExitCode } from '../../storage/data-dir/refusal.ts';
import { copyFile } from '../../storage/file-system/copy-file.ts';
import { copyFolder, syncFolder } from '../../storage/file-system/copy-folder.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { type DbCall, type DbCommand, operand, textFlag } from '../command.ts';
import {
  metaFlag,
  openStateFile,
  openStoreDir,
  parseMetaChoice,
  type StoreDir,
} from '../store-dir.ts';
import { type CopiedLog, finishAfterLoss, replayFlag } from './after-loss.ts';
import type { ChangedKeys } from './changed-keys.ts';
import { checkDir, checkResult } from './check.ts';
import { Findings } from './findings.ts';
import type { LmdbFile } from './lmdb-file.ts';
import { LmdbReads, type SkippedElements } from './lmdb-reads.ts';
import { copiedBuckets, type SalvagePlan, type SalvageResult, salvage } from './salvage.ts';

const outputFlag = textFlag(
  'output',
  'the folder to write, which must not exist; nothing is changed in place',
);
const walDirFlag = textFlag(
  'wal-dir',
  "the log's folder, if elsewhere; it is copied into the output",
);
const skipFlag: Flag = {
  name: 'skip-damaged',
  type: 'bool',
  about: 'leave out what cannot be read, instead of refusing',
};

/**
 * If writes are lost, the revision is raised (bumped) so that clients list again. `keptRevision` is
 * then the last revision before that bump.
 */
type Outcome = SalvageResult & { readonly keptRevision?: number };

const rebuilding: SalvagePlan = { cleared: [], cut: undefined, rebuilds: true };

const revertMeta: DbCommand = {
  name: 'surgery revert-meta',
  operands: 'DIR',
  summary: 'a copy at the previous transaction, or at the last checkpoint',
  operandCount: 1,
  flags: [
    outputFlag,
    walDirFlag,
    textFlag('to', 'previous: the other meta page; checkpoint: the last checkpoint', 'previous'),
  ],
  run: async (call) => {
    const to = call.flags.text('to');
    if (to !== 'previous' && to !== 'checkpoint') {
      throw new DbRefusal('--to is one of previous, checkpoint');
    }
    await operate(call, to === 'checkpoint' ? 'checkpoint' : 'auto', async (file, state) => {
      const meta = to === 'checkpoint' ? file.metas[0] : previousOf(file);
      if (meta === undefined) throw new DbRefusal('no other meta page can be read');
      if (partialMark(new LmdbReads(file, meta, { onDamage: () => {} })) !== undefined) {
        return await salvageState(call, file, meta, rebuilding, state, async (salvaged) =>
          withoutSilentLoss(salvaged, false, 'surgery rebuild-derived --skip-damaged'),
        );
      }
      await revertTo(file, meta, state);
      return undefined;
    });
  },
};

const clearTable: DbCommand = {
  name: 'surgery clear-table',
  operands: 'DIR TABLE',
  summary: 'a copy with one table empty',
  operandCount: 2,
  flags: [outputFlag, walDirFlag, metaFlag, skipFlag],
  run: async (call) => {
    const name = operand(call, 1);
    const table = copiedBuckets.find((known) => known === name);
    if (table === undefined) throw new DbRefusal(`TABLE is one of ${copiedBuckets.join(', ')}`);
    const cleared: Bucket[] = [table];
    await salvageInto(call, { cleared, cut: undefined, rebuilds: false });
  },
};

const clearPage: DbCommand = {
  name: 'surgery clear-page',
  operands: 'DIR PAGE',
  summary: 'a copy without one page, or without some of its elements',
  operandCount: 2,
  flags: [
    outputFlag,
    walDirFlag,
    metaFlag,
    skipFlag,
    textFlag('from', 'the first element to clear'),
    textFlag('to', 'the last element to clear'),
  ],
  run: async (call) => {
    const page = wholeNumber('PAGE', operand(call, 1));
    await salvageInto(call, {
      cleared: [],
      cut: { page, elements: elementsOf(call) },
      rebuilds: false,
    });
  },
};

const rebuildDerived: DbCommand = {
  name: 'surgery rebuild-derived',
  operands: 'DIR',
  summary: 'a copy with all derived tables rebuilt from the history',
  operandCount: 1,
  flags: [outputFlag, walDirFlag, metaFlag, skipFlag, replayFlag],
  run: async (call) => {
    await salvageInto(call, rebuilding);
  },
};

const cutLogCommand: DbCommand = {
  name: 'surgery cut-log',
  operands: 'DIR',
  summary: 'a copy with the store and the log up to its first hole, at a raised revision',
  operandCount: 1,
  flags: rebuildDerived.flags,
  run: async (call) => {
    await salvageInto(call, rebuilding, true);
  },
};

export const surgeryCommands: readonly DbCommand[] = [
  revertMeta,
  clearTable,
  clearPage,
  rebuildDerived,
  cutLogCommand,
];

function elementsOf(call: DbCall): SkippedElements['elements'] {
  const [from, to] = [call.flags.text('from'), call.flags.text('to')];
  if (from === '' && to === '') return undefined;
  const last = to === '' ? Number.MAX_SAFE_INTEGER : wholeNumber('--to', to);
  const first = from === '' ? 0 : wholeNumber('--from', from);
  if (first > last) throw new DbRefusal(`--from ${first} is greater than --to ${last}`);
  return { from: first, to: last };
}

function wholeNumber(name: string, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new DbRefusal(`${name} is a whole number, not ${JSON.stringify(text)}`);
}

async function salvageInto(call: DbCall, plan: SalvagePlan, cutsLog = false): Promise<void> {
  await operate(call, parseMetaChoice(call.flags.text('meta')), async (file, state, log) => {
    if (cutsLog && log === undefined) throw new DbRefusal('there is no log: give a data directory');
    const [meta] = file.metas;
    if (meta === undefined) throw new DbRefusal('no meta page can be read');
    const { cut } = plan;
    if (cut !== undefined && !(cut.page >= 2 && cut.page <= meta.lastPage)) {
      throw new DbRefusal(`page ${cut.page} is outside the store's pages, 2 to ${meta.lastPage}`);
    }
    return await salvageState(call, file, meta, plan, state, async (salvaged, backend) => {
      const { losses, lostEntries, changed } = salvaged;
      if (cut !== undefined && losses.length === 0 && isEmpty(lostEntries)) {
        throw new DbRefusal(`page ${cut.page} holds no table data to clear`);
      }
      withoutSilentLoss(salvaged, call.flags.isOn('skip-damaged'), '--skip-damaged');
      if (changed === undefined && !cutsLog) return salvaged;
      const message = cutsLog && log && (await cutLog(log.wal, backend.read(readApplied)));
      if (cutsLog && !message)
        throw new DbRefusal('the log has no hole, so there is nothing to cut');
      const ofLog = message ? [{ table: 'log', page: undefined, message }] : [];
      const replays = call.flags.isOn(replayFlag.name);
      const keptRevision = await finishAfterLoss(backend, changed, log, replays);
      return { ...salvaged, losses: [...losses, ...ofLog], keptRevision };
    });
  });
}

function withoutSilentLoss(
  salvaged: SalvageResult,
  skips: boolean,
  howToSkip: string,
): SalvageResult {
  // A write that the disk has lost leaves every page readable, and shows only in the count of
  // entries.
  const lost = Math.max(salvaged.unreadable, salvaged.changed === undefined ? 0 : 1);
  if (lost === 0 || skips) return salvaged;
  const [first] = salvaged.losses;
  const page = first?.page === undefined ? '' : `, page ${first.page}`;
  const where = first === undefined ? '' : ` (table ${first.table}${page})`;
  throw new DbRefusal(
    `${plural(lost, 'page or record', 'pages or records')} ` +
      `cannot be read${where}: ${howToSkip} leaves them out`,
  );
}

async function salvageState(
  { progress }: DbCall,
  file: LmdbFile,
  meta: Meta,
  plan: SalvagePlan,
  state: string,
  finish: (salvaged: SalvageResult, backend: Backend) => Promise<Outcome>,
): Promise<Outcome> {
  const backend = await openStore({ dir: state, disk: nodeDisk, log: silentLog });
  try {
    const salvaged = await salvage(file, meta, plan, backend, { yieldToLoop, progress });
    return await finish(salvaged, backend);
  } finally {
    await backend.close();
  }
}

function isEmpty(record: Readonly<Record<string, number>>): boolean {
  return Object.keys(record).length === 0;
}

/**
 * Copies the data directory except for the state (the store's folder), lets `write` create the
 * state in the copy, and checks the result.
 */
async function operate(
  call: DbCall,
  choice: 'auto' | 'file' | 'checkpoint',
  write: (file: LmdbFile, state: string, log?: CopiedLog) => Promise<Outcome | undefined>,
): Promise<void> {
  const output = call.flags.text('output');
  if (output === '') throw new DbRefusal('--output is needed: nothing is changed in place');
  if (await lstat(output).catch(() => undefined)) throw new DbRefusal(`${output} already exists`);
  const dir = await openStoreDir(operand(call, 0), call.flags.text('wal-dir'));
  let salvaged: Outcome | undefined;
  try {
    const { file } = await openStateFile(dir.state, choice, new Findings());
    try {
      const state = await copyRest(dir, join(output, stagingName));
      const [wal, { member }] = [join(output, stagingName, 'wal'), dir];
      const log = member && (await nodeDisk.exists(wal)) ? { wal, member } : undefined;
      salvaged = await write(file, state, log);
      await putInPlace(dir, output);
    } catch (error) {
      await rm(output, { recursive: true, force: true });
      throw error;
    } finally {
      file.close();
    }
  } finally {
    await dir.release();
  }
  await printOutcome(call, output, salvaged);
}

/**
 * Copies everything but the state into the staging folder, and returns the empty folder for the
 * state. A crash here is safe, because no member starts next to a staging folder, and that folder
 * is never mistaken for a state.
 */
async function copyRest({ member, state }: StoreDir, staging: string): Promise<string> {
  await mkdir(staging, { recursive: true, mode: 0o700 });
  if (member === undefined) return staging;
  if (await nodeDisk.exists(member.wal)) await copyFolder(member.wal, join(staging, 'wal'));
  if (await nodeDisk.exists(member.snap)) await copyFolder(member.snap, join(staging, 'snap'));
  const target = join(staging, 'state', basename(state));
  await mkdir(target, { recursive: true, mode: 0o700 });
  return target;
}

async function putInPlace({ member }: StoreDir, output: string): Promise<void> {
  const staging = join(output, stagingName);
  await syncFolder(staging);
  if (member !== undefined) await nodeDisk.rename(staging, join(output, 'member'));
  else {
    // The checkpoint file is moved last, because without it the directory is not a valid store.
    const names = (await readdir(staging)).filter((name) => name !== checkpointName);
    for (const name of [...names, checkpointName]) {
      await nodeDisk.rename(join(staging, name), join(output, name));
    }
    await nodeDisk.removeDir(staging);
  }
  await nodeDisk.syncDir(output);
  await nodeDisk.syncDir(dirname(output));
}

/**
 * lmdb's two meta pages describe its last two commits. If only one is readable, it counts as the
 * previous commit.
 */
function previousOf(file: LmdbFile): Meta | undefined {
  return file.metas.length === 1 ? file.metas[0] : file.metas[1];
}

/** Writes `meta` to both meta pages and to the checkpoint. */
async function revertTo(file: LmdbFile, meta: Meta, state: string): Promise<void> {
  const { hasChecksums } = file;
  const path = join(state, dataName);
  const metaPages = Buffer.alloc(metaBytes);
  await copyFile(nodeDisk, file.path, path);
  for (const slot of [0, 1]) {
    metaPages.set(file.metaPage(meta.slot), slot * pageBytes);
    metaPages.writeBigUInt64LE(BigInt(slot), slot * pageBytes);
  }
  const handle = await open(path, 'r+');
  try {
    await handle.write(metaPages, 0, metaPages.length, 0);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await writeCheckpoint(nodeDisk, state, checkpointName, {
    isWhole: false,
    metaPages,
    hasChecksums,
  });
}

async function printOutcome(
  call: DbCall,
  output: string,
  salvaged: Outcome | undefined,
): Promise<void> {
  const report = await checkDir(output, '', 'auto', call.progress);
  const checked = checkResult(report);
  const { losses = [], lostEntries = {}, changed, keptRevision } = salvaged ?? {};
  const lost = Object.entries(lostEntries).map(([table, count]) => `${count} of ${table}`);
  const lines = losses.map(({ table, page, message }) => {
    const at = page === undefined ? '' : `, page ${page}`;
    return `lost: ${table === 'log' ? table : `table ${table}`}${at}: ${message}`;
  });
  if (changed !== undefined) lines.push(...changeLines(changed));
  const revision = keptRevision && keptRevision + revisionBump;
  if (revision !== undefined) {
    lines.push(
      `the data ends at revision ${keptRevision}, and goes on at ${revision}, so that clients list again`,
      'if the cluster had other members, start this one with --force-new-cluster-once, and none of them',
    );
  }
  const inStore = losses.some(({ table }) => table === 'log') ? ' in the store' : '';
  const summary = `entries lost: ${lost.length === 0 ? 'none' : lost.join(', ')}${inStore}`;
  call.printResult({
    columns: [['output', output], ['entries lost', lost.join(', ')], ...checked.columns],
    fields: [['Output', output], ['EntriesLost', lost.join(', ')], ...checked.fields],
    json: {
      output,
      lostEntries,
      losses,
      changedKeys: changed?.lines,
      keptRevision,
      revision,
      check: checked.json,
    },
    text: [...lines, ...(salvaged === undefined ? [] : [summary]), checked.text].join('\n'),
  });
  if (!report.findings.isDamaged) return;
  const exitCode = ExitCode.damaged;
  throw new DbRefusal(`${output} is still damaged: delete it, or run surgery on it`, { exitCode });
}

function changeLines({ lines, count, isComplete }: ChangedKeys): string[] {
  return [
    ...lines.map((line) => `changed: ${line}`),
    ...(count > lines.length ? [`changed: ${plural(count - lines.length, 'more key')}`] : []),
    ...(isComplete ? [] : ['changed: perhaps other keys, which the index cannot tell']),
  ];
}
