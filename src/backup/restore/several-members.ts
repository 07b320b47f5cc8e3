/**
 * Members that are restored one by one must begin with the same data. They share nothing but the
 * destination, the folder or bucket of the backups. That may get new backups between two restores.
 * It may also be read-only, so the first restore cannot record its choice there.
 */
import { createHash } from 'node:crypto';
import { inShell } from '../../base/text/in-shell.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import { snapshotSuffix } from '../destination/metadata.ts';
import { type Catalog, readCatalog } from '../history/catalog.ts';
import { lastStoredMs } from '../history/lines.ts';
import type { RestorePlan } from '../history/reach.ts';
import { select, type Wanted } from '../history/select.ts';
import type { Work } from '../work/work.ts';
import type { RestoredAccess } from './fetch-access.ts';

/**
 * If `backup stream` has stored nothing for this long, it has no more changes to add. This is its
 * default `--max-lag`, plus time to write a file.
 */
const quietMs = 15_000;

/**
 * Adds a hash of the restored data to the cluster token. The members' IDs derive from the token, so
 * members that got different data refuse each other, even at the same revision.
 *
 * Whether root gets a new password is part of the hash, because that raises the auth revision, and
 * such a member would drop writes that the others accept. The password itself is left out, since
 * the IDs are public.
 */
export function tokenFor(
  token: string,
  { plan, access }: { readonly plan: RestorePlan; readonly access: RestoredAccess },
  { bump, setsRootPassword }: { readonly bump: number; readonly setsRootPassword: boolean },
): string {
  const { backup, toRevision } = plan;
  const data = [backup.metadata.sha256, toRevision, bump, access.digest, setsRootPassword];
  return tokenWith(token, data);
}

export function tokenWith(token: string, data: readonly unknown[]): string {
  return `${token}-${createHash('sha256').update(JSON.stringify(data)).digest('hex')}`;
}

/** The command that restores the same data, even if the destination gets newer backups. */
export function pinnedCommand(
  { store }: Work,
  { backup, toRevision }: RestorePlan,
  { keyPrefix, usersFrom }: Pick<Wanted, 'keyPrefix' | 'usersFrom'>,
): string {
  const users = usersFrom === undefined ? '' : ` --users-from=${usersFrom}`;
  const point = toRevision === undefined ? '' : ` --to-revision=${toRevision}`;
  const keys = keyPrefix === undefined ? '' : ` --key-prefix=${inShell(keyPrefix)}`;
  const snapshot = inShell(store.location + backup.name + snapshotSuffix);
  return `etcd-ts backup restore ${snapshot}${point}${users}${keys}`;
}

/**
 * Reads the destination, and refuses if a stream still adds revisions. That only saves time: if the
 * destination grows later, the token makes members with different data refuse each other.
 */
export async function settledCatalog(work: Work, wanted: Wanted): Promise<Catalog> {
  const { store, clock, stop, say } = work;
  const before = await readCatalog(store);
  if (wanted.point.kind !== 'latest') return before;
  const { history, revision } = await select(work, before, wanted);
  const waitMs = Math.min(quietMs, lastStoredMs(history) + quietMs - clock.wallMs());
  if (history.series.length === 0 || waitMs <= 0) return before;
  say(`waiting ${Math.ceil(waitMs / 1_000)} s to see whether a stream still adds changes`);
  await clock.after(waitMs, stop);
  const after = await readCatalog(store);
  const choice = await select(work, after, wanted);
  const [plan] = choice.plans;
  if (choice.revision === revision || plan === undefined) return after;
  // Name the revision in the command. A restore that names only a snapshot would ignore the users
  // and roles that `backup stream` has recorded.
  const pinned = pinnedCommand(work, { ...plan, toRevision: choice.revision }, wanted);
  throw new Failure(
    exitCodes.error,
    'a stream still adds changes, so each member would get another revision. Stop the former ' +
      `cluster first, or restore every member with this and your other flags:\n  ${pinned}`,
  );
}
