import { join } from 'node:path';
import { emptyBytes, equalBytes } from '../../../base/bytes.ts';
import type { Log } from '../../../base/log.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import { finishedCompactKey } from '../../state/mvcc/compaction.ts';
import { isTombstone, keyValueOf } from '../../state/mvcc/history-record.ts';
import {
  etcdRevisionKey,
  historyKey,
  mainOf,
  parseEtcdRevisionKey,
  subOf,
} from '../../state/mvcc/revision.ts';
import type { Bucket, ReadTxn } from '../../storage/backend/backend.ts';
import { openStore } from '../../storage/backend/checksums/open-store.ts';
import { type DataDir, indexOfState } from '../../storage/data-dir/data-dir.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { BboltCorruptError, type BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { positionOf } from './file-position.ts';
import { withBbolt } from './with-bbolt.ts';

type Parts = { readonly dir: DataDir; readonly disk: Disk; readonly log: Log };

/**
 * Chooses between our store and a Go etcd database when the directory has both, which happens when
 * the two servers took turns on the same log. A store wins if it contains everything that the other
 * store has. If neither does, the user must decide.
 */
export async function chooseStore({ dir, disk, log }: Parts): Promise<'state' | 'etcd'> {
  const path = await dir.currentState(disk);
  const state = await openStore({ dir: path, disk, log });
  try {
    return await withBbolt(dir.etcdDatabase, (file) => choose(dir, state.latest, file, log));
  } catch (error) {
    if (!(error instanceof Error && error.cause instanceof BboltCorruptError)) throw error;
    if (isUntouched(state.latest)) throw error;
    log.warn('a database of etcd that is not in use cannot be read', { error });
    return 'state';
  } finally {
    await state.close();
  }
}

/**
 * Tells what etcd wrote to its database after our store was converted from it. `none` means that
 * our store lacks nothing. Otherwise etcd's last entry is `older` or `newer` than our store's.
 */
export async function compareWithEtcd(
  { dir, disk, log }: Parts,
  database: string,
): Promise<'none' | 'older' | 'newer'> {
  const path = await dir.currentState(disk);
  const madeFrom = indexOfState(path);
  return await withBbolt(database, async (file) => {
    const { index } = positionOf(file);
    // A store that started empty belongs to another cluster.
    if (madeFrom === 0 || index <= madeFrom) return 'none';
    const state = await openStore({ dir: path, disk, log });
    try {
      if (hasNewestOfEtcd(state.latest, file)) return 'none';
      return index > readApplied(state.latest).index ? 'newer' : 'older';
    } finally {
      await state.close();
    }
  });
}

function choose(dir: DataDir, state: ReadTxn, file: BboltFile, log: Log): 'state' | 'etcd' {
  if (isUntouched(state)) return 'etcd';
  const [ours, theirs] = [readApplied(state).index, positionOf(file).index];
  const positions = { 'applied-index': ours, 'applied-index-of-etcd': theirs };
  if (theirs > ours) {
    if (hasNewestOfState(file, state)) return 'etcd';
    throw new DbRefusal(
      `${dir.root} has two stores that differ, one of etcd-ts (log index ${ours}) and a newer one ` +
        `of etcd (${theirs}). To go on with the one of etcd: ${moveState(dir)}; with the one of ` +
        `etcd-ts: ${moveDatabase(dir)}`,
    );
  }
  if (hasNewestOfEtcd(state, file)) {
    log.info('an old etcd database is no longer needed', {
      path: dir.etcdDatabase,
      ...positions,
    });
  } else {
    log.warn('a database of etcd has data that this member does not have', {
      path: dir.etcdDatabase,
      ...positions,
      'to-take-it-and-what-the-log-has-since': `stop this member, ${moveState(dir)}, and start it`,
      'to-go-on-without-it': moveDatabase(dir),
    });
  }
  return 'state';
}

function moveState({ root, state }: DataDir): string {
  return `mv ${state} ${join(root, 'state-of-etcd-ts')}`;
}

function moveDatabase({ root, etcdDatabase }: DataDir): string {
  return `mv ${etcdDatabase} ${join(root, 'database-of-etcd')}`;
}

/** The buckets that clients write. Members and versions come from the log alone. */
const clientBuckets: readonly Bucket[] = ['history', 'lease', 'authUsers', 'authRoles'];

/** True if no client has written to this state, so that the log still has all that it contains. */
function isUntouched(state: ReadTxn): boolean {
  return clientBuckets.every((name) => state.count(name, emptyBytes, undefined) === 0);
}

function hasNewestOfState(file: BboltFile, state: ReadTxn): boolean {
  for (const [key, record] of state.range('history', emptyBytes, undefined, newestOnly)) {
    const wanted = etcdRevisionKey(mainOf(key), subOf(key), isTombstone(record));
    for (const [found, keyValue] of file.entries('key')) {
      if (equalBytes(found, wanted)) return equalBytes(keyValue, keyValueOf(record));
    }
    return false;
  }
  return true;
}

const newestOnly = { reverse: true, limit: 1 };

/**
 * True if the state has etcd's newest write, or has compacted that revision so that the write can
 * no longer be looked for.
 */
function hasNewestOfEtcd(state: ReadTxn, file: BboltFile): boolean {
  const newest = file.last('key');
  if (newest === undefined) return true;
  const { main, sub } = parseEtcdRevisionKey(newest[0]);
  const record = state.get('history', historyKey(main, sub));
  if (record !== undefined) return equalBytes(keyValueOf(record), newest[1]);
  const compacted = state.get('meta', finishedCompactKey);
  return compacted !== undefined && parseEtcdRevisionKey(compacted).main >= main;
}
