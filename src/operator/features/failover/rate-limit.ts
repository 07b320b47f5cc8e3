declare module '../../core/observed.ts' {
  interface Observed {
    /**
     * The recent attempts to replace a dead leader early, oldest first. There are at most
     * `failoverBounds.recordsMax`.
     */
    readonly failovers?: readonly FailoverRecord[];
  }
}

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
  const last = same.at(-1);
  if (last !== undefined)
    return Math.max(0, failoverBounds.attemptIntervalMs - (nowMs - last.atMs));
  // All attempts against one leader are one failover. Only a new failover counts against the
  // window.
  const recent = distinctFailovers(records).filter(
    ({ atMs }) => nowMs - atMs < failoverBounds.windowMs,
  );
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

/** Bounds of fast failover, each with its reason. */
export const failoverBounds = Object.freeze({
  /** Heartbeats that a quorum of survivors must have missed before silence counts as death. */
  silentHeartbeats: 5,
  /** A survivor's report older than this many heartbeats is not evidence. */
  reportHeartbeatsMax: 10,
  /** Attempts per window against one leader and term; a heartbeat in flight can undo the first. */
  attemptsPerTerm: 3,
  /** The pause between attempts against one leader; an election needs a round trip and a sync. */
  attemptIntervalMs: 200,
  /** Failovers per window: a flapping network must not become an election storm. */
  failoversPerWindow: 5,
  windowMs: 60_000,
  /** Records kept for the two limits above. */
  recordsMax: 20,
  /** The delay before the survivors' reports are checked for the outcome of an attempt. */
  afterwardsMs: 100,
});

export type FailoverRecord = {
  readonly atMs: number;
  readonly leader: bigint;
  readonly term: number;
  readonly candidate: string;
  readonly evidence: string;
};
