/**
 * What the checks of this member's store have left for the next start. Such a check reads all pages
 * and records, and is called a walk.
 */
import { join } from 'node:path';
import { base64, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Hole } from '../backend/checksums/damage.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

export type DamageRecord = {
  readonly finding: string | undefined;
  /**
   * The key ranges (holes) in which a commit has changed a damaged page of the index. No walk can
   * detect that afterwards.
   */
  readonly indexHoles: readonly Hole[];
  /** How many processes in a row have died before their first walk had finished. */
  readonly unfinishedWalks: number;
};

type StoredRecord = Record<string, unknown> & { indexHoles?: [string, string | null][] };

const fileName = 'damage';

/** A member with nothing to record has no file. */
export async function writeDamageRecord(
  { root }: DataDir,
  disk: Disk,
  record: DamageRecord,
): Promise<void> {
  const folder = join(root, 'member');
  if (record.finding === undefined && record.unfinishedWalks === 0) {
    return await disk.remove(join(folder, fileName));
  }
  const indexHoles = record.indexHoles.map(({ from, to }) => [base64(from), to && base64(to)]);
  const text = JSON.stringify({ ...record, indexHoles });
  await replaceFile(disk, folder, fileName, utf8Bytes(`${text}\n`));
}

/** A file that is lost or damaged does little harm, because the start's walk finds the damage. */
export async function readDamageRecord({ root }: DataDir, disk: Disk): Promise<DamageRecord> {
  try {
    const text = utf8Text(await readWholeFile(disk, join(root, 'member', fileName)));
    const { finding, indexHoles = [], unfinishedWalks } = JSON.parse(text) as StoredRecord;
    return {
      finding: typeof finding === 'string' ? finding : undefined,
      indexHoles: indexHoles.map(([from, to]) => ({
        bucket: 'index',
        from: Buffer.from(from, 'base64'),
        to: to === null ? undefined : Buffer.from(to, 'base64'),
      })),
      unfinishedWalks: Number(unfinishedWalks) || 0,
    };
  } catch {
    return { finding: undefined, indexHoles: [], unfinishedWalks: 0 };
  }
}
