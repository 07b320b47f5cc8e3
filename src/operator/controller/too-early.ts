import { messageOf } from '../../base/error-text.ts';
import { mentions } from '../../etcd/errors.ts';

/** Refusals that pass by themselves and are part of every membership change. */
export function isTooEarly(message: string): boolean {
  return mentions(message, 'Unhealthy', 'MemberNotEnoughStarted', 'LearnerNotReady');
}

/** Without what differs every time, so that the same error again is the same event. */
export function steadyText(error: unknown): string {
  const text = messageOf(error);
  return text.replace(/(Deadline exceeded) after .*/, '$1');
}
