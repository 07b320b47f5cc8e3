import fs from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { systemClock } from '../../../base/clock.ts';
import type { Disk, DiskFile, DiskLock, OpenMode } from './disk.ts';
import { DiskShare } from './disk-share.ts';
import { nodeDisk, openFile } from './node-disk.ts';

/**
 * An open folder. `route` is a path through the folder's descriptor, such as /proc/self/fd/7. Where
 * the system has no such paths, `route` equals `path`.
 */
type Anchor = { readonly path: string; readonly fd: number; readonly route: string };

/**
 * The real disk, tied to the folders that a member has opened. When a folder is moved, open files
 * follow it, but paths would lead into whichever folder takes its place. So every call with a path
 * first checks that all folders are in place. Calls on open files cost nothing more.
 *
 * A folder can also be swapped between the check and the call. On Linux the call therefore goes
 * through the folder's descriptor. Elsewhere that one call can reach the other folder.
 */
export class AnchoredDisk implements Disk {
  readonly share = new DiskShare(systemClock, () => performance.nodeTiming.idleTime);
  readonly #descriptorsDir: string;
  /** Sorted so that a folder comes before its parents, and a search finds the innermost folder. */
  readonly #anchors: Anchor[] = [];
  readonly #calls = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(descriptorsDir = '/proc/self/fd') {
    this.#descriptorsDir = descriptorsDir;
  }

  /** Opens the folder. From now on, every call fails if `dir` no longer leads to that folder. */
  async anchor(dir: string): Promise<void> {
    const path = resolve(dir);
    const fd = await this.withPath(path, (route) => promisify(fs.open)(route, 'r'));
    const link = `${this.#descriptorsDir}/${fd}`;
    const hasLink = await leadsTo(`${link}/.`, fd).catch(() => false);
    this.#anchors.push({ path, fd, route: hasLink ? link : path });
    this.#anchors.sort((a, b) => b.path.length - a.path.length);
  }

  /** Waits for running calls, because another folder may get the number of a closed descriptor. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#calls);
    for (const { fd } of this.#anchors.splice(0)) await promisify(fs.close)(fd);
  }

  withPath<T>(path: string, use: (path: string) => T | Promise<T>): Promise<T> {
    const call = this.#call(path, use).finally(() => this.#calls.delete(call));
    this.#calls.add(call);
    return call;
  }

  list(dir: string): Promise<readonly string[]> {
    return this.withPath(dir, (route) => nodeDisk.list(route));
  }

  exists(path: string): Promise<boolean> {
    return this.withPath(path, (route) => nodeDisk.exists(route));
  }

  makeDir(path: string): Promise<void> {
    return this.withPath(path, (route) => nodeDisk.makeDir(route));
  }

  rename(from: string, to: string): Promise<void> {
    return this.withPath(from, (route) => nodeDisk.rename(route, this.#routeTo(to)));
  }

  remove(path: string): Promise<void> {
    return this.withPath(path, (route) => nodeDisk.remove(route));
  }

  removeDir(path: string): Promise<void> {
    return this.withPath(path, (route) => nodeDisk.removeDir(route));
  }

  syncDir(path: string): Promise<void> {
    return this.withPath(path, (route) => nodeDisk.syncDir(route));
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.withPath(path, (route) => openFile(route, mode, path));
  }

  lock(path: string): Promise<DiskLock> {
    return this.withPath(path, () => nodeDisk.lock(path));
  }

  async #call<T>(path: string, use: (path: string) => T | Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error(`cannot use ${path}: the member has stopped`);
    const anchors = [...this.#anchors];
    const areInPlace = await Promise.all(anchors.map((anchor) => leadsTo(anchor.path, anchor.fd)));
    const moved = anchors[areInPlace.lastIndexOf(false)];
    if (moved !== undefined) throw movedError(moved.path);
    try {
      return await use(this.#routeTo(path));
    } catch (error) {
      for (let at = error; at instanceof Error; at = at.cause) this.#restorePaths(at);
      throw error;
    }
  }

  #routeTo(given: string): string {
    const path = resolve(given);
    const anchor = this.#anchors.find((it) => `${path}/`.startsWith(`${it.path}/`));
    return anchor === undefined ? given : anchor.route + path.slice(anchor.path.length);
  }

  /** Replaces the descriptor paths in an error with the paths that the user knows. */
  #restorePaths(error: NodeJS.ErrnoException): void {
    const links = new RegExp(String.raw`${this.#descriptorsDir}/\d+`, 'g');
    const restored = (text: string): string =>
      text.replace(links, (link) => this.#anchors.find((it) => it.route === link)?.path ?? link);
    error.message = restored(error.message);
    if (error.path !== undefined) error.path = restored(error.path);
  }
}

/** True if the path names the open file or folder. */
export async function leadsTo(path: string, fd: number): Promise<boolean> {
  try {
    const [found, open] = await Promise.all([
      fs.promises.stat(path, { bigint: true }),
      promisify(fs.fstat)(fd, { bigint: true }),
    ]);
    return found.ino === open.ino && found.dev === open.dev;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

export function movedError(path: string): Error {
  return new Error(
    `${path} was moved, replaced or removed while the member was running: start the member ` +
      'again on the data that it should serve',
  );
}
