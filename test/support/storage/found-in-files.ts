import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The distinct matches of a global pattern in the bytes of all files below a folder. */
export function foundInFiles(folder: string, pattern: RegExp): readonly string[] {
  const found = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .flatMap(({ parentPath, name }) => {
      return readFileSync(join(parentPath, name), 'latin1').match(pattern) ?? [];
    });
  return [...new Set(found)];
}
