/**
 * Reads the keys under a prefix from backups, as they were at a given revision or time. They are
 * put together from a snapshot and the change files that follow it.
 */

import { readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { latin1Text } from '../../base/bytes.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { withBbolt } from '../../etcd/bootstrap/conversion/with-bbolt.ts';
import type { LaterHistory } from '../../etcd/db/restore/later-history.ts';
import { findPrefixKeys } from '../../etcd/db/restore/prefix-keys.ts';
import { RestoredBuckets } from '../../etcd/db/restore/restore.ts';
import { decodeLease } from '../../proto/generated/leasepb.ts';
import { decodeKeyValue, type KeyValue } from '../../proto/generated/mvccpb.ts';
import { snapshotFile } from '../destination/backups.ts';
import type { Store } from '../destination/store.ts';
import { readCatalog } from '../history/catalog.ts';
import type { Wanted } from '../history/select.ts';
import { type Chosen, restoreWanted } from '../restore/restore.ts';
import { wantedFlags, wantedOf } from '../restore/wanted-flags.ts';
import { backupNameIn, locationOf } from '../work/location.ts';
import type { Neighbours } from '../work/neighbours.ts';
import type { Work } from '../work/work.ts';
import { type KeyPage, pageBytes } from './key-pages.ts';

const selectors: readonly Flag[] = [
  { name: 'backup', type: 'text', about: 'Name of one backup in --from, as "list" shows it' },
  ...wantedFlags
    .filter(({ name }) => name !== 'users-from')
    .map((flag) => ({ ...flag, about: `${flag.about}`.replace(/^Restore( to)?/, 'Take') })),
];

export const fromFlags: readonly Flag[] = [
  { name: 'from', type: 'text', about: 'Read the keys from the backups in this destination' },
  ...selectors,
];

export type BackupPoint = { readonly store: Store; readonly wanted: Wanted };

/**
 * Reads the flags that choose a backup, revision or time. Returns undefined if `--from` is not
 * given, and then refuses each of those flags except `ownFlag`.
 */
export async function backupPointOf(call: Call, ownFlag = ''): Promise<BackupPoint | undefined> {
  const { flags } = call;
  if (!flags.isGiven('from')) {
    const stray = selectors.find(({ name }) => name !== ownFlag && flags.isGiven(name));
    if (stray !== undefined) throw badArguments(`--${stray.name} needs --from`);
    return undefined;
  }
  const { store, name } = await locationOf({ ...call, args: [flags.text('from')] });
  const given = flags.isGiven('backup') ? backupNameIn(flags.text('backup')) : undefined;
  if (given !== undefined && name !== undefined) {
    throw badArguments('--from names a backup already: leave out --backup');
  }
  // No users are exported, but a restore needs a source for them, so take the snapshot's. Reading
  // the users that `backup stream` recorded would put other tenants' user names into warnings.
  return { store, wanted: wantedOf(flags, given ?? name, 'snapshot') };
}

export type BackupPages = {
  /** The keys in order. The pages can be iterated only once. */
  readonly pages: AsyncIterable<KeyPage>;
  /** The public keys that the backup and its changes are encrypted to. */
  readonly recipients: readonly string[];
};

/** Any damage is found before this returns, so the pages never mix keys from two backups. */
export async function backupPages(
  work: Work,
  wanted: Wanted,
  prefix: Uint8Array,
  neighbours?: Neighbours,
): Promise<BackupPages> {
  // The restore is silenced, because its remarks are about a data directory and about users.
  const { choice, plan, made } = await restoreWanted(
    { ...work, say: () => {}, choiceText: (flags) => flags },
    await readCatalog(work.store),
    wanted,
    (path, history, chosen) => spool(work, prefix, { path, history, chosen, neighbours }),
  );
  for (const warning of choice.warnings) work.say(`Warning: ${warning}`);
  const { backup, files, toRevision } = plan;
  if (plan !== choice.plans[0]) {
    work.say('Warning: a nearer backup is damaged or needs another key: see "backup verify"');
  }
  const named = `${work.store.location}${snapshotFile(backup)}, saved at ${backup.metadata.savedAt}`;
  work.say(`read ${named}${toRevision ? `, with the changes to revision ${toRevision}` : ''}`);
  const header = { clusterId: choice.history.clusterId, revision: made.revision, prefix };
  // The newest encrypted file names the public keys that are in use now.
  const newest = [backup.metadata, ...files].findLast((one) => one.recipients?.length);
  return { pages: spooledPages(made, header), recipients: newest?.recipients ?? [] };
}

/**
 * A temporary file with the KeyValues of the live keys, in the order of their revisions. It stays
 * readable through its handle after it is deleted.
 */
type Spool = {
  readonly file: FileHandle;
  /** Where each key's record is, by the key in Latin-1. */
  readonly places: ReadonlyMap<string, readonly [position: number, bytes: number]>;
  readonly ttls: ReadonlyMap<bigint, number>;
  readonly revision: number;
};

type Fetched = {
  readonly path: string;
  readonly history: LaterHistory | undefined;
  readonly chosen: Chosen;
  readonly neighbours: Neighbours | undefined;
};

async function spool(work: Work, prefix: Uint8Array, fetched: Fetched): Promise<Spool> {
  const { path, history, chosen } = fetched;
  const { revision, history: source } = chosen.choice;
  return await withBbolt(path, async (snapshot) => {
    const keys = findPrefixKeys(snapshot, history, prefix);
    if (keys.hasNeighbours) fetched.neighbours?.found();
    const moved = { keys, fromClusterId: source.clusterId };
    const from = { historyId: source.id, revision, history, moved };
    const restored = new RestoredBuckets(snapshot, { bump: 0, from });
    const places = new Map<string, readonly [number, number]>();
    work.progress.begin('reading the keys', keys.count, 'entries');
    const records = async function* (): AsyncGenerator<Uint8Array> {
      let position = 0;
      for (const [, record] of restored.entries('key')) {
        places.set(latin1Text(decodeKeyValue(record).key), [position, record.length]);
        position += record.length;
        work.progress.advance(1);
        yield record;
        work.stop.throwIfAborted();
      }
    };
    const kept = await work.scratch.keep(records());
    const ttls = new Map(history?.leaseTtls);
    for (const [, record] of snapshot.entries('lease')) {
      const { ID, TTL } = decodeLease(record);
      ttls.set(ID, TTL);
    }
    return { file: await open(kept), places, ttls, revision: restored.latest };
  });
}

/** Yields the pages in the order of the keys, as a cluster lists them. */
async function* spooledPages(
  { file, places, ttls }: Spool,
  header: KeyPage['header'],
): AsyncGenerator<KeyPage> {
  try {
    let [kvs, size] = [[] as KeyValue[], 0];
    for (const [, [position, bytes]] of [...places].sort(([a], [b]) => (a < b ? -1 : 1))) {
      if (size >= pageBytes) {
        yield { header, kvs, ttls };
        [kvs, size] = [[], 0];
      }
      const record = Buffer.allocUnsafe(bytes);
      if (readSync(file.fd, record, 0, bytes, position) < bytes)
        throw new Error('a scratch file is cut short');
      kvs.push(decodeKeyValue(record));
      size += bytes;
    }
    yield { header, kvs, ttls };
  } finally {
    await file.close();
  }
}
