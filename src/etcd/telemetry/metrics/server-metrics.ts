import { exponentialBuckets, type Instruments } from './instruments.ts';

export type ServerMetrics = ReturnType<typeof serverMetrics>;

/** Leadership, proposals, reads through the leader, versions and health. */
export function serverMetrics(make: Instruments) {
  return {
    ...leadershipMetrics(make),
    ...requestMetrics(make),
    ...identityMetrics(make),
    ...sharingMetrics(make),
    ...comparisonMetrics(make),
  };
}

function comparisonMetrics(make: Instruments) {
  return {
    memberDiffers: make.gauge(
      'etcd_ts_member_differs',
      "1 for each member whose store this one has found to differ from the others'.",
      ['server_id'],
    ),
    membersEqualSeconds: make.optionalGauge(
      'etcd_ts_members_equal_timestamp_seconds',
      'When this member last found the stores of all voters equal.',
    ),
  };
}

function sharingMetrics(make: Instruments) {
  return {
    queueWaitSeconds: make.counter(
      'etcd_ts_queue_wait_seconds_total',
      'Time that costly work has waited for its turn.',
      ['resource'],
    ),
    queueLongWaits: make.counter('etcd_ts_queue_long_waits_total', 'Waits of more than 100 ms.', [
      'resource',
    ]),
    queueRefusals: make.counter(
      'etcd_ts_queue_refusals_total',
      'Requests refused by a full queue, and clients whose unread responses were ended.',
      ['resource'],
    ),
    endings: make.counter(
      'etcd_ts_endings_total',
      'Connections, streams and calls that the member ended by its own choice.',
      ['reason'],
    ),
    readThreads: make.gauge(
      'etcd_ts_read_threads',
      'Threads that run for long lists and snapshots.',
    ),
    readThreadSlices: make.counter(
      'etcd_ts_read_thread_slices_total',
      'Slices of work that read threads have done.',
    ),
    readThreadFailures: make.counter(
      'etcd_ts_read_thread_failures_total',
      'Read threads that failed and left their work to the event loop.',
    ),
    longSlices: make.counter(
      'etcd_ts_long_slices_total',
      'Slices of work that held up the event loop for more than 50 ms.',
    ),
    clientBytes: make.gauge(
      'etcd_ts_client_memory_bytes',
      'Memory held for requests, responses and events.',
    ),
    clientCapacityBytes: make.gauge(
      'etcd_ts_client_memory_capacity_bytes',
      'Memory that requests, responses and events may take.',
    ),
  };
}

function leadershipMetrics(make: Instruments) {
  return {
    hasLeader: make.gauge('etcd_server_has_leader', '1 while this member knows a leader.'),
    isLeader: make.gauge('etcd_server_is_leader', '1 while this member leads.'),
    isLearner: make.gauge('etcd_server_is_learner', '1 while this member is a learner.'),
    outageSeconds: make.gauge(
      'etcd_ts_outage_seconds',
      'How long this member has been unable to serve, by cause; 0 for every other cause.',
      ['cause'],
    ),
    storeDamaged: make.gauge(
      'etcd_ts_store_damaged',
      '1 while this member has a finding of damage in its store.',
    ),
    leaderChanges: make.counter(
      'etcd_server_leader_changes_seen_total',
      'Leader changes seen by this member.',
    ),
    leaderSuspicions: make.counter(
      'etcd_ts_leader_suspicions_total',
      'Times this member suspected that its leader was dead.',
      ['reason'],
    ),
    leadersForgotten: make.counter(
      'etcd_ts_leaders_forgotten_total',
      'Suspicions of this member that an election followed.',
      ['reason'],
    ),
    leaderPatienceSeconds: make.gauge(
      'etcd_ts_leader_patience_seconds',
      'The silence after which this member suspects its leader; 0 if silence does not count.',
    ),
    auditLinesLost: make.counter(
      'etcd_ts_audit_lines_lost_total',
      'Lines of the audit log that were dropped because its output was too slow or full.',
    ),
    learnerPromoteSuccesses: make.counter(
      'etcd_server_learner_promote_successes',
      'Learners promoted while this member led.',
    ),
    learnerPromoteFailures: make.counter(
      'etcd_server_learner_promote_failures',
      'Learners not promoted while this member led.',
      ['Reason'],
    ),
    heartbeatSendFailures: make.counter(
      'etcd_server_heartbeat_send_failures_total',
      'Heartbeats the leader could not send in time.',
    ),
  };
}

function requestMetrics(make: Instruments) {
  return {
    slowApplies: make.counter(
      'etcd_server_slow_apply_total',
      'Applied requests that took longer than the warning duration.',
    ),
    applySeconds: make.histogram(
      'etcd_server_apply_duration_seconds',
      'How long applying a request took.',
      exponentialBuckets(0.0001, 20),
      ['version', 'op', 'success'],
    ),
    rangeSeconds: make.histogram(
      'etcd_server_range_duration_seconds',
      'How long a range took in the store.',
      exponentialBuckets(0.0001, 20),
      ['success'],
    ),
    requestSeconds: make.histogram(
      'etcd_server_request_duration_seconds',
      'How long a request took from its arrival in the server to its answer.',
      exponentialBuckets(0.001, 14),
      ['type', 'success'],
    ),
    proposalsCommitted: make.gauge('etcd_server_proposals_committed_total', 'The commit index.'),
    logLastIndex: make.gauge('etcd_ts_log_last_index', 'The index of the last log entry.'),
    logLastTerm: make.gauge('etcd_ts_log_last_term', 'The term of the last log entry.'),
    voters: make.gauge('etcd_ts_voter', 'The voting members that this one knows.', ['server_id']),
    proposalsApplied: make.gauge('etcd_server_proposals_applied_total', 'The applied index.'),
    proposalsPending: make.gauge(
      'etcd_server_proposals_pending',
      'Proposals that wait for their entry to be applied.',
    ),
    proposalsFailed: make.counter('etcd_server_proposals_failed_total', 'Proposals that failed.'),
    readIndexesFailed: make.counter(
      'etcd_server_read_indexes_failed_total',
      'Read barriers that failed.',
    ),
    slowReadIndexes: make.counter(
      'etcd_server_slow_read_indexes_total',
      'Read barriers that were late or timed out.',
    ),
    snapshotApplying: make.gauge(
      'etcd_server_snapshot_apply_in_progress_total',
      '1 while a received snapshot is being applied.',
    ),
    quotaBytes: make.gauge(
      'etcd_server_quota_backend_bytes',
      'Size of the backend above which writes are refused.',
    ),
  };
}

function identityMetrics(make: Instruments) {
  return {
    filesOpen: make.gauge('os_fd_used', 'Files and sockets that this process has open.'),
    filesMax: make.gauge('os_fd_limit', 'Files and sockets that this process may have open.'),
    anonymousBytes: make.gauge(
      'etcd_ts_memory_anonymous_bytes',
      "Memory that the kernel cannot reclaim, and that counts against a container's limit.",
    ),
    memoryLimitBytes: make.gauge(
      'etcd_ts_memory_limit_bytes',
      'The memory limit of the container or unit; 0 without one.',
    ),
    clientRequests: make.counter(
      'etcd_server_client_requests_total',
      'Requests by the API version their client names.',
      ['type', 'client_api_version'],
    ),
    version: make.gauge('etcd_server_version', 'The etcd version served.', ['server_version']),
    id: make.gauge('etcd_server_id', 'The id of this member in hexadecimal.', ['server_id']),
    featureEnabled: make.gauge('etcd_server_feature_enabled', '1: the feature is on.', [
      'name',
      'stage',
    ]),
    clusterVersion: make.gauge('etcd_cluster_version', 'The version the cluster agreed on.', [
      'cluster_version',
    ]),
    alarms: make.gauge('etcd_debugging_server_alarms', 'Alarms that are active.', [
      'server_id',
      'alarm_type',
    ]),
    leaseExpired: make.counter(
      'etcd_debugging_server_lease_expired_total',
      'Leases this member revoked because they expired.',
    ),
    healthSuccess: make.counter('etcd_server_health_success', 'Successful /health checks.'),
    healthFailures: make.counter('etcd_server_health_failures', 'Failed /health checks.'),
    healthcheck: make.gauge('etcd_server_healthcheck', 'The last result of a probe check.', [
      'type',
      'name',
    ]),
    healthchecks: make.counter('etcd_server_healthchecks_total', 'Probe checks by their result.', [
      'type',
      'name',
      'status',
    ]),
  };
}
