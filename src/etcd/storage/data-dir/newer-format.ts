/**
 * A release whose data an earlier one cannot open writes its format to `member/format` before it
 * changes anything else. No format up to today's has that file. The operator relies on this check
 * where it cannot know whether a newer image has run (docs/guides/upgrades.md).
 */
import { join } from 'node:path';
import { utf8Text } from '../../../base/bytes.ts';
import { dataFormat, etcdTsVersion } from '../../../version.ts';
import { type Disk, readWholeFile } from '../file-system/disk.ts';

/** Why this release must leave the data directory alone; undefined if it may open it. */
export async function formatRefusal(disk: Disk, root: string): Promise<string | undefined> {
  const path = join(root, 'member', 'format');
  if (!(await disk.exists(path))) return undefined;
  const found = utf8Text(await readWholeFile(disk, path)).trim();
  const isNumber = /^\d{1,9}$/.test(found);
  if (isNumber && Number(found) <= dataFormat) return undefined;
  return (
    `${root} has ${isNumber ? `data format ${found}` : 'an unknown data format'}, and etcd-ts ` +
    `${etcdTsVersion} opens formats up to ${dataFormat}: use the newer release that wrote it`
  );
}
