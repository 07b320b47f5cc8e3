/**
 * If earlier releases cannot open the data that a release writes, that release writes its format
 * number to `member/format` before it changes anything else. So far only a replica (a live copy of
 * another cluster) has that file, with format 4. The operator relies on this check where it cannot
 * know whether a newer image has run (docs/guides/upgrades.md).
 */
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { dataFormat, etcdTsVersion } from '../../../version.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';

const fileName = 'format';

/** `folder` is the folder `member`, or the folder that will be renamed to it. */
export async function markAsReplica(disk: Disk, folder: string): Promise<void> {
  await replaceFile(disk, folder, fileName, utf8Bytes(`${dataFormat}\n`));
}

export function isMarkedAsReplica(disk: Disk, folder: string): Promise<boolean> {
  return disk.exists(join(folder, fileName));
}

export async function unmarkAsReplica(disk: Disk, folder: string): Promise<void> {
  await disk.remove(join(folder, fileName));
  await disk.syncDir(folder);
}

/** Why this release must leave the data directory alone; undefined if it may open it. */
export async function formatRefusal(disk: Disk, root: string): Promise<string | undefined> {
  const path = join(root, 'member', fileName);
  if (!(await disk.exists(path))) return undefined;
  const found = utf8Text(await readWholeFile(disk, path)).trim();
  const isNumber = /^\d{1,9}$/.test(found);
  if (isNumber && Number(found) <= dataFormat) return undefined;
  return (
    `${root} has ${isNumber ? `data format ${found}` : 'an unknown data format'}, and etcd-ts ` +
    `${etcdTsVersion} opens formats up to ${dataFormat}: use the newer release that wrote it`
  );
}
