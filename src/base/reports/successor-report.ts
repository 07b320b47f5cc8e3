import { type HistorySummary, readHistories } from './history-summary.ts';

/** What `etcd-ts backup successor --result-file` writes. Fields are only ever added. */
export type SuccessorReport = {
  /** Absent if no history has continued the data in question. */
  readonly successor?: HistorySummary | undefined;
};

/** Undefined for any other text. */
export function maybeParseSuccessorReport(text: string): SuccessorReport | undefined {
  try {
    const { successor } = JSON.parse(text) as SuccessorReport;
    return { successor: successor && readHistories([successor])?.[0] };
  } catch {
    return undefined;
  }
}
