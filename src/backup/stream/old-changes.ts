import type { Backup } from '../backups.ts';
import type { Store } from '../store.ts';
import { isSound } from './reach.ts';
import { type Series, seriesIn, seriesSuffix } from './series.ts';

/**
 * Selects one cluster's change files that no kept backup needs. A restore starts from a backup, so
 * changes before a series' oldest backup are useless. A stream may be writing to the newest series,
 * which therefore keeps its note, and all its changes until it has a backup.
 */
export function dispensableFiles(
  series: readonly Series[],
  kept: readonly Backup[],
): readonly string[] {
  const revisions = kept.filter(isSound).map(({ note }) => note.revision);
  return series.flatMap((one, at) => {
    const isNewest = at === series.length - 1;
    const { name, note, files } = one;
    const last = Math.max(note.firstRevision, ...files.slice(-1).map((file) => file.last));
    const within = revisions.filter((one) => one >= note.firstRevision && one <= last);
    // Under load a new backup is ahead of the stream, which resumes from its last file.
    if (isNewest && revisions.some((revision) => revision > last)) within.push(last);
    if (within.length === 0 && isNewest) return [];
    const first = Math.min(...within);
    const old = files.filter((file) => file.last < first).map((file) => file.name);
    return within.length === 0 ? [...old, name + seriesSuffix] : old;
  });
}

/** Returns how many change files were removed, or would be in a dry run. */
export async function removeOldChanges(
  store: Store,
  clusterId: string,
  kept: readonly Backup[],
  { isDry, stop }: { readonly isDry: boolean; readonly stop: AbortSignal },
): Promise<number> {
  const own = (await seriesIn(store)).filter(({ note }) => note.clusterId === clusterId);
  const names = dispensableFiles(own, kept);
  for (const name of isDry ? [] : names) {
    stop.throwIfAborted();
    await store.remove(name);
  }
  return names.filter((name) => !name.endsWith(seriesSuffix)).length;
}
