import { randomUUID } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { inShell } from '../../base/text/in-shell.ts';
import type { ActionOf } from '../core/action.ts';
import { findingText } from '../core/observed/failover.ts';
import type { ReplacedVolume, VolumeReading } from '../core/observed/restore.ts';
import type { ObservedVolume } from '../core/observed/storage.ts';
import { replaceFile, safeJoin, syncFolder } from './folder-files.ts';

/** Marks a directory as a volume, so it is written last and deleted first. */
const ID_FILE = 'volume-id';
/** Holds the description of the database damage because of which a volume is retained. */
const DAMAGE_FILE = 'damage.txt';
/** In `ID_FILE`, this prefix marks the time at which a retained volume expires. */
const UNTIL = 'until-';
/** The prefix of the folders that keep each replaced cluster's data. */
const REPLACED = 'replaced-';

/** Provides one directory per member in place of a volume claim. */
export class LocalVolumes {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  dataDirOf(memberName: string): string {
    return join(this.#folderOf(memberName), 'data');
  }

  /** The file that records which backup was restored into the volume. */
  resultFileOf(memberName: string): string {
    return join(this.#folderOf(memberName), 'restored.json');
  }

  observed(): readonly ObservedVolume[] {
    const folders = readdirSync(this.#dir, { withFileTypes: true }).filter((one) =>
      one.isDirectory(),
    );
    return folders.flatMap(({ name: memberName }): ObservedVolume | [] => {
      const [id, ...words] = this.#idOf(memberName)?.split(' ') ?? [];
      if (id === undefined) return [];
      const after = (prefix: string) =>
        words.find((word) => word.startsWith(prefix))?.slice(prefix.length);
      const until = after(UNTIL);
      const damage = this.#read(memberName, DAMAGE_FILE);
      return {
        ...(until && { keptUntilMs: Date.parse(until) }),
        ...(damage && { damage: findingText(damage) }),
        memberName,
        name: this.#folderOf(memberName),
        id,
        state: 'bound',
        isRetained: words.includes('retained'),
        origin: '',
        replaces: after(REPLACED),
        isOwned: undefined,
        sizeRequest: '',
        refusedSize: undefined,
      };
    });
  }

  /**
   * Creates a volume if it is missing. With `empty`, files found in an unmarked directory are moved
   * aside and their new path is returned: they belong to an earlier member whose directory was
   * deleted while it ran, or only in part.
   */
  ensure(
    memberName: string,
    contents: 'empty' | 'as-found',
    replaces?: string,
  ): string | undefined {
    mkdirSync(this.#folderOf(memberName), { recursive: true, mode: 0o700 });
    if (this.#idOf(memberName) !== undefined) return undefined;
    const aside = contents === 'empty' ? this.#setDataAside(memberName) : undefined;
    const more = replaces === undefined ? '' : ` ${REPLACED}${replaces}`;
    this.#writeId(memberName, `${randomUUID()}${more}`);
    return aside;
  }

  /** A restore renames `member` into place when it is complete, before any server starts. */
  readings(): ReadonlyMap<string, VolumeReading> {
    const readingOf = (memberName: string): VolumeReading => ({
      kind: existsSync(join(this.dataDirOf(memberName), 'member')) ? 'data' : 'empty',
    });
    return new Map(this.observed().map(({ id, memberName }) => [id, readingOf(memberName)]));
  }

  get replaced(): readonly ReplacedVolume[] {
    const clusters = readdirSync(this.#dir).filter((name) => name.startsWith(REPLACED));
    return clusters.flatMap((folder) => {
      const path = join(this.#dir, folder);
      return readdirSync(path).map((memberName) => ({
        memberName,
        name: join(path, memberName),
        id: '',
        clusterId: folder.slice(REPLACED.length),
        removal: `rm -r ${inShell(path)}`,
      }));
    });
  }

  /** A single rename, so a crash leaves the data complete in one place or the other. */
  setAside(memberName: string, clusterId: string): void {
    const folder = join(this.#dir, `${REPLACED}${clusterId}`);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    if (!existsSync(this.#folderOf(memberName))) return;
    renameSync(this.#folderOf(memberName), join(folder, memberName));
    syncFolder(folder);
    syncFolder(this.#dir);
  }

  takeBack(memberName: string, from: string): void {
    if (!existsSync(from)) return;
    renameSync(from, this.#folderOf(memberName));
    syncFolder(this.#dir);
    const folder = dirname(from);
    if (readdirSync(folder).length === 0) rmdirSync(folder);
  }

  /** Leaves a removed member's directory in place, with a marker that identifies it. */
  retain({ memberName, volumeId, until, damage }: ActionOf<'retain-volume'>): void {
    if (damage) replaceFile(join(this.#folderOf(memberName), DAMAGE_FILE), `${damage}\n`);
    this.#writeId(memberName, `${volumeId} retained${until ? ` ${UNTIL}${until}` : ''}`);
  }

  delete(memberName: string): void {
    rmSync(join(this.#folderOf(memberName), ID_FILE), { force: true });
    rmSync(this.#folderOf(memberName), { recursive: true, force: true });
  }

  #setDataAside(memberName: string): string | undefined {
    const dataDir = this.dataDirOf(memberName);
    if (!existsSync(dataDir)) return undefined;
    const aside = join(mkdtempSync(join(this.#folderOf(memberName), 'earlier-')), 'data');
    renameSync(dataDir, aside);
    return aside;
  }

  #folderOf(memberName: string): string {
    return safeJoin(this.#dir, memberName);
  }

  #idOf(memberName: string): string | undefined {
    return this.#read(memberName, ID_FILE);
  }

  #read(memberName: string, fileName: string): string | undefined {
    const file = join(this.#folderOf(memberName), fileName);
    return existsSync(file) ? readFileSync(file, 'utf8').trim() : undefined;
  }

  #writeId(memberName: string, id: string): void {
    replaceFile(join(this.#folderOf(memberName), ID_FILE), `${id}\n`);
  }
}
