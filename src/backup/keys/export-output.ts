/** Where an export goes: a file is replaced in one step; a pipe or a device is written into. */
import { constants, createWriteStream, fstatSync, openSync, type Stats } from 'node:fs';
import { lstat, realpath, stat } from 'node:fs/promises';
import { Socket } from 'node:net';
import { dirname } from 'node:path';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout } from 'node:timers/promises';
import { badArguments } from '../../command-support/failure.ts';
import type { Output } from '../../command-support/terminal/output.ts';
import { isEncrypted } from '../../etcd/db/database.ts';
import { nodeDisk } from '../../etcd/storage/file-system/node-disk.ts';
import { writeChunks } from '../../etcd/storage/snap/snapshot-file.ts';
import { FolderStore } from '../destination/folder-store.ts';
import { endsEncrypted, KeyMissing } from '../destination/unencrypted.ts';
import type { CloudFile } from './path-argument.ts';

export type ExportOutput = {
  readonly isTerminal: boolean;
  readonly write: (chunks: AsyncIterable<Uint8Array>) => Promise<unknown>;
};

const readerPollMs = 50;

/** Refuses a path that cannot take an export. Nothing is opened before `write`. */
export async function exportOutput(
  path: string | CloudFile,
  output: Output,
  stop: AbortSignal,
): Promise<ExportOutput> {
  if (typeof path !== 'string') {
    // The export's size is unknown, so the upload uses the smallest parts, which allow an object of
    // up to 80 GB. An existing object is never overwritten.
    const how = { bytes: 0, about: {}, stop };
    return { isTerminal: false, write: (chunks) => path.store.write(path.name, chunks, how) };
  }
  const found = path === '-' ? fstatSync(1) : await maybe(stat(path));
  if (found?.isDirectory() === true || path.endsWith('/')) {
    throw new Error(`${path} is a folder: give the name of a file`);
  }
  if (found === undefined) {
    if (await maybe(lstat(path))) throw new Error(`${path} is a link to a missing file`);
    if (!(await maybe(stat(dirname(path))))) throw new Error(`there is no folder ${dirname(path)}`);
    return replaced(path);
  }
  const { dev, ino } = fstatSync(1);
  if (found.dev === dev && found.ino === ino) {
    const write: ExportOutput['write'] = async (chunks) => {
      for await (const chunk of chunks) output.raw(chunk);
    };
    return { isTerminal: process.stdout.isTTY, write };
  }
  // A name such as /dev/fd/3 is a file that the shell has opened, perhaps for appending. It must
  // not be replaced.
  const isDescriptor = /^\/(dev|proc\/\w+)\/(fd\/\d+|stderr)$/.test(path);
  if (found.isFile() && !isDescriptor) return replaced(await realpath(path));
  if (found.isBlockDevice() || found.isSocket()) {
    throw new Error(`${path} is a ${found.isSocket() ? 'socket' : 'disk'}: give a file or a pipe`);
  }
  const open = async (): Promise<Writable> =>
    found.isFIFO() ? await openPipe(path, stop) : createWriteStream(path, { flags: 'a' });
  return {
    isTerminal: false,
    write: async (chunks) => await pipeline(chunks, await open(), { signal: stop }),
  };
}

/**
 * Throws if an unencrypted export would replace an encrypted file, or be stored beside encrypted
 * backups.
 */
export async function refuseEncryptedPlace(path: string | CloudFile): Promise<void> {
  if (path === '-') return;
  const isLocal = typeof path === 'string';
  // Read errors are ignored, because an export does not need the right to read the place that it
  // writes to.
  if (isLocal && (await isEncrypted(path).catch(() => false))) {
    throw new KeyMissing(`${path} is encrypted`);
  }
  const store = isLocal ? new FolderStore(dirname(path)) : path.store;
  if (endsEncrypted(await store.list().catch(() => []))) {
    throw new KeyMissing(`the latest backup in ${store.location} is encrypted`);
  }
}

/** Refuses a name that ends in `.age`. Call this only for an unencrypted export. */
export function refusePlainAge(name: string): void {
  if (!name.endsWith('.age')) return;
  throw badArguments(`${name} would not be encrypted: give --encrypt-to or --recipients-file`);
}

function replaced(path: string): ExportOutput {
  return { isTerminal: false, write: (chunks) => writeChunks(nodeDisk, path, chunks) };
}

/**
 * Waits for a reader of the pipe, as a shell does. It polls, because a signal would not interrupt a
 * blocking `open`.
 */
async function openPipe(path: string, stop: AbortSignal): Promise<Writable> {
  for (;;) {
    try {
      const fd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
      return new Socket({ fd, readable: false });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENXIO') throw error;
    }
    await setTimeout(readerPollMs, undefined, { signal: stop });
  }
}

function maybe(stats: Promise<Stats>): Promise<Stats | undefined> {
  return stats.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
}
