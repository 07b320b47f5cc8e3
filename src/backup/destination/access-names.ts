/**
 * Builds and parses the names of the files in which `backup stream` records a cluster's users and
 * roles. Each such file is called a record:
 *
 *     2026-12-23T130000Z.users-3.auth-17-on.88121-88190.2026-12-23T130012.345Z.jsonl.gz
 *
 * The parts of the name are, in order:
 * - the series of change files that the record belongs to (series.ts);
 * - the kind (`users` has passwords, `rights` has none), and the record's number in the series;
 * - the version: etcd's auth revision, and whether authentication is on;
 * - the range of revisions within which the users were changed;
 * - the time from which a restore uses the record.
 */
import { type AccessVersion, compareVersions } from '../../etcd/db/restore/access-state.ts';
import { encryptedSuffix } from './metadata.ts';

export type AccessFile = AccessVersion & {
  readonly name: string;
  readonly series: string;
  readonly number: number;
  /** True for the kind `users`, false for `rights`. */
  readonly hasPasswords: boolean;
  /** The cluster still had the previous users after this revision was written. */
  readonly first: number;
  /** The cluster's revision when these users were read. */
  readonly last: number;
  readonly fromMs: number;
};

const pattern =
  /^([^.]+Z)\.(users|rights)-(\d+)\.auth-(\d+)-(on|off)\.(\d+)-(\d+)\.(\d+-\d+-\d+T)(\d\d)(\d\d)(\d\d\.\d{3}Z)\.jsonl\.(?:gz|zst\.age)$/;

export function accessFileName(file: Omit<AccessFile, 'name'>, isEncrypted: boolean): string {
  return [
    file.series,
    `${file.hasPasswords ? 'users' : 'rights'}-${file.number}`,
    `auth-${file.authRevision}-${file.isEnabled ? 'on' : 'off'}`,
    `${file.first}-${file.last}`,
    new Date(file.fromMs).toISOString().replaceAll(':', ''),
    `jsonl${isEncrypted ? encryptedSuffix : '.gz'}`,
  ].join('.');
}

/** Picks the records out of a listing of files, and sorts them by number. */
export function accessFilesIn(stored: readonly { readonly name: string }[]): readonly AccessFile[] {
  const files = stored.flatMap(({ name }): AccessFile[] => {
    const [, series, kind, number, auth, state, first, last, day, ...time] =
      pattern.exec(name) ?? [];
    const fromMs = Date.parse(`${day}${time.join(':')}`);
    if (series === undefined || Number.isNaN(fromMs)) return [];
    const version = { authRevision: Number(auth), isEnabled: state === 'on' };
    const when = { first: Number(first), last: Number(last), fromMs };
    const hasPasswords = kind === 'users';
    return [{ name, series, number: Number(number), hasPasswords, ...version, ...when }];
  });
  return files.toSorted((a, b) => a.number - b.number);
}

/** Of two records with the same version, the record with passwords counts as the later. */
export function byVersion(a: AccessFile, b: AccessFile): number {
  return compareVersions(a, b) || Number(a.hasPasswords) - Number(b.hasPasswords);
}
