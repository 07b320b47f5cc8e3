import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { readIfThere } from '../../base/system/read-if-there.ts';
import { downCommand } from './up-arguments.ts';

const ownerFile = 'up.pid';

/**
 * Locks the directory, or returns why it cannot: two `etcd-ts up` processes would start every
 * member twice. An exclusive transaction on an empty SQLite database holds a kernel lock, which is
 * released however its owner ends. The process id stored beside it is only informational.
 */
export function acquireDirectory(dir: string): { release(): void } | string {
  const lock = maybeLock(dir);
  if (lock === undefined) {
    const owner = ownerOf(dir);
    const stop = downCommand(dir, process.cwd());
    return `${dir} is in use by process ${owner}; stop it (${stop}) or choose another --dir`;
  }
  writeFileSync(join(dir, ownerFile), `${process.pid}\n`, { mode: 0o600 });
  return lock;
}

/** Takes just the lock; returns undefined if another process holds it. */
export function maybeLock(dir: string): { release(): void } | undefined {
  const holder = new DatabaseSync(join(dir, 'up.lock'), { timeout: 0 });
  try {
    holder.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE');
  } catch (cause) {
    holder.close();
    // SQLITE_BUSY, with any of its extended codes in the upper bits.
    if ((Number((cause as { errcode?: unknown }).errcode) & 0xff) === 5) return undefined;
    throw new Error(`cannot lock ${dir}`, { cause });
  }
  return { release: () => holder.close() };
}

/** The process id that the last owner recorded, which may be stale. */
export function ownerOf(dir: string): string {
  return readIfThere(join(dir, ownerFile))?.trim() ?? 'unknown';
}
