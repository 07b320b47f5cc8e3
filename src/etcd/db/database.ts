import { stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../base/text/error-text.ts';
import { plural } from '../../base/text/plural.ts';
import { positionOf } from '../bootstrap/conversion/file-position.ts';
import { readTail } from '../bootstrap/conversion/replay-log.ts';
import { withBbolt } from '../bootstrap/conversion/with-bbolt.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { hasEtcdDatabase, isPlaceholderDatabase } from '../storage/data-dir/etcd-database.ts';
import { DbRefusal } from '../storage/data-dir/refusal.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import type { BboltFile } from '../storage/snap/bbolt-reader.ts';
import { type BboltSource, planBbolt } from '../storage/snap/bbolt-writer.ts';
import { type DbCall, operand, textFlag } from './command.ts';
import { withStoppedMember } from './stopped-member.ts';
import { nearbyDataDir } from './store-dir.ts';

/** A read-only view of a file or data directory as etcd's buckets. */
export type OpenDatabase = {
  readonly source: BboltSource;
  /** The size of the database as a bbolt file. */
  readonly sizeBytes: () => number;
};

export type DataLocation =
  | { readonly kind: 'file'; readonly path: string }
  | { readonly kind: 'member'; readonly dataDir: string }
  /** A data directory of Go etcd. */
  | { readonly kind: 'etcd'; readonly dataDir: string; readonly database: string };

export const walDirFlag = textFlag('wal-dir', "the member's --wal-dir, if it has one");

/**
 * Opens the command's first operand, FILE or DIR, while `use` runs. Like etcdutl, it reads only the
 * database of a Go etcd directory. Entries that exist only in the log cause a warning, or an error
 * with `needsAll`.
 */
export async function withDatabase<T>(
  call: DbCall,
  use: (database: OpenDatabase) => T | Promise<T>,
  { needsAll = false }: { readonly needsAll?: boolean } = {},
): Promise<T> {
  const place = await locateData(operand(call, 0));
  const walDir = call.flags.text(walDirFlag.name);
  if (place.kind === 'file') return await withFile(place.path, use);
  if (place.kind === 'etcd') {
    const missing = await missingFrom(place, walDir);
    if (missing !== undefined && needsAll) {
      throw new DbRefusal(`${missing}: etcd-ts db import takes both`);
    }
    if (missing !== undefined) call.log.warn(missing);
    return await withFile(place.database, use);
  }
  const member = { dataDir: place.dataDir, walDir, disk: nodeDisk, log: call.log };
  return await withStoppedMember(member, (source) =>
    use({ source, sizeBytes: () => planBbolt(source).sizeBytes }),
  );
}

export async function locateData(path: string): Promise<DataLocation> {
  // Scripts for etcd name DATA_DIR/member/snap/db where they mean the member's data.
  const dataDir = await memberMeantBy(path);
  if (dataDir !== undefined) return { kind: 'member', dataDir };
  if (!(await isDirectory(path))) {
    await assertFile(path);
    return { kind: 'file', path };
  }
  if (await nodeDisk.exists(join(path, 'member', 'state'))) {
    return { kind: 'member', dataDir: path };
  }
  const database = join(path, 'member', 'snap', 'db');
  if (await nodeDisk.exists(database)) return { kind: 'etcd', dataDir: path, database };
  const why = 'it has neither member/state nor member/snap/db';
  throw new DbRefusal(`${path} is not a data directory: ${why}${await nearbyDataDir(path)}`);
}

/** If the path is `member/snap/db` in a data directory of etcd-ts, returns that directory. */
async function memberMeantBy(path: string): Promise<string | undefined> {
  const dataDir = dirname(dirname(dirname(resolve(path))));
  const isOwn =
    resolve(path) === join(dataDir, 'member', 'snap', 'db') &&
    (await nodeDisk.exists(join(dataDir, 'member', 'state')));
  return isOwn && !(await hasEtcdDatabase(nodeDisk, new DataDir(dataDir, '')))
    ? dataDir
    : undefined;
}

/** Explains why a Go etcd's database may be incomplete; undefined if it is complete. */
async function missingFrom(
  { dataDir, database }: DataLocation & { readonly kind: 'etcd' },
  walDir: string,
): Promise<string | undefined> {
  const position = await withBbolt(database, positionOf);
  const wal = walDir === '' ? join(dataDir, 'member', 'wal') : walDir;
  try {
    const { entries } = await readTail(wal, position, nodeDisk);
    if (entries.length === 0) return undefined;
    const gap = plural(entries.length, 'entry', 'entries');
    return `${database} ends ${gap} before the log in ${wal}`;
  } catch (error) {
    const reason = messageOf(error);
    return `${database} may end before its log, which cannot be read (${reason})`;
  }
}

/** Opens a bbolt file: a snapshot, or the database of a stopped Go etcd. */
async function withFile<T>(
  path: string,
  use: (database: OpenDatabase) => T | Promise<T>,
): Promise<T> {
  return await withBbolt(path, (file) =>
    use({ source: sourceOf(file), sizeBytes: () => file.sizeBytes }),
  );
}

function sourceOf(file: BboltFile): BboltSource {
  return {
    buckets: file.buckets().map((name) => ({ name, entries: () => file.entries(name) })),
  };
}

/**
 * Throws etcdutl's message if the path is not a file, and our own message if the file is encrypted
 * or holds no data.
 */
export async function assertFile(path: string): Promise<void> {
  const dataDir = await memberMeantBy(path);
  if (dataDir !== undefined) throw noData(path, 'etcd-ts keeps no database there', dataDir);
  if (!(await nodeDisk.exists(path))) {
    throw new DbRefusal(`open ${path}: no such file or directory`);
  }
  if (await isDirectory(path)) throw new DbRefusal(`read ${path}: is a directory`);
  if (await isEncrypted(path)) {
    throw new DbRefusal(
      `${path} is encrypted: restore it with "etcd-ts backup restore" and --identity-file, or ` +
        'decrypt it first with "age -d"',
    );
  }
  if (await isPlaceholderDatabase(nodeDisk, path)) {
    const why = 'it is the placeholder that etcd-ts up to 0.8 leaves as member/snap/db';
    throw noData(path, why, 'DATA_DIR');
  }
}

function noData(path: string, why: string, dataDir: string): DbRefusal {
  return new DbRefusal(
    `${path} holds no data: ${why}, while the data ` +
      `is in member/state. "etcd-ts db export ${dataDir} FILE" makes a snapshot of a stopped ` +
      'member, and "etcdctl snapshot save FILE" of a running one',
  );
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (cause) {
    if ((cause as { code?: unknown }).code !== 'ENOENT') throw cause;
    throw new DbRefusal(`stat ${path}: no such file or directory`);
  }
}

/** Recognizes age's two formats. */
export async function isEncrypted(path: string): Promise<boolean> {
  if (!(await stat(path)).isFile()) return false;
  const file = await nodeDisk.open(path, 'read');
  const head = Buffer.alloc(32);
  try {
    await file.read(head, 0);
  } finally {
    await file.close();
  }
  return /^(age-encryption\.org\/|-----BEGIN AGE ENCRYPTED FILE)/.test(head.toString('latin1'));
}
