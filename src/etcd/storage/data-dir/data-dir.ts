import { basename, dirname, join } from 'node:path';
import type { Disk, DiskLock } from '../file-system/disk.ts';

/**
 * A member's folder, as etcd lays it out, except that the state is an lmdb folder of ours:
 *
 *   <data-dir>/member/wal/                     the write-ahead log, etcd's format (or --wal-dir)
 *   <data-dir>/member/snap/%016x.snap.db       a database received from a leader, bbolt format
 *   <data-dir>/member/snap/.touch/             stops Go etcd from starting: see etcd-database.ts
 *   <data-dir>/member/state/%016x/             the state; named by the log index it was made from
 *   <data-dir>/member/state/%016x-%08x/        the same, defragmented that many times
 *   <data-dir>/member/state/%016x+outline/     a received database, until its keys are loaded
 *   <data-dir>/member/origin                   how the data began: see origin.ts
 *   <data-dir>/member/comparison               the last comparison: see comparison-record.ts
 *   <data-dir>/member/compared-state           the state that was found equal: see copied-store.ts
 *   <data-dir>/member/max-learners             that flag's value, if it ever differed from 1
 *
 *   <data-dir>/member/snap/db                  Go etcd's database, before a conversion
 *   <data-dir>/before-etcd-ts/member/          the files of the Go etcd that was here before
 *   <data-dir>/member/before-etcd-ts.json      the record of those files: see etcd-backup.ts
 *   <data-dir>/before-recovery-WORD/member/    the data before --force-new-cluster-once=WORD
 *
 * The newest state is current. A new one is built under `….tmp` and renamed once it
 * is durable, so a crash leaves either the old state or the complete new one.
 */
export class DataDir {
  readonly root: string;
  readonly wal: string;
  readonly snap: string;
  readonly state: string;
  /** A sibling of `member` that holds data still being built. */
  readonly staging: string;
  readonly etcdDatabase: string;

  constructor(dataDir: string, walDir: string) {
    this.root = dataDir;
    const member = join(dataDir, 'member');
    this.wal = walDir === '' ? join(member, 'wal') : walDir;
    this.snap = join(member, 'snap');
    this.state = join(member, 'state');
    this.staging = join(dataDir, stagingName);
    this.etcdDatabase = join(this.snap, 'db');
  }

  receivedDatabase(index: number): string {
    return join(this.snap, `${stateFolderName(index)}.snap.db`);
  }

  /** True from the first byte of a leader's snapshot until it has been loaded. */
  async hasReceivedDatabase(disk: Disk): Promise<boolean> {
    return (await disk.list(this.snap)).some((name) => receivedName.test(name));
  }

  statePath(index: number): string {
    return join(this.state, stateFolderName(index));
  }

  outlinePath(index: number): string {
    return `${this.statePath(index)}${outlineSuffix}`;
  }

  /** Takes the lock that a member holds while it runs. */
  async lock(disk: Disk): Promise<DiskLock> {
    await disk.makeDir(join(this.root, 'member'));
    if (!(await this.hasState(disk))) await this.#syncAncestors(disk);
    return await disk.lock(join(this.root, 'member', 'lock'));
  }

  /**
   * A first start may have created any of the parent folders, and losing one of them in a power
   * loss would lose all data. A folder that cannot be synced, for example one of another user, was
   * not created by a member.
   */
  async #syncAncestors(disk: Disk): Promise<void> {
    await disk.makeDir(dirname(this.wal));
    const folders = new Set<string>();
    for (const path of [this.root, this.wal]) {
      for (let dir = dirname(path); !folders.has(dir); dir = dirname(dir)) folders.add(dir);
    }
    for (const dir of folders) await disk.syncDir(dir).catch(() => {});
  }

  /** Throws if a restore or import is unfinished: its data is not valid yet. */
  async refuseUnfinished(disk: Disk): Promise<void> {
    if (!(await disk.exists(this.staging)) || (await this.isBeingConverted(disk))) return;
    throw new Error(
      `${this.staging} is what an unfinished restore or import left: repeat it, or remove that folder ` +
        'to start without its data',
    );
  }

  /** True if an earlier start began converting Go etcd's files and did not finish. */
  async isBeingConverted(disk: Disk): Promise<boolean> {
    if (!(await disk.exists(this.staging))) return false;
    if (await disk.exists(join(this.staging, 'member'))) return true;
    // An empty folder is a conversion's first or last step: a restore never starts next to data.
    const isEmpty = (await disk.list(this.staging)).length === 0;
    return isEmpty && (await disk.exists(this.etcdDatabase));
  }

  /** Picks an unused path for the files of the etcd being converted. */
  async unusedEtcdBackupPath(disk: Disk): Promise<string> {
    for (let count = 1; ; count += 1) {
      const path = join(this.root, count === 1 ? etcdBackupName : `${etcdBackupName}-${count}`);
      if (!(await disk.exists(path))) return path;
    }
  }

  async hasState(disk: Disk): Promise<boolean> {
    return (await disk.exists(this.state)) && (await this.#states(disk)).length > 0;
  }

  async #states(disk: Disk): Promise<readonly string[]> {
    const names = (await disk.list(this.state)).filter((name) => stateName.test(name));
    // An outline is a snapshot's state without its keys. Its suffix sorts before that of any
    // complete state of the same index.
    const age = (name: string): string => (name.length === 16 ? `${name}-` : name);
    return names.toSorted((a, b) => (age(a) < age(b) ? -1 : 1));
  }

  /** The path of the state to open. A new member's state is named for index 0. */
  async currentState(disk: Disk): Promise<string> {
    await disk.makeDir(this.state);
    return join(this.state, (await this.#states(disk)).at(-1) ?? stateFolderName(0));
  }

  /** Removes superseded states and unfinished files. */
  async removeLeftovers(disk: Disk, current: string): Promise<void> {
    // A process may have been killed between renaming this state and syncing the directory. Nothing
    // may depend on a name that exists only in the page cache.
    await disk.syncDir(this.state);
    await disk.syncDir(join(this.root, 'member'));
    await disk.syncDir(this.root);
    for (const name of await disk.list(this.state)) {
      if (join(this.state, name) !== current) await disk.removeDir(join(this.state, name));
    }
    const needed = isOutline(current) ? this.receivedDatabase(indexOfState(current)) : undefined;
    for (const name of await disk.list(this.snap)) {
      const path = join(this.snap, name);
      if (receivedName.test(name) && path !== needed) await disk.remove(path);
    }
  }
}

/** The name of `member` while `etcd-ts db` fills it. */
export const stagingName = 'member.tmp';
/** A sibling of `member`: a Go etcd data directory with the files from before the conversion. */
export const etcdBackupName = 'before-etcd-ts';
/** A sibling of `member`: a copy of the data from before a forced new cluster (force-once.ts). */
export const beforeRecoveryName = 'before-recovery';
const outlineSuffix = '+outline';
const stateName = /^[0-9a-f]{16}(-[0-9a-f]{8}|\+outline)?$/;
const keptNames = new RegExp(`^${etcdBackupName}(-\\d+)?$`);
const receivedName = /^[0-9a-f]{16}\.snap\.db$|\.part$/;

export function stateFolderName(index: number): string {
  return index.toString(16).padStart(16, '0');
}

/** The log index that the state in this folder was made from. */
export function indexOfState(path: string): number {
  return Number.parseInt(basename(path).slice(0, 16), 16);
}

/** True for the folder of a state whose keys are still in a received database. */
export function isOutline(path: string): boolean {
  return path.endsWith(outlineSuffix);
}

/** Matches `etcdBackupName` and its variants: each conversion of a directory leaves one. */
export function isEtcdBackupName(name: string): boolean {
  return keptNames.test(name);
}
