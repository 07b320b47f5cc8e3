/** The TypeScript type of each 64-bit field, by its name in proto/. */

/** These use all 64 bits, and become `bigint`. */
const identities = namesIn(`
  ClusterID ID NodeID cluster_id ended_leases from id ids leader leader_id learners learners_next
  lease lease_sum memberID member_ID member_id node_id revoked_lease source_id targetID to vote
  voters voters_outgoing watch_id
`);

/** These become `number`, which is faster. A value beyond 2^53 is clamped when it is read. */
const quantities = namesIn(`
  RemainingTTL TTL applied_index at_ms authRevision auth_revision bumped_revision bytes_in bytes_out
  commit commit_index compact_revision complete_ms count create_revision dbSize dbSizeInUse
  dbSizeQuota deleted errors first_revision full_volume_bytes grantedTTL hash_revision held_leases
  history_bytes history_versions index last_index last_revision last_term late_leases limit
  live_bytes live_keys logTerm longest_wait_ms max_create_revision max_mod_revision micros
  millis_since_leader min_create_revision min_mod_revision mod_revision not_after_seconds
  not_before_seconds promoted_index raftAppliedIndex raftIndex raftTerm raft_term received_ms
  refused rejectHint remaining_TTL remaining_bytes requests rev revision revisions_behind
  scanned_keys seeded_ms slow_watchers source_bytes source_revision start_revision store_bytes term
  report_clock_ms request_bytes txn_ops refusals size_bytes used_bytes
  type used_ms version waited_ms watchers window_ms writes until_ms ms
`);

export function isIdentity(name: string): boolean {
  if (identities.has(name)) return true;
  if (quantities.has(name)) return false;
  throw new Error(`list the 64-bit field ${name} in tools/gen-proto/wide-fields.ts`);
}

function namesIn(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
