import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Progress } from '../base/progress.ts';
import { nodeDisk } from '../etcd/io/node-disk.ts';
import { writeChunks } from '../etcd/snap/snapshot-file.ts';
import type { Backup } from './backups.ts';
import { DamagedBackup } from './backups.ts';
import { snapshotSuffix } from './note.ts';
import type { Store } from './store.ts';

/** Creates a folder below TMPDIR that is removed on exit, unless the process is killed. */
export function scratchFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-backup-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns the path of the snapshot as a local file. Throws if it does not match its note. */
export async function fetchSnapshot(
  store: Store,
  { name, note }: Backup,
  stop: AbortSignal,
  progress: Progress,
): Promise<string> {
  const file = name + snapshotSuffix;
  const hash = createHash('sha256');
  let bytes = 0;
  const checked = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of store.read(file)) {
      stop.throwIfAborted();
      hash.update(chunk);
      bytes += chunk.length;
      progress.advance(chunk.length);
      yield chunk;
    }
  };
  progress.begin('reading the backup', note.bytes, 'bytes');
  const kept = store.pathOf(file);
  const path = kept ?? join(scratchFolder(), file);
  if (kept === undefined) await writeChunks(nodeDisk, path, checked());
  else for await (const _ of checked());
  if (bytes !== note.bytes) {
    throw new DamagedBackup(`it has ${bytes} bytes, and had ${note.bytes} when it was saved`);
  }
  if (hash.digest('hex') === note.sha256) return path;
  throw new DamagedBackup('its checksum is not the one that it was saved with');
}
