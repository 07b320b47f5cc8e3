/**
 * Gives the keys under a prefix their old values, as new revisions. `etcd-ts backup rewind` and the
 * kubectl plugin both call `rewindPrefix`.
 *
 * Before it writes, a rewind exports the present keys to the undo file. A rewind to that file takes
 * the first rewind back.
 */

import { systemClock } from '../../base/clock.ts';
import { quoted } from '../../base/text/go-text.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { plural } from '../../base/text/plural.ts';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import { Code } from '../../proto/errors.ts';
import { neighboursFlag } from '../work/neighbours.ts';
import { ChosenKeys } from './chosen-keys.ts';
import type { ImportInput } from './import-input.ts';
import { batchesOf, operationsMaxDefault, writeIfUnchanged } from './key-batches.ts';
import { livePages } from './key-pages.ts';
import { type KeysHeader, type KeyToImport, readKeys } from './keys-file.ts';
import { copyOfPages, type KeysWork, type OldState } from './old-state.ts';
import { changeByOthers, type Expected } from './other-writers.ts';
import { isWritten, RewindPlan } from './rewind-plan.ts';
import { assertFitsQuotas } from './rewind-quotas.ts';
import { finishRewindOf, type States, UndoFile } from './undo-file.ts';

export type Rewind = {
  readonly connection: Connection;
  /**
   * Empty means the whole store. Undefined means the export's prefix, which must then not be empty.
   */
  readonly prefix: Uint8Array | undefined;
  readonly withNeighbours?: boolean;
  readonly old: OldState;
  /** A local path. Undefined makes a dry run, which checks everything and writes nothing. */
  readonly undoPath: string | undefined;
  /** Leaves the undo file plain, although the old state is encrypted. */
  readonly isUnencrypted?: boolean;
  /**
   * Called after the changes are printed and all checks have passed. If it returns false, the
   * rewind ends with an error.
   */
  readonly confirm: () => Promise<boolean>;
  /** The command that undoes the rewind, without `--file` and `--undo-file`. */
  readonly undoCommand: string;
  /** How long no other client must have written to the prefix before the rewind begins. */
  readonly quietMs?: number;
  readonly operationsMax?: number;
};

/**
 * Longer than the two seconds after which Kubernetes' controllers renew their leadership, so that
 * such a client is noticed.
 */
export const quietMsDefault = 3_000;

type Compared = Expected &
  States & {
    readonly oldKeys: (doing: string) => AsyncIterable<KeyToImport>;
    readonly quietAtMs: number;
  };

/**
 * Runs a rewind. The undo file is encrypted to `work.encryption.recipients`. If there are none, it
 * is encrypted to the same public keys as the backup or file that the old keys come from.
 */
export async function rewindPrefix(work: KeysWork, rewind: Rewind): Promise<void> {
  const { undoPath, old: wanted } = rewind;
  const prefix = Buffer.from(rewind.prefix ?? []).toString('hex');
  const request = wanted.name && `${prefix} ${wanted.name}`;
  const undo = undoPath === undefined ? undefined : await UndoFile.at(undoPath, request, work);
  const old = (await undo?.savedOldState()) ?? (await wanted.open());
  let compared: Compared | undefined;
  try {
    compared = await compare(work, rewind, old);
    await decide(work, rewind, compared, undo);
  } finally {
    await compared?.present.close();
    await old.close();
  }
}

async function compare(work: KeysWork, rewind: Rewind, old: ImportInput): Promise<Compared> {
  const { header: oldHeader } = await readKeys(old.read());
  const chosen = chosenKeys(oldHeader, rewind);
  const oldKeys = async function* (doing: string): AsyncGenerator<KeyToImport> {
    work.progress.begin(doing, undefined, 'entries');
    for await (const one of chosen.of((await readKeys(old.read())).keys)) {
      work.stop.throwIfAborted();
      yield one;
      work.progress.advance(1);
    }
  };
  const plan = new RewindPlan();
  for await (const one of oldKeys('comparing')) plan.noteOld(one);
  let [header, quietAtMs] = [oldHeader, 0];
  const present = await copyOfPages(work, livePages(rewind.connection, chosen.to, 0), (page) => {
    quietAtMs ||= systemClock.monotonicMs() + (rewind.quietMs ?? quietMsDefault);
    header = page.header;
    for (const kv of page.kvs) {
      chosen.neighboursInCluster.note(kv.key);
      plan.notePresent(kv);
    }
  });
  const other =
    oldHeader.clusterId === header.clusterId ? '' : ` of cluster ${oldHeader.clusterId}`;
  const to = `revision ${oldHeader.revision}${other}`;
  work.print(`Rewinding ${nameOf(header)} from revision ${header.revision} to ${to}:`);
  for (const line of plan.lines()) work.print(line);
  if (chosen.leftOutWords !== undefined) work.say(chosen.leftOutWords);
  if (!['', '/'].includes(Buffer.from(chosen.to.subarray(-1)).toString())) {
    work.say('Warning: without a last slash, the prefix takes in all names that begin alike');
  }
  const operationsMax = rewind.operationsMax ?? operationsMaxDefault;
  return {
    plan,
    header,
    operationsMax,
    old,
    oldRevision: oldHeader.revision,
    oldKeys,
    present,
    quietAtMs,
  };
}

/** A rewind deletes the keys that the file lacks, so the export must cover the whole prefix. */
function chosenKeys(
  { prefix: exported }: KeysHeader,
  { prefix, withNeighbours }: Rewind,
): ChosenKeys {
  if (prefix === undefined && exported.length === 0) {
    throw badArguments('the file has the whole store: give --prefix, or --all');
  }
  const chosen = new ChosenKeys({ exported, from: prefix, to: undefined, withNeighbours });
  if (chosen.isCovered) return chosen;
  throw new Error(`the file covers only ${quoted(exported)}, not ${nameOf({ prefix: chosen.to })}`);
}

async function decide(
  work: KeysWork,
  rewind: Rewind,
  compared: Compared,
  undo: UndoFile | undefined,
): Promise<void> {
  const { plan, header, oldRevision, quietAtMs } = compared;
  const count = plan.count(isWritten);
  undo?.assertSameTarget(oldRevision);
  if (count === 0) work.print('nothing to change');
  else {
    const save = await undo?.prepare(compared, rewind.isUnencrypted);
    await assertFitsQuotas(rewind.connection, compared, systemClock, work.stop);
    await systemClock.after(Math.max(0, quietAtMs - systemClock.monotonicMs()), work.stop);
    await assertQuiet(rewind.connection, compared);
    if (undo === undefined) return;
    work.progress.hide();
    if (!(await rewind.confirm())) throw new Failure(exitCodes.error, 'nothing was written');
    await save?.();
    const revisions: number[] = [];
    await write(work, rewind.connection, compared, revisions).catch(async (error: unknown) => {
      // A transaction without an answer may have been applied.
      const isUntouched = revisions.length === 0 && !mayHaveApplied(error);
      if (isUntouched && (await undo.withdraw())) throw error;
      work.say('The rewind is not finished. The same command finishes it.');
      sayHowToUndo(work, rewind, undo);
      throw error;
    });
    work.print(`rewound ${plural(count, 'key')}, up to revision ${revisions.at(-1)}`);
  }
  if (undo === undefined) return;
  if (await finishRewindOf(undo.path, header)) sayHowToUndo(work, rewind, undo);
  // If this run undid an unfinished rewind, that rewind must not be continued later.
  if (rewind.old.path !== undefined) await finishRewindOf(rewind.old.path, header);
}

/** A transaction that is refused with one of these codes has not been applied. */
const refusals: readonly number[] = [
  Code.invalidArgument,
  Code.permissionDenied,
  Code.failedPrecondition,
];

function mayHaveApplied(error: unknown): boolean {
  return error instanceof CallError && !refusals.includes(error.code);
}

async function assertQuiet(connection: Connection, expected: Expected): Promise<void> {
  const change = await changeByOthers(connection, expected);
  if (change === undefined) return;
  const advice = 'stop the clients that write to it; nothing was written';
  throw new Error(`${nameOf(expected.header)} is still changing (${change}): ${advice}`);
}

/**
 * Writes the plan, and appends each batch's revision to `revisions`. The writes that free space
 * come first, so the prefix is never larger than at the start or at the end. A quota that allows
 * the result therefore allows every batch.
 */
async function write(
  work: KeysWork,
  connection: Connection,
  compared: Compared,
  revisions: number[],
): Promise<void> {
  const { plan, oldKeys, operationsMax } = compared;
  const phases = [
    plan.keysWith('delete'),
    plan.puts(oldKeys('rewinding'), ['shrink']),
    plan.puts(oldKeys('rewinding'), ['grow', 'create']),
  ];
  await assertQuiet(connection, compared);
  for (const writes of phases) {
    for await (const batch of batchesOf(writes, operationsMax)) {
      work.stop.throwIfAborted();
      const revision = await writeIfUnchanged(connection, batch);
      if (revision === undefined) throw disturbed('a key that was about to be written');
      revisions.push(revision);
    }
  }
  const change = await changeByOthers(connection, compared, new Set(revisions));
  if (change !== undefined) throw disturbed(change);
}

function disturbed(change: string): Error {
  return new Error(
    `another client changed the prefix during the rewind (${change}): stop it first`,
  );
}

function sayHowToUndo({ say }: KeysWork, rewind: Rewind, undo: UndoFile): void {
  const undoCommand =
    rewind.undoCommand + (rewind.withNeighbours ? ` --${neighboursFlag.name}` : '');
  const command = (path: string): string => {
    const next = path.replace(/(\.jsonl)?(\.age)?$/, '.undone$&');
    return `${undoCommand} --file=${inShell(path)} --undo-file=${inShell(next)}`;
  };
  say(`To undo it: ${command(undo.path)}`);
  if (undo.secondPath !== undefined) say(`To undo only this run: ${command(undo.secondPath)}`);
}

function nameOf({ prefix }: Pick<KeysHeader, 'prefix'>): string {
  return prefix.length === 0 ? 'the whole store' : quoted(prefix);
}
