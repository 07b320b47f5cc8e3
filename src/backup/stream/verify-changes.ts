import type { Progress } from '../../base/progress.ts';
import { DamagedBackup } from '../backups.ts';
import type { Store } from '../store.ts';
import { readBytes } from '../store.ts';
import { type ChangesContents, decodeChanges } from './changes-file.ts';
import { endOf } from './reach.ts';
import { type ChangesFile, type Series, seriesIn } from './series.ts';

type Wanted = {
  readonly store: Store;
  readonly clusterId: string;
  readonly from: number;
  readonly stop: AbortSignal;
  readonly progress: Progress;
};

/**
 * Checks a cluster's changes from a revision on: every file must be intact and no revision of a
 * series missing. Returns one line per series; throws DamagedBackup.
 */
export async function verifyChanges({
  store,
  clusterId,
  from,
  stop,
  progress,
}: Wanted): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const series of await seriesIn(store)) {
    if (series.note.clusterId !== clusterId) continue;
    const files = series.files.filter(({ last }) => last >= from);
    const [first] = files;
    if (first === undefined) continue;
    const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
    progress.begin('reading the changes', bytes, 'bytes');
    let next = first.first;
    for (const file of files) {
      stop.throwIfAborted();
      assertFollows(store, file, next);
      await verifyFile(store, series, file);
      next = Math.max(next, file.last + 1);
      progress.advance(file.bytes);
    }
    progress.hide();
    const time = new Date(endOf(series).atMs).toISOString();
    lines.push(`verified changes: revisions ${first.first} to ${next - 1}, up to ${time}`);
  }
  return lines;
}

function assertFollows({ location }: Store, { first }: ChangesFile, next: number): void {
  if (first <= next) return;
  throw new DamagedBackup(
    `${location}: the changes of revisions ${next} to ${first - 1} are missing`,
  );
}

async function verifyFile(store: Store, series: Series, file: ChangesFile): Promise<void> {
  const named = store.location + file.name;
  const contents = await readBytes(store, file.name)
    .then(decodeChanges)
    .catch((error: Error) => {
      if (!(error instanceof DamagedBackup)) throw error;
      throw new DamagedBackup(`${named}: ${error.message}`);
    });
  const isNamedSo =
    contents.series === series.name &&
    contents.clusterId === series.note.clusterId &&
    contents.first === file.first &&
    contents.last === file.last;
  if (!isNamedSo) throw new DamagedBackup(`${named} holds other changes than its name says`);
  const missing = missingRevision(contents, series.note.firstRevision);
  if (missing === undefined) return;
  throw new DamagedBackup(`${named} lacks the changes of revision ${missing}`);
}

/** Finds a missing revision. The first of a series may be absent because it was compacted. */
function missingRevision(
  { first, last, changes }: ChangesContents,
  seriesFirst: number,
): number | undefined {
  let next = first === seriesFirst && changes[0]?.modRevision !== first ? first + 1 : first;
  for (const { modRevision } of changes) {
    if (modRevision > next) return next;
    if (modRevision === next) next += 1;
  }
  return next <= last ? next : undefined;
}
