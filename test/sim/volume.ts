/** A member's volume: a disk that takes time, fills up and loses power, and the stores on it. */
import { utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import { importBuckets } from '../../src/etcd/state/apply/state-import.ts';
import type { Stores } from '../../src/etcd/state/machine.ts';
import type { Changes, PinnedRead } from '../../src/etcd/storage/backend/backend.ts';
import { withChecksums } from '../../src/etcd/storage/backend/checksums/checked-backend.ts';
import { FailedCheck } from '../../src/etcd/storage/backend/checksums/damage.ts';
import type { WalkOptions } from '../../src/etcd/storage/backend/replaceable-backend.ts';
import {
  type Disk,
  type DiskFile,
  readWholeFile,
  replaceFile,
} from '../../src/etcd/storage/file-system/disk.ts';
import { BboltFile } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import { byteSourceOf } from '../support/storage/byte-source.ts';
import { MemoryBackend, type Tables } from '../support/storage/memory-backend.ts';
import { MemoryDisk } from '../support/storage/memory-disk.ts';
import { findingsIn } from '../support/storage/memory-walk.ts';
import type { Process, World } from './event-queue.ts';
import type { Plan } from './plan.ts';

const pageBytes = 4_096;
const loadSteps = 4;
/** Commits, compactions and snapshots fall into a walk. */
const walkMs = 30;

export class Volume {
  readonly files = new MemoryDisk();
  capacityBytes = Number.POSITIVE_INFINITY;
  syncMs: number;
  #hangsUntilMs = 0;
  /** The contents of stores at their checkpoints. A checkpoint's file holds its number. */
  readonly checkpoints: Tables[] = [];
  /** The store that was opened last. */
  #store: { readonly store: SimulatedStore; readonly process: Process } | undefined;
  readonly #world: World;
  readonly #plan: Plan;

  constructor(world: World, plan: Plan) {
    this.#world = world;
    this.#plan = plan;
    this.syncMs = plan.syncMs;
  }

  /** Syncs and commits that begin within this time end after it. */
  hang(ms: number): void {
    this.#hangsUntilMs = Math.max(this.#hangsUntilMs, this.#world.nowMs + ms);
  }

  get usedBytes(): number {
    return [...this.files.sizes().values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  get freeBytes(): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return 2 ** 40;
    return Math.max(0, this.capacityBytes - this.usedBytes);
  }

  /** The tables of the open store or, without a process, those of the last checkpoint. */
  tables(): Tables | undefined {
    const { store, process } = this.#store ?? {};
    return process?.isDead === false ? store?.tables() : this.checkpoints.at(-1);
  }

  /** The folders of stores, and the received databases. */
  copies(): readonly string[] {
    return [...this.files.sizes().keys()]
      .filter((path) => /\/pages$|\.snap\.db/.test(path))
      .map((path) => path.replace(/^.*\/(state|snap)\/|\/pages$/g, ''));
  }

  /** What is synced takes time, and is at risk meanwhile. */
  diskOf(process: Process): Disk {
    const { files } = this;
    return {
      list: (dir) => files.list(dir),
      exists: (path) => files.exists(path),
      makeDir: (path) => files.makeDir(path),
      rename: (from, to) => files.rename(from, to),
      remove: (path) => files.remove(path),
      removeDir: (path) => files.removeDir(path),
      lock: (path) => files.lock(path),
      syncDir: (path) => this.#wait(process).then(() => files.syncDir(path)),
      open: async (path, mode) => this.#fileOf(process, await files.open(path, mode)),
    };
  }

  #fileOf(process: Process, file: DiskFile): DiskFile {
    const claim = async (sizeBytes: number): Promise<void> => {
      if (sizeBytes - (await file.size()) <= this.freeBytes) return;
      this.#world.count('write to a full disk');
      throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    };
    const write = (bytes: Uint8Array, position: number): Promise<void> =>
      claim(position + bytes.length).then(() => file.write(bytes, position));
    return {
      ...file,
      write,
      writeDurably: async (bytes, position) => {
        await write(bytes, position);
        await this.#wait(process);
        await file.writeDurably(bytes, position);
      },
      truncate: (size) => claim(size).then(() => file.truncate(size)),
      sync: () => this.#wait(process).then(() => file.sync()),
    };
  }

  #wait(process: Process): Promise<void> {
    const hangMs = Math.max(0, this.#hangsUntilMs - this.#world.nowMs);
    return process.sleep(hangMs + this.#world.between(0.5, 1.5) * this.syncMs);
  }

  /** `check` sees each snapshot that is loaded. */
  storesOf(process: Process, check?: (file: BboltFile) => Promise<void> | undefined): Stores {
    const disk = this.diskOf(process);
    const files = { disk, versions: this.checkpoints, process, wait: () => this.#wait(process) };
    return {
      open: async ({ dir }) => {
        const store = await SimulatedStore.open(files, dir);
        this.#store = { store, process };
        return store;
      },
      fill: async ({ dir, signal }, source, change) => {
        const store = await SimulatedStore.open(files, dir);
        const isOutline = dir.includes('outline');
        if (!isOutline) this.#checkCopies();
        if (!isOutline) await check?.(source as BboltFile);
        const filled = Object.assign(new MemoryBackend(), { hasChecksums: true });
        await importBuckets(withChecksums(filled), source, () => Promise.resolve());
        for (let step = 0; step < (isOutline ? 0 : loadSteps); step += 1) {
          await process.sleep(this.#plan.loadMs / loadSteps, signal);
        }
        change(withChecksums(filled));
        await store.save(dir, filled.tables());
      },
      openBbolt: (path) => new BboltFile(byteSourceOf(this.files.contents(path))),
      freeBytes: async () => this.freeBytes,
    };
  }

  /** While a snapshot loads, only its database and the new store may hold keys. */
  #checkCopies(): void {
    const copies = this.copies().filter((name) => !name.includes('outline'));
    if (copies.length > 2) this.#world.violate(`a load keeps ${copies.join(', ')} on its volume`);
  }
}

type StoreFiles = {
  readonly disk: Disk;
  readonly versions: Tables[];
  readonly process: Process;
  wait(): Promise<void>;
};

/**
 * A store that behaves like ours on lmdb: commits take time, only checkpoints survive the process,
 * and the file grows while it is pinned. The file `pages` has its size and no contents.
 */
class SimulatedStore extends MemoryBackend {
  readonly hasChecksums = true;
  readonly #files: StoreFiles;
  readonly #dir: string;
  #usedBytes: number;
  #fileBytes: number;
  #checkpointBytes: number;
  #pins = 0;
  #saving = Promise.resolve();
  #hasFailed = false;

  static async open(files: StoreFiles, dir: string): Promise<SimulatedStore> {
    const { disk, versions } = files;
    await disk.makeDir(dir);
    const path = `${dir}/checkpoint`;
    const isNew = !(await disk.exists(path));
    const tables = isNew ? undefined : versions[Number(utf8Text(await readWholeFile(disk, path)))];
    const store = new SimulatedStore(files, dir, tables);
    await store.save(dir, store.tables());
    return store;
  }

  private constructor(files: StoreFiles, dir: string, tables: Tables | undefined) {
    super(tables && { ...tables });
    this.#files = files;
    this.#dir = dir;
    this.#usedBytes = bytesOf(this);
    this.#fileBytes = this.#usedBytes;
    this.#checkpointBytes = this.#usedBytes;
  }

  async save(dir: string, tables: Tables, sizeBytes = bytesOf(new MemoryBackend(tables))) {
    const { disk, versions } = this.#files;
    await this.#resize(dir, sizeBytes);
    await replaceFile(disk, dir, 'checkpoint', utf8Bytes(String(versions.push(tables) - 1)));
  }

  async #resize(dir: string, sizeBytes: number): Promise<void> {
    const { disk } = this.#files;
    const path = `${dir}/pages`;
    await (await disk.open(path, (await disk.exists(path)) ? 'write' : 'create')).truncate(
      sizeBytes,
    );
  }

  override async commit(parts: Iterable<Changes>, isWhole = true): Promise<void> {
    await this.#files.wait();
    await super.commit(parts, isWhole);
    this.#usedBytes = bytesOf(this);
    const fileBytes = Math.max(this.#usedBytes, this.#fileBytes + (this.#pins > 0 ? pageBytes : 0));
    if (fileBytes > this.#fileBytes) await this.#failing(this.#resize(this.#dir, fileBytes));
    this.#fileBytes = fileBytes;
  }

  override async checkpoint(): Promise<void> {
    const tables = this.tables();
    await super.checkpoint();
    this.#checkpointBytes = this.#fileBytes;
    this.#saving = this.#saving.then(() => this.save(this.#dir, tables, this.#fileBytes));
    await this.#failing(this.#saving);
  }

  async #failing(work: Promise<void>): Promise<void> {
    await work.catch((error: unknown) => {
      this.#hasFailed = true;
      throw error;
    });
  }

  override pin(): PinnedRead {
    this.#pins += 1;
    return Object.assign(super.pin(), { close: () => void this.#pins-- });
  }

  override async walk(options: WalkOptions): Promise<void> {
    const pause = () => this.#files.process.sleep(walkMs).then(options.pause);
    await super.walk({ ...options, pause });
  }

  override async copyTo(dir = ''): Promise<void> {
    const tables = this.tables();
    const [first] = findingsIn(tables);
    if (first !== undefined) throw new FailedCheck(first.finding);
    await this.#files.disk.makeDir(dir);
    await this.save(dir, tables);
  }

  override sizeBytes(): number {
    return this.#fileBytes;
  }

  override sizeInUseBytes(): number {
    return this.#usedBytes;
  }

  override growthSinceCheckpointBytes(): number {
    return this.#fileBytes - this.#checkpointBytes;
  }

  override async close(): Promise<void> {
    if (!this.#hasFailed) await super.close();
  }
}

function bytesOf(store: MemoryBackend): number {
  return Math.ceil(MemoryBackend.prototype.sizeBytes.call(store) / pageBytes) * pageBytes;
}
