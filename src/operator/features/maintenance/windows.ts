import { warn } from '../../api/cluster/warnings.ts';
import { isoSeconds, withRemedies } from '../../api/conditions.ts';
import { nextCronMs } from '../../api/cron.ts';
import { toMs } from '../../api/schema.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { fail, proceed, type Report, type StepInput, type StepOutcome } from '../../core/step.ts';
import { oncePer } from '../../resources/memoize.ts';

const neverOpens = 'a maintenance window, but none ever opens: correct spec.maintenance.windows';

/**
 * When planned work may begin: `nowMs` or earlier if a window is open, and Infinity if none will
 * ever open.
 */
export function nextWindowMs({ cluster, nowMs }: Pick<StepInput, 'cluster' | 'nowMs'>): number {
  const { windows = [] } = cluster.spec.maintenance ?? {};
  // Each schedule gives its first window that has not ended. That window is either open or next.
  const starts = windows.flatMap(
    ({ schedule, duration, timeZone }) =>
      nextCronMs(schedule, Math.max(0, nowMs - toMs(duration)), timeZone) ?? [],
  );
  return windows.length === 0 ? nowMs : Math.min(...starts);
}

/**
 * Names the window that planned work waits for; undefined if a window is open, or the spec has
 * none.
 */
export const windowWait = oncePer((input: StepInput): string | undefined => {
  const startMs = nextWindowMs(input);
  if (startMs <= input.nowMs) return undefined;
  return startMs === Infinity ? neverOpens : `the maintenance window at ${isoSeconds(startMs)}`;
});

/** Stalls an update or a move if no maintenance window will ever open. */
export const refuseWindows = phaseRequester(
  { kind: 'Update', cause: 'Window', rank: 'Last', phase: 'Waiting' },
  { order: 'Last', needs: ['quorum'] },
  (input) => {
    const { update, storage } = input.cluster.status ?? {};
    const hasMoves = storage && storage.otherClass.length + storage.tooLarge.length > 0;
    const what = update?.phase === 'Pending' ? 'the update' : hasMoves && 'the move to new volumes';
    const isStuck = what && windowWait(input) === neverOpens;
    if (!isStuck) return proceed;
    return withRemedies(fail('NoWindow', `${what} waits for ${neverOpens}`), {
      action: 'To begin now, remove the windows',
      command: input.settings.advice.patch(input.cluster, { maintenance: { windows: null } }),
    });
  },
);

/** Waiting for a window is intended and may take days, so the cluster stays Ready. */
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
  return {
    warnings: warn('WaitingForWindow', message),
    conditions: outcome.then === 'continue' ? [idle] : [],
  };
}
