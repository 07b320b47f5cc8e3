import { type Coverage, type HistoryRange, reportedRangesMax } from '../../base/stream-report.ts';
import type { Backup } from '../backups.ts';
import { endOf, isOf, isSound } from './reach.ts';
import { type Series, type Span, spansOf } from './series.ts';

/** Describes a series with one line per gapless span. */
export function coverageLines(series: Series): readonly string[] {
  const { note } = series;
  const to = new Date(endOf(series).atMs).toISOString();
  return spansOf(series).map(({ first, last }) => {
    const times = `${note.startedAt} to ${to}`;
    return `changes of ${note.clusterId}: revisions ${first} to ${last}, ${times}`;
  });
}

/** Returns how far the changes after a backup reach; undefined without any. */
export function changesFrom(
  series: readonly Series[],
  backup: Backup,
): { readonly toRevision: number; readonly toTime: string } | undefined {
  const own = series.filter(({ note }) => note.clusterId === backup.note.clusterId);
  for (const one of own.toReversed().filter((series) => isOf(backup, series))) {
    const span = spansOf(one).find(({ first, last }) => {
      return first <= backup.note.revision && backup.note.revision <= last;
    });
    if (span === undefined) continue;
    return { toRevision: span.last, toTime: new Date(endOf(one).atMs).toISOString() };
  }
  return undefined;
}

/** The ranges in which every revision and time can be restored, and the gaps between them. */
export function coverageOf(backups: readonly Backup[], series: readonly Series[]): Coverage {
  const found = series
    .flatMap((one) =>
      spansOf(one).flatMap((span) => {
        const range = restorableRange(backups, one, span);
        const isStart = span.first <= one.note.firstRevision;
        const reason = isStart
          ? one.note.reason || 'the stream started over'
          : 'change files are missing';
        return range === undefined ? [] : [{ range, reason }];
      }),
    )
    .slice(-reportedRangesMax);
  const restorable = found.map(({ range }) => range);
  const gaps = found.flatMap(({ range, reason }, at) => {
    const { clusterID, fromRevision: toRevision, fromTime: toTime } = range;
    const before = restorable.slice(0, at).findLast((one) => one.clusterID === clusterID);
    if (before === undefined) return [];
    const { toRevision: fromRevision, toTime: fromTime } = before;
    return [{ clusterID, fromRevision, fromTime, toRevision, toTime, reason }];
  });
  return { restorable, gaps };
}

/** A span is restorable from its oldest intact snapshot on; undefined if it has no snapshot. */
function restorableRange(
  backups: readonly Backup[],
  series: Series,
  { first, last }: Span,
): HistoryRange | undefined {
  const { clusterId, startedAt, completeRevision } = series.note;
  const base = backups.filter(isSound).find(({ name, note }) => {
    const isRelated = name === series.note.base || note.savedAt >= startedAt;
    return (
      isRelated && note.clusterId === clusterId && first <= note.revision && note.revision <= last
    );
  });
  if (base === undefined) return undefined;
  const receivedMs = (revision: number): number =>
    series.files.find((file) => file.last >= revision)?.toMs ?? 0;
  // A merged file can span days, so the snapshot's time (in whole seconds) may be the closer bound.
  const savedMs = Math.max(Date.parse(base.note.savedAt), Date.parse(startedAt)) + 1_000;
  const isPruned = first > series.note.firstRevision;
  const fromMs = Math.min(receivedMs(base.note.revision), isPruned ? Infinity : savedMs);
  const end = endOf(series);
  const isEnd = last >= Math.max(end.revision, completeRevision);
  return {
    clusterID: clusterId,
    fromRevision: base.note.revision,
    fromTime: new Date(fromMs).toISOString(),
    toRevision: last,
    toTime: new Date(isEnd ? end.atMs : receivedMs(last)).toISOString(),
  };
}
