import { constants } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { equalBytes } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import { endSignals } from '../../base/system/signals.ts';
import {
  electionTimeoutMsDefault,
  leaseTtlSecondsMin,
  readTail,
  replayLog,
} from '../bootstrap/conversion/replay-log.ts';
import { readApplied } from '../state/apply/applied-index.ts';
import { exportBuckets } from '../state/apply/state-transfer.ts';
import { mayHoldOrphans } from '../state/mvcc/compaction.ts';
import type { ReadTxn } from '../storage/backend/backend.ts';
import { openStore } from '../storage/backend/checksums/open-store.ts';
import { readCheckpoint } from '../storage/backend/lmdb/checkpoint-file.ts';
import { openLmdbToRead } from '../storage/backend/lmdb/lmdb-backend.ts';
import { checkpointName, dataName, metaBytes } from '../storage/backend/lmdb/prepare-file.ts';
import { verifyCheckpoint } from '../storage/backend/lmdb/verify-checkpoint.ts';
import { firstDamageIn } from '../storage/backend/lmdb/walk-commit.ts';
import { DataDir, isOutline } from '../storage/data-dir/data-dir.ts';
import { formatRefusal } from '../storage/data-dir/format-file.ts';
import { readLearnersMax } from '../storage/data-dir/learner-limit.ts';
import { DbInUse, DbRefusal, ExitCode } from '../storage/data-dir/refusal.ts';
import type { Disk, DiskLock } from '../storage/file-system/disk.ts';
import { DiskLockedError } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { makeScratchFolder } from '../storage/file-system/scratch-folder.ts';
import type { BboltSource } from '../storage/snap/bbolt-writer.ts';

export type StoppedMember = {
  /** `--data-dir` and `--wal-dir` of the member. */
  readonly dataDir: string;
  readonly walDir: string;
  readonly disk: Disk;
  readonly log: Log;
};

type UseState<T> = (source: BboltSource, txn: ReadTxn) => T | Promise<T>;

/**
 * Provides the buckets that the member would have after its next start, including the log's
 * committed entries. The member's files are not changed: any rollback or replay happens in a
 * temporary copy under TMPDIR.
 */
export async function withStoppedMember<T>(member: StoppedMember, use: UseState<T>): Promise<T> {
  const lock = await lockMember(member.dataDir, member.disk);
  try {
    const dir = new DataDir(member.dataDir, member.walDir);
    const path = await loadedStatePath(dir, member.disk);
    if (await isReadable(member.disk, path)) {
      await verifyCheckpoint({ ...member, dir: path });
      await refuseDamage(path);
      const pin = openLmdbToRead(path);
      try {
        const tail = await readTail(dir.wal, readApplied(pin), member.disk);
        if (tail.entries.length === 0 && !mayHoldOrphans(pin))
          return await use(exportBuckets(pin), pin);
      } finally {
        pin.close();
      }
    }
    return await inCopy(member, dir, path, use);
  } finally {
    await lock.release();
  }
}

/**
 * Throws if the store is damaged, because nothing read from a damaged store may reach an export. No
 * process may be writing to the store.
 */
async function refuseDamage(state: string, shownPath = state): Promise<void> {
  const checkpoint = await readCheckpoint(nodeDisk, join(state, checkpointName));
  const finding = checkpoint?.hasChecksums ? firstDamageIn(join(state, dataName)) : undefined;
  if (finding === undefined) return;
  throw new DbRefusal(`${shownPath} is damaged: ${finding}; docs/damaged-data.md says what to do`, {
    exitCode: ExitCode.damaged,
  });
}

/**
 * Returns the folder of the state that the next start would open. Throws if that state has not
 * loaded its keys yet.
 */
export async function loadedStatePath(dir: DataDir, disk: Disk): Promise<string> {
  const refusal = await formatRefusal(disk, dir.root);
  if (refusal !== undefined) throw new DbRefusal(refusal);
  const path = await dir.currentState(disk);
  refuseOutline(path);
  return path;
}

export function refuseOutline(path: string): void {
  if (!isOutline(path)) return;
  throw new DbRefusal(
    `the member was stopped while it loaded a snapshot, and ${path} has no keys yet: start it, ` +
      'and let it finish',
  );
}

/** Takes the lock that a running member holds. */
export async function lockMember(dataDir: string, disk: Disk): Promise<DiskLock> {
  try {
    return await disk.lock(join(dataDir, 'member', 'lock'));
  } catch (cause) {
    if (!(cause instanceof DiskLockedError)) throw cause;
    throw new DbInUse(`a running member is using ${dataDir}: stop it first`);
  }
}

/**
 * Whether the lmdb file matches its checkpoint, the last state that is known to be on disk. If not,
 * the file must be rolled back to the checkpoint before it is read.
 */
async function isReadable(disk: Disk, path: string): Promise<boolean> {
  const checkpoint = await readCheckpoint(disk, join(path, checkpointName));
  if (!(await disk.exists(join(path, dataName)))) return false;
  if (checkpoint === undefined) return false;
  if (checkpoint.metaPages === undefined) return false;
  const file = await disk.open(join(path, dataName), 'read');
  try {
    const found = new Uint8Array(metaBytes);
    await file.read(found, 0);
    return equalBytes(found, checkpoint.metaPages);
  } finally {
    await file.close();
  }
}

async function inCopy<T>(
  { disk, log }: StoppedMember,
  dir: DataDir,
  path: string,
  use: UseState<T>,
): Promise<T> {
  const scratch = await makeScratchFolder();
  const copy = scratch.path;
  const endNow = (): void => process.exit(1);
  for (const signal of endSignals) process.once(signal, endNow);
  try {
    for (const name of [dataName, checkpointName]) {
      if (!(await disk.exists(join(path, name)))) continue;
      await copyFile(join(path, name), join(copy, name), constants.COPYFILE_FICLONE);
    }
    const backend = await openStore({ dir: copy, disk, log }).catch((error: unknown) => {
      // The error was raised in the temporary copy, which will be gone. So the message must name
      // the original, which has the same fault.
      if (error instanceof Error) error.message = error.message.replaceAll(copy, path);
      throw error;
    });
    try {
      await refuseDamage(copy, path);
      const tail = await readTail(dir.wal, readApplied(backend.latest), disk);
      await replayLog(backend, tail, {
        leaseTtlSecondsMin: leaseTtlSecondsMin(electionTimeoutMsDefault),
        learnersMax: await readLearnersMax(dir, disk),
      });
      return await use(exportBuckets(backend.latest), backend.latest);
    } finally {
      await backend.close();
    }
  } finally {
    await scratch.remove();
    for (const signal of endSignals) process.off(signal, endNow);
  }
}
