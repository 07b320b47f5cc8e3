import { statSync } from 'node:fs';
import type { Log } from '../../../base/log.ts';
import type { Progress } from '../../../base/progress.ts';
import { memoryLimit } from '../../../base/system/memory-share.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { openBbolt } from '../../storage/snap/bbolt-reader.ts';
import {
  checkTrailer,
  checkTrailerInWorker,
  type SnapshotCheck,
} from '../../storage/snap/snapshot-file.ts';

/** A smaller file is hashed in less time than a thread takes to start. */
const asideFileBytesMin = 32 * 1024 * 1024;
const asideMemoryBytesMin = 256 * 1024 * 1024;

export type HashedFile = {
  readonly path: string;
  readonly skipsHashCheck: boolean;
  readonly log: Log;
  readonly progress: Progress;
};

/**
 * Runs `read` on a snapshot, and rejects if the file's hash is missing or wrong. A large file is
 * hashed while `read` runs, so the result of `read` is valid only once this resolves. A wrong hash
 * aborts the signal, and is reported instead of any error that the damage caused in `read`. With
 * `skipsHashCheck` the check only warns.
 */
export async function withHashCheck<T>(
  { path, skipsHashCheck, log, progress }: HashedFile,
  read: (signal?: AbortSignal) => Promise<T>,
): Promise<T> {
  const judge = async (checking: Promise<SnapshotCheck>): Promise<void> => {
    if (skipsHashCheck) await warnOfWrong(log, checking);
    else refuseWrong(path, await checking);
  };
  const hasMemory = (memoryLimit() ?? Infinity) >= asideMemoryBytesMin;
  if (!hasMemory || statSync(path).size < asideFileBytesMin) {
    await judge(checkTrailer(nodeDisk, path, progress));
    return await read();
  }
  const stop = new AbortController();
  const checking = judge(checkTrailerInWorker(path));
  checking.catch((error: unknown) => stop.abort(error));
  try {
    return await read(stop.signal);
  } finally {
    await checking;
  }
}

/** Never rejects: an unreadable part of the file may be a free page, which a restore skips. */
async function warnOfWrong(log: Log, checking: Promise<SnapshotCheck>): Promise<void> {
  try {
    if ((await checking).kind !== 'wrong') return;
    log.warn(
      'the snapshot does not match its hash, and --skip-hash-check takes it anyway: keys or ' +
        'values may be wrong. Use another copy if there is one',
    );
  } catch (error) {
    log.warn(`the snapshot's hash could not be checked: ${messageOf(error)}`);
  }
}

/**
 * The messages are etcdutl's. If the file does not even open, as when it is truncated, that cause
 * is added, since skipping the check cannot help then.
 */
function refuseWrong(path: string, check: SnapshotCheck): void {
  if (check.kind === 'no-trailer') {
    throw new DbRefusal('snapshot missing hash but --skip-hash-check=false', damageOf(path));
  }
  if (check.kind === 'wrong') {
    const message = `expected sha256 ${goBytes(check.expected)}, got ${goBytes(check.found)}`;
    throw new DbRefusal(message, damageOf(path));
  }
}

/** Why the file does not open as a database, if it does not. */
function damageOf(path: string): ErrorOptions {
  try {
    openBbolt(path).close();
    return {};
  } catch (cause) {
    return { cause };
  }
}

/** Formats bytes as Go prints a byte slice. */
function goBytes(hex: string): string {
  return `[${[...Buffer.from(hex, 'hex')].join(' ')}]`;
}
