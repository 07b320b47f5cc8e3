import type { Endings } from '../../../src/etcd/telemetry/calls/endings.ts';

/** The reasons that have occurred, with their counts. */
export function ended({ totals }: Endings): Record<string, number> {
  return Object.fromEntries(Object.entries(totals).filter(([, count]) => count > 0));
}
