/** How `etcd-ts up` names, reads and writes the small files in its directory. */
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isFileName } from '../api/name-rules.ts';
import { InvalidNameError } from '../kubernetes-client/resources.ts';

/** Joins a name from a manifest or a member, which must not lead out of the folder. */
export function safeJoin(folder: string, name: string): string {
  if (!isFileName(name)) throw new InvalidNameError(name, 'file name');
  return join(folder, name);
}

export class StateDamagedError extends Error {
  override readonly name = 'StateDamagedError';
}

/**
 * Reads a JSON file, or returns undefined if it is missing. Throws if the file is invalid, because
 * guessing could lose data.
 */
export function readRecord<T>(
  file: string,
  what: string,
  isWhole: (record: T) => boolean,
): T | undefined {
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return undefined;
  const text = readFileSync(file, 'utf8');
  try {
    const record = JSON.parse(text) as T;
    if (isWhole(record)) return record;
  } catch {
    // The error below covers both invalid JSON and missing fields.
  }
  throw new StateDamagedError(
    `${file} is damaged, and it is the only record of which ${what} there are: bring a copy of it ` +
      'back, or choose another --dir to start a new cluster',
  );
}

/**
 * Replaces a small file atomically. With `synced`, the file and any folders created for it survive
 * a power loss.
 */
export function replaceFile(
  file: string,
  content: string,
  durability: 'synced' | 'not-synced' = 'synced',
): void {
  const folder = resolve(dirname(file));
  const firstMade = mkdirSync(folder, { recursive: true, mode: 0o700 });
  const temporary = `${file}.tmp`;
  const flush = durability === 'synced';
  writeFileSync(temporary, content, { mode: 0o600, flush });
  renameSync(temporary, file);
  if (!flush) return;
  syncFolder(folder);
  // A new folder's entry is in its parent, which must be synced too.
  const top = firstMade === undefined ? folder : dirname(resolve(firstMade));
  for (let at = folder; at.length > top.length; at = dirname(at)) syncFolder(dirname(at));
}

/** Makes the folder's entries survive a power loss. */
export function syncFolder(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
