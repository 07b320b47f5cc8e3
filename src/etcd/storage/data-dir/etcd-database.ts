/**
 * Go etcd can read our log but not our state, so it would serve incomplete data and accept writes.
 * Before it opens any data, it tests `member/snap` by writing the file `.touch`, and exits if that
 * fails. A folder of that name therefore keeps Go etcd out, and survives any copy of the directory.
 *
 * `member/snap/db` does not exist, so a tool that backs up only that file fails instead of saving
 * useless data. Releases up to 0.8 put a placeholder there at each start.
 */
import { join } from 'node:path';
import { equalBytes, utf8Bytes } from '../../../base/bytes.ts';
import { type Disk, replaceFile } from '../file-system/disk.ts';
import type { DataDir } from './data-dir.ts';

const barrierName = '.touch';
const noticeName = 'README';
const placeholderStart = 'This is no database of etcd: ';

/** The notice also makes the folder survive a copy that leaves out empty folders. */
function noticeFor({ root }: DataDir): string {
  return `This folder stops etcd from starting: the data of this member belongs to etcd-ts (member/state).
To start etcd with it: etcd-ts db export ${root} FILE
then: etcdutl snapshot restore FILE --data-dir NEW_DIR (with the flags of a restore)
Files of the etcd that was here before, if any: ${root}/before-etcd-ts
`;
}

/** Whether Go etcd has a database here. */
export async function hasEtcdDatabase(disk: Disk, { etcdDatabase }: DataDir): Promise<boolean> {
  return (await disk.exists(etcdDatabase)) && !(await isPlaceholderDatabase(disk, etcdDatabase));
}

/** Whether the file is the placeholder of an earlier release, or a copy of it. */
export async function isPlaceholderDatabase(disk: Disk, path: string): Promise<boolean> {
  const file = await disk.open(path, 'read');
  try {
    const notice = utf8Bytes(placeholderStart);
    const start = new Uint8Array(notice.length);
    await file.read(start, 0);
    return equalBytes(start, notice);
  } finally {
    await file.close();
  }
}

/**
 * The folder `.touch` is the barrier. A placeholder is removed only once the barrier is durable, so
 * a crash leaves at least one of them.
 */
export async function keepEtcdOut(disk: Disk, dir: DataDir): Promise<void> {
  const barrier = join(dir.snap, barrierName);
  const hasPlaceholder =
    (await disk.exists(dir.etcdDatabase)) && (await isPlaceholderDatabase(disk, dir.etcdDatabase));
  const hasNotice = await disk.exists(join(barrier, noticeName)).catch(() => false);
  if (hasNotice && !hasPlaceholder) return;
  try {
    await disk.makeDir(dir.snap);
    await makeBarrier(disk, barrier);
    await disk.syncDir(dir.snap);
    await replaceFile(disk, barrier, noticeName, utf8Bytes(noticeFor(dir)));
  } catch (error) {
    // The start must go on, because it frees the space of unfinished files. The next start replaces
    // the placeholder by the barrier.
    if (hasPlaceholder && (error as NodeJS.ErrnoException).code === 'ENOSPC') return;
    throw error;
  }
  if (hasPlaceholder) await disk.remove(dir.etcdDatabase);
}

async function makeBarrier(disk: Disk, path: string): Promise<void> {
  try {
    await disk.makeDir(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    // An etcd that was killed during its test has left the file.
    await disk.remove(path);
    await disk.makeDir(path);
  }
}

/** Removes the barrier from a `snap` folder that goes back to Go etcd. */
export async function letEtcdIn(disk: Disk, snap: string): Promise<void> {
  await disk.removeDir(join(snap, barrierName));
}
