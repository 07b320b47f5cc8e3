import type { ClientSummary } from '../../base/reports/client-summary.ts';
import type { PlanInput } from './step.ts';

export type ReportedClients = {
  readonly summaries: readonly ClientSummary[];
  /** The members that have no open Failover.Observe stream, or whose report lists no clients. */
  readonly unknown: readonly string[];
};

export function reportedClients({ observed, state }: PlanInput): ReportedClients {
  const reports = state.members.map(({ name }) => {
    const stream = observed.streams.find(({ memberName }) => memberName === name);
    return { name, summary: stream?.state.kind === 'connected' ? stream.last?.clients : undefined };
  });
  return {
    summaries: reports.flatMap(({ summary }) => summary ?? []),
    unknown: reports.flatMap(({ name, summary }) => (summary ? [] : name)),
  };
}
