/**
 * Brings the files of a restore plan to this machine, checked and decrypted. A plan is a snapshot,
 * and the change files that lead from it to the wanted revision.
 */
import { createHash } from 'node:crypto';
import type { LaterHistory } from '../../etcd/db/restore/later-history.ts';
import type { HistoryChange } from '../../proto/history-change.ts';
import { type Backup, DamagedBackup, snapshotFile } from '../destination/backups.ts';
import { decodeChanges } from '../format/changes-file.ts';
import { fetchLines } from '../format/lines-file.ts';
import type { Work } from '../work/work.ts';
import type { PlanFile, RestorePlan } from './reach.ts';

/** Throws unless the given keys open every file of the restore plan. */
export function assertCanOpen(
  { store, encryption }: Work,
  { backup, files }: Omit<RestorePlan, 'toRevision'>,
): void {
  encryption.assertCanOpen(backup.metadata.recipients ?? [], store.location + snapshotFile(backup));
  for (const file of files) encryption.assertCanOpen(file.recipients, store.location + file.name);
}

/** Returns the snapshot's local path. Throws if it does not match its metadata. */
export async function fetchSnapshot(work: Work, backup: Backup): Promise<string> {
  const { store, scratch, encryption } = work;
  const chunks = storedChunks(work, backup);
  if (backup.metadata.recipients !== undefined)
    return await scratch.keep(encryption.decrypt(chunks, 'it'));
  const path = store.pathOf(snapshotFile(backup));
  if (path === undefined) return await scratch.keep(chunks);
  for await (const _ of chunks);
  return path;
}

/** The snapshot as it is stored. Throws at the end if it does not match its metadata. */
export async function* storedChunks(
  { store, stop, progress }: Work,
  backup: Backup,
): AsyncGenerator<Uint8Array> {
  const { metadata } = backup;
  const file = snapshotFile(backup);
  if (!backup.isWhole && !(await store.list()).some(({ name }) => name === file)) {
    throw new DamagedBackup('the file is missing');
  }
  const hash = createHash('sha256');
  let bytes = 0;
  progress.begin('reading the backup', metadata.bytes, 'bytes');
  for await (const chunk of store.read(file)) {
    stop.throwIfAborted();
    hash.update(chunk);
    bytes += chunk.length;
    progress.advance(chunk.length);
    yield chunk;
  }
  if (bytes !== metadata.bytes) {
    throw new DamagedBackup(`it has ${bytes} bytes, and had ${metadata.bytes} when it was saved`);
  }
  if (hash.digest('hex') === metadata.sha256) return;
  throw new DamagedBackup('its checksum is not the one that it was saved with');
}

/** Supplies the changes from the plan's backup to its revision, one file in memory at a time. */
export async function fetchHistory(
  work: Work,
  { backup, files, toRevision }: RestorePlan,
): Promise<LaterHistory | undefined> {
  const { store, scratch, stop, progress } = work;
  if (toRevision === undefined) return undefined;
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  if (files.length > 0) progress.begin('reading the changes', bytes, 'bytes');
  const paths = new Map<PlanFile, string>();
  for (const file of files) {
    stop.throwIfAborted();
    const own = file.recipients.length === 0 ? store.pathOf(file.name) : undefined;
    paths.set(file, own ?? (await scratch.keep(fetchLines(work, file))));
    progress.advance(file.bytes);
  }
  const leaseTtls = new Map<bigint, number>();
  function* changes(): Generator<HistoryChange> {
    let last = 0;
    for (const [file, path] of paths) {
      const contents = decodeChanges(scratch.read(path), file, store.location);
      for (const [lease, ttl] of contents.leaseTtls) {
        leaseTtls.set(lease, Math.max(ttl, leaseTtls.get(lease) ?? 0));
      }
      for (const change of contents.changes) if (change.modRevision > last) yield change;
      last = contents.last;
    }
  }
  return {
    toRevision,
    savedRevision: backup.metadata.revision,
    compactRevision: backup.metadata.compactRevision,
    changes: { [Symbol.iterator]: changes },
    fromRevision: files[0]?.first ?? Infinity,
    isFirstPartial: files[0]?.isFirstPartial ?? false,
    leaseTtls,
  };
}
