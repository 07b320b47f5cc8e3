import { readFileSync } from 'node:fs';

/** Reads a small text file that not every system has, such as one under /proc. */
export function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
