import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

/** Matches the log tail that Kubernetes keeps as a fallback termination message. */
const BYTES_MAX = 2_048;

/** Returns the tail of a process's output, which begins at `start` in a shared log file. */
export function lastOutput(path: string, start: number): string {
  let file: number;
  try {
    file = openSync(path, 'r');
  } catch {
    return ''; // Removed by hand, perhaps with the whole directory.
  }
  try {
    const end = fstatSync(file).size;
    const from = Math.max(start, end - BYTES_MAX);
    const bytes = Buffer.alloc(Math.max(0, end - from));
    return bytes.toString('utf8', 0, readSync(file, bytes, 0, bytes.length, from));
  } finally {
    closeSync(file);
  }
}
