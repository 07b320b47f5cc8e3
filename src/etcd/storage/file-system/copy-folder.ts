import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { copyFile } from './copy-file.ts';
import { nodeDisk } from './node-disk.ts';

/** Copies a folder recursively, except for the given top-level names. */
export async function copyFolder(
  from: string,
  to: string,
  except: readonly string[] = [],
): Promise<void> {
  await nodeDisk.makeDir(to);
  for (const entry of await readdir(from, { withFileTypes: true })) {
    if (except.includes(entry.name)) continue;
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) await copyFolder(source, target);
    else await copyFile(nodeDisk, source, target);
  }
}

/** Syncs a folder recursively, so that every file and name in it survives a power loss. */
export async function syncFolder(dir: string): Promise<void> {
  for (const entry of await readdir(dir, { withFileTypes: true })) {
    const path = join(dir, entry.name);
    if (entry.isDirectory()) {
      await syncFolder(path);
      continue;
    }
    const file = await nodeDisk.open(path, 'read');
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  }
  await nodeDisk.syncDir(dir);
}
