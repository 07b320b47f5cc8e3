import type { OutageCause } from '../../base/reports/outage.ts';
import type { OutageError } from '../../proto/errors.ts';
import type { InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import type { ConfChangeInit } from '../../proto/generated/raftpb.ts';
import type { DecodedRequest } from '../state/apply/applier.ts';
import type { Member } from '../state/membership/member.ts';
import type { Caller } from './caller.ts';

export type { DecodedRequest } from '../state/apply/applier.ts';
export type { Caller } from './caller.ts';

/** What a service gets back for a request that went through the log. */
export type Answer = {
  /**
   * The encoded response message without its header (field 1); the API layer puts the header in
   * front.
   */
  readonly body: Uint8Array;
  /** The store's revision for the header. */
  readonly revision: number;
};

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export type ConsensusStatus = {
  readonly term: number;
  /** 0n while no leader is known. */
  readonly leader: bigint;
  readonly role: Role;
  readonly isLearner: boolean;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** 0 on the leader itself. */
  readonly millisSinceLeaderHeard: number;
};

/**
 * An outage is a time in which a member cannot serve, and that lasts longer than an election. This
 * says why the member cannot serve, and for how long.
 */
export type Outage = {
  readonly cause: OutageCause;
  readonly forMs: number;
  /** False if only writes fail, because the member has applied all that a quorum has committed. */
  readonly blocksReads: boolean;
};

/** The member's diagnosis of itself; see member-health.ts. */
export interface Health {
  /** Undefined while the member can serve. */
  readonly outage: Outage | undefined;
  /**
   * True during an outage, and once trouble that may become one has lasted an election timeout. A
   * damaged store does not count, because the member still commits and applies entries.
   */
  readonly isInDoubt: boolean;
  /** True if entries are not being applied, for whatever reason. */
  readonly isStalled: boolean;
  /**
   * True for a short time after the start or after a leader's last message, when a new leader is
   * probably about to be elected.
   */
  readonly expectsLeader: boolean;
  /** Grows while a quorum commits entries that this member cannot sync or acknowledge. */
  readonly missedCommits: number;
}

export type ForgetLeaderRequest = {
  readonly leaderId: bigint;
  readonly term: number;
  readonly campaign: boolean;
};

/** What a member did about a request to forget its leader; see docs/adr/0008-failover.md. */
export type ForgetLeaderOutcome = {
  readonly did: 'forgotten' | 'already-leaderless' | 'no-longer-so' | 'is-leader';
  readonly campaigning: boolean;
};

/** The replicated log as services see it. The only way a service changes anything. */
export interface Consensus {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  status(): ConsensusStatus;
  /** Cheap accessors for the status fields that every request needs. */
  readonly term: number;
  readonly leader: bigint;
  readonly isLearner: boolean;
  /** True if every acknowledged write is applied here, so a read needs no barrier. */
  readonly canReadNow: boolean;
  readonly health: Health;
  /** While this error is set, every request that needs the leader or the log fails with it. */
  readonly refusal: OutageError | undefined;
  /**
   * Sets or clears `refusal`. Waiting requests fail too, and those that may still take effect get a
   * timeout instead of the refusal. If the outage is `Damaged`, waiting requests still complete.
   */
  refuse(refusal: OutageError | undefined): void;
  /**
   * Proposes one request and waits until this member applied it.
   * Throws an EtcdError: what apply answered, or Timeout…, NoLeader, RequestTooManyRequests,
   * RequestTooLarge, Stopped, Canceled.
   */
  propose(request: InternalRaftRequestInit, signal?: AbortSignal): Promise<Answer>;
  /**
   * Like `propose`, but reports to `caller`; immediate rejections are thrown. `decoded` is the same
   * request with all fields set. This member applies that object, so it must not be modified.
   */
  proposeFor(
    request: InternalRaftRequestInit,
    caller: Caller<Answer>,
    decoded?: DecodedRequest,
  ): void;
  /**
   * A linearizable read barrier (ReadIndex): after it, local reads include every write acknowledged
   * before the call.
   */
  readBarrier(signal?: AbortSignal): Promise<void>;
  /** Like `readBarrier`, but reports to `caller`; immediate rejections are thrown. */
  readBarrierFor(caller: Caller<void>): void;
  /**
   * Proposes one membership change and waits until it is applied here; resolves with the new member
   * list.
   */
  proposeConfChange(change: ConfChangeInit, signal?: AbortSignal): Promise<readonly Member[]>;
  /**
   * Moves leadership; resolves when the target leads. Throws NotLeader, BadLeaderTransferee,
   * TimeoutLeaderTransfer.
   */
  transferLeadership(target: bigint, signal?: AbortSignal): Promise<void>;
  forgetLeader(request: ForgetLeaderRequest): ForgetLeaderOutcome;
  /**
   * Subscribes to changes of leader, term, role, learner state or `refusal`. Returns an unsubscribe
   * function.
   */
  onChange(listener: () => void): () => void;
  /**
   * True if this member leads, its process has not been paused, and has recently heard from a
   * quorum.
   */
  hasLeaderLease(nowMs: number): boolean;
  /**
   * Confirms that this member leads. False if another member leads or no quorum answers in time.
   */
  ensureLeadership(signal?: AbortSignal): Promise<boolean>;
  /**
   * Progress of a member as the leader sees it; undefined when this member does not lead or does
   * not know it.
   */
  matchIndexOf(member: bigint): number | undefined;
  /** The peers that have been silent for `ms`: a follower's leader, or a leader's followers. */
  missedPeers(ms: number): readonly bigint[];
}
