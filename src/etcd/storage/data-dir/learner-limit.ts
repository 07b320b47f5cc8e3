/**
 * Whether an entry that adds a learner is accepted depends on `--max-learners`, which is not in the
 * log. So a member records a limit other than the default, and `etcd-ts db` then replays the log to
 * the same members.
 */
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { limits } from '../../config/limits.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

const fileName = 'max-learners';

export async function recordLearnersMax(dir: DataDir, disk: Disk, count: number): Promise<void> {
  if ((await readLearnersMax(dir, disk)) === count) return;
  await replaceFile(disk, join(dir.root, 'member'), fileName, utf8Bytes(String(count)));
}

export async function readLearnersMax({ root }: DataDir, disk: Disk): Promise<number> {
  const path = join(root, 'member', fileName);
  if (!(await disk.exists(path))) return limits.learnersMax;
  return Number(utf8Text(await readWholeFile(disk, path)));
}
