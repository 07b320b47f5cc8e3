import type { DiskShare } from './disk-share.ts';

/**
 * The file system operations that the server needs. The interface is small enough to simulate in
 * memory, where a test can cut the power between any two calls.
 *
 * Every implementation guarantees that no call blocks the event loop. A resolved `write` is visible
 * to this process but survives a power loss only after `sync`; a resolved `writeDurably` survives
 * it immediately. Creating, renaming or removing a name is durable only after `syncDir`.
 */
export interface Disk {
  /**
   * Only a running member's disk has a `DiskShare`. Large writes use it to let WAL writes go first.
   */
  readonly share?: DiskShare;
  /** Names in a folder, sorted. A folder that does not exist is an error. */
  list(dir: string): Promise<readonly string[]>;
  exists(path: string): Promise<boolean>;
  /** Creates the folder and its parents with mode 0700, unless they exist. */
  makeDir(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Removes a file if it exists. */
  remove(path: string): Promise<void>;
  /** Removes a folder recursively if it exists. */
  removeDir(path: string): Promise<void>;
  syncDir(path: string): Promise<void>;
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /**
   * Takes an exclusive lock, or throws `DiskLockedError` without waiting. The kernel releases the
   * lock however the process ends, so it never goes stale.
   */
  lock(path: string): Promise<DiskLock>;
  /** See the function `withPath`. */
  withPath?<T>(path: string, use: (path: string) => T | Promise<T>): Promise<T>;
}

/**
 * Runs a file operation that `Disk` does not offer. `use` gets the path that the disk itself would
 * use (anchored-disk.ts).
 */
export async function withPath<T>(
  disk: Disk,
  path: string,
  use: (path: string) => T | Promise<T>,
): Promise<T> {
  return await (disk.withPath?.(path, use) ?? use(path));
}

/** `read` and `write` (read-write) need an existing file; `create` creates (0600) or truncates. */
export type OpenMode = 'read' | 'write' | 'create';

/** An open file. It stays the same file when its name or its folder is renamed. */
export interface DiskFile {
  size(): Promise<number>;
  /** Undefined for a simulated file. */
  identity?(): Promise<FileIdentity | undefined>;
  /** Reads from `position` until `into` is full or the file ends. Returns the byte count. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Writes all of `bytes`, which the caller leaves unchanged until the promise settles. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Writes and syncs these bytes in one call. Bytes from an earlier `write` are not synced. */
  writeDurably(bytes: Uint8Array, position: number): Promise<void>;
  truncate(size: number): Promise<void>;
  /** fdatasync: contents and size. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** Distinguishes a file from its copies. The identity survives a rename and a remount. */
export type FileIdentity = { readonly ino: bigint; readonly birthtimeNs: bigint };

export interface DiskLock {
  release(): Promise<void>;
}

export class DiskLockedError extends Error {
  override readonly name = 'DiskLockedError';

  constructor(path: string, options?: ErrorOptions) {
    super(`${path} is locked: another process is using this data`, options);
  }
}

/** Reads a whole file. */
export async function readWholeFile(
  disk: Disk,
  path: string,
  bytesMax = Infinity,
): Promise<Uint8Array> {
  const file = await disk.open(path, 'read');
  try {
    const size = await file.size();
    if (size > bytesMax) throw new Error(`${path} has more than ${bytesMax} bytes`);
    const bytes = new Uint8Array(size);
    const count = await file.read(bytes, 0);
    return bytes.subarray(0, count);
  } finally {
    await file.close();
  }
}

/**
 * Replaces a file atomically: writes and syncs a temporary file, renames it, and syncs the folder.
 * A crash leaves the old or the new file, and possibly `path.tmp`.
 */
export async function replaceFile(
  disk: Disk,
  dir: string,
  name: string,
  bytes: Uint8Array | ((file: DiskFile) => Promise<Uint8Array>),
): Promise<void> {
  const temporary = `${dir}/${name}.tmp`;
  const file = await disk.open(temporary, 'create');
  try {
    await file.write(typeof bytes === 'function' ? await bytes(file) : bytes, 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(temporary, `${dir}/${name}`);
  await disk.syncDir(dir);
}
