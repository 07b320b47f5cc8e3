/**
 * Refuses to write unencrypted data beside encrypted backups, which would happen if the user forgot
 * to give the public key.
 */
import { unencryptedVariable } from '../../base/reports/backup-site.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { KeySources } from './age-keys.ts';
import type { Encryption } from './encryption.ts';
import { encryptedSuffix } from './metadata.ts';
import { changesFilesIn } from './series.ts';
import type { Store, StoredFile } from './store.ts';

export const unencryptedFlag: Flag = {
  name: 'unencrypted',
  type: 'bool',
  about: `Write without a key, even beside encrypted backups (or ${unencryptedVariable}=true)`,
};

/**
 * True if the command has no public key, and neither the flag nor the variable says that this is
 * intended.
 */
export function mayLackKey({ flags, session }: KeySources, { recipients }: Encryption): boolean {
  const isMeant = flags.isOn(unencryptedFlag.name);
  if (recipients.length === 0)
    return !isMeant && session.environment[unencryptedVariable] !== 'true';
  if (isMeant) throw badArguments('give either --unencrypted or a public key');
  return false;
}

export class KeyMissing extends Failure {
  /** `fact` says what is encrypted. */
  constructor(
    fact: string,
    remedy = 'give --encrypt-to or --recipients-file, or else --unencrypted',
  ) {
    super(exitCodes.error, `${fact}, and this would not be: ${remedy}`);
  }
}

export async function refuseIfEncrypted(store: Store, remedy?: string): Promise<void> {
  if (!endsEncrypted(await store.list())) return;
  throw new KeyMissing(`the latest backup in ${store.location} is encrypted`, remedy);
}

const snapshotName = /^(\d{4}-\d\d-\d\dT)(\d\d)(\d\d)(\d\d)Z-rev-(\d+)\.snapshot(?:\.zst\.age)?$/;

/**
 * Whether the newest snapshot is encrypted, or newer changes are. The file names decide, so that
 * the check still works if metadata is lost.
 */
export function endsEncrypted(stored: readonly StoredFile[]): boolean {
  const snapshots = stored.flatMap(({ name }) => {
    const [, day, hour, minute, second, revision] = snapshotName.exec(name) ?? [];
    const toMs = Date.parse(`${day}${hour}:${minute}:${second}Z`);
    return Number.isNaN(toMs) ? [] : [{ name, toMs, last: Number(revision) }];
  });
  const newestOf = (files: typeof snapshots) =>
    files.toSorted((a, b) => a.toMs - b.toMs || a.last - b.last).at(-1);
  return [newestOf(snapshots), newestOf([...snapshots, ...changesFilesIn(stored)])].some(
    (file) => file?.name.endsWith(encryptedSuffix) === true,
  );
}
