/** Bounds and waiting times of reconcile, each with its reason. */
export const reconcileLimits = Object.freeze({
  /** Entries a member may be behind the leader's log and still count as caught up. */
  lagEntriesMax: 5_000,
  /** etcd's own rule for promoting a learner: 90 % of the leader's log. */
  promoteRatio: 0.9,
  /** Without a leader for so long, a quorum counts as lost: a few elections of usual length. */
  electionMs: 10_000,
  /** How long a planned start may stay in one member phase before the cluster is Degraded. */
  startingMs: 60_000,
  /** Ordinals looked at when a name is sought; retained volumes occupy names. */
  ordinalsMax: 1_000,
  /** Starts that end on an empty disk before the data counts as lost: half a minute of kubelet's. */
  emptyStartsMin: 2,
  /** Three ends in a row: what ends a member then is not going to pass. */
  backOffSecondsMin: 40,
  /** How long past its grace period a process may be stopping before its node is named. */
  nodeSilenceMs: 60_000,
  /** After the last write before the alarm NOSPACE: those who watch read it within a moment. */
  watchersMs: 5_000,
  /** Until every member has removed what a compaction lets go. */
  compactionMs: 10_000,
  /** Between two attempts to make room: a store that fills at once is too small. */
  roomPauseMs: 60_000,
  /** Between two defragmentations of one member that nobody has set a time for. */
  defragPauseMs: 3_600_000,
  /** Nothing to do: watches and streams wake the operator earlier. */
  stableWaitMs: 15_000,
  /** The status is written at the end of every pass; the next one finds it. */
  recordWaitMs: 50,
  /** A process starts, catches up or recovers: short, each step of a change waits for it. */
  settleWaitMs: 1_000,
  /** Only a person can help; watches wake the operator when one does. */
  pausedWaitMs: 60_000,
});
