/**
 * Finds the users and roles that go with the keys of a restore.
 *
 * They come from the snapshot, or from a record: a file with all users and roles, which `backup
 * stream` writes whenever they change. The restore point is the revision or time that is restored.
 */
import { createHash } from 'node:crypto';
import { utf8Text } from '../../base/bytes.ts';
import { badArguments } from '../../command-support/failure.ts';
import {
  type AccessState,
  accessInSnapshot,
  compareVersions,
  isUntouched,
  withLoginsOf,
} from '../../etcd/db/restore/access-state.ts';
import { byVersion } from '../destination/access-names.ts';
import { type Backup, DamagedBackup } from '../destination/backups.ts';
import type { Series } from '../destination/series.ts';
import { type AccessRecord, accessLines, readAccessFile } from '../format/access-file.ts';
import { accessAt, type ChosenAccess } from '../format/access-points.ts';
import type { Catalog } from '../history/catalog.ts';
import type { Wanted } from '../history/select.ts';
import type { Work } from '../work/work.ts';

export type RestoredAccess = {
  /** The users and roles to restore. Undefined if the snapshot's users and roles are kept. */
  readonly state: AccessState | undefined;
  /**
   * The value of `--users-from` that selects the same record; undefined if `backup stream` has
   * never run.
   */
  readonly from: string | undefined;
  /**
   * A digest that is the same for all restores of one snapshot that get the same users, roles and
   * passwords.
   */
  readonly digest: string;
  readonly warnings: readonly string[];
};

/** The backup that a restore begins with, its local snapshot, and the revision at which it ends. */
type Restoring = { readonly backup: Backup; readonly path: string; readonly revision: number };

const fromSnapshot = 'snapshot';
/**
 * At most this many users without a password are named in the result, which must fit into a pod's
 * termination message. The log names the others.
 */
const namesShownMax = 10;

/**
 * Takes the record of the users at the restore point. If the snapshot is newer than that record, as
 * when the stream was not running, the snapshot's users are kept. Throws DamagedBackup if a record
 * that is needed cannot be read.
 */
export async function fetchAccess(
  work: Work,
  { histories }: Catalog,
  wanted: Wanted,
  { backup, path, revision }: Restoring,
): Promise<RestoredAccess> {
  const isOwn = ({ name }: Backup): boolean => name === backup.name;
  const series = histories.find(({ backups }) => backups.some(isOwn))?.series ?? [];
  const chosen = choose(series, wanted, revision);
  const inSnapshot = await work.scratch.withSnapshot(path, accessInSnapshot);
  const saved = { ...inSnapshot, at: backup.metadata.savedAt };
  // A restore of one prefix takes no users. It only needs to know whether authentication is on, and
  // the record's file name says that.
  if (wanted.keyPrefix !== undefined) return switchOnly(saved, chosen);
  const order = chosen === undefined ? 0 : compareVersions(chosen.file, saved);
  if (chosen === undefined || order === 0 || (order < 0 && !chosen.isExact)) {
    if (!isUntouched(saved)) work.say(`users and roles are the snapshot's, of ${saved.at}`);
    const from = series.length > 0 ? fromSnapshot : undefined;
    return { state: undefined, from, digest: '', warnings: [] };
  }
  const [base = saved, ...later] = await recordsUpTo(work, series, chosen, saved).catch(withAdvice);
  const state = later.reduce<AccessState>(withLoginsOf, base);
  work.say(`users and roles are those that the stream recorded at ${(later.at(-1) ?? base).at}`);
  const lacking = state.users.filter(({ login }) => !login).map(({ name }) => utf8Text(name));
  for (const name of lacking.slice(namesShownMax)) {
    work.say(`the backup has no password of ${JSON.stringify(name)}`);
  }
  const warnings = [
    ...(later.length > 0 ? [`passwords are those of ${base.at}, and may have changed since`] : []),
    ...(lacking.length > 0 ? [lackingText(lacking)] : []),
  ];
  const lines = accessLines({ ...state, at: '' }).join('\n');
  const digest = createHash('sha256').update(lines).digest('hex');
  return { state, from: chosen.file.name, digest, warnings };
}

function switchOnly(saved: AccessState, chosen: ChosenAccess | undefined): RestoredAccess {
  const { authRevision = 0, isEnabled = false } = chosen?.file ?? {};
  const state = {
    users: [],
    roles: [],
    isEnabled: isEnabled || saved.isEnabled,
    authRevision: Math.max(authRevision, saved.authRevision),
  };
  const from = chosen?.file.name ?? fromSnapshot;
  return { state, from, digest: JSON.stringify(state), warnings: [] };
}

function choose(
  all: readonly Series[],
  { point, usersFrom }: Wanted,
  revision: number,
): ChosenAccess | undefined {
  if (usersFrom === fromSnapshot) return undefined;
  if (usersFrom !== undefined) {
    for (const series of all) {
      const file = series.access.find(({ name }) => name === usersFrom);
      if (file !== undefined) return { series, file, isExact: true };
    }
    throw badArguments(`--users-from: the backup's history has no record ${usersFrom}`);
  }
  switch (point.kind) {
    case 'snapshot':
      return undefined;
    case 'latest':
      return accessAt(all, undefined);
    case 'revision':
      return accessAt(all, { revision });
    case 'time':
      return accessAt(all, { revision, atMs: point.atMs });
  }
}

/**
 * The chosen record and the records before it, back to the last that has passwords. Oldest first.
 */
async function recordsUpTo(
  work: Work,
  all: readonly Series[],
  chosen: ChosenAccess,
  saved: AccessRecord,
): Promise<readonly AccessRecord[]> {
  const isSnapshotOlder = compareVersions(saved, chosen.file) < 0;
  const earlier = all
    .flatMap((series) => series.access.map((file) => ({ series, file })))
    .filter(({ file }) => compareVersions(file, chosen.file) <= 0 && file !== chosen.file)
    .filter(({ file }) => !isSnapshotOlder || compareVersions(file, saved) > 0)
    .toSorted((a, b) => byVersion(b.file, a.file));
  const records: AccessRecord[] = [];
  for (const { series, file } of [chosen, ...earlier]) {
    records.push(await readAccessFile(work, series, file));
    if (file.hasPasswords) return records.toReversed();
  }
  // No record has passwords, so they come from the snapshot. If the snapshot is newer than the
  // chosen record, the older records are not needed, because the snapshot already has every
  // password change up to the restore point.
  return [saved, ...(isSnapshotOlder ? records.toReversed() : records.slice(0, 1))];
}

function withAdvice(error: unknown): never {
  if (!(error instanceof DamagedBackup)) throw error;
  // The operator shows this to the author of a manifest, who can choose a restore point but cannot
  // pass this flag.
  const advice =
    'choose an earlier point; by hand, ' +
    `--users-from=${fromSnapshot} restores without it, and may bring deleted users back`;
  throw new DamagedBackup(`${error.message}; ${advice}`);
}

function lackingText(names: readonly string[]): string {
  const shown = names.slice(0, namesShownMax).map((name) => JSON.stringify(name.slice(0, 64)));
  const more = names.length > namesShownMax ? ` and ${names.length - namesShownMax} more` : '';
  const root = names.includes('root') ? ", and root's with --root-password-file" : '';
  const advice = `set one with "user passwd"${root}`;
  return `the backup has no password of ${shown.join(', ')}${more}: ${advice}`;
}
