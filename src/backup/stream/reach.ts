/** Decides from file names and notes which revisions can be restored, and from what. */
import type { Backup } from '../backups.ts';
import { type ChangesFile, filesFor, type Series, type Span, spansOf } from './series.ts';

/** A backup and the change files that lead from it to a revision. */
export type Route = {
  readonly backup: Backup;
  /** Empty if the backup itself contains the revision. */
  readonly files: readonly ChangesFile[];
  readonly series: Series | undefined;
};

export function isSound({ isWhole, note }: Backup): boolean {
  return isWhole && note.damage === undefined;
}

/** The backups and series of one cluster, oldest first. */
export type Kept = { readonly backups: readonly Backup[]; readonly series: readonly Series[] };

/**
 * Lists the routes to a revision, preferring the newest history and the nearest backup. A restored
 * cluster reuses revision numbers, so two histories may overlap; only reading a backup's keys shows
 * for certain which one it belongs to.
 */
export function routesTo({ backups, series }: Kept, revision: number): readonly Route[] {
  const sound = backups.filter(isSound).toReversed();
  const routes: Route[] = [];
  for (const one of series.toReversed()) {
    const near = sound.filter(({ note }) => {
      return note.revision <= revision && note.revision >= one.note.firstRevision;
    });
    const own = near.filter((backup) => isOf(backup, one));
    const others = near.filter((backup) => !isOf(backup, one));
    for (const backup of [...own, ...others]) {
      const files = filesFor(one, backup.note.revision, revision);
      if (!('missing' in files)) routes.push({ backup, files, series: one });
    }
  }
  // A backup also contains the history since the last compaction.
  const later = sound.toReversed().filter(({ note }) => {
    return note.compactRevision <= revision && revision <= note.revision;
  });
  return [...routes, ...later.map((backup) => ({ backup, files: [], series: undefined }))];
}

/** Guesses from timestamps whether a backup belongs to a series; clocks may differ. */
export function isOf({ name, note }: Backup, series: Series): boolean {
  const savedMs = Date.parse(note.savedAt);
  const isWithin = savedMs >= Date.parse(series.note.startedAt) && savedMs <= endOf(series).atMs;
  return name === series.note.base || isWithin;
}

/** The time and revision up to which the series is complete. */
export function endOf({ note, files }: Series): {
  readonly atMs: number;
  readonly revision: number;
} {
  const atMs = Math.max(Date.parse(note.completeAt), ...files.slice(-3).map(({ toMs }) => toMs));
  const revision = Math.max(note.firstRevision, ...files.slice(-3).map(({ last }) => last));
  return { atMs, revision };
}

/** All revisions that can be restored, in order. */
export function reachable({ backups, series }: Kept): readonly Span[] {
  const sound = backups.filter(isSound);
  const spans: Span[] = sound.map(({ note }) => {
    return { first: Math.max(1, note.compactRevision), last: note.revision };
  });
  for (const { first, last } of series.flatMap(spansOf)) {
    const base = sound.find(({ note }) => note.revision >= first && note.revision <= last);
    if (base !== undefined) spans.push({ first: base.note.revision, last });
  }
  const joined: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.first - b.first)) {
    const before = joined.at(-1);
    if (before === undefined || span.first > before.last + 1) joined.push(span);
    else joined[joined.length - 1] = { ...before, last: Math.max(before.last, span.last) };
  }
  return joined;
}

/** Why a revision cannot be restored, and which ones near it can. */
export function unreachableWords(kept: Kept, revision: number): string {
  const spans = reachable(kept);
  const before = spans.findLast(({ last }) => last < revision)?.last;
  const after = spans.find(({ first }) => first > revision)?.first;
  const what = `revision ${revision} cannot be restored`;
  if (before === undefined && after === undefined) return `${what}: there is no sound backup`;
  if (after === undefined) return `${what}: the last one that can is ${before}`;
  if (before === undefined) return `${what}: the first one that can is ${after}`;
  const missing = `the changes of revisions ${before + 1} to ${after - 1} are missing`;
  return `${what}: ${missing}; the nearest ones that can are ${before} and ${after}`;
}
