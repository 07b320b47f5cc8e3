import { equalBytes, utf8Bytes } from '../../../base/bytes.ts';
import { type Disk, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

const firstWords = 'This is no database of etcd: ';

/**
 * The text put in place of etcd's database so that Go etcd cannot start on our directory. It can
 * read our log but not our state, so it would serve incomplete data and accept writes.
 */
function noticeFor({ root }: DataDir): string {
  return `${firstWords}the data of this member belongs to etcd-ts (member/state).
To start etcd with it: etcd-ts db export ${root} FILE
then: etcdutl snapshot restore FILE --data-dir NEW_DIR (with the flags of a restore)
Files of the etcd that was here before, if any: ${root}/before-etcd-ts
`;
}

/** Whether Go etcd has a database here. */
export async function hasEtcdDatabase(disk: Disk, { etcdDatabase }: DataDir): Promise<boolean> {
  return (await disk.exists(etcdDatabase)) && !(await isPlaceholderDatabase(disk, etcdDatabase));
}

/** Whether the file is the placeholder, or a copy of it. */
export async function isPlaceholderDatabase(disk: Disk, path: string): Promise<boolean> {
  const file = await disk.open(path, 'read');
  try {
    const notice = utf8Bytes(firstWords);
    const start = new Uint8Array(notice.length);
    await file.read(start, 0);
    return equalBytes(start, notice);
  } finally {
    await file.close();
  }
}

/** Writes the placeholder unless the file already exists. */
export async function writePlaceholderDatabase(disk: Disk, dir: DataDir): Promise<void> {
  if (await disk.exists(dir.etcdDatabase)) return;
  await disk.makeDir(dir.snap);
  await replaceFile(disk, dir.snap, 'db', utf8Bytes(noticeFor(dir)));
}
