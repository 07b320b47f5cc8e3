/**
 * Private folders below TMPDIR for unencrypted copies of a cluster's data. A killed process cannot
 * remove its folder. So each process holds a lock in its folder, which the kernel releases, and the
 * next process removes the folders that are not locked. A process id would not do, because
 * containers share volumes but not process ids.
 */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeDisk } from './node-disk.ts';

export type ScratchFolder = { readonly path: string; remove(): Promise<void> };

const prefix = 'etcd-ts-scratch-';
const lockName = 'lock';
/**
 * This subfolder is made only after the lock is taken. So a scratch folder that is still being set
 * up never looks abandoned.
 */
const filesName = 'files';

/** The folder is also removed when the process exits. */
export async function makeScratchFolder(parent = tmpdir()): Promise<ScratchFolder> {
  await removeAbandonedScratch(parent);
  const root = mkdtempSync(join(parent, prefix));
  const [path, lockPath] = [join(root, filesName), join(root, lockName)];
  // On a file system without locks the work goes on, and no other process touches the folder.
  const lock = await nodeDisk.lock(lockPath).catch(() => undefined);
  if (lock === undefined) rmSync(lockPath, { force: true });
  const remove = async (): Promise<void> => {
    process.off('exit', atExit);
    removeFolder(root);
    await lock?.release();
  };
  const atExit = (): void => void remove();
  process.once('exit', atExit);
  mkdirSync(path);
  return { path, remove };
}

/** Removes what this user's killed processes have left. Never rejects. */
export async function removeAbandonedScratch(parent = tmpdir()): Promise<void> {
  for (const name of await nodeDisk.list(parent).catch(() => [])) {
    // If a folder is in use, taking its lock fails, and the folder stays.
    if (name.startsWith(prefix)) await removeUnlocked(join(parent, name)).catch(() => {});
  }
}

async function removeUnlocked(root: string): Promise<void> {
  const found = lstatSync(root);
  if (!found.isDirectory() || found.uid !== (process.getuid?.() ?? found.uid)) return;
  if (![filesName, lockName].every((name) => existsSync(join(root, name)))) return;
  const lock = await nodeDisk.lock(join(root, lockName));
  try {
    removeFolder(root);
  } finally {
    await lock.release();
  }
}

/** Removes the lock file last, so that after a crash the next process finishes the removal. */
function removeFolder(root: string): void {
  rmSync(join(root, filesName), { recursive: true, force: true });
  try {
    rmSync(root, { recursive: true, force: true });
  } catch {
    // NFS keeps the open lock file under another name. That file holds no data, so it may stay.
  }
}
