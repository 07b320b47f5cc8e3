import type { ForgetLeader } from '../model/action.ts';
import type { FailoverRecord } from '../model/observed.ts';
import { failoverBounds } from './bounds.ts';

/**
 * Returns the milliseconds until another attempt is allowed. Attempts older than one window do not
 * count, so a leader that was wrongly suspected, or came back, can be failed over again later.
 */
export function failoverDelayMs(
  records: readonly FailoverRecord[],
  accused: { readonly leader: bigint; readonly term: number },
  nowMs: number,
): number {
  const same = records.filter(
    ({ leader, term, atMs }) =>
      leader === accused.leader && term === accused.term && nowMs - atMs < failoverBounds.windowMs,
  );
  const first = same.at(-failoverBounds.attemptsPerTerm);
  if (first !== undefined) return first.atMs + failoverBounds.windowMs - nowMs;
  const lastMs = same.at(-1)?.atMs;
  const sinceLast = lastMs === undefined ? Infinity : nowMs - lastMs;
  const interval = Math.max(0, failoverBounds.attemptIntervalMs - sinceLast);
  if (same.length > 0) return interval;
  // Attempts against one leader are one failover; only a new one counts against the window.
  const recent = distinctFailovers(records).filter(
    ({ atMs }) => nowMs - atMs < failoverBounds.windowMs,
  );
  if (recent.length < failoverBounds.failoversPerWindow) return interval;
  const oldest = recent.at(-failoverBounds.failoversPerWindow);
  return oldest === undefined ? 0 : oldest.atMs + failoverBounds.windowMs - nowMs;
}

function distinctFailovers(records: readonly FailoverRecord[]): readonly FailoverRecord[] {
  return records.filter(
    (record, at) =>
      records.findIndex(({ leader, term }) => leader === record.leader && term === record.term) ===
      at,
  );
}

/**
 * The attempted failovers, oldest first. A record is added before the first call is made, because
 * the rate limit counts attempts and another pass must not start a second one meanwhile.
 */
export class FailoverRecords {
  #all: readonly FailoverRecord[] = [];

  get all(): readonly FailoverRecord[] {
    return this.#all;
  }

  add({ leaderId: leader, term, candidate, evidence }: ForgetLeader, atMs: number): void {
    const record = { atMs, leader, term, candidate, evidence };
    this.#all = [...this.#all, record].slice(-failoverBounds.recordsMax);
  }
}
