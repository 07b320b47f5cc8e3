/**
 * Records how a member's data was created. A cluster that is restored, forced or started empty
 * keeps its ids and may use its revisions again. Only this record tells a backup that a new
 * "history" has begun, that is, a sequence of revisions that does not continue the earlier one.
 */
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Log } from '../../../base/log.ts';
import type { Random } from '../../../base/random.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import type { OriginResponse } from '../../../proto/generated/etcdtspb.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import { Wal } from '../wal/wal.ts';
import type { DataDir } from './data-dir.ts';

/** proto/etcdtspb/origin.proto explains the fields. */
export type Origin = Omit<OriginResponse, 'header' | 'storeKind'>;

const fileName = 'origin';
export const noOrigin: Origin = {
  id: '',
  kind: 'unknown',
  source: '',
  revision: 0,
  bumpedRevision: 0,
};

/** `folder` is the folder `member`, or the folder that will be renamed to it. */
export async function writeOrigin(disk: Disk, folder: string, origin: Origin): Promise<void> {
  await replaceFile(disk, folder, fileName, utf8Bytes(`${JSON.stringify(origin)}\n`));
}

export type OriginOptions = {
  readonly dir: DataDir;
  readonly disk: Disk;
  readonly isJoining: boolean;
  readonly isForced: boolean;
  /** The store's revision before the log is replayed. */
  readonly revision: number;
  readonly random: Random;
  readonly log: Log;
};

/**
 * Call it before the log is created or a new cluster is forced, so that no crash leaves new data
 * with the old id. A member on a full disk starts without an id, and backups then treat it like Go
 * etcd.
 */
export async function openOrigin(options: OriginOptions): Promise<Origin> {
  const { dir, disk, isJoining, isForced, revision, random, log } = options;
  const folder = join(dir.root, 'member');
  let origin = await readOrigin(disk, folder);
  if (!(await Wal.exists(dir.wal, disk))) {
    origin = isJoining ? noOrigin : { ...noOrigin, kind: 'founded' };
  } else if (isForced) origin = { ...noOrigin, kind: 'forced', source: origin.id, revision };
  if (origin.id !== '') return origin;
  const drawn = { ...origin, id: drawId(random) };
  try {
    await writeOrigin(disk, folder, drawn);
    return drawn;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    await disk.remove(join(folder, fileName));
    log.warn('the origin of the data is not recorded', { error: messageOf(error) });
    return noOrigin;
  }
}

function drawId(random: Random): string {
  const word = (): string => (2 ** 32 + random.below(2 ** 32)).toString(16).slice(1);
  return word() + word();
}

/**
 * Returns the origin after an entry has made the revision jump ahead, as a replica's forced
 * promotion does. Backups must see a new history then, as they do after a forced new cluster.
 */
export function bumpedOrigin(
  before: Origin,
  { revision, bumpedRevision }: Pick<Origin, 'revision' | 'bumpedRevision'>,
  random: Random,
): Origin {
  // A start may apply the entry again.
  if (before.bumpedRevision >= bumpedRevision) return before;
  return { id: drawId(random), kind: 'forced', source: before.id, revision, bumpedRevision };
}

/**
 * Records that a recovery has begun. `openOrigin` draws the id once it is done, so an attempt that
 * follows a crash finds this record, and still names the earlier origin, which the backups know.
 */
export async function beginForcedOrigin(
  disk: Disk,
  folder: string,
  revision: number,
): Promise<Origin> {
  const before = await readOrigin(disk, folder);
  if (before.kind === 'forced' && before.id === '') return before;
  const origin = { ...noOrigin, kind: 'forced', source: before.id, revision };
  await writeOrigin(disk, folder, origin);
  return origin;
}

/** A file that is missing or damaged only costs a new id. */
async function readOrigin(disk: Disk, folder: string): Promise<Origin> {
  const path = join(folder, fileName);
  if (!(await disk.exists(path))) return noOrigin;
  const text = utf8Text(await readWholeFile(disk, path));
  try {
    const origin = JSON.parse(text) as Record<string, unknown>;
    const isWhole = Object.entries(noOrigin).every(([key, one]) => {
      return typeof origin[key] === typeof one;
    });
    return isWhole ? (origin as Origin) : noOrigin;
  } catch {
    return noOrigin;
  }
}
