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
