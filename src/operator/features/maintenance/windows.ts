import { isoSeconds } from '../../api/conditions.ts';
import { nextCronMs } from '../../api/cron.ts';
import { toMs } from '../../api/schema.ts';
import type { Report, StepInput, StepOutcome } from '../../core/step.ts';

/** Names the window that planned work waits for; undefined if one is open, or the spec has none. */
export function windowWait({ cluster, nowMs }: StepInput): string | undefined {
  const { windows = [] } = cluster.spec.maintenance ?? {};
  // The first start that has not ended yet is either past, and so open, or the next one.
  const starts = windows.flatMap(
    ({ schedule, duration, timeZone }) =>
      nextCronMs(schedule, Math.max(0, nowMs - toMs(duration)), timeZone) ?? [],
  );
  const startMs = Math.min(...starts);
  if (windows.length === 0 || startMs <= nowMs) return undefined;
  return starts.length === 0
    ? 'a maintenance window, but none ever opens: correct spec.maintenance.windows'
    : `the maintenance window at ${isoSeconds(startMs)}`;
}

/** Such a wait is meant and may take days, so the cluster stays Ready. */
export function waitingReport(
  outcome: StepOutcome,
  message: string,
): Pick<Report, 'conditions' | 'warnings'> {
  const idle = {
    type: 'Progressing',
    status: 'False',
    reason: 'WaitingForWindow',
    message,
  } as const;
  return { warnings: [message], conditions: outcome.then === 'continue' ? [idle] : [] };
}
