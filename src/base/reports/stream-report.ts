import { type HistorySummary, readHistories } from './history-summary.ts';

/** What `etcd-ts backup stream --listen-status` reports. Fields are only ever added. */
export type StreamReport = {
  /** Why changes are not being stored; empty while the stream keeps up. */
  readonly problem: string;
  /** Set from the start of the process until it has a snapshot and has stored every change. */
  readonly isStarting?: true;
  /** Absent until the stream has listed the backups once. */
  readonly coverage?: Coverage;
};

/**
 * What can and cannot be restored from a folder or bucket of backups. Each list is sorted oldest
 * first.
 */
export type Coverage = {
  readonly restorable: readonly HistoryRange[];
  /**
   * The gaps between one cluster's restorable ranges. The first and the last revision of a gap can
   * themselves be restored.
   */
  readonly gaps: readonly (HistoryRange & { readonly reason: string })[];
  readonly histories?: readonly HistorySummary[];
};

export type HistoryRange = {
  readonly clusterID: string;
  /** The value for `backup restore --history`. */
  readonly history?: string;
  readonly fromRevision: number;
  readonly fromTime: string;
  readonly toRevision: number;
  readonly toTime: string;
};

/** A report lists only this many of the newest ranges, so that it fits into a status. */
export const reportedRangesMax = 16;
const textLengthMax = 500;

/** Copies the known fields within their bounds; throws if the text is not a report. */
export function parseStreamReport(json: string): StreamReport {
  const { problem, isStarting, coverage } = JSON.parse(json) as StreamReport;
  const state = { problem: textOf(problem), ...(isStarting === true && { isStarting }) };
  if (coverage === undefined) return state;
  const restorable = coverage.restorable.slice(-reportedRangesMax).map(rangeOf);
  const gaps = coverage.gaps
    .slice(-reportedRangesMax)
    .map((gap) => ({ ...rangeOf(gap), reason: textOf(gap.reason) }));
  const histories = readHistories(coverage.histories);
  return { ...state, coverage: { restorable, gaps, ...(histories && { histories }) } };
}

function rangeOf({
  clusterID,
  history,
  fromRevision,
  fromTime,
  toRevision,
  toTime,
}: HistoryRange): HistoryRange {
  if (![fromRevision, toRevision].every(Number.isSafeInteger)) {
    throw new Error('the report has an invalid revision');
  }
  return {
    clusterID: textOf(clusterID),
    ...(history !== undefined && { history: textOf(history) }),
    fromRevision,
    fromTime: textOf(fromTime),
    toRevision,
    toTime: textOf(toTime),
  };
}

function textOf(value: unknown): string {
  if (typeof value !== 'string') throw new Error('the report lacks a text field');
  return value.slice(0, textLengthMax);
}
