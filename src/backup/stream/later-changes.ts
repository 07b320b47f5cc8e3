import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Progress } from '../../base/progress.ts';
import { DbRefusal } from '../../etcd/db/command.ts';
import type { HistoryChange, LaterHistory } from '../../etcd/db/later-history.ts';
import { nodeDisk } from '../../etcd/io/node-disk.ts';
import { writeChunks } from '../../etcd/snap/snapshot-file.ts';
import { scratchFolder } from '../fetch-snapshot.ts';
import type { Store } from '../store.ts';
import { decodeChangesNow } from './changes-file.ts';
import type { Route } from './reach.ts';

/** Supplies the changes from the route's backup to the revision, one file in memory at a time. */
export async function laterHistoryOf(
  store: Store,
  { backup, files, series }: Route,
  toRevision: number,
  stop: AbortSignal,
  progress: Progress,
): Promise<LaterHistory> {
  const paths: string[] = [];
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  if (files.length > 0) progress.begin('reading the changes', bytes, 'bytes');
  let scratch: string | undefined;
  for (const file of files) {
    stop.throwIfAborted();
    let path = store.pathOf(file.name);
    if (path === undefined) {
      scratch ??= scratchFolder();
      path = join(scratch, file.name);
      await writeChunks(nodeDisk, path, store.read(file.name));
    }
    progress.advance(file.bytes);
    paths.push(path);
  }
  const leaseTtls = new Map<bigint, number>();
  return {
    toRevision,
    savedRevision: backup.note.revision,
    compactRevision: backup.note.compactRevision,
    changes: changesIn(paths, leaseTtls),
    fromRevision: files[0]?.first ?? Infinity,
    isFirstPartial: files[0]?.first === series?.note.firstRevision,
    leaseTtls,
  };
}

function* changesIn(
  paths: readonly string[],
  leaseTtls: Map<bigint, number>,
): Iterable<HistoryChange> {
  let last = 0;
  for (const path of paths) {
    const contents = readChanges(path);
    for (const [lease, ttl] of contents.leaseTtls) {
      leaseTtls.set(lease, Math.max(ttl, leaseTtls.get(lease) ?? 0));
    }
    // Files may overlap when two streams ran for a moment.
    for (const change of contents.changes) if (change.modRevision > last) yield change;
    last = Math.max(last, contents.last);
  }
}

function readChanges(path: string): ReturnType<typeof decodeChangesNow> {
  try {
    return decodeChangesNow(readFileSync(path));
  } catch (cause) {
    throw new DbRefusal(`${path}: ${(cause as Error).message}`, { cause });
  }
}
