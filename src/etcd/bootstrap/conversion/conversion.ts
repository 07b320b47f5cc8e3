import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { causesOf } from '../../../base/text/error-text.ts';
import { formatId } from '../../../proto/ids.ts';
import { Membership } from '../../state/membership/membership.ts';
import { openStore } from '../../storage/backend/checksums/open-store.ts';
import { type DataDir, stateFolderName } from '../../storage/data-dir/data-dir.ts';
import { hasEtcdDatabase, keepEtcdOut, letEtcdIn } from '../../storage/data-dir/etcd-database.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { volumeSpace } from '../../storage/file-system/volume-space.ts';
import { BboltCorruptError } from '../../storage/snap/bbolt-reader.ts';
import { WalCorruptError } from '../../storage/wal/replay.ts';
import { segmentsAmong } from '../../storage/wal/segment.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { checkEtcdBackupUnchanged, recordEtcdBackup } from './etcd-backup.ts';
import { positionOf } from './file-position.ts';
import { importEtcd } from './import-etcd.ts';
import { loggedProgress } from './import-progress.ts';
import { leaseTtlSecondsMin } from './replay-log.ts';
import { chooseStore } from './two-stores.ts';
import { withBbolt } from './with-bbolt.ts';

type ConversionOptions = {
  readonly dir: DataDir;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly electionTimeoutMs: number;
  readonly learnersMax: number;
  readonly quotaBytes?: number | undefined;
  readonly holdsClusterVersion?: boolean;
  /** Free space of the file system. Tests replace it. */
  readonly freeBytes?: (path: string) => Promise<number>;
};

/**
 * Converts a stopped Go etcd's data directory in place at startup, keeping the member's identity
 * and all data. etcd's files are kept as a separate data directory that it can start from again.
 *
 *   member.tmp/{member/wal: a copy, state: from the database and the log}
 *     ─► member/state ─► member/snap goes to member.tmp/member/snap ─► member.tmp is before-etcd-ts
 *
 * The WAL stays in place and is not written before the last step. A crash before etcd's database is
 * moved leaves its files intact, and the next start begins again; after that, the next start
 * finishes the job. Meanwhile `member.tmp` keeps every etcd-ts version from serving.
 */
export async function convertEtcd(options: ConversionOptions): Promise<void> {
  const { dir, disk } = options;
  const isUnderWay = await dir.isBeingConverted(disk);
  if (await hasEtcdDatabase(disk, dir)) {
    if (isUnderWay) await discard(options);
    if ((await dir.hasState(disk)) && (await chooseStore(options)) === 'state') {
      await removeEmptyDatabase(options);
      return await checkEtcdBackupUnchanged(options);
    }
    try {
      await fill(options);
      await disk.rename(dir.snap, join(dir.staging, 'member', 'snap'));
    } catch (cause) {
      // A rename can report an error and yet succeed. `member.tmp` then holds etcd's only files, so
      // it is discarded only if etcd's database is still in its old place.
      if (await hasEtcdDatabase(disk, dir)) await discard(options);
      throw refusal(dir, cause);
    }
  }
  if (await disk.exists(join(dir.staging, 'member'))) {
    // This sync also covers an earlier start that crashed right after the rename.
    await disk.syncDir(join(dir.staging, 'member'));
    await disk.syncDir(join(dir.root, 'member'));
    await letEtcdIn(disk, join(dir.staging, 'member', 'snap'));
  }
  await keepEtcdOut(disk, dir);
  if (!(await dir.isBeingConverted(disk))) return await checkEtcdBackupUnchanged(options);
  const taken = await converted(options);
  const kept = await dir.unusedEtcdBackupPath(disk);
  await recordEtcdBackup(options, basename(kept), join(dir.staging, 'member'));
  await disk.rename(dir.staging, kept);
  await disk.syncDir(dir.root);
  tellWayBack(options, kept, taken);
}

/**
 * Discards an unfinished conversion. No client has seen the new store, because no member serves
 * while `member.tmp` exists.
 */
async function discard({ dir, disk }: ConversionOptions): Promise<void> {
  await disk.removeDir(dir.state);
  await disk.syncDir(join(dir.root, 'member'));
  // Remove the inner `member` last: it identifies the folder as a conversion.
  await disk.removeDir(join(dir.staging, 'state'));
  await disk.removeDir(dir.staging);
}

async function fill(options: ConversionOptions): Promise<void> {
  const { dir, disk, clock, log } = options;
  const wal = join(dir.staging, 'member', 'wal');
  await disk.makeDir(wal);
  // Make this folder durable first: it tells the next start that the rest is from a conversion.
  await disk.syncDir(dir.staging);
  await disk.syncDir(dir.root);
  if (await isVoid(options)) {
    log.info('a failed etcd start left an empty database', { path: dir.etcdDatabase });
    return;
  }
  const startMs = clock.monotonicMs();
  const bytes = await checkRoom(dir, disk, options.freeBytes);
  log.info('taking over the data of etcd', { 'data-dir': dir.root, 'wal-dir': dir.wal, ...bytes });
  const state = join(dir.staging, 'state');
  const source = {
    dataDir: dir.root,
    walDir: dir.wal,
    walDirFlag: '--wal-dir',
    leaseTtlSecondsMin: leaseTtlSecondsMin(options.electionTimeoutMs),
    learnersMax: options.learnersMax,
    isToStart: true,
    quotaBytes: options.quotaBytes,
    log,
    progress: loggedProgress(clock, log),
  };
  const imported = await importEtcd(source, {
    walPath: wal,
    statePath: (index) => join(state, stateFolderName(index)),
  });
  await disk.syncDir(state);
  await disk.removeDir(dir.state);
  await disk.rename(state, dir.state);
  await disk.syncDir(join(dir.root, 'member'));
  log.info('converted the database and WAL of etcd', {
    'member-id': formatId(imported.memberId),
    'cluster-id': formatId(imported.clusterId),
    revision: imported.revision,
    'applied-index': imported.appliedIndex,
    seconds: Math.round((clock.monotonicMs() - startMs) / 100) / 10,
  });
}

/**
 * etcd creates its database before its WAL. So an etcd whose first start failed leaves an empty
 * database, which this function detects.
 */
async function isVoid({ dir, disk }: ConversionOptions): Promise<boolean> {
  if (await Wal.exists(dir.wal, disk)) return false;
  return await isEmptyDatabase(dir.etcdDatabase);
}

function isEmptyDatabase(path: string): Promise<boolean> {
  return withBbolt(path, (file) => positionOf(file).index === 0 && file.last('key') === undefined);
}

/**
 * Removes an empty database that a Go tool may have created because it found none. A backup of that
 * file would hold no data.
 */
async function removeEmptyDatabase({ dir, disk, log }: ConversionOptions): Promise<void> {
  if (!(await isEmptyDatabase(dir.etcdDatabase).catch(() => false))) return;
  await keepEtcdOut(disk, dir);
  await disk.remove(dir.etcdDatabase);
  log.info('removed an empty database of etcd', { path: dir.etcdDatabase });
}

function refusal({ root }: DataDir, cause: unknown): Error {
  const isDamaged = causesOf(cause).some(
    (error) => error instanceof BboltCorruptError || error instanceof WalCorruptError,
  );
  const wayOut = isDamaged
    ? '; remove this member from its cluster and add it again, or restore a snapshot of it ' +
      '(etcd-ts db restore FILE)'
    : '';
  const message = `the data of etcd in ${root} cannot be taken over, and was left as it is${wayOut}`;
  return new Error(message, { cause });
}

type Converted = { readonly members: number; readonly clusterVersion: string | undefined };

function tellWayBack(
  { dir, log, holdsClusterVersion = false }: ConversionOptions,
  kept: string,
  { members, clusterVersion }: Converted,
): void {
  // etcd 3.6 refuses to start on data that etcd 3.7 has written.
  const first =
    clusterVersion === '3.6.0' && !holdsClusterVersion
      ? 'etcdctl downgrade enable 3.6 while this member runs, then stop it, '
      : '';
  const until =
    ['3.5.0', '3.6.0'].includes(clusterVersion ?? '') && !holdsClusterVersion
      ? `, while the cluster's version is ${clusterVersion}: it rises when the last member of ` +
        'etcd has gone, unless a member runs with --hold-cluster-version'
      : '';
  const wayBack =
    members <= 1
      ? `stop this member and start etcd with --data-dir=${kept}, without --wal-dir: it has what ` +
        'was there until now. To keep what is written from now on, too: ' +
        `${first}etcd-ts db export ${dir.root} FILE, then etcdutl snapshot restore FILE`
      : `remove this member from the cluster and add it again with an empty data directory${until}`;
  log.warn("etcd's own files are kept as they were; they use disk space until they are removed", {
    kept,
    'to-remove-them': `rm -r ${kept}`,
    'to-go-back-to-etcd': wayBack,
    'to-back-up': 'etcdctl snapshot save FILE, because there is no member/snap/db to copy',
  });
}

/**
 * Describes the converted member. The facts are read from the new store, because etcd's last
 * writes, such as its cluster version, may be only in its log and not in its database.
 */
async function converted({ dir, disk, log }: ConversionOptions): Promise<Converted> {
  if (!(await dir.hasState(disk))) return { members: 0, clusterVersion: undefined };
  const state = await openStore({ dir: await dir.currentState(disk), disk, log });
  try {
    const membership = Membership.load(state.latest);
    return { members: membership.members().length, clusterVersion: membership.clusterVersion };
  } finally {
    await state.close();
  }
}

/** With a million small keys, our store is 1.3 times the size of etcd's database. */
const stateBytesPerDatabaseByte = 1.5;
const spareBytes = 128 * 1024 * 1024;

/** Throws unless the disk has room for a second store and a WAL copy. Returns sizes to log. */
async function checkRoom(
  dir: DataDir,
  disk: Disk,
  freeBytes: (path: string) => Promise<number> = freeBytesOf,
): Promise<Readonly<Record<string, number>>> {
  const database = await withBbolt(dir.etcdDatabase, (file) => file.sizeBytes);
  const names = (await disk.exists(dir.wal)) ? await disk.list(dir.wal) : [];
  const paths = segmentsAmong(names).map(({ name }) => join(dir.wal, name));
  const sizes = await Promise.all(paths.map(async (path) => (await stat(path)).size));
  const log = sizes.reduce((sum, size) => sum + size, 0);
  const needed = Math.ceil(database * stateBytesPerDatabaseByte) + log + spareBytes;
  const free = await freeBytes(dir.root);
  if (free < needed) {
    throw new Error(
      `it needs ${needed} bytes of room beside etcd's own files, and there are ${free}: make ` +
        `room, or make the new directory elsewhere: etcd-ts db import ${dir.root} --data-dir NEW_DIR`,
    );
  }
  return { 'database-bytes': database, 'log-bytes': log, 'free-bytes': free };
}

async function freeBytesOf(path: string): Promise<number> {
  return (await volumeSpace(path)).freeBytes;
}
