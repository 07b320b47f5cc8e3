/**
 * Limits shared by the server's modules, each with its reason. Flags override those that etcd lets
 * users set.
 *
 * A "turn" is one turn of the event loop. A "slice" is the part of a long task that runs without
 * yielding to the event loop. A "checkpoint" of the store is a state that is known to be on disk.
 * The "history" is the store's table of all revisions that are not yet compacted.
 */
export const limits = Object.freeze({
  // requests
  /** etcd's `--max-request-bytes`. */
  requestBytesDefault: 1_572_864,
  /** gRPC framing and metadata on top of a request of the largest size (etcd adds the same). */
  requestOverheadBytes: 512 * 1024,
  /** etcd warns above this `--max-request-bytes`: one request then fills many raft messages. */
  requestBytesRecommended: 10 * 1024 * 1024,
  /**
   * Bounds one call that replays another cluster's changes on a replica (a live copy of that
   * cluster). `stepsMax` stays well below `commitApplyGapMax`. A revision of the other cluster is
   * one entry, so it may exceed `--max-request-bytes`, up to `bytesMax`. The sum of `bytesMax` and
   * `raftInflightBytesMax` stays within `peerStreamUnsentBytesMax`.
   */
  replay: Object.freeze({ stepsMax: 1_000, bytesMax: 48 * 1024 * 1024, holdMsMax: 10_000 }),
  /** etcd's `--max-txn-ops`. */
  txnOpsDefault: 128,
  /**
   * Nesting depth of transactions, regardless of `--max-txn-ops`. Each level is two protobuf
   * messages, so this is half the depth that the log entry decoder accepts (proto/wire.ts).
   */
  txnDepthMax: 400,
  /**
   * etcd's gap between committed and applied entries above which it answers "too many requests".
   */
  commitApplyGapMax: 5_000,
  /** Callers waiting for their entry, or for the NOSPACE alarm; beyond it "too many requests". */
  pendingProposalsMax: 20_000,
  /** Total size of pending proposals: without a leader they stay in memory until they time out. */
  pendingProposalBytesMax: 128 * 1024 * 1024,
  /** Larger proposals are decoded again when applied, to avoid holding them in memory twice. */
  decodedRequestBytesMax: 16 * 1024,
  /** Log sampling as in etcd, per message and second: the first 100, then every 100th. */
  sampledLog: { first: 100, thereafter: 100 },
  /**
   * Log output buffered for a stalled reader; further lines are dropped. The write is retried every
   * `logRetryMs`, and an exiting process gives up after `logLastWordsMs` without progress.
   */
  logWaitingBytesMax: 1024 * 1024,
  logRetryMs: 20,
  logLastWordsMs: 1_000,
  /** Log output buffered for systemd's journal; further lines go to stderr. */
  journalWaitingBytesMax: 1024 * 1024,
  /** Timeout for flushing spans at shutdown. */
  tracingStopMs: 1_000,
  /** Larger responses are converted to JSON in chunks of about the length below. */
  jsonAnswerBytesAtOnce: 512 * 1024,
  jsonChunkLength: 64 * 1024,
  /**
   * Larger messages are converted to or from JSON through the scheduler, when it is their client's
   * turn.
   */
  jsonUnqueuedBytes: 16 * 1024,
  /** Larger responses are not decoded again for the slow-request log line. */
  timedResponseBytesMax: 4 * 1024 * 1024,
  /**
   * The most callers that may wait for a read barrier at one member. Many callers share one
   * ReadIndex request, so this limit only bounds memory.
   */
  pendingReadBarriersMax: 100_000,
  /** Forwarded proposals held during a leadership transfer, which takes milliseconds. */
  heldProposalsMax: 4_096,
  // sharing among clients
  sharing: Object.freeze({
    /**
     * The time for slices of costly work in one turn of the event loop. It is short, because even a
     * small request needs several turns.
     */
    turnMs: 2,
    /** A longer slice is logged and counted. */
    longSliceMs: 50,
    /** The number of jobs that may wait for time, and for memory. Each takes about a kilobyte. */
    waitingMax: 20_000,
    /**
     * `memberBytes` is a member's memory without any client. The memory account
     * (scheduling/memory-account.ts) counts the memory that clients hold. `capacityBytesMin` is its
     * least capacity, and `unlimitedBytes` is its capacity without a memory limit.
     */
    memberBytes: 80 * 1024 * 1024,
    capacityBytesMin: 8 * 1024 * 1024,
    unlimitedBytes: 1024 * 1024 * 1024,
    /**
     * The least capacity for arriving requests, whatever the memory limit. Several of the largest
     * requests must fit.
     */
    arrivingBytesMin: 32 * 1024 * 1024,
    /** A connection's fair share of the memory for responses is never less than this. */
    ownBytes: 64 * 1024,
    /** A response up to this size does not wait behind the large responses of its connection. */
    smallBytes: 4 * 1024,
    /**
     * How many long responses are built at once. Each holds its partial result and a pinned view of
     * the store (a read transaction that stays open). The higher bounds apply if no response is
     * being built yet for the connection, or for the client's host.
     */
    buildsMax: Object.freeze({ any: 4, firstOfConnection: 8, firstOfHost: 16 }),
    /** While work waits for memory, a response that is not read for this long may be ended. */
    stalledMs: 10_000,
    /**
     * Writes larger than `costlyWriteBytes` queue before they are proposed, so that a small write
     * finds at most about `writesBytes` ahead of it.
     */
    costlyWriteBytes: 16 * 1024,
    writesBytes: 4 * 1024 * 1024,
  }),
  /** The small writes that a prefix still accepts when it has reached its quota. */
  fullPrefix: Object.freeze({
    /** The largest size of key and value for a new key with a lease, such as a lock. */
    leasedKeyBytesMax: 512,
    /**
     * How much an update may add to a value. A kubelet deletes a pod only after it has stored the
     * pod's status, and the first status of a pod with one container adds 1.4 to 2 KiB.
     */
    growthBytesMax: 4 * 1024,
    /**
     * How much all small writes together may add. It is a fraction of the prefix's usage and not of
     * its quota, so that it still suffices after the quota was lowered below the usage.
     */
    allowanceShare: 0.1,
    allowanceBytesMin: 256 * 1024,
  }),
  /** How much each member accepts per second for a prefix whose history fills the store. */
  limitedHistory: Object.freeze({
    keyBytesMax: 4 * 1024,
    /**
     * A fraction of the backend quota. With a quota of 2 GiB it is 32 KiB, enough to renew the
     * Leases of several hundred Kubernetes nodes.
     */
    backendShare: 2 ** -16,
    bytesMin: 16 * 1024,
    /**
     * The share of the backend quota that all prefixes together may write to a nearly full store,
     * until their usage has been counted.
     */
    uncountedShare: 0.02,
  }),
  /** The threads for heavy reads. */
  threads: Object.freeze({
    /**
     * The event loop sends everything that the threads read, and could not keep up with more
     * threads.
     */
    countMax: 3,
    /** Tasks that take turns on one thread. */
    slotsMax: 4,
    /**
     * The memory of one thread (heap, code and cached pages), and the share of the memory account
     * that all threads together may take.
     */
    bytes: 24 * 1024 * 1024,
    accountShare: 1 / 12,
    /** A thread's slice in multiples of `readSlice`, and the time after which it ends anyway. */
    sliceScale: Object.freeze({ keys: 16, bytes: 2 }),
    sliceMs: 20,
    /** Shorter lists that miss the cache, and smaller snapshots, are not worth a thread. */
    listSlicesMin: Object.freeze({ besideOthers: 2, alone: 64 }),
    snapshotBytesMin: 32 * 1024 * 1024,
    checkMs: 1_000,
    /** An idle thread ends before the process returns its free memory, which takes five seconds. */
    idleMs: 4_000,
    /**
     * A thread that has not replied for `silentMs` has failed. After a failure, no thread starts
     * for `retryMs`.
     */
    silentMs: 30_000,
    retryMs: 60_000,
  }),
  /**
   * The memory of each thing that a client keeps open, as measured on Node.js 26 and rounded up.
   * The size of the keys is added to this.
   */
  openBytes: Object.freeze({
    connection: 24 * 1024,
    tlsConnection: 64 * 1024,
    stream: 4 * 1024,
    keyWatcher: 512,
    rangeWatcher: 1_536,
    lease: 384,
  }),
  // raft
  /** etcd's largest `--election-timeout`, milliseconds. */
  electionTimeoutMsMax: 50_000,
  /** etcd's MaxSizePerMsg. */
  raftMessageBytesMax: 1_048_576,
  /** etcd's MaxInflightMsgs. */
  raftInflightMessagesMax: 512,
  /**
   * Bytes of entries in flight to one follower. It is below `peerStreamUnsentBytesMax`, so that no
   * entries are dropped on a slow link and have to be sent again.
   */
  raftInflightBytesMax: 16 * 1024 * 1024,
  /**
   * How long the leader waits for new entries that can carry a new commit index to the followers.
   */
  raftCommitNewsMs: 1,
  /**
   * How long a read waits for the quickest followers before all are asked. Node's timers count
   * whole milliseconds, so one of 1 ms may fire at once.
   */
  raftReadPatienceMs: 2,
  /** Committed entries applied in one transaction: about ten milliseconds of the event loop. */
  raftApplyEntriesMax: 1_000,
  raftApplyBytesMax: 4_194_304,
  /** A batch of applied entries ends early once it has changed or visited this many keys. */
  applyChangesMax: 3_000,
  /** An entry that may visit more keys is applied in slices of this size. */
  applySliceKeysMax: 1_000,
  /**
   * The response of a write, such as the previous values of a large deletion, can be read from the
   * store after the entry is applied. This many such reads may be under way. Beyond that number, a
   * response is read while its entry is applied.
   */
  lateAnswersMax: 64,
  /** Entries prefetched and applied at a time while pages have to be read from disk. */
  slowApplyEntries: Object.freeze({ min: 32, max: 256, quickMs: 20 }),
  /** Reads waiting for a quorum at the leader. Members batch theirs, so few are ever needed. */
  raftPendingReadsMax: 4_096,
  /** etcd's `--snapshot-catchup-entries`. */
  snapshotCatchUpEntries: 5_000,
  /**
   * Entries kept in memory for a follower that is catching up from the log. That includes a
   * follower that got a snapshot, which needs every entry after the snapshot.
   */
  snapshotHoldEntriesMax: 200_000,
  /** Applied entries kept in memory for slow followers; one further behind gets a snapshot. */
  logBytesMax: 64 * 1024 * 1024,
  /** Replaces `logBytesMax` while entries are kept for a follower that is catching up. */
  snapshotHoldBytesMax: 256 * 1024 * 1024,
  /**
   * How long etcd keeps the log after it has sent a snapshot. Here that time starts again for as
   * long as the receiver is catching up.
   */
  snapshotHoldMs: 30_000,
  /** The log in memory is cut in steps of this many entries, not entry by entry. */
  logCutEntries: 1_000,
  /**
   * The size of the entries that a member accepts while it loads a snapshot, which wait in memory.
   * The member ignores further entries until the load ends, and may then need another snapshot.
   */
  loadBacklogBytesMax: 256 * 1024 * 1024,
  /** The pause after a member has failed to take two snapshots in a row; it doubles up to `max`. */
  snapshotRetryMs: Object.freeze({ min: 250, max: 4_000 }),
  /**
   * A received snapshot must leave `spareBytes` of the volume free, which is one WAL segment. That
   * is checked after every `stepBytes`. After a refusal, further snapshots are refused without
   * being read for `refusedMs`, unless the free space grows.
   */
  snapshotRoom: Object.freeze({ spareBytes: 16_000_000, stepBytes: 4_000_000, refusedMs: 60_000 }),
  /**
   * On a fast disk, the store is synced ahead of the next checkpoint once this many changes are
   * committed.
   */
  flushedChangesMin: 4_000,
  /** Database file growth that triggers an early checkpoint, which makes freed pages reusable. */
  checkpointGrowthBytesMax: 64 * 1024 * 1024,
  // pending writes
  /**
   * The pending bytes that start a commit. The history fills whole pages in a commit of any size,
   * so its bound is small, which saves memory. The keys have a larger bound, because the more keys
   * a commit has, the more of them share a page. One transaction of lmdb takes at most
   * `partChangesMax` changes, each of which may copy a page into memory.
   */
  commit: Object.freeze({
    historyBytes: 1024 * 1024,
    keysBytes: 8 * 1024 * 1024,
    partChangesMax: 4_000,
  }),
  /**
   * With more than this many bytes of writes waiting for lmdb, applying pauses until a commit ends.
   */
  pendingBacklogBytesMax: 24 * 1024 * 1024,
  /**
   * Pending writes are committed after this long at the latest. Under load, a checkpoint commits
   * them earlier.
   */
  pendingWriteMs: 2_000,
  /** Cache of recently committed or read records, served without going to lmdb. */
  readCacheBytesMax: 9 * 1024 * 1024,
  /**
   * A cache hit saves only microseconds. With fewer lookups than this in five seconds, the cache is
   * not worth its memory.
   */
  readCacheLookupsMin: 2_500,
  /**
   * Read views pinned at once by snapshots, hashes and long lists. lmdb's reader table has a fixed
   * size, so a request for one more fails with "too many requests".
   */
  storePinsMax: 1_000,
  /** Size of lmdb's reader table: the pins, plus checkpoints, copies and the current state. */
  storeReadersMax: 1_024,
  /** etcd's quota when `--quota-backend-bytes` is 0. */
  quotaBytesDefault: 2 * 1024 * 1024 * 1024,
  /** gRPC-Go's largest message. A larger response is rejected while it is being built. */
  answerBytesMax: 2_147_483_647,
  /**
   * One slice of a read: a few milliseconds of work before yielding to the event loop. The byte
   * limit matters for values of around a megabyte.
   */
  readSlice: Object.freeze({ keysMax: 1_000, bytesMax: 1024 * 1024 }),
  /**
   * The number of reads that a prefetch has in flight. A WAL write may queue behind them, so there
   * are only as many as the disk serves in `quickMs`.
   */
  diskReadBatch: Object.freeze({ min: 4, max: 256, quickMs: 10 }),
  /** Keys of gets that are prefetched together. */
  slowGetKeysMax: 128,
  /** Entries and bytes prefetched for one slice of a count, and for one step over the history. */
  slowCountStep: Object.freeze({ entriesMax: 16_384, bytesMax: 4 * 1024 * 1024 }),
  slowHistoryStep: Object.freeze({ entriesMax: 512, bytesMax: 2 * 1024 * 1024 }),
  /** What a defragmentation copies in one turn of the event loop, and prefetches for the next. */
  copyStep: Object.freeze({ entriesMax: 4_096, bytesMax: 1024 * 1024 }),
  /** The number of keys in the first slice of a read while pages have to be read from disk. */
  slowReadKeysMax: 16,
  /** The keys per slice of a long list from disk. The number grows while the disk is quick. */
  slowListKeys: Object.freeze({ min: 16, max: 512, quickMs: 20 }),
  /**
   * The store counts as disk-bound (its pages must be read from the disk) for up to `keptMs` after
   * a sample with `faultsMin` faults. If it fits into memory, the first such sample must also have
   * blocked the event loop for `blockedMs`.
   */
  pageWaits: Object.freeze({
    sampleMs: 50,
    faultsMin: 2,
    blockedMs: 25,
    keptMs: 3_000,
    keptMsPerFault: 40,
  }),
  /**
   * Cache for repeated lists: room for 100,000 objects of 300 bytes, in blocks of two HTTP/2
   * frames. Lists of fewer than `keysMin` keys are not cached.
   */
  listCache: Object.freeze({
    bytesMax: 32 * 1024 * 1024,
    blockBytes: 32 * 1024,
    keysMin: 32,
    revisionsMax: 8,
  }),
  // leases
  /** etcd's largest TTL, seconds. */
  leaseTtlSecondsMax: 9_000_000_000,
  /** Revokes proposed and not yet answered, as etcd bounds them. */
  leaseRevokesInFlightMax: 16,
  /** etcd's interval for checkpointing the remaining TTL of a long lease. */
  leaseCheckpointMs: 5 * 60_000,
  /** Leases per checkpoint entry (etcd's batch size), and checkpoint entries per half second. */
  leaseCheckpointsPerEntry: 1_000,
  leaseCheckpointEntriesPerStep: 500,
  /** Keep-alives queued on one stream before backpressure applies. */
  keepAlivesQueuedMax: 1_024,
  // authentication
  /** etcd's default `--auth-token-ttl`; also used when the flag is 0. */
  simpleTokenTtlSecondsDefault: 300,
  /** etcd's default `--bcrypt-cost`; also used when the flag is outside bcrypt's range. */
  bcryptCostDefault: 10,
  bcryptCostMin: 4,
  bcryptCostMax: 31,
  /** Simple tokens in memory, about 200 bytes each. The least recently used one is evicted. */
  simpleTokensMax: 100_000,
  /** Verified JWTs cached, so that a token is not verified again on every request. */
  verifiedTokensMax: 10_000,
  /** Longer tokens are verified but not cached. */
  verifiedTokenBytesMax: 4_096,
  /**
   * Passwords being hashed at once. Each holds a thread of Node's pool for tens of milliseconds;
   * the other threads are for the disk.
   */
  passwordHashesMax: 2,
  /**
   * Passwords that may wait for a check. A long password counts once for every started KiB. Further
   * requests are rejected. The queue is large enough for a crowd of clients that log in together
   * while the first check runs.
   */
  passwordHashesQueuedMax: 4_096,
  /**
   * How many verified passwords are remembered, so that a login needs no second bcrypt, and for how
   * long.
   */
  verifiedPasswordsMax: 10_000,
  verifiedPasswordMs: 5 * 60_000,
  // watches
  /** A response without `fragment` is closed at a revision's end once it has this many bytes. */
  watchResponseBytesSoftMax: 1_048_576,
  /** Replies to requests on one stream that a client may leave unread before it is cut off. */
  watchUnreadRepliesMax: 16_384,
  /** Requests queued on one stream while a watch's permission is being checked. */
  watchRequestsWaitingMax: 1_024,
  /** Changes per read of history (etcd's limit for one catch-up response, in revisions). */
  watchCatchUpChangesMax: 1_000,
  /** Target size of one read of history, which keeps each catch-up step short. */
  watchCatchUpBytesTarget: 4 * 1024 * 1024,
  /** Watchers that share one read of history (etcd's batch). */
  watchCatchUpWatchersMax: 512,
  /**
   * The most watchers that get events as the entries are applied. Further watchers read the events
   * from the history, in slices.
   */
  watchFanOutMax: 2_000,
  // store
  /**
   * If the store's file has grown by this much, a compaction waits for a checkpoint. The bound is
   * small because WAL writes queue behind the checkpoint's disk writes.
   */
  compactionGrowthBytesMax: 4 * 1024 * 1024,
  /** Records that one step of a compaction reads or deletes, and the bytes that it reads. */
  compactionStepRecords: 500,
  compactionStepBytesMax: 1024 * 1024,
  /** A compaction leaves two thirds of the time to clients that write. */
  compactionPace: Object.freeze({ restPerWork: 2, restMsMax: 50 }),
  // membership
  /** etcd's `--max-learners`. */
  learnersMax: 1,
  // peers
  /**
   * Messages waiting for one stream to one peer; beyond it they are dropped and raft is told
   * (etcd's size).
   */
  peerStreamQueueMax: 4_096,
  /**
   * Messages waiting for POST /raft to one peer (etcd's size). Messages that carry entries have a
   * second queue of this size.
   */
  peerPipelineQueueMax: 64,
  /** POST /raft requests under way to one peer (etcd's number), for each of the two queues. */
  peerPipelineWorkers: 4,
  /** Bytes of entries that may wait for one stream; further messages are dropped. */
  peerStreamUnsentBytesMax: 64 * 1024 * 1024,
  /** One raft message on a stream (etcd's limit). */
  peerMessageBytesMax: 512 * 1024 * 1024,
  /** Entries in one AppEntries frame: a sender cannot put more into its largest message. */
  peerFrameEntriesMax: 1_048_576,
  /** The message before the database in POST /raft/snapshot (etcd's limit since 3.7). */
  peerSnapshotMessageBytesMax: 64 * 1024 * 1024,
  /**
   * Body of POST /raft, one message: above raft's message size, because one entry may exceed it.
   */
  peerPostBytesMax: 64 * 1024 * 1024,
  /** Body of the small peer requests (leases, HashKV), as etcd bounds them. */
  peerSmallRequestBytesMax: 64 * 1024,
  /** Responses to the small peer requests; enough for a list of thousands of members. */
  peerSmallAnswerBytesMax: 16 * 1024 * 1024,
  /**
   * The most senders that are not yet members and get their answers by POST /raft. The oldest is
   * forgotten first.
   */
  peerRemotesMax: 64,
  /** Snapshots under way to all peers together (etcd's bound); a further one counts as failed. */
  peerSnapshotsMax: 16,
  /** A snapshot transfer that moves no byte for this long has failed, milliseconds. */
  peerSnapshotStallMs: 30_000,
  /** Timeout for the receiver to store a snapshot after its last byte was sent. */
  peerSnapshotAnswerMs: 300_000,
  /**
   * The interval between round-trip probes of each peer. At etcd's 4 s an idle connection is
   * closed, so a late probe would need a TLS handshake, and report that as the round-trip time.
   */
  peerProbeMs: 3_750,
  /** etcd's read and write deadline on a peer connection, milliseconds. */
  peerDeadlineMs: 5_000,
  /** Longest wait between two attempts to dial a stream, milliseconds (etcd's rate limit). */
  peerRedialMsMax: 100,
  // write-ahead log
  /** A quarter of etcd's segment, because every start verifies and rewrites the last one. */
  walSegmentBytes: 16_000_000,
  /** The size to which earlier versions filled a segment. */
  walFormerSegmentBytes: 64_000_000,
  /** etcd's `--max-wals`: obsolete segments kept for inspection. */
  walSegmentsKeptDefault: 5,
  /**
   * How many zeros are written per fsync when a segment is preallocated, unless the preallocation
   * has fallen behind. An append may have to wait for one such step.
   */
  walFillStepBytes: 512 * 1024,
  /**
   * If its writes average at least this size, the WAL lets a segment grow instead of filling it
   * with zeros first.
   */
  walLargeWriteBytes: 256 * 1024,
  /** Appends waiting for the disk. Consensus awaits each, so more indicate a bug and fail. */
  walWaitingAppendsMax: 10_000,
  /**
   * Slow-disk detection. It uses the median of recent fsyncs, so outliers do not count; etcd
   * recommends a p99 below 10 ms. A few probe writes are timed at startup.
   */
  slowDisk: Object.freeze({
    syncsKept: 64,
    syncsMin: 16,
    slowMs: 10,
    fineMs: 5,
    probeWrites: 16,
    probeBytes: 4_096,
    probeRestMs: 25,
    probeMsMax: 2_000,
  }),
  // snapshots
  /** etcd's `--max-snapshots`: `.snap` files kept. */
  snapFilesKeptDefault: 5,
  /** Chunk size for reading, hashing and streaming a database image (etcd sends 32 KiB). */
  bboltChunkBytes: 256 * 1024,
  /**
   * One transaction of an import that writes record by record, as the salvage of a damaged store
   * does.
   */
  importStep: Object.freeze({ records: 2_000, bytes: 4 * 1024 * 1024 }),
  /**
   * A bulk load fills a new store in key order. It sorts this much of an index in memory: about a
   * million keys of 40 bytes.
   */
  bulkLoadBytesMax: 96 * 1024 * 1024,
  /** A bulk load checks its memory, and hands pages to the disk, after this much. */
  bulkLoadStep: Object.freeze({ records: 500, bytes: 1024 * 1024 }),
  /** bbolt's largest value plus its key. A page that claims to be larger is corrupt. */
  bboltPageBytesMax: 2 ** 31 + 64 * 1024,
  /** First segment of a WAL created by an offline tool; the member extends it on first start. */
  walFirstSegmentBytes: 64 * 1024,
  /**
   * Entries measured between two turns of the event loop while a snapshot is planned: about a
   * millisecond.
   */
  bboltEntriesPerTurn: 500,
  /** Ends a turn early when entries come from disk, so that it blocks on one or two reads. */
  bboltTurnMs: 5,
  /** Ends a turn early when entries are large. */
  bboltBytesPerTurn: 512 * 1024,
  /**
   * A snapshot yields to clients after every chunk. While they write it also rests after each slice
   * of time, which leaves a core to the threads that sync and commit.
   */
  snapshotPace: Object.freeze({ sliceMs: 12, restPerWork: 0.08, restMsMax: 4 }),
  // defragmentation
  /** Total size of the keys written while the store is copied; beyond it the copy is aborted. */
  defragmentJournalBytesMax: 64 * 1024 * 1024,
  /** Keys copied per turn to catch up with writes, in addition to twice the number written. */
  defragmentKeysPerTurn: 1_000,
  /** Ends such a turn early when values are large. */
  defragmentBytesPerTurn: 4 * 1024 * 1024,
  /** Disk space left free during the copy, for the next WAL segment and for writes. */
  defragmentSpareBytes: 128 * 1024 * 1024,
  // client connections
  /** File descriptors that client connections must leave free for the member, as in etcd. */
  descriptorsReserved: 150,
  /** Reserved descriptors for probes and scrapes that come while connections are refused. */
  probeConnectionsSpare: 32,
  /** Minimum interval between log lines about refused connections. */
  connectionsRefusedMs: 10_000,
  /** Timeout for a connection's first bytes; Go's HTTP server waits five minutes for headers. */
  firstBytesTimeoutMs: 300_000,
  /** etcd's timeout from accepting a connection to the end of its TLS handshake. */
  tlsHandshakeTimeoutMs: 10_000,
  /** Timeout for the rest of a request body after the response has been sent. */
  lateBodyMs: 5_000,
  /** Minimum interval between log lines about refusals with the same address and reason. */
  refusalLogIntervalMs: 10_000,
  /** Pairs of address and reason tracked. An evicted pair may be logged again early. */
  refusalsRememberedMax: 1_000,
  /**
   * History for the status page: 15 minutes of samples (about 6 kB) and the latest events. The
   * page's data is rebuilt at most every `freshMs`, however many browsers poll it.
   */
  page: Object.freeze({ stepMs: 5_000, stepsMax: 180, eventsMax: 20, freshMs: 1_000 }),
  // HTTP/2 connections of clients
  /** Decoded header list size, counted as in RFC 7541; ample for a token of several KiB. */
  http2HeaderListBytesMax: 64 * 1024,
  /** A header block before decoding, with its CONTINUATION frames. */
  http2HeaderBlockBytesMax: 64 * 1024,
  /**
   * The largest header block fits into four full frames. More frames than this limit are a flood of
   * small or empty ones.
   */
  http2ContinuationFramesMax: 32,
  /**
   * Streams open at once on one connection, whatever `--max-concurrent-streams` allows (etcd's
   * default is no bound); about a kilobyte each.
   */
  http2StreamsMax: 65_536,
  /** Receive window of a stream, sized so that a large Put needs no extra round trips. */
  http2StreamWindowBytes: 1024 * 1024,
  http2ConnectionWindowBytes: 16 * 1024 * 1024,
  /**
   * Bytes of unfinished or undelivered requests held for one connection; beyond it streams are
   * reset.
   */
  http2UnreadBytesMax: 64 * 1024 * 1024,
  /**
   * The response of a write cannot wait for memory. While the memory account is full, such a
   * response is dropped if its connection already has this many bytes of unread responses.
   */
  http2UnreadAnswersBytes: 4 * 1024 * 1024,
  /** Bytes queued on one stream before its writer gets backpressure. */
  http2StreamQueueBytes: 128 * 1024,
  /**
   * Bytes handed to one socket that the kernel has not taken; further data stays with its stream.
   */
  http2SocketUnsentBytesMax: 1024 * 1024,
  /**
   * Pool of free 64 KiB output blocks: up to `max` under load (a thousand watchers of a busy key),
   * and `kept` when idle.
   */
  http2FreeBlocks: { max: 256, kept: 16 },
  /** A connection with this much unsent and no progress for `http2StalledMs` is closed. */
  http2StalledBytes: 1024 * 1024,
  http2StalledMs: 300_000,
  /**
   * The rate of streams that the peer resets unanswered within `http2RapidResetMs`, or that break
   * the protocol. The burst is large, because a member that was paused reads many calls together
   * with their cancellations.
   */
  http2Resets: { burst: 20_000, perSecond: 1_000 },
  http2RapidResetMs: 10,
  /** SETTINGS frames: each is acknowledged. A client sends one, or a few to tune its windows. */
  http2Settings: { burst: 100, perSecond: 1 },
  /** Empty DATA frames without END_STREAM. */
  http2EmptyFrames: { burst: 1_000, perSecond: 100 },
  /** gRPC-Go's timeout for the first SETTINGS frame of a connection. */
  http2HandshakeMs: 120_000,
  /** How long a closed connection waits for the peer to close its side. */
  http2LingerMs: 5_000,
  /** Interval between checks of connection timeouts. */
  http2SuperviseMs: 2_000,
  /** Maximum backoff when reconnecting to a discovery service. */
  discoveryReconnectMsMax: 5_000,
  /** Lower bound for `http2SuperviseMs` when the keepalive flags ask for short times. */
  http2SuperviseMsMin: 250,
  /** etcd's `--grpc-keepalive-interval` and `--grpc-keepalive-timeout`. */
  grpcKeepaliveMs: 7_200_000,
  grpcKeepaliveTimeoutMs: 20_000,
  /** etcd's `--grpc-keepalive-min-time`: minimum ping interval for a client with streams. */
  grpcPingMsMin: 5_000,
  /** gRPC-Go's minimum keepalive interval, and its minimum ping interval when no flag is set. */
  grpcKeepaliveMsMin: 1_000,
  grpcUnsetPingMsMin: 300_000,
  /** gRPC-Go's minimum ping interval without streams, and how many early pings it tolerates. */
  grpcIdlePingMsMin: 7_200_000,
  grpcPingStrikesMax: 2,
});

/**
 * The type of `limits` with any values. A simulated member gets limits that a short test reaches.
 */
export type Limits = Numbers<typeof limits>;

type Numbers<T> = { readonly [K in keyof T]: T[K] extends number ? number : Numbers<T[K]> };
