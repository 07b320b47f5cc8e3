/** Turns the features' warnings into status fields and events. */
import { formatRemedy } from '../api/cluster/remedies.ts';
import type { Warning, WarningReason } from '../api/cluster/warnings.ts';
import { joinSentences } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { event } from './action.ts';
import type { StepInput } from './step.ts';

/**
 * The warnings, and an event for each one that appears or changes. The operator recognizes its own
 * warnings by their text.
 */
export function persistentWarnings({ cluster }: StepInput, warnings: readonly Warning[]) {
  const news = warnings.filter((one) => !cluster.status?.warnings.includes(textOf(one)));
  return { warnings, events: news.map((one) => event('Warning', one.reason, textOf(one))) };
}

/** Like `persistentWarnings`, for one warning that lasts as long as `problem` is defined. */
export function persistentWarning(
  input: StepInput,
  reason: WarningReason,
  problem: string | Omit<Warning, 'reason'> | undefined,
) {
  const details = typeof problem === 'string' ? { message: problem } : problem;
  return persistentWarnings(input, details ? [{ reason, ...details }] : []);
}

export function warningStatus(
  warnings: readonly Warning[],
): Pick<EtcdClusterStatus, 'warnings' | 'warningDetails'> {
  const details = warnings.map(({ reason, message, member, remedies = [] }) => ({
    reason,
    message,
    ...(member !== undefined && { member }),
    ...(remedies.length > 0 && {
      remedies: remedies.map(({ action, command }) => ({ action, command })),
    }),
  }));
  return { warnings: warnings.map(textOf), ...(details.length > 0 && { warningDetails: details }) };
}

function textOf({ message, remedies = [], text }: Warning): string {
  return text ?? joinSentences(message, ...remedies.map(formatRemedy));
}
