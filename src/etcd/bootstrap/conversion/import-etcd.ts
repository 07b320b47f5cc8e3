import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../../../base/log.ts';
import { noProgress, type Progress } from '../../../base/progress.ts';
import { decodeMetadata } from '../../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../../proto/ids.ts';
import { quotaAfterConversion } from '../../state/alarm/quota.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import { fillState } from '../../state/fill-state.ts';
import { Membership } from '../../state/membership/membership.ts';
import type { Store } from '../../storage/backend/checksums/checked-backend.ts';
import { stateFolderName } from '../../storage/data-dir/data-dir.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { copyFile } from '../../storage/file-system/copy-file.ts';
import { isLockedByAnother } from '../../storage/file-system/file-locks.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { segmentsAmong } from '../../storage/wal/segment.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { newestRevision, positionOf } from './file-position.ts';
import { withProgress } from './import-progress.ts';
import { repairMembers } from './repair-members.ts';
import { readTail, replayLog } from './replay-log.ts';
import { withBbolt } from './with-bbolt.ts';

export type Imported = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly revision: number;
  readonly appliedIndex: number;
};

/** The destinations of the copied log and the store; `NewDataDir` provides both. */
export type ImportTarget = {
  readonly walPath: string;
  statePath(index: number): string;
};

export type EtcdSource = {
  readonly dataDir: string;
  /** Empty if the log is inside the data directory. */
  readonly walDir: string;
  /** The name of the flag that sets `walDir`, for error messages. */
  readonly walDirFlag: string;
  readonly leaseTtlSecondsMin: number;
  readonly learnersMax: number;
  /** Whether to refuse a cluster with more learners than the limit, as the member's start would. */
  readonly isToStart?: boolean;
  readonly log: Log;
  readonly progress?: Progress;
  /** The member's quota, if it is known and limited. */
  readonly quotaBytes?: number | undefined;
};

/**
 * Imports a stopped Go etcd's database and log. The log is copied unchanged, and entries newer than
 * the database are applied so that no acknowledged write is lost: etcd commits its database every
 * 100 ms, and after a kill the rest is only in the log.
 */
export async function importEtcd(source: EtcdSource, target: ImportTarget): Promise<Imported> {
  const walDir = source.walDir === '' ? join(source.dataDir, 'member', 'wal') : source.walDir;
  const segments = await segmentsOf(walDir, source.walDirFlag);
  const paths = segments.map((name) => join(walDir, name));
  const database = await databaseFor(source, walDir);
  const files = [database, ...paths];
  await refuseRunning(source.dataDir, files);
  const before = await fingerprint(files);
  await copySegments(walDir, segments, target.walPath);
  const { index, term } = await withBbolt(database, positionOf);
  if (index > 0 && term === 0) {
    throw new DbRefusal(
      `${database} does not record the term of its last entry: it is from etcd 3.4 or older, ` +
        'so start it with etcd 3.5 first',
    );
  }
  const imported = await withBbolt(database, async (file) => {
    const options = { path: target.statePath(index), disk: nodeDisk, log: source.log };
    const buckets = withProgress(file, file, source.progress ?? noProgress);
    return await fillState(options, buckets, async (backend) => {
      const replayed = await replay(source, backend, walDir);
      checkQuota(file.sizeBytes, backend.sizeInUseBytes(), source.quotaBytes);
      return replayed;
    });
  });
  await refuseRunning(source.dataDir, files);
  if ((await fingerprint(files)) !== before) {
    throw new DbRefusal(`${source.dataDir} changed while it was read: stop its member first`);
  }
  return imported;
}

function checkQuota(etcdBytes: number, ownBytes: number, quotaBytes: number | undefined): void {
  const needed = quotaAfterConversion(etcdBytes, ownBytes, quotaBytes);
  if (needed === undefined) return;
  throw new DbRefusal(
    `its ${etcdBytes} bytes take ${ownBytes} in the store of etcd-ts, which leaves too little of ` +
      `the quota of ${quotaBytes} for writes: start with --quota-backend-bytes=${needed} or more, ` +
      'or compact with etcd first',
  );
}

async function segmentsOf(walDir: string, flag: string): Promise<readonly string[]> {
  const names = (await nodeDisk.exists(walDir)) ? await nodeDisk.list(walDir) : [];
  const segments = segmentsAmong(names).map(({ name }) => name);
  if (segments.length > 0) return segments;
  throw new DbRefusal(`there is no log in ${walDir}: ${flag} says where it is`);
}

/**
 * Chooses the database as etcd does: the member's own, unless the log has a newer snapshot. In that
 * case the member had received a database from the leader but not yet installed it.
 */
async function databaseFor({ dataDir }: EtcdSource, walDir: string): Promise<string> {
  const snap = join(dataDir, 'member', 'snap');
  const path = join(snap, 'db');
  const { index } = await withBbolt(path, positionOf);
  const newest = (await Wal.readSnapshots(walDir, index, nodeDisk)).at(-1)?.index ?? 0;
  if (newest <= index) return path;
  const received = join(snap, `${stateFolderName(newest)}.snap.db`);
  if (await nodeDisk.exists(received)) return received;
  throw new DbRefusal(
    `${path} ends at index ${index}, the log has a snapshot at ${newest}, and there is no ${received}`,
  );
}

async function refuseRunning(dataDir: string, files: readonly string[]): Promise<void> {
  if (files.some(isLockedByAnother)) {
    throw new DbRefusal(`a running etcd is using ${dataDir}: stop it first`);
  }
}

async function fingerprint(files: readonly string[]): Promise<string> {
  const stats = await Promise.all(files.map((path) => stat(path, { bigint: true })));
  return stats.map(({ size, mtimeNs, ino }) => `${ino} ${size} ${mtimeNs}`).join('\n');
}

/**
 * Torn tails are copied too. The member repairs them at startup and keeps a copy of the original.
 */
async function copySegments(
  walDir: string,
  segments: readonly string[],
  target: string,
): Promise<void> {
  await nodeDisk.makeDir(target);
  for (const name of segments) {
    await copyFile(nodeDisk, join(walDir, name), join(target, name));
  }
  await nodeDisk.syncDir(target);
}

async function replay(
  { dataDir, leaseTtlSecondsMin, learnersMax, isToStart, log }: EtcdSource,
  backend: Store,
  walDir: string,
): Promise<Imported> {
  await repairMembers({ dataDir, walDir, log }, backend);
  const tail = await readTail(walDir, readApplied(backend.latest), nodeDisk);
  await replayLog(backend, tail, { leaseTtlSecondsMin, learnersMax });
  const { NodeID: memberId, ClusterID: clusterId } = decodeMetadata(tail.metadata);
  const membership = Membership.load(backend.latest);
  if (membership.isRemoved(memberId)) {
    throw new DbRefusal(`member ${formatId(memberId)} was removed from its cluster`);
  }
  const { length: learners } = membership.confState().learners;
  if (isToStart === true && learners > learnersMax) {
    throw new DbRefusal(
      `membership: too many learner members in cluster: start with --max-learners=${learners}`,
    );
  }
  const appliedIndex = readApplied(backend.latest).index;
  if (appliedIndex > 0 && membership.confState().voters.length === 0) {
    throw new DbRefusal(
      `neither the database nor the log in ${dataDir} names a voting member, so it could never ` +
        `serve: make a new cluster of its data with etcd-ts db restore --skip-hash-check ` +
        join(dataDir, 'member', 'snap', 'db'),
    );
  }
  return { memberId, clusterId, revision: newestRevision(backend), appliedIndex };
}
