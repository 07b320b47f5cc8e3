import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import { beforeRecoveryName, type DataDir } from '../storage/data-dir/data-dir.ts';
import { copyFolder, syncFolder } from '../storage/file-system/copy-folder.ts';
import { readWholeFile, replaceFile } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { volumeSpace } from '../storage/file-system/volume-space.ts';
import { Wal } from '../storage/wal/wal.ts';

/**
 * The file in `member` that holds the WORD of the last start with `--force-new-cluster-once=WORD`.
 */
const tokenFileName = 'forced-new-cluster';
const spareBytes = 32 * 1024 * 1024;
const wordPattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/**
 * Decides whether this start forces a new cluster. `--force-new-cluster-once=WORD` acts only on the
 * first start with that word, so the flag may stay set. The old data is copied first.
 *
 * After a crash, a partial copy is made again and a complete copy is kept. A crash can also leave a
 * log that is forced while the word is not yet recorded. Forcing that log again is harmless,
 * because the new cluster never served and so no member can have joined it.
 */
export async function shouldForceNewCluster(
  dir: DataDir,
  word: string,
  log: Log,
): Promise<boolean> {
  if (word === '') return false;
  checkForceToken(word);
  if ((await forcedBy(dir)) === word || !(await Wal.exists(dir.wal, nodeDisk))) return false;
  const kept = join(dir.root, `${beforeRecoveryName}-${word}`);
  if (!(await nodeDisk.exists(kept))) await keepCopy(dir, kept);
  log.info('kept a copy of the previous data', { path: kept });
  return true;
}

export function checkForceToken(word: string): void {
  if (word !== '' && !wordPattern.test(word)) {
    throw new Error(
      `--force-new-cluster-once=${word}: expected a word of letters, digits, ".", "_" and "-"`,
    );
  }
}

/** Records the word. Call it after the log is forced and before clients are served. */
export async function recordForceToken(dir: DataDir, word: string): Promise<void> {
  await replaceFile(nodeDisk, memberOf(dir), tokenFileName, utf8Bytes(word));
}

async function forcedBy(dir: DataDir): Promise<string | undefined> {
  const path = join(memberOf(dir), tokenFileName);
  if (!(await nodeDisk.exists(path))) return undefined;
  return utf8Text(await readWholeFile(nodeDisk, path));
}

async function keepCopy(dir: DataDir, kept: string): Promise<void> {
  const begun = `${kept}.tmp`;
  await nodeDisk.removeDir(begun);
  const isLogElsewhere = dir.wal !== join(memberOf(dir), 'wal');
  const sources = isLogElsewhere ? [memberOf(dir), dir.wal] : [memberOf(dir)];
  const sizes = await Promise.all(sources.map(bytesIn));
  const needed = sizes.reduce((sum, size) => sum + size, spareBytes);
  const { freeBytes } = await volumeSpace(dir.root);
  if (freeBytes < needed) {
    throw new Error(
      `there is no room for a copy of the data: ${needed} bytes are needed in ${dir.root} and ` +
        `${freeBytes} are free; enlarge the volume`,
    );
  }
  const member = join(begun, 'member');
  // Lock files are not copied, because opening a lock file a second time drops the lock.
  await copyFolder(memberOf(dir), member, ['lock', 'wal.lock', tokenFileName]);
  if (isLogElsewhere) await copyFolder(dir.wal, join(member, 'wal'));
  await syncFolder(begun);
  await nodeDisk.rename(begun, kept);
  await nodeDisk.syncDir(dir.root);
}

async function bytesIn(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true });
  const sizes = await Promise.all(
    entries.map(async (name) => {
      const found = await lstat(join(folder, name));
      return found.isFile() ? found.size : 0;
    }),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}

function memberOf({ root }: DataDir): string {
  return join(root, 'member');
}
