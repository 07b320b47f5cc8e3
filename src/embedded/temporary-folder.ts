/**
 * Marks an embedded member's temporary folder as in use, by a locked file in it (the owner file).
 * Also removes the folders that killed programs have left behind.
 */
import { lstat, opendir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Disk, DiskLock } from '../etcd/storage/file-system/disk.ts';

export const temporaryPrefix = 'etcd-ts-member-';

const ownerFile = 'owner';
/** One start removes at most this many folders; the next start continues. */
const LEFTOVERS_MAX = 100;
/** A folder without an owner file may belong to a start in progress until it is this old. */
const START_MS_MAX = 3_600_000;

/** Keeps the locks reachable, because garbage collection would release them. */
const claims = new Set<DiskLock>();

/** Marks the folder as in use until this thread ends, however it ends. */
export async function claimFolder(disk: Disk, folder: string): Promise<void> {
  const unnamed = join(folder, `${ownerFile}.new`);
  claims.add(await disk.lock(unnamed));
  // Lock first, then rename: an unlocked owner file then proves that its owner is gone.
  await rename(unnamed, join(folder, ownerFile));
}

/**
 * Removes the temporary folders that this user's killed programs left behind. The owner file goes
 * last, so that the next start can finish an interrupted removal.
 */
export async function removeLeftovers(disk: Disk, temporary: string, nowMs: number): Promise<void> {
  let count = 0;
  for await (const entry of await opendir(temporary)) {
    if (!entry.isDirectory() || !entry.name.startsWith(temporaryPrefix)) continue;
    if (count === LEFTOVERS_MAX) return;
    // Continue with the other folders if one cannot be removed.
    const isGone = await removeLeftover(disk, join(temporary, entry.name), nowMs).catch(
      () => false,
    );
    if (isGone) count += 1;
  }
}

async function removeLeftover(disk: Disk, folder: string, nowMs: number): Promise<boolean> {
  const { uid, mtimeMs } = await lstat(folder);
  if (process.getuid !== undefined && uid !== process.getuid()) return false;
  const names = await readdir(folder);
  if (names.includes(ownerFile)) {
    const lock = await disk.lock(join(folder, ownerFile)); // Throws while its owner lives.
    for (const name of names) {
      if (name !== ownerFile) await rm(join(folder, name), { recursive: true, force: true });
    }
    await lock.release();
  } else if (nowMs - mtimeMs < START_MS_MAX) return false;
  await rm(folder, { recursive: true, force: true });
  return true;
}
