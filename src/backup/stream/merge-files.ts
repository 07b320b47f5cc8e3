import type { Store } from '../store.ts';
import { readBytes } from '../store.ts';
import { type ChangesContents, decodeChanges, encodeChanges } from './changes-file.ts';
import { type ChangesFile, changesFileName, type Series, seriesIn } from './series.ts';

/** Files below this size are merged: a new one comes every few seconds and slows listings. */
const smallBytes = 512 * 1024;
const filesMin = 16;
const filesMax = 1_000;

/**
 * Merges the small files of a series. The originals stay until the next merge, in case a restore is
 * reading them. Duplicates are harmless, so a kill at any point is safe.
 */
export async function mergeFiles(store: Store, name: string, stop: AbortSignal): Promise<void> {
  const series = (await seriesIn(store)).find((one) => one.name === name);
  if (series === undefined) return;
  for (const file of containedFiles(series.files)) {
    stop.throwIfAborted();
    await store.remove(file.name);
  }
  for (const parts of partsToMerge(series.files)) await merge(store, series, parts, stop);
}

/** Selects the files whose changes are all contained in another file. */
export function containedFiles(files: readonly ChangesFile[]): readonly ChangesFile[] {
  let widest: ChangesFile | undefined;
  return files
    .toSorted((a, b) => a.first - b.first || b.last - a.last)
    .filter((file) => {
      if (widest !== undefined && file.last <= widest.last) return true;
      widest = file;
      return false;
    });
}

/** Groups consecutive small files; each group becomes one file. */
export function partsToMerge(files: readonly ChangesFile[]): readonly (readonly ChangesFile[])[] {
  const contained = new Set(containedFiles(files));
  const runs: ChangesFile[][] = [];
  let [run, bytes]: [ChangesFile[], number] = [[], 0];
  for (const file of files.filter((one) => !contained.has(one))) {
    const follows = run.length === 0 || file.first === (run.at(-1)?.last ?? 0) + 1;
    const fits = bytes + file.bytes <= 2 * smallBytes && run.length < filesMax;
    if (!follows || !fits || file.bytes > smallBytes) {
      runs.push(run);
      [run, bytes] = [[], 0];
    }
    if (file.bytes > smallBytes) continue;
    run.push(file);
    bytes += file.bytes;
  }
  return [...runs, run].filter((one) => one.length >= filesMin);
}

async function merge(
  store: Store,
  { name: series, note: { clusterId } }: Series,
  parts: readonly ChangesFile[],
  stop: AbortSignal,
): Promise<void> {
  const changes: ChangesContents['changes'][number][] = [];
  const leaseTtls = new Map<bigint, number>();
  for (const part of parts) {
    stop.throwIfAborted();
    const contents = await decodeChanges(await readBytes(store, part.name));
    for (const change of contents.changes) changes.push(change);
    for (const [lease, ttl] of contents.leaseTtls) {
      leaseTtls.set(lease, Math.max(ttl, leaseTtls.get(lease) ?? 0));
    }
  }
  const [first, last] = [parts[0]?.first ?? 0, parts.at(-1)?.last ?? 0];
  const about = { clusterId, series, first, last };
  const bytes = await encodeChanges({ ...about, leaseTtls, changes });
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    yield bytes;
  };
  const name = changesFileName(series, first, last, parts.at(-1)?.toMs ?? 0);
  const told = { clusterId, first: String(first), last: String(last) };
  await store.write(name, chunks(), { bytes: bytes.length, about: told, stop });
}
