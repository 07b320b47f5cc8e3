/**
 * Describes what can be restored from a folder or bucket of backups: as text for `backup list`, and
 * as ranges for the report of `backup stream`.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. It is
 * stored as snapshots, and as series: gapless sequences of change files.
 */

import {
  beginnings,
  type HistorySummary,
  reportedHistoriesMax,
} from '../../base/reports/history-summary.ts';
import {
  type Coverage,
  type HistoryRange,
  reportedRangesMax,
} from '../../base/reports/stream-report.ts';
import { isIntact } from '../destination/backups.ts';
import { endOf, hasTimes, joined, type Series, type Span } from '../destination/series.ts';
import { lostAccessIn } from '../format/access-points.ts';
import { movedFromOf } from './families.ts';
import type { History } from './histories.ts';
import { currentOf, isConcurrent, lastStoredMs, siteOf } from './lines.ts';
import { missingIn, plansToEnd, reachOf, spanText } from './reach.ts';

/** One line by which a person can tell a history from the others. */
export function historyText(all: readonly History[], history: History, asker?: string): string {
  const { id, clusterId, began, parent, backups, end, givenUpMs } = history;
  const from = parent && `from ${parent.history} at revision ${parent.revision}`;
  const beginning = [beginnings.get(began), from].filter((one) => one !== undefined).join(' ');
  const lastMs = lastStoredMs(history);
  const latest = backups.findLast((one) => one.metadata.hasNoFigures !== true)?.metadata;
  const givenUp = givenUpMs ? `given up on ${timeOf(givenUpMs)}` : 'given up for a later one';
  const movedFrom = movedFromOf(all, history);
  const facts = [
    beginning,
    movedFrom ? `a tenant of cluster ${movedFrom}, restored only if named` : '',
    lastMs === -Infinity ? 'nothing stored' : `to revision ${end}, ${timeOf(lastMs)}`,
    latest
      ? `${latest.keys} ${latest.keys === 1 ? 'key' : 'keys'} at revision ${latest.revision}`
      : '',
    currentOf(all, asker).some((one) => one.id === id) ? '' : givenUp,
  ];
  const site = siteOf(history);
  const name = `history ${id} of cluster ${clusterId}${site ? ` in ${site}` : ''}`;
  return `${name}: ${facts.filter((one) => one !== '').join('; ')}`;
}

/** The site of the cluster that reports (its namespace and name), and the present time. */
export type Viewpoint = { readonly site: string | undefined; readonly nowMs: number };

export function summaryOf(
  all: readonly History[],
  history: History,
  from: Viewpoint,
): HistorySummary {
  const { id, clusterId: clusterID, began, end: revision, givenUpMs } = history;
  const [site, movedFrom] = [siteOf(history), movedFromOf(all, history)];
  return {
    id,
    clusterID,
    began,
    revision,
    time: timeOf(lastStoredMs(history)),
    ...(!currentOf(all, from.site).some((one) => one.id === id) && { isGivenUp: true }),
    ...(givenUpMs !== undefined && { givenUpAt: timeOf(givenUpMs) }),
    ...(isConcurrent(all, history, from.nowMs) && { isConcurrent: true }),
    ...(site !== undefined && { site }),
    ...(movedFrom !== undefined && { movedFrom }),
  };
}

/**
 * Oldest first. If there are too many histories, those that were replaced or given up, and whose
 * cluster no longer stores data, are dropped first.
 */
export function summariesOf(all: readonly History[], from: Viewpoint): readonly HistorySummary[] {
  const summaries = all.filter(({ end }) => end > 0).map((one) => summaryOf(all, one, from));
  const matters = (one: HistorySummary) => Number(!one.isGivenUp || one.isConcurrent === true);
  const kept = summaries.toSorted((a, b) => matters(a) - matters(b)).slice(-reportedHistoriesMax);
  return summaries.filter((one) => kept.includes(one));
}

/** The stored revisions that can no longer be restored. Damaged backups are reported separately. */
export function lossesOf(
  all: readonly History[],
  history: History,
  { needsEnd = true } = {},
): readonly string[] {
  const missing = [
    ...missingIn(history).map((span) => `the changes of ${spanText(span)} are missing`),
    ...history.series.flatMap(lostAccessIn).map((name) => `the users of ${name} are missing`),
  ];
  const hasDamaged = history.backups.some((one) => !isIntact(one));
  const isAsked = needsEnd && currentOf(all).some(({ id }) => id === history.id);
  if (!isAsked || hasDamaged || missing.length > 0 || plansToEnd(history).length > 0)
    return missing;
  return [`no backup leads to its last changes, of revision ${history.end}: save one`];
}

export function orphanText(file: string): string {
  const use = file.includes('.snapshot') ? '"etcd-ts db restore" still takes it; ' : '';
  return `${file} has no metadata file: ${use}put that back, or move the snapshot away`;
}

export function rangeText(range: HistoryRange): string {
  const { clusterID, fromRevision: first, toRevision: last, fromTime, toTime } = range;
  return `changes of ${clusterID}: ${spanText({ first, last })}, ${fromTime} to ${toTime}`;
}

/**
 * The ranges in which revisions and times can be restored. `reason` says why there is a gap before
 * the range, in case there is one.
 */
export function rangesOf(history: History): readonly { range: HistoryRange; reason: string }[] {
  const reach = reachOf(history);
  return history.series.filter(hasTimes).flatMap((series) =>
    joined(series.files).flatMap((span) => {
      const isStart = span.first <= series.metadata.firstRevision;
      const reason = isStart
        ? series.metadata.reason || 'the stream started over'
        : 'change files are missing';
      // If any revision of a span can be restored, its last can too, because the changes lead
      // there.
      const reached = reach.find(({ first, last }) => first <= span.last && span.last <= last);
      const isEmptyStart =
        span.last === series.metadata.firstRevision && span.last < endOf(series).revision;
      if (reached === undefined || isEmptyStart) return [];
      const first = Math.max(span.first, reached.first);
      return [{ range: rangeOf(history, series, { first, last: span.last }, isStart), reason }];
    }),
  );
}

function rangeOf(history: History, series: Series, span: Span, isStart: boolean): HistoryRange {
  const { first, last } = span;
  const { startedAt, firstRevision } = series.metadata;
  const receivedMs = (revision: number): number =>
    series.files.reduce(
      (ms, file) => (file.last < revision ? ms : Math.min(ms, file.toMs)),
      Infinity,
    );
  const end = endOf(series);
  // Small change files are merged into files that can span days. The time of a snapshot (in whole
  // seconds) may therefore be a closer bound than the time of a file.
  const base = history.backups.find((one) => isIntact(one) && one.metadata.revision >= first);
  const savedMs = Date.parse(base?.metadata.savedAt ?? '') + 1_000;
  const isCloser = isStart && savedMs < receivedMs(first);
  const isWhole = isStart && first <= firstRevision;
  const fromMs = Math.max(
    Date.parse(startedAt),
    isCloser ? savedMs : isWhole ? 0 : receivedMs(first),
  );
  return {
    clusterID: history.clusterId,
    history: history.id,
    fromRevision: first,
    fromTime: timeOf(fromMs),
    toRevision: last,
    toTime: timeOf(last >= end.revision ? end.atMs : receivedMs(last)),
  };
}

export function coverageOf(histories: readonly History[], from: Viewpoint): Coverage {
  const found = histories.flatMap(rangesOf).slice(-reportedRangesMax);
  const restorable = found.map(({ range }) => range);
  const gaps = found.flatMap(({ range, reason }, at) => {
    const before = restorable.slice(0, at).findLast((one) => one.clusterID === range.clusterID);
    if (before === undefined) return [];
    if (before.history === range.history && before.toRevision >= range.fromRevision) return [];
    const { toRevision: fromRevision, toTime: fromTime } = before;
    const to = { toRevision: range.fromRevision, toTime: range.fromTime };
    return [{ ...range, fromRevision, fromTime, ...to, reason }];
  });
  return { restorable, gaps, histories: summariesOf(histories, from) };
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
