import { existsSync, readFileSync, statSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';

/** SQLite's primary result codes. */
const SQLITE_BUSY = 5;

/**
 * Whether another process has locked the file for writing. A running Go etcd holds a flock on its
 * database and record locks on its log; Node has no API for either. A shared lock belongs to a
 * reader, and does not count.
 *
 * Record locks, even from other containers, are detected by opening the file read-only with SQLite,
 * which takes a shared lock before it notices that the file is not its own. Flocks are looked up in
 * the kernel's lock list, which may not show all of them.
 */
export function isLockedByAnother(path: string): boolean {
  if (!existsSync(path)) return false;
  return hasRecordLock(path) || isInLockList(path, readLockList());
}

function hasRecordLock(path: string): boolean {
  let file: DatabaseSync | undefined;
  try {
    file = new DatabaseSync(path, { readOnly: true, timeout: 0 });
    file.exec('SELECT 1 FROM sqlite_master');
    return false;
  } catch (error) {
    // If the file cannot be opened at all, the later read reports why.
    const code = (error as { errcode?: unknown }).errcode;
    return typeof code === 'number' && (code & 0xff) === SQLITE_BUSY;
  } finally {
    file?.close();
  }
}

function readLockList(): string {
  try {
    return readFileSync('/proc/locks', 'utf8');
  } catch {
    return '';
  }
}

/** Parses lines like `1: FLOCK ADVISORY WRITE 23868 fe:00:9979001 0 EOF` (device in hex). */
export function isInLockList(path: string, list: string): boolean {
  const { dev, ino } = statSync(path, { bigint: true });
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & 0xfffff000n);
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffffff00n);
  const hex = (number: bigint): string => number.toString(16).padStart(2, '0');
  const name = `${hex(major)}:${hex(minor)}:${ino}`;
  return list.split('\n').some((line) => {
    const words = line.split(/\s+/);
    return words.includes(name) && words.includes('WRITE') && !words.includes('->');
  });
}
