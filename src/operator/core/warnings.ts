/** Turns the features' warnings into status fields and events. */
import { formatRemedy } from '../api/cluster/remedies.ts';
import type { Warning, WarningReason } from '../api/cluster/warnings.ts';
import { joinSentences } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { event } from './action.ts';
import type { Report, StepInput } from './step.ts';

/**
 * A warning for as long as `problem` is defined, and an event when it appears or changes. The
 * operator recognizes its own warnings by their text.
 */
export function persistentWarning(
  { cluster }: StepInput,
  reason: WarningReason,
  problem: string | Omit<Warning, 'reason'> | undefined,
): Required<Pick<Report, 'warnings' | 'events'>> {
  if (problem === undefined) return { warnings: [], events: [] };
  const warning = { reason, ...(typeof problem === 'string' ? { message: problem } : problem) };
  const text = textOf(warning);
  const isKnown = cluster.status?.warnings.includes(text) === true;
  return { warnings: [warning], events: isKnown ? [] : [event('Warning', reason, text)] };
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
