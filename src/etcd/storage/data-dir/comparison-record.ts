/** What this member found when it last compared the members' stores. It outlasts a restart. */
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

export type ComparisonRecord = {
  /** When all stores were last equal, by the wall clock; 0 if that is not known. */
  readonly equalAtMs: number;
  /** The members that have differed in two comparisons, and have not been equal since. */
  readonly differing: readonly bigint[];
};

const fileName = 'comparison';

export async function writeComparisonRecord(
  { root }: DataDir,
  disk: Disk,
  { equalAtMs, differing }: ComparisonRecord,
): Promise<void> {
  const text = JSON.stringify({ equalAtMs, differing: differing.map(String) });
  await replaceFile(disk, join(root, 'member'), fileName, utf8Bytes(`${text}\n`));
}

/** A file that is missing or damaged only costs an earlier comparison. */
export async function readComparisonRecord(
  { root }: DataDir,
  disk: Disk,
): Promise<ComparisonRecord> {
  try {
    const text = utf8Text(await readWholeFile(disk, join(root, 'member', fileName)));
    const { equalAtMs, differing } = JSON.parse(text) as { equalAtMs: number; differing: string[] };
    return { equalAtMs: Number(equalAtMs) || 0, differing: differing.map(BigInt) };
  } catch {
    return { equalAtMs: 0, differing: [] };
  }
}
