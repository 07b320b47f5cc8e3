import { assert } from '../../../base/assert.ts';
import type { Random } from '../../../base/random.ts';
import type { ConfState, Entry, HardState } from '../../../proto/generated/raftpb.ts';
import { type Limits, limits as usualLimits } from '../../config/limits.ts';
import type { InflightLimits } from './progress/inflights.ts';

/** A member's fixed settings. Times are in ticks; the caller decides how long a tick is. */
export type RaftConfig = InflightLimits & {
  readonly id: bigint;
  /**
   * Followers campaign after a random [electionTicks, 2 * electionTicks) ticks without a leader.
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Ask for votes without a new term first (dissertation section 9.6). */
  readonly preVote: boolean;
  /** A leader without a quorum steps down, and followers of a live leader ignore candidates. */
  readonly checkQuorum: boolean;
  /** Bytes of entries in one MsgApp; a single larger entry still travels alone. */
  readonly maxMessageBytes: number;
  /** Bytes and entries of one `Ready.apply`; a single larger entry still comes alone. */
  readonly maxApplyBytes: number;
  readonly maxApplyEntries: number;
  /** Bytes of proposals that the leader has not seen applied; etcd: unlimited (Infinity). */
  readonly maxUncommittedBytes: number;
  /** Reads that wait for a quorum or for the first commit of the term; more are dropped. */
  readonly maxPendingReads: number;
  /**
   * If false, a new commit index waits for the next entries, a heartbeat or `sendCommit`, unless
   * the follower is waiting for it. Under load this saves a round trip per follower and write.
   */
  readonly tellsCommitAtOnce: boolean;
  /** Draws the election timeout, once per term and role change. */
  readonly random: Random;
};

/**
 * What a member finds on its disk. `confState` is the configuration as of `appliedIndex`; `entries`
 * follow `snapshotIndex` without a gap and reach at least to `appliedIndex`.
 */
export type RestoredState = {
  readonly hardState: HardState;
  readonly confState: ConfState;
  /** Index and term of the entry before `entries[0]`; zero for a log that starts at 1. */
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly entries: readonly Entry[];
  readonly appliedIndex: number;
};

/** etcd's fixed raft settings, combined with those that come from flags. */
export function etcdRaftConfig(
  own: Pick<RaftConfig, 'id' | 'electionTicks' | 'heartbeatTicks' | 'preVote' | 'random'>,
  limits: Limits = usualLimits,
): RaftConfig {
  return {
    ...own,
    checkQuorum: true,
    maxMessageBytes: limits.raftMessageBytesMax,
    maxInflightMessages: limits.raftInflightMessagesMax,
    maxInflightBytes: limits.raftInflightBytesMax,
    maxApplyBytes: limits.raftApplyBytesMax,
    maxApplyEntries: limits.raftApplyEntriesMax,
    maxUncommittedBytes: Infinity,
    maxPendingReads: limits.raftPendingReadsMax,
    tellsCommitAtOnce: true,
  };
}

export function assertConfig(config: RaftConfig): void {
  assert(config.id !== 0n, 'a member id is not zero');
  assert(config.heartbeatTicks > 0, 'heartbeatTicks must be positive');
  assert(
    config.electionTicks > config.heartbeatTicks,
    'electionTicks must be greater than heartbeatTicks',
  );
  assert(config.maxInflightMessages > 0, 'maxInflightMessages must be positive');
  assert(config.maxApplyEntries > 0, 'maxApplyEntries must be positive');
}
