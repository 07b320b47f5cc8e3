/** The waits for other programs, unless the operator's flags set them. */
export const defaultWaits = Object.freeze({
  /** Enough for a client that syncs its endpoints every minute to learn of a new voter. */
  endpointSyncMs: 70_000,
  /** By then a kubelet has refreshed a mounted Secret without being prompted. */
  secretSyncMs: 120_000,
});

/** Bounds and waiting times of reconcile, each with its reason. */
export const reconcileLimits = Object.freeze({
  /** etcd wants all members to have been connected for five seconds before the next change. */
  notYetMs: 500,
  /** Entries a member may be behind the leader's log and still count as caught up. */
  lagEntriesMax: 5_000,
  /** etcd's own rule for promoting a learner: 90 % of the leader's log. */
  promoteRatio: 0.9,
  /** A quorum counts as lost after this long without a leader: a few ordinary elections. */
  electionMs: 10_000,
  /** How long a planned start may stay in one member phase before the cluster is Degraded. */
  startingMs: 60_000,
  /** How long a provisioner may take to bind a new claim before its pod counts as stuck. */
  bindingMsMax: 30_000,
  /** The most ordinals searched for a free name; retained volumes occupy names. */
  ordinalsMax: 1_000,
  /** Restarts on an empty disk before the data counts as lost; kubelet takes about 30 s. */
  emptyStartsMin: 2,
  /** Restarts in a row after which the cause of a crash counts as permanent. */
  crashRestartsMin: 3,
  /** One crash may have any cause. A process that has ended after two restarts will end again. */
  restartsMax: 2,
  /** A member that is down for less may only be restarting, or pulling its image again. */
  downMsMin: 30_000,
  /** How long a phase of an operation may take, unless `progressDeadline` is longer. */
  phaseMsMax: 600_000,
  /** Enough for an autoscaler's node and an image. A move that is not needed is then undone. */
  joinMsMax: 300_000,
  /** How long a successor waits for a new node before its predecessor frees one. */
  newNodeMsMax: 60_000,
  /** Kubelet waits 20 s before the third of those restarts, and 40 s before the next. */
  backOffMsMin: 35_000,
  /** How long past its grace period a process may be stopping before its node is named. */
  nodeSilenceMs: 60_000,
  /** The time that watchers get to read the last write before a NOSPACE alarm. */
  watchersMs: 5_000,
  /** The time that members get to finish a compaction. */
  compactionMs: 10_000,
  /** The pause between attempts to make room; a store that refills sooner is too small. */
  reclaimPauseMs: 60_000,
  /** The minimum interval between unscheduled defragmentations of one member. */
  defragPauseMs: 3_600_000,
  /** The polling interval of a stable cluster; watches and streams wake the operator earlier. */
  stableWaitMs: 15_000,
  /**
   * The same for a cluster at rest, drawn from this range to spread a fleet's passes. It bounds
   * how late a changed Secret is noticed, which the manual states.
   */
  restMinMs: 80_000,
  restMaxMs: 100_000,
  /** A replica's lag that is no fault: it allows for a new follower, and for clocks that differ. */
  replicaLagMsMax: 30_000,
  /** How long what a pass has read of passwords and users serves the next ones. */
  freshMs: 10_000,
  /** The delay before the pass that reads a status just written. */
  recordWaitMs: 50,
  /**
   * The polling interval while a member starts or catches up; every step of a change waits for it.
   */
  settleWaitMs: 1_000,
  /** The polling interval while waiting for a user; watches wake the operator earlier. */
  pausedWaitMs: 60_000,
});
