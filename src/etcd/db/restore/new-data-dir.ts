import { dirname, join, resolve } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { stagingName, stateFolderName } from '../../storage/data-dir/data-dir.ts';
import { markAsReplica } from '../../storage/data-dir/format-file.ts';
import { type Origin, writeOrigin } from '../../storage/data-dir/origin.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import {
  type Disk,
  type DiskLock,
  DiskLockedError,
  readWholeFile,
  replaceFile,
} from '../../storage/file-system/disk.ts';

/** A note in the staging folder that names the external log folder this attempt has created. */
const madeWalName = 'made-wal-dir';

/**
 * A data directory under construction. It is filled and synced in `member.tmp`, which becomes
 * `member` in the end:
 *
 *   begin ─► member.tmp/{lock, state/…, wal/} ─► (a log elsewhere: its folder) ─► member
 *
 * A kill before the last step leaves `member.tmp`, on which a member refuses to start. The next
 * attempt empties it, and removes any external log folder that the killed one had created.
 */
export class NewDataDir {
  readonly #disk: Disk;
  readonly #root: string;
  /** Undefined if the log is inside the data directory. */
  readonly #walDir: string | undefined;
  readonly #lock: DiskLock;
  /** Newly created folders, whose names must also be synced. */
  readonly #made: readonly string[];

  /** Rejects a non-empty folder with etcdutl's message, followed by its contents. */
  static async begin(disk: Disk, dataDir: string, walDir: string): Promise<NewDataDir> {
    const root = resolve(dataDir);
    const standardWal = join(root, 'member', 'wal');
    const wal = walDir === '' || resolve(walDir) === standardWal ? undefined : resolve(walDir);
    if (wal !== undefined && isBelow(wal, join(root, 'member'), join(root, stagingName))) {
      throw new DbRefusal(`wal-dir ${JSON.stringify(walDir)} is within the data directory's own`);
    }
    const ours = wal === undefined ? [] : [wal, stagingOf(wal), `${stagingOf(wal)}.lock`];
    if (await disk.exists(root)) await refuseContents(disk, root, dataDir, ours);
    const made = await missingFolders(disk, root);
    const staging = join(root, stagingName);
    await disk.makeDir(staging);
    const lock = await lockStaging(disk, staging, dataDir);
    const dir = new NewDataDir({ disk, root, wal, lock, made });
    try {
      await dir.#emptyStaging();
      if (wal !== undefined && (await disk.exists(wal))) {
        throw new DbRefusal(`wal-dir ${JSON.stringify(walDir)} exists`);
      }
    } catch (error) {
      await dir.abandon();
      throw error;
    }
    return dir;
  }

  private constructor(parts: {
    readonly disk: Disk;
    readonly root: string;
    readonly wal: string | undefined;
    readonly lock: DiskLock;
    readonly made: readonly string[];
  }) {
    this.#disk = parts.disk;
    this.#root = parts.root;
    this.#walDir = parts.wal;
    this.#lock = parts.lock;
    this.#made = parts.made;
  }

  get #staging(): string {
    return join(this.#root, stagingName);
  }

  /** The folder to fill with the state at this log index. */
  statePath(index: number): string {
    return join(this.#staging, 'state', stateFolderName(index));
  }

  /** The folder in which to create the log. */
  get walPath(): string {
    return this.#walDir === undefined ? join(this.#staging, 'wal') : stagingOf(this.#walDir);
  }

  async noteOrigin(origin: Origin): Promise<void> {
    await writeOrigin(this.#disk, this.#staging, origin);
  }

  async markAsReplica(): Promise<void> {
    await markAsReplica(this.#disk, this.#staging);
  }

  /** Publishes the directory durably. The state and the log must already be closed and synced. */
  async finish(): Promise<void> {
    const disk = this.#disk;
    const staging = this.#staging;
    await disk.makeDir(join(staging, 'snap'));
    await disk.syncDir(join(staging, 'state'));
    if (this.#walDir !== undefined) await this.#placeWal(this.#walDir);
    await disk.syncDir(staging);
    await disk.rename(staging, join(this.#root, 'member'));
    await this.#syncNames();
    await disk.remove(join(this.#root, 'member', madeWalName));
    await this.#lock.release();
  }

  /** Removes everything that this attempt created. */
  async abandon(): Promise<void> {
    const disk = this.#disk;
    await this.#removeWal();
    await this.#lock.release();
    await disk.removeDir(this.#staging);
    for (const folder of this.#made) {
      if ((await disk.list(folder)).length > 0) return;
      await disk.removeDir(folder);
    }
  }

  /** Syncs the data directory and the parents of all new folders. */
  async #syncNames(): Promise<void> {
    await this.#disk.syncDir(this.#root);
    for (const folder of this.#made) await this.#disk.syncDir(dirname(folder));
  }

  /** Writes the note first: it tells a later attempt that this log is a leftover. */
  async #placeWal(walDir: string): Promise<void> {
    const disk = this.#disk;
    await replaceFile(disk, this.#staging, madeWalName, utf8Bytes(walDir));
    await this.#syncNames();
    await disk.rename(this.walPath, walDir);
    await disk.remove(`${this.walPath}.lock`);
    await disk.syncDir(dirname(walDir));
  }

  /** Removes what a killed attempt left, except for the lock that is held. */
  async #emptyStaging(): Promise<void> {
    await this.#removeWal();
    for (const name of await this.#disk.list(this.#staging)) {
      if (name !== 'lock') await this.#disk.removeDir(join(this.#staging, name));
    }
  }

  async #removeWal(): Promise<void> {
    const disk = this.#disk;
    if (this.#walDir === undefined) return;
    await disk.removeDir(this.walPath);
    await disk.remove(`${this.walPath}.lock`);
    const note = join(this.#staging, madeWalName);
    if (!(await disk.exists(note))) return;
    if (utf8Text(await readWholeFile(disk, note)) === this.#walDir) {
      await disk.removeDir(this.#walDir);
      // The log's removal must be durable before the note is removed.
      await disk.syncDir(dirname(this.#walDir));
    }
  }
}

function stagingOf(walDir: string): string {
  return `${walDir}.${stagingName}`;
}

function isBelow(path: string, ...folders: readonly string[]): boolean {
  return folders.some((folder) => path === folder || path.startsWith(`${folder}/`));
}

/** `ours` lists log folders that a killed attempt may have left in the data directory. */
async function refuseContents(
  disk: Disk,
  root: string,
  dataDir: string,
  ours: readonly string[],
): Promise<void> {
  const refusal = `data-dir ${JSON.stringify(dataDir)} not empty or could not be read`;
  const names = await disk.list(root).catch((cause: unknown) => {
    throw new DbRefusal(`${refusal}: ${messageOf(cause)}`);
  });
  const isOurs = (name: string): boolean => name === stagingName || ours.includes(join(root, name));
  const others = names.filter((name) => name !== volumeFolder && !isOurs(name)).sort();
  if (others.length === 0) return;
  const shown = others.slice(0, shownNamesMax).map((name) => JSON.stringify(name));
  const more = others.length > shown.length ? ` and ${others.length - shown.length} more` : '';
  throw new DbRefusal(`${refusal}: it has ${shown.join(', ')}${more}`);
}

/** Every new ext4 volume has this folder, for fsck. */
const volumeFolder = 'lost+found';

const shownNamesMax = 5;

async function lockStaging(disk: Disk, staging: string, dataDir: string): Promise<DiskLock> {
  try {
    return await disk.lock(join(staging, 'lock'));
  } catch (cause) {
    if (!(cause instanceof DiskLockedError)) throw cause;
    throw new DbRefusal(`another restore or import is filling ${dataDir}`);
  }
}

/** The folder and its parents that are not there yet, innermost first. */
async function missingFolders(disk: Disk, root: string): Promise<readonly string[]> {
  const missing: string[] = [];
  for (let at = root; !(await disk.exists(at)); at = dirname(at)) missing.push(at);
  return missing;
}
