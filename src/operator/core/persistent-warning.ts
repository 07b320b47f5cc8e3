import { event } from './action.ts';
import type { Report, StepInput } from './step.ts';

/** A warning for as long as `text` is defined, and an event when it appears or changes. */
export function persistentWarning(
  { cluster }: StepInput,
  reason: string,
  text: string | undefined,
): Required<Pick<Report, 'warnings' | 'events'>> {
  if (text === undefined) return { warnings: [], events: [] };
  const isKnown = cluster.status?.warnings.includes(text) === true;
  return { warnings: [text], events: isKnown ? [] : [event('Warning', reason, text)] };
}
