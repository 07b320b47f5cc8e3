/**
 * Temporary files below TMPDIR: downloaded backups, and the data directories into which they are
 * restored for verification.
 */
import { createReadStream, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { silentLog } from '../../base/log.ts';
import type { Progress } from '../../base/progress.ts';
import { withBbolt } from '../../etcd/bootstrap/conversion/with-bbolt.ts';
import { defaultMember, restoreSnapshot } from '../../etcd/db/restore/restore.ts';
import { withStoppedMember } from '../../etcd/db/stopped-member.ts';
import { DbRefusal } from '../../etcd/storage/data-dir/refusal.ts';
import { nodeDisk } from '../../etcd/storage/file-system/node-disk.ts';
import {
  makeScratchFolder,
  type ScratchFolder,
} from '../../etcd/storage/file-system/scratch-folder.ts';
import type { BboltFile } from '../../etcd/storage/snap/bbolt-reader.ts';
import type { BboltSource } from '../../etcd/storage/snap/bbolt-writer.ts';
import { writeChunks } from '../../etcd/storage/snap/snapshot-file.ts';
import { DamagedBackup } from '../destination/backups.ts';

export interface Scratch {
  /** Stores the chunks in a new file, and returns its path. */
  keep(chunks: AsyncIterable<Uint8Array>): Promise<string>;
  read(path: string): Uint8Array;
  chunks(path: string): AsyncIterable<Uint8Array>;
  withSnapshot<T>(path: string, use: (file: BboltFile) => T): Promise<T>;
  /**
   * Restores the snapshot into a temporary data directory, and lets `use` read it. Throws
   * DamagedBackup if the restore refuses the snapshot.
   */
  withRestored<T>(path: string, progress: Progress, use: (source: BboltSource) => T): Promise<T>;
  /** Removes every file so far. */
  clear(): void;
}

export class DiskScratch implements Scratch {
  #folder: Promise<ScratchFolder> | undefined;
  readonly #paths: string[] = [];

  async keep(chunks: AsyncIterable<Uint8Array>): Promise<string> {
    const path = await this.#newPath();
    await writeChunks(nodeDisk, path, chunks);
    return path;
  }

  read(path: string): Uint8Array {
    return readFileSync(path);
  }

  chunks(path: string): AsyncIterable<Uint8Array> {
    return createReadStream(path);
  }

  async withSnapshot<T>(path: string, use: (file: BboltFile) => T): Promise<T> {
    return await withBbolt(path, use);
  }

  async withRestored<T>(path: string, progress: Progress, use: (source: BboltSource) => T) {
    const dataDir = await this.#newPath();
    try {
      await restoreSnapshot(path, { member: defaultMember, dataDir }, { log: silentLog, progress });
      return await withStoppedMember({ dataDir, walDir: '', disk: nodeDisk, log: silentLog }, use);
    } catch (error) {
      // A full disk here says nothing about the backup.
      if (!(error instanceof DbRefusal) || isSystemError(error)) throw error;
      throw new DamagedBackup(`it cannot be restored: ${error.message}`, { cause: error });
    }
  }

  clear(): void {
    for (const path of this.#paths.splice(0)) rmSync(path, { recursive: true, force: true });
  }

  async #newPath(): Promise<string> {
    this.#folder ??= makeScratchFolder().catch((error: unknown) => {
      this.#folder = undefined;
      throw error;
    });
    const path = join((await this.#folder).path, String(this.#paths.length + 1));
    this.#paths.push(path);
    return path;
  }
}

export function isSystemError(error: Error): boolean {
  for (let at: unknown = error; at instanceof Error; at = at.cause) {
    if ('errno' in at) return true;
  }
  return false;
}
