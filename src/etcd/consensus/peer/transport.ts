import type { LeaseTimeToLiveResponseInit } from '../../../proto/generated/etcdserverpb.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import type { Member } from '../../state/membership/member.ts';
import type { SnapshotDatabase } from '../../state/state-readers.ts';
import type { UsersHash } from '../leader/compare-members.ts';

/**
 * The transport between members. Delivery is best effort: raft tolerates lost, repeated and
 * reordered messages, so every queue is bounded and overflow is dropped and reported.
 */
export interface PeerTransport {
  /** Listens, and dials every peer known so far. */
  start(): Promise<void>;
  /** Never blocks. Messages to unknown members are dropped; MsgSnap goes through `sendSnapshot`. */
  send(messages: readonly Message[]): void;
  /** Sends a MsgSnap and the database that belongs to it. Closes `database` in every case. */
  sendSnapshot(message: Message, database: SnapshotDatabase): void;
  /**
   * Sets the peers; the list may include this member. `removed` identifies permanently removed ids.
   * Remaining peers keep their connections, even if their URLs change.
   */
  setPeers(members: readonly PeerAddress[], removed: (id: bigint) => boolean): void;
  /** The monotonic time since which the peer has been reachable; undefined if it is not. */
  activeSinceMs(id: bigint): number | undefined;
  /** Closes every connection and listener. Nothing is stepped or reported afterwards. */
  stop(): Promise<void>;
}

export type PeerAddress = { readonly id: bigint; readonly peerUrls: readonly string[] };

/** The transport's calls into its member. Errors are EtcdErrors where etcd has one. */
export interface PeerHandlers {
  /** Returns `removed` if the sender was removed, or `not-for-us` if the recipient is not us. */
  step(message: Message): 'ok' | 'removed' | 'not-for-us';
  reportUnreachable(id: bigint): void;
  reportSnapshot(id: bigint, ok: boolean): void;
  /**
   * A stream from a running peer broke. With `refused`, its port is closed too, so the process is
   * gone. Called at most once with each reason until the peer is back.
   */
  peerDisconnected(id: bigint, evidence: DisconnectEvidence): void;
  /** Stores the database, durably, then steps the message. Rejects when either fails. */
  receiveSnapshot(message: Message, database: AsyncIterable<Uint8Array>): Promise<void>;
  /** The member list, once everything known to be committed at startup is applied. */
  members(): Promise<readonly Member[]>;
  /** The term of this member's last log entry. */
  logTerm(): number;
  versionJson(): string;
  /** The signal aborts when the peer stops waiting. */
  hashKv(revision: number, signal: AbortSignal): Promise<PeerHashKv>;
  users(): UsersHash;
  /** `token` belongs to the client whose request was forwarded. */
  promoteMember(id: bigint, token: string | undefined): Promise<readonly Member[]>;
  /** Renews a lease and returns its TTL in seconds. First waits for committed entries to apply. */
  renewLease(id: bigint): Promise<number>;
  leaseTimeToLive(id: bigint, keys: boolean): Promise<LeaseTimeToLiveResponseInit>;
  downgradeEnabled(): Promise<boolean>;
  /** True while this member knows that its store is damaged, or is about to stop. */
  isUnfit(): boolean;
  /** The answer to `GET /serving`; undefined without `--drain-when-unhealthy`. */
  servingJson(): Promise<string> | undefined;
  /** A peer says that this member was removed for good: it has to stop. */
  removedByPeers(): void;
}

export type DisconnectEvidence = 'stream-broken' | 'refused';

export type PeerHashKv = {
  /** The store's revision when the hash was made. */
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
  /**
   * Our extension, sent for a revision without live keys: the hash that a compaction at that
   * revision would have.
   */
  readonly compactionHash?: number;
  /** Our extension: whether the store was copied from another member's; see `StoreHash`. */
  readonly isCopy?: boolean;
};

/** This member's identity as sent to every peer. Fixed for the life of the transport. */
export type PeerIdentity = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Three-part version of the etcd we claim to be; peers crash on anything else. */
  readonly serverVersion: string;
  readonly advertisePeerUrls: readonly string[];
  /** The revision at which this member's store began; see state/first-revision.ts. */
  readonly firstRevision?: () => number | undefined;
  readonly isReplica?: () => boolean;
};

/** Counters behind etcd_network_*; `id` is always the other member. */
export interface PeerMetrics {
  sentBytes(id: bigint, bytes: number): void;
  receivedBytes(id: bigint, bytes: number): void;
  sendFailed(id: bigint): void;
  receiveFailed(id: bigint): void;
  active(id: bigint, isActive: boolean): void;
  roundTrip(id: bigint, seconds: number): void;
  snapshotSend(id: bigint, event: SnapshotEvent): void;
  snapshotReceive(id: bigint, event: SnapshotEvent): void;
}

export type SnapshotEvent =
  | { readonly kind: 'started' }
  | { readonly kind: 'succeeded'; readonly seconds: number }
  | { readonly kind: 'failed' };

/**
 * The interval at which the streams to each peer are checked (a link tick). Every such tick sends a
 * heartbeat on each stream. The interval ignores this member's own timeouts, because the peer may
 * use the shortest ones allowed.
 */
export const linkTickMs = limits.peerDeadlineMs / 3;

/**
 * True for the messages that can be large. They never share a connection or a queue with
 * heartbeats, votes, reads and their answers.
 */
export function carriesEntries({ type }: Message): boolean {
  return type === MessageType.MsgApp || type === MessageType.MsgProp;
}

/** Converts a timeout to link ticks. */
export function ticksOf(timeoutMs: number): number {
  return Math.round(timeoutMs / linkTickMs);
}
