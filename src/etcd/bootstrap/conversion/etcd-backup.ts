import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Log } from '../../../base/log.ts';
import { type Entry, EntryType } from '../../../proto/generated/raftpb.ts';
import { type RequestKind, requestKindOf } from '../../../proto/request-kind.ts';
import { maybeDecodeRequest } from '../../state/apply/entry-request.ts';
import { type DataDir, isEtcdBackupName } from '../../storage/data-dir/data-dir.ts';
import { type Disk, readWholeFile, replaceFile } from '../../storage/file-system/disk.ts';
import { segmentsAmong } from '../../storage/wal/segment.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { compareWithEtcd } from './two-stores.ts';

/**
 * When etcd-ts converts a Go etcd's data directory, it keeps etcd's files as a backup. This is the
 * record of those kept files, in `member/before-etcd-ts.json`. It serves to detect that a user has
 * run etcd on the kept files since, which then hold writes that our store lacks.
 */
type Note = {
  /**
   * The names, sizes and times of the kept files. If these are unchanged, the files are not read.
   */
  readonly files: string;
  /** The log's term at the conversion. An etcd that starts elects itself in a higher term. */
  readonly term: number;
};

type Parts = { readonly dir: DataDir; readonly disk: Disk; readonly log: Log };

/** Records etcd's files before they are renamed to `name`. After a crash the step is repeated. */
export async function recordEtcdBackup(parts: Parts, name: string, member: string): Promise<void> {
  const { dir, disk } = parts;
  const term = await lastTerm(join(member, 'wal'), disk);
  await saveNote(dir, disk, name, { files: await filesOf(disk, member), term });
}

async function lastTerm(wal: string, disk: Disk): Promise<number> {
  if (!(await Wal.exists(wal, disk))) return 0;
  const markers = await Wal.readSnapshots(wal, Number.MAX_SAFE_INTEGER, disk);
  const { hardState } = await Wal.read(wal, markers.at(-1) ?? { index: 0, term: 0 }, disk);
  return hardState.term;
}

/**
 * Throws if clients wrote to an etcd running on the kept files since the conversion: the user must
 * choose which data to keep. Copied files have new times but the same log, so they pass.
 */
export async function checkEtcdBackupUnchanged(parts: Parts): Promise<void> {
  const { dir, disk, log } = parts;
  if (!(await dir.hasState(disk))) return;
  for (const name of await disk.list(dir.root)) {
    if (!isEtcdBackupName(name)) continue;
    const use = await useOf(parts, name).catch((error: unknown) => {
      // The kept files are not needed as long as the member has its own data.
      log.warn("etcd's old files cannot be read", { path: join(dir.root, name), error });
      return 'none' as const;
    });
    if (use === 'newer') throw new Error(choices(dir, name));
    if (use === 'older') log.warn(choices(dir, name));
  }
}

/**
 * Whether etcd wrote to the kept files since the conversion; `older` means that it did so before
 * the last write to our store.
 */
async function useOf(parts: Parts, name: string): Promise<'none' | 'older' | 'newer'> {
  const { dir, disk } = parts;
  const member = join(dir.root, name, 'member');
  // The folder is empty if its files were moved back to their original place.
  if (!(await disk.exists(join(member, 'snap', 'db')))) return 'none';
  const note = await readNote(dir, disk, name);
  const files = await filesOf(disk, member);
  if (note?.files === files) return 'none';
  if (note !== undefined) {
    if (await hasWritesSince(join(member, 'wal'), note.term, disk)) return 'newer';
    await saveNote(dir, disk, name, { ...note, files });
    return 'none';
  }
  // No record exists: an older version took the files over, or they were copied here by hand.
  const use = await compareWithEtcd(parts, join(member, 'snap', 'db'));
  if (use === 'none') await recordEtcdBackup(parts, name, member);
  return use;
}

function choices({ root, wal }: DataDir, name: string): string {
  const [member, kept] = [join(root, 'member'), join(root, name)];
  const moves = [`mv ${member} ${member}-of-etcd-ts`, `mv ${kept}/member ${member}`];
  // The kept files have a copy of the log.
  if (wal !== join(member, 'wal')) {
    moves.push(`mv ${wal} ${wal}-of-etcd-ts`, `mv ${member}/wal ${wal}`);
  }
  return (
    `etcd has run on its old files in ${kept} since they were taken over, and what was written ` +
    'there is not in the data of etcd-ts. Stop this member; to go on with the data of etcd: ' +
    `${moves.join(' && ')}; with the data of etcd-ts: mv ${kept} ${join(root, 'data-of-etcd')}; ` +
    'then start it again'
  );
}

async function hasWritesSince(wal: string, term: number, disk: Disk): Promise<boolean> {
  if (!(await Wal.exists(wal, disk))) return false;
  const markers = await Wal.readSnapshots(wal, 0, disk);
  const from = markers.findLast((marker) => marker.term <= term);
  // So much was written that the log no longer reaches back to the conversion.
  if (from === undefined) return true;
  const { entries } = await Wal.read(wal, from, disk);
  return entries.some((entry) => entry.term > term && isWrite(entry));
}

/** Requests that only clients make. Lease revocations and compactions also happen without them. */
const writes: readonly (RequestKind | undefined)[] = [
  'Put',
  'DeleteRange',
  'Txn',
  'LeaseGrant',
  'AuthEnable',
  'AuthDisable',
  'AuthUserAdd',
  'AuthUserDelete',
  'AuthUserChangePassword',
  'AuthUserGrantRole',
  'AuthUserRevokeRole',
  'AuthRoleAdd',
  'AuthRoleDelete',
  'AuthRoleGrantPermission',
  'AuthRoleRevokePermission',
];

function isWrite(entry: Entry): boolean {
  if (entry.type !== EntryType.EntryNormal) return true;
  return writes.includes(requestKindOf(maybeDecodeRequest(entry) ?? {}));
}

async function filesOf(disk: Disk, member: string): Promise<string> {
  const wal = join(member, 'wal');
  const names = (await disk.exists(wal)) ? segmentsAmong(await disk.list(wal)) : [];
  const paths = [join('snap', 'db'), ...names.map(({ name }) => join('wal', name))];
  const lines = paths.map(async (path) => {
    const { size, mtimeMs } = await stat(join(member, path));
    return `${path} ${size} ${mtimeMs}`;
  });
  return (await Promise.all(lines)).join('\n');
}

function notePath({ root }: DataDir, name: string): readonly [string, string] {
  return [join(root, 'member'), `${name}.json`];
}

async function saveNote(dir: DataDir, disk: Disk, name: string, note: Note): Promise<void> {
  await replaceFile(disk, ...notePath(dir, name), utf8Bytes(`${JSON.stringify(note)}\n`));
}

async function readNote(dir: DataDir, disk: Disk, name: string): Promise<Note | undefined> {
  const path = join(...notePath(dir, name));
  if (!(await disk.exists(path))) return undefined;
  const text = utf8Text(await readWholeFile(disk, path));
  try {
    return JSON.parse(text) as Note;
  } catch {
    return undefined;
  }
}
