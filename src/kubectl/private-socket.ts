import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * A socket's path has at most 103 bytes on macOS, and this file adds 25 bytes to the folder's path.
 */
const parentBytesMax = 75;

let folder: string | undefined;
let count = 0;

/** A new path for a Unix socket that no other user can open, unlike a port on loopback. */
export function privateSocketPath(): string {
  if (folder === undefined) {
    const parent = Buffer.byteLength(tmpdir()) > parentBytesMax ? '/tmp' : tmpdir();
    const made = mkdtempSync(join(parent, 'kubectl-etcd-'));
    process.once('exit', () => rmSync(made, { recursive: true, force: true }));
    folder = made;
  }
  count += 1;
  return join(folder, `s${count}`);
}
