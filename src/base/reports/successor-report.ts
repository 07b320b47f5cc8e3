import { type HistorySummary, readHistories } from './history-summary.ts';

/** What `etcd-ts backup successor --result-file` writes. Fields are only ever added. */
export type SuccessorReport = {
  /**
   * A later history in the backups that continues the stopped cluster's data, and so has all of it.
   * Absent if there is none. A history is one unbroken sequence of a cluster's revisions; a restore
   * begins a new one.
   */
  readonly successor?: HistorySummary | undefined;
};

/** Returns undefined if the text is not such a report. */
export function maybeParseSuccessorReport(text: string): SuccessorReport | undefined {
  try {
    const { successor } = JSON.parse(text) as SuccessorReport;
    return { successor: successor && readHistories([successor])?.[0] };
  } catch {
    return undefined;
  }
}
