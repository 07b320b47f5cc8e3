import type { Random } from '../../../src/base/random.ts';
import {
  type Disk,
  type DiskFile,
  type DiskLock,
  DiskLockedError,
  type OpenMode,
} from '../../../src/etcd/storage/file-system/disk.ts';

const SECTOR_BYTES = 512;

/**
 * A disk in memory that remembers what a power loss may take away. Contents are at risk until the
 * file is synced, sector by sector and in any order; names are at risk until their folder is
 * synced, latest first. `crash` loses a random part of what is at risk; open files and locks
 * become invalid.
 *
 * It can also fail once and recover, and its cache then hides the failure as the kernel's does:
 *
 *     disk.failSync(3);   // the third sync or durable write of a file from now on ends with EIO
 *     disk.lieAtSync(2);  // the second one is confirmed, and its bytes are in the cache alone
 *     disk.kill();        // the process ends, the machine goes on: every byte can still be read,
 *                         // also those that the disk never got, and syncs of them succeed
 *     disk.remount();     // the cache is gone: unwritten sectors show their old contents
 *
 * Names have no such rule: they are in the file system's journal, and a file system without its
 * journal takes no more writes until it is mounted again, which is `crash`.
 */
export class MemoryDisk implements Disk {
  readonly #root = new MemoryFolder();
  readonly #locks = new Map<string, MemoryLock>();
  #generation = 0;
  /** The number of file syncs and durable writes. Run once without a failure to learn the total. */
  syncs = 0;
  #failingSync: number | undefined;
  #failingRandom: Random | undefined;
  #lyingSync: number | undefined;

  async list(dir: string): Promise<readonly string[]> {
    return [...this.#folder(dir).names.keys()].sort();
  }

  async exists(path: string): Promise<boolean> {
    return this.#find(path) !== undefined;
  }

  async makeDir(path: string): Promise<void> {
    let folder = this.#root;
    for (const name of partsOf(path)) {
      let next = folder.names.get(name);
      if (next === undefined) {
        next = new MemoryFolder();
        folder.change({ set: name, node: next });
      }
      if (!(next instanceof MemoryFolder)) throw diskError('ENOTDIR', path);
      folder = next;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    const node = this.#find(from);
    if (node === undefined) throw diskError('ENOENT', from);
    const [source, oldName] = this.#parent(from);
    const [target, newName] = this.#parent(to);
    if (source !== target) throw diskError('EXDEV', from);
    const replaced = target.names.get(newName);
    if (replaced instanceof MemoryFolder && replaced.names.size > 0) {
      throw diskError('ENOTEMPTY', to);
    }
    target.change({ remove: oldName, set: newName, node });
  }

  async remove(path: string): Promise<void> {
    const [folder, name] = this.#parent(path);
    if (folder.names.get(name) instanceof MemoryFolder) throw diskError('EISDIR', path);
    if (folder.names.has(name)) folder.change({ remove: name });
  }

  async removeDir(path: string): Promise<void> {
    const [folder, name] = this.#parent(path);
    if (folder.names.has(name)) folder.change({ remove: name });
  }

  async syncDir(path: string): Promise<void> {
    this.#folder(path).sync();
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    let node = this.#find(path);
    if (node === undefined) {
      if (mode !== 'create') throw diskError('ENOENT', path);
      const [folder, name] = this.#parent(path);
      node = new MemoryFile();
      folder.change({ set: name, node });
    }
    if (!(node instanceof MemoryFile)) throw diskError('EISDIR', path);
    if (mode === 'create') node.truncate(0);
    const generation = this.#generation;
    const file = node;
    const assertAlive = (): void => {
      if (generation !== this.#generation) throw diskError('ESTALE', path);
    };
    return openFile(file, mode !== 'read', assertAlive, () => this.#countSync(file, path));
  }

  /**
   * Fails the `count`-th file sync or durable write from now; 1 is the next. The file's unsynced
   * data does not reach the disk, or with `random` only part of it does. The cache keeps that data
   * and marks it clean, so only rewriting it makes it durable.
   */
  failSync(count: number, random?: Random): void {
    this.#failingSync = this.syncs + count;
    this.#failingRandom = random;
  }

  /**
   * Makes the `count`-th file sync or durable write from now succeed without writing anything. Loop
   * devices on thin storage do this when a write runs out of space.
   */
  lieAtSync(count: number): void {
    this.#lyingSync = this.syncs + count;
  }

  /** Returns false if this sync must not write anything. */
  #countSync(file: MemoryFile, path: string): boolean {
    this.syncs += 1;
    if (this.syncs === this.#lyingSync) {
      file.failWriteback(undefined);
      return false;
    }
    if (this.syncs !== this.#failingSync) return true;
    file.failWriteback(this.#failingRandom);
    throw diskError('EIO', path);
  }

  async lock(path: string): Promise<DiskLock> {
    if (this.#locks.has(path)) throw new DiskLockedError(path);
    const lock: MemoryLock = {
      release: async () => {
        if (this.#locks.get(path) === lock) this.#locks.delete(path);
      },
    };
    this.#locks.set(path, lock);
    return lock;
  }

  /** Cuts the power. Without `random` everything at risk is lost. */
  crash(random?: Random): void {
    this.#generation += 1;
    this.#locks.clear();
    this.#root.crash(random);
  }

  /** Simulates a process kill: open files and locks become invalid, but no data is lost. */
  kill(): void {
    this.#generation += 1;
    this.#locks.clear();
  }

  /** Simulates a clean reboot or a moved volume: writes dirty data, then drops the cache. */
  remount(): void {
    this.kill();
    this.#root.remount();
  }

  /** The bytes of a file as this process sees them; the test may change them in place. */
  contents(path: string): Uint8Array {
    const node = this.#find(path);
    if (!(node instanceof MemoryFile)) throw diskError('ENOENT', path);
    return node.bytes.subarray(0, node.size);
  }

  /** The size of every file, by its path. */
  sizes(): ReadonlyMap<string, number> {
    const sizes = new Map<string, number>();
    const visit = (path: string, node: MemoryNode): void => {
      if (node instanceof MemoryFile) sizes.set(path, node.size);
      else for (const [name, below] of node.names) visit(`${path}/${name}`, below);
    };
    visit('', this.#root);
    return sizes;
  }

  /** True until the sync that `failSync` named has failed. */
  get isToFail(): boolean {
    return (this.#failingSync ?? 0) > this.syncs;
  }

  /** Creates a file that is immediately durable. */
  place(path: string, bytes: Uint8Array): void {
    const [folder, name] = this.#parent(path);
    const file = new MemoryFile();
    file.write(bytes, 0);
    file.sync();
    folder.change({ set: name, node: file });
    folder.sync();
  }

  #find(path: string): MemoryNode | undefined {
    let node: MemoryNode = this.#root;
    for (const name of partsOf(path)) {
      const next: MemoryNode | undefined =
        node instanceof MemoryFolder ? node.names.get(name) : undefined;
      if (next === undefined) return undefined;
      node = next;
    }
    return node;
  }

  #folder(path: string): MemoryFolder {
    const node = this.#find(path);
    if (!(node instanceof MemoryFolder)) throw diskError('ENOENT', path);
    return node;
  }

  #parent(path: string): [MemoryFolder, string] {
    const parts = partsOf(path);
    const name = parts.pop();
    if (name === undefined) throw diskError('EINVAL', path);
    return [this.#folder(parts.join('/')), name];
  }
}

type MemoryNode = MemoryFile | MemoryFolder;
type MemoryLock = DiskLock;

/** One atomic change of names: a removal, a creation, or both for a rename. */
type NameChange = { readonly remove?: string; readonly set?: string; readonly node?: MemoryNode };

class MemoryFolder {
  names = new Map<string, MemoryNode>();
  #durable = new Map<string, MemoryNode>();
  #atRisk: NameChange[] = [];

  change(change: NameChange): void {
    applyChange(this.names, change);
    this.#atRisk.push(change);
  }

  sync(): void {
    this.#durable = new Map(this.names);
    this.#atRisk = [];
  }

  crash(random: Random | undefined): void {
    const kept = random === undefined ? 0 : random.below(this.#atRisk.length + 1);
    for (const change of this.#atRisk.slice(0, kept)) applyChange(this.#durable, change);
    this.names = new Map(this.#durable);
    this.#atRisk = [];
    for (const node of this.names.values()) node.crash(random);
  }

  remount(): void {
    this.sync();
    for (const node of this.names.values()) node.remount();
  }
}

function applyChange(names: Map<string, MemoryNode>, change: NameChange): void {
  if (change.remove !== undefined) names.delete(change.remove);
  if (change.set !== undefined && change.node !== undefined) names.set(change.set, change.node);
}

class MemoryFile {
  bytes = new Uint8Array(0);
  size = 0;
  /** The contents on disk. `bytes` differs in unsynced sectors, and where a writeback failed. */
  #durable = new Uint8Array(0);
  /** Sectors, by number, that the next sync writes. */
  #atRisk = new Set<number>();

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    this.#reserve(end);
    this.bytes.set(bytes, position);
    this.size = Math.max(this.size, end);
    this.#markAtRisk(position, end);
  }

  truncate(size: number): void {
    this.#reserve(size);
    this.bytes.fill(0, size);
    this.#markAtRisk(Math.min(size, this.size), Math.max(size, this.size));
    this.size = size;
  }

  /** Makes this range and the file's size durable; other unsynced data stays at risk. */
  syncRange(position: number, length: number): void {
    this.#resizeDurable();
    const last = Math.ceil((position + length) / SECTOR_BYTES);
    for (let sector = Math.floor(position / SECTOR_BYTES); sector < last; sector += 1) {
      copySector(this.bytes, this.#durable, sector);
      this.#atRisk.delete(sector);
    }
  }

  sync(): void {
    this.#resizeDurable();
    for (const sector of this.#atRisk) copySector(this.bytes, this.#durable, sector);
    this.#atRisk.clear();
  }

  /** Marks the unsynced sectors clean without writing them; with `random`, some are written. */
  failWriteback(random: Random | undefined): void {
    if (random !== undefined) {
      this.#resizeDurable();
      for (const sector of this.#atRisk) {
        if (random.below(2) === 1) copySector(this.bytes, this.#durable, sector);
      }
    }
    this.#atRisk.clear();
  }

  remount(): void {
    this.sync();
    this.bytes = this.#durable.slice();
  }

  /** Keeps spare room, all zeros, so that a growing file is not copied at every sync. */
  #resizeDurable(): void {
    const kept = this.#durable.fill(0, this.size);
    const fits = this.size <= kept.buffer.byteLength;
    const memory = fits ? kept.buffer : new ArrayBuffer(this.bytes.length);
    this.#durable = new Uint8Array(memory, 0, this.size);
    if (!fits) this.#durable.set(kept);
  }

  crash(random: Random | undefined): void {
    const keepSize = random !== undefined && random.below(2) === 1;
    const after = new Uint8Array(keepSize ? this.size : this.#durable.length);
    after.set(this.#durable.subarray(0, after.length));
    // Keep all sectors, no sectors, or a random subset; the extremes are the likely cases.
    const luck = random === undefined ? 0 : random.below(3);
    for (const sector of [...this.#atRisk].sort((a, b) => a - b)) {
      const kept = luck === 1 || (luck === 2 && random !== undefined && random.below(2) === 1);
      if (kept) copySector(this.bytes, after, sector);
    }
    this.bytes = after;
    this.size = after.length;
    this.#durable = after.slice();
    this.#atRisk.clear();
  }

  #reserve(size: number): void {
    if (size <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(size, this.bytes.length * 2));
    grown.set(this.bytes);
    this.bytes = grown;
  }

  #markAtRisk(from: number, to: number): void {
    const last = Math.ceil(to / SECTOR_BYTES);
    for (let sector = Math.floor(from / SECTOR_BYTES); sector < last; sector += 1) {
      this.#atRisk.add(sector);
    }
  }
}

function copySector(from: Uint8Array, to: Uint8Array, sector: number): void {
  const start = sector * SECTOR_BYTES;
  const end = Math.min(start + SECTOR_BYTES, from.length, to.length);
  if (end > start) to.set(from.subarray(start, end), start);
}

/** When the disk fails, `countSync` applies the failure and then throws or returns false. */
function openFile(
  file: MemoryFile,
  writable: boolean,
  assertAlive: () => void,
  countSync: () => boolean,
): DiskFile {
  const assertWritable = (): void => {
    assertAlive();
    if (!writable) throw diskError('EBADF', 'a file opened for reading');
  };
  return {
    size: async () => {
      assertAlive();
      return file.size;
    },
    read: async (into, position) => {
      assertAlive();
      const part = file.bytes.subarray(position, Math.min(position + into.length, file.size));
      into.set(part);
      return part.length;
    },
    write: async (bytes, position) => {
      assertWritable();
      file.write(bytes, position);
    },
    writeDurably: async (bytes, position) => {
      assertWritable();
      file.write(bytes, position);
      if (countSync()) file.syncRange(position, bytes.length);
    },
    truncate: async (size) => {
      assertWritable();
      file.truncate(size);
    },
    sync: async () => {
      assertAlive();
      if (countSync()) file.sync();
    },
    close: async () => {},
  };
}

function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '');
}

function diskError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}
