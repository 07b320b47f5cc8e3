/**
 * Supports `backup restore` as a step that runs before every start of a member, as in an init
 * container.
 */

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RestoreRefusal } from '../../base/reports/restore-refusal.ts';
import type { SuccessorReport } from '../../base/reports/successor-report.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments, Failure } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { WrongKey } from '../destination/encryption.ts';
import { Ambiguous, EmptyDestination } from '../history/select.ts';
import { NoSpace } from './no-space.ts';

export const clusterStateFlag: Flag = {
  name: 'initial-cluster-state',
  type: 'text',
  about:
    "The state of the member that starts next: with 'new' existing data is left " +
    "alone, with 'existing' nothing is restored",
};
export const resultFileFlag: Flag = {
  name: 'result-file',
  type: 'text',
  about: 'File that receives the result as JSON',
};

export const memberStartFlags: readonly Flag[] = [
  clusterStateFlag,
  {
    name: 'bump-from',
    type: 'integer',
    about: 'Count --bump-revision from this revision if it is later than the restored one',
  },
  {
    name: 'allow-empty',
    type: 'bool',
    about: 'If the destination has no backup at all, restore nothing and succeed',
  },
  resultFileFlag,
];

/**
 * Returns why the restore is skipped, or undefined if it should run. The data directory is renamed
 * into place only when complete, so a killed restore simply runs again. A member that joins an
 * existing cluster gets its data from its peers, which are ahead of the backup.
 */
export function reasonToSkip({ flags }: Call): string | undefined {
  const state = flags.text('initial-cluster-state');
  if (state === '') return undefined;
  if (state === 'existing') return 'nothing is restored: the member joins a cluster that has data';
  if (state !== 'new') {
    throw badArguments(`--initial-cluster-state is new or existing, not ${JSON.stringify(state)}`);
  }
  const folder = join(flags.text('data-dir'), 'member');
  return existsSync(folder) ? `nothing is restored: there is data in ${folder}` : undefined;
}

/** The content of `--result-file`. Fields are only ever added. */
export type RestoreResult = {
  /** The backup's location; absent if the data already existed. */
  readonly backup?: string;
  readonly savedAt?: string;
  readonly history?: string;
  /** The restored revision, before `--bump-revision` raised it. */
  readonly revision?: number;
  /** The cluster begins at this revision or a few later. Absent if `--bump-revision` is 0. */
  readonly bumpedRevision?: number;
  /** Known only when the snapshot alone, or one prefix, was restored. */
  readonly keys?: number;
  /**
   * The protective defaults that the backed-up cluster started with (base/reports/protections.ts).
   */
  readonly protections?: string | undefined;
  readonly warning?: string | undefined;
  /**
   * Set if the newest data of one history was restored, but another history has later data. A
   * history is one unbroken sequence of a cluster's revisions; a restore begins a new one.
   */
  readonly later?:
    | { readonly history: string; readonly clusterID: string; readonly revision: number }
    | undefined;
  /** Set if `--allow-empty` has let the member start without data. */
  readonly beganEmpty?: true;
  /**
   * The new cluster's id, in hexadecimal. Absent if the member is one of several, and its restore
   * was skipped.
   */
  readonly clusterId?: string;
};

/** Writes in place, because kubelet mounts the termination message as a single file. */
export function writeResult(
  { flags }: Call,
  result: RestoreResult | RestoreRefusal | SuccessorReport,
): void {
  const path = flags.text('result-file');
  if (path === '') return;
  writeFileSync(path, `${JSON.stringify(result)}\n`);
}

/**
 * Rewords an error for the operator. The author of a manifest will read it, so it names the
 * manifest's fields instead of flags.
 *
 * The operator may first try a restore in temporary space. In such a trial the error gets the exit
 * code for bad arguments, which ends the trial at once. After any other code it would be retried
 * for minutes.
 */
export function refusalFor(call: Call, error: unknown): unknown {
  if (error instanceof EmptyDestination)
    writeResult(call, { refusal: error.message, code: 'empty', choices: [] });
  if (error instanceof NoSpace) {
    const { message: refusal, storeBytes } = error;
    writeResult(call, { refusal, code: 'no-space', choices: [], storeBytes });
  }
  if (!(error instanceof Ambiguous || error instanceof WrongKey)) return error;
  const message = error.inFields;
  if (call.session.environment['ETCD_TS_RESTORE_TRIAL']) return badArguments(message);
  if (error instanceof Ambiguous)
    writeResult(call, { refusal: message, code: error.code, choices: error.choices });
  return call.flags.isGiven('result-file') ? new Failure(error.exitCode, message) : error;
}
