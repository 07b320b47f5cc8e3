/** How long the operator waits for other programs, unless its flags set other times. */
export const defaultWaits = Object.freeze({
  /** Enough for a client that syncs its endpoints every minute to learn of a new voter. */
  endpointSyncMs: 70_000,
  /** Enough for a kubelet to refresh a mounted Secret by itself. */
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
  /** Restarts on an empty disk before the data counts as lost. They take kubelet about 30 s. */
  emptyStartsMin: 2,
  /** Restarts in a row after which the cause of a crash counts as permanent. */
  crashRestartsMin: 3,
  /**
   * A single crash may have any cause, but a process that ends after two restarts will end again.
   */
  restartsMax: 2,
  /**
   * A member that is down for a shorter time may only be restarting, or pulling its image again.
   */
  downMsMin: 30_000,
  /**
   * How long a phase of an operation, such as scaling or a restart, may take, unless
   * `progressDeadline` is longer.
   */
  phaseMsMax: 600_000,
  /**
   * How long a new member may take to join: enough for an autoscaler to add a node, and to pull an
   * image. An optional move of a member, such as to a better zone, is undone after this time.
   */
  joinMsMax: 300_000,
  /**
   * How long a new member waits for a new node. After that, the member that it replaces leaves
   * first, to free a node.
   */
  newNodeMsMax: 60_000,
  /**
   * Kubelet waits 20 s before the third restart of a crashing container, and 40 s before the next.
   */
  backOffMsMin: 35_000,
  /** How long a pod may be terminating past its grace period before the status blames its node. */
  nodeSilenceMs: 60_000,
  /** The time that watchers get to read the last write before a NOSPACE alarm. */
  watchersMs: 5_000,
  /** The time that members get to finish a compaction. */
  compactionMs: 10_000,
  /**
   * The pause between attempts to reclaim space. A store (database) that fills up sooner is too
   * small.
   */
  reclaimPauseMs: 60_000,
  /** The minimum interval between unscheduled defragmentations of one member. */
  defragPauseMs: 3_600_000,
  /**
   * The polling interval of a stable cluster; watches and the members' reports wake the operator
   * earlier.
   */
  stableWaitMs: 15_000,
  /**
   * The polling interval of a cluster in which nothing is pending is drawn from this range, so that
   * many clusters are not reconciled at once. It bounds how late a changed Secret is noticed, and
   * the manual states that bound.
   */
  restMinMs: 80_000,
  restMaxMs: 100_000,
  /**
   * The lag up to which a replica cluster counts as healthy. It allows for clock skew, and for a
   * restart of the process that replays the source cluster's changes.
   */
  replicaLagMsMax: 30_000,
  /** How long later reconcile passes reuse the passwords and users that a pass has read. */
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
