/** What the walks of this member's store have left for the next start. */
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

export type DamageRecord = {
  readonly finding: string | undefined;
  /** How many processes in a row have ended without a stop, and before their first walk did. */
  readonly unfinishedWalks: number;
};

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
  await replaceFile(disk, folder, fileName, utf8Bytes(`${JSON.stringify(record)}\n`));
}

/** A file that is lost or damaged does little harm, because the start's walk finds the same. */
export async function readDamageRecord({ root }: DataDir, disk: Disk): Promise<DamageRecord> {
  try {
    const text = utf8Text(await readWholeFile(disk, join(root, 'member', fileName)));
    const { finding, unfinishedWalks } = JSON.parse(text) as Record<string, unknown>;
    return {
      finding: typeof finding === 'string' ? finding : undefined,
      unfinishedWalks: Number(unfinishedWalks) || 0,
    };
  } catch {
    return { finding: undefined, unfinishedWalks: 0 };
  }
}
