/** `restore --key-prefix`: restores one tenant's keys as a cluster of their own. */

import { bytesOf, quoted } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import { onlyRoot } from '../../etcd/db/restore/access-state.ts';
import type { LaterHistory } from '../../etcd/db/restore/later-history.ts';
import { findPrefixKeys } from '../../etcd/db/restore/prefix-keys.ts';
import type { FromBackup } from '../../etcd/db/restore/restore.ts';
import type { Choice } from '../history/select.ts';
import { Neighbours } from '../work/neighbours.ts';
import type { Work } from '../work/work.ts';
import type { RestoredAccess } from './fetch-access.ts';

export const keyPrefixFlag: Flag = {
  name: 'key-prefix',
  type: 'text',
  about: 'Restore only the live keys with this prefix and their leases, and no user',
};

export function givenKeyPrefix(flags: FlagValues): string | undefined {
  if (!flags.isGiven(keyPrefixFlag.name)) return undefined;
  const prefix = flags.text(keyPrefixFlag.name);
  // An empty prefix often comes from an unset variable, and would take every tenant's keys.
  if (prefix === '') throw badArguments('--key-prefix is empty');
  if (flags.number('bump-revision') === 0)
    throw badArguments('--key-prefix restores no history, so it needs a --bump-revision above 0');
  if (flags.isOn('allow-empty'))
    throw badArguments('--key-prefix needs keys to restore: leave out --allow-empty');
  return prefix;
}

export type Move = {
  readonly keyPrefix: string;
  readonly withNeighbours: boolean;
  readonly setsRootPassword: boolean;
  /** The local snapshot, and the changes after it. */
  readonly path: string;
  readonly history: LaterHistory | undefined;
  readonly choice: Choice;
  readonly access: RestoredAccess;
};

/** Chooses the keys and the users of the new store, or refuses before anything is written. */
export async function planMove(
  { scratch, say }: Work,
  { keyPrefix, withNeighbours, setsRootPassword, path, history, choice, access }: Move,
): Promise<Required<Pick<FromBackup, 'moved' | 'access'>>> {
  const { isEnabled = true, authRevision = 1 } = access.state ?? {};
  // The source's root may read every tenant, so not even the hash of its password is copied.
  if (isEnabled && !setsRootPassword) {
    throw badArguments(
      'the backup has authentication on, and no user moves with a prefix, so root needs a new ' +
        'password: give --root-password-file or, in a manifest, set spec.auth.enabled to true',
    );
  }
  const keys = await scratch.withSnapshot(path, (file) =>
    findPrefixKeys(file, history, bytesOf(keyPrefix)),
  );
  const named = `the prefix ${quoted(keyPrefix)}`;
  if (keys.count === 0) {
    throw badArguments(
      `no key has ${named} at revision ${choice.revision}, so nothing is restored: ` +
        'check its spelling, or choose an earlier point',
    );
  }
  if (keys.hasNeighbours) new Neighbours(bytesOf(keyPrefix), withNeighbours).found();
  say(`${named} has ${plural(keys.count, 'key')}; other keys, and users and roles, are left out`);
  return {
    moved: { keys, fromClusterId: choice.history.clusterId },
    access: setsRootPassword ? onlyRoot(authRevision) : undefined,
  };
}
