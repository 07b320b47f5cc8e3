import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { withBbolt } from '../db/database.ts';
import type { Disk } from '../io/disk.ts';
import { segmentsAmong } from '../wal/segment.ts';
import type { DataDir } from './data-dir.ts';

/** With a million small keys, our store is 1.3 times the size of etcd's database. */
const stateBytesPerDatabaseByte = 1.5;
const spareBytes = 128 * 1024 * 1024;

/** Throws unless the disk has room for a second store and a WAL copy. Returns sizes to log. */
export async function checkRoom(
  dir: DataDir,
  disk: Disk,
  freeBytes: (path: string) => Promise<number> = freeBytesOf,
): Promise<Readonly<Record<string, number>>> {
  const database = await withBbolt(dir.etcdDatabase, (file) => file.sizeBytes);
  const names = (await disk.exists(dir.wal)) ? await disk.list(dir.wal) : [];
  const paths = segmentsAmong(names).map(({ name }) => join(dir.wal, name));
  const sizes = await Promise.all(paths.map(async (path) => (await stat(path)).size));
  const log = sizes.reduce((sum, size) => sum + size, 0);
  const needed = Math.ceil(database * stateBytesPerDatabaseByte) + log + spareBytes;
  const free = await freeBytes(dir.root);
  if (free < needed) {
    throw new Error(
      `it needs ${needed} bytes of room beside etcd's own files, and there are ${free}: make ` +
        `room, or make the new directory elsewhere: etcd-ts db import ${dir.root} --data-dir NEW_DIR`,
    );
  }
  return { 'database-bytes': database, 'log-bytes': log, 'free-bytes': free };
}

async function freeBytesOf(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}
