import type { Budget, Steps } from '../../../base/steps.ts';
import type { Entry } from '../../storage/backend/backend.ts';

/**
 * Visits records in slices, between which the caller may yield to the event loop. It opens the
 * range again for each slice. Returns false if `visit` has stopped it by returning false.
 */
export function* walk(
  budget: Budget,
  start: Uint8Array,
  open: (from: Uint8Array) => Iterable<Entry>,
  visit: (key: Uint8Array, record: Uint8Array) => boolean,
): Steps<boolean> {
  for (let from = start; ; yield) {
    let next: Uint8Array | undefined;
    for (const [key, record] of open(from)) {
      if (budget.isSpent) {
        next = new Uint8Array(key);
        break;
      }
      budget.spend(1, record.length);
      if (!visit(key, record)) return false;
    }
    if (next === undefined) return true;
    from = next;
  }
}
