import { createReadStream } from 'node:fs';
import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8Bytes } from '../../base/bytes.ts';
import { replaceFile } from '../../etcd/storage/file-system/disk.ts';
import { nodeDisk } from '../../etcd/storage/file-system/node-disk.ts';
import { writeChunks } from '../../etcd/storage/snap/snapshot-file.ts';
import { FileExists, type Store, type StoredFile } from './store.ts';

/** The suffixes of files that are still being written. */
const unfinished = /\.(?:part|tmp)$/;

/** A store in a folder, which is created on the first write and is readable by its owner only. */
export class FolderStore implements Store {
  readonly location: string;
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    this.location = folder.endsWith('/') ? folder : `${folder}/`;
  }

  async list(): Promise<readonly StoredFile[]> {
    const entries = await readdir(this.#folder, { withFileTypes: true }).catch(ignoreMissing);
    const names = (entries ?? [])
      .filter((entry) => !entry.isDirectory() && !unfinished.test(entry.name))
      .map((entry) => entry.name);
    const files = names.map(async (name): Promise<StoredFile[]> => {
      const found = await stat(this.pathOf(name)).catch(ignoreMissing); // Removed meanwhile.
      return found === undefined ? [] : [{ name, bytes: found.size, modifiedMs: found.mtimeMs }];
    });
    return (await Promise.all(files)).flat();
  }

  async create(name: string, text: string): Promise<boolean> {
    await nodeDisk.makeDir(this.#folder);
    try {
      await writeFile(this.pathOf(name), text, { flag: 'wx', mode: 0o600, flush: true });
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (code === 'EEXIST') return false;
      // On a full disk the file is created, but writing its content fails.
      if (syscall !== 'open') await this.remove(name).catch(() => {});
      throw error;
    }
    await nodeDisk.syncDir(this.#folder);
    return true;
  }

  async replace(name: string, text: string): Promise<void> {
    await replaceFile(nodeDisk, this.#folder, name, utf8Bytes(text));
  }

  async readText(name: string): Promise<string | undefined> {
    return await readFile(this.pathOf(name), 'utf8').catch(ignoreMissing);
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const path = this.pathOf(name);
    if (await nodeDisk.exists(path)) throw new FileExists(path);
    await nodeDisk.makeDir(this.#folder);
    await writeChunks(nodeDisk, path, chunks);
  }

  read(name: string): AsyncIterable<Uint8Array> {
    return createReadStream(this.pathOf(name), { highWaterMark: 1024 * 1024 });
  }

  async remove(name: string): Promise<void> {
    await nodeDisk.remove(this.pathOf(name));
  }

  async removeUnfinished(beginning: string): Promise<void> {
    const names = (await readdir(this.#folder).catch(ignoreMissing)) ?? [];
    const left = names.filter((name) => name.startsWith(beginning) && name.endsWith('.part'));
    for (const name of left) await nodeDisk.remove(this.pathOf(name));
  }

  pathOf(name: string): string {
    return join(this.#folder, name);
  }
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}
