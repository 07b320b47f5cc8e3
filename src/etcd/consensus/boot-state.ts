import type { Entry, HardState } from '../../proto/generated/raftpb.ts';
import type { Member } from '../state/membership/member.ts';
import type { Wal } from '../storage/wal/wal.ts';

/** A member's open WAL and the data that raft starts from. */
export type Boot = {
  readonly wal: Wal;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Members known from flags or peers, used while the state is still empty. */
  readonly knownMembers: readonly Member[];
  readonly hardState: HardState;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly entries: readonly Entry[];
  /** True if a WAL already existed. */
  readonly isRestart: boolean;
  /** True if only the peers can tell whether this member ran before; see first-start-check.ts. */
  readonly hasSeenNoLeader: boolean;
  /**
   * The revision at which the cluster's store began; see first-revision.ts. A joining member learns
   * it from its peers.
   */
  readonly firstRevision?: number | undefined;
};
