import type { Message } from '../../proto/generated/raftpb.ts';
import { MessageType } from '../../proto/generated/raftpb.ts';
import type { FetchedMembers } from '../consensus/peer/peer-client.ts';
import {
  alreadyBootstrapped,
  type ClaimedIdentity,
  clusterIdMismatch,
  earlierRunRefusal,
  firstRevisionMismatch,
} from './first-start-check.ts';

/**
 * A peer's answer. `isCurrent` means that it had a leader and had applied all committed entries.
 */
export type PeerReport = FetchedMembers & { readonly isCurrent?: boolean };

/**
 * Combines the peers' answers about a starting member.
 *
 * One peer of the member's own cluster is enough to prove that the member ran before. More peers
 * are needed to prove that it belongs to another cluster, or to a cluster with the same ids and
 * other data: so many that the rest cannot form a quorum with it. Otherwise one misconfigured
 * member could keep the others from forming their cluster.
 *
 * A member whose log has seen no leader is accepted as new in two cases. Either the logs of a
 * quorum, its own included, show that no election has taken place. Or there was an election, and a
 * peer that follows a leader confirms that the member never ran. Other peers may be out of date,
 * and trusting them could lose entries that this member had acknowledged.
 */
export class PeerVerdicts {
  readonly #claimed: ClaimedIdentity;
  readonly #hasSeenNoLeader: boolean;
  readonly #agreeing = new Set<bigint>();
  readonly #foreign = new Map<bigint, bigint>();
  /** Terms of the last log entries, by member; elected leaders have terms from 2 on. */
  readonly #logTerms = new Map<bigint, number>();
  #hasFormed = false;
  #isCleared = false;

  constructor(claimed: ClaimedIdentity, hasSeenNoLeader: boolean) {
    this.#claimed = claimed;
    this.#hasSeenNoLeader = hasSeenNoLeader;
  }

  get isEnough(): boolean {
    if (this.#hasSeenNoLeader && this.#hasFormed) return this.#isCleared;
    const agreeing = [...this.#agreeing].filter((peer) => this.hasAgreed(peer));
    return agreeing.length >= this.#needed;
  }

  /** True if only a peer that follows a leader can confirm that the member is new. */
  get needsCurrent(): boolean {
    return this.#hasSeenNoLeader && this.#hasFormed;
  }

  hasAgreed(peer: bigint): boolean {
    if (!this.#agreeing.has(peer)) return false;
    return !this.#hasSeenNoLeader || (!this.#hasFormed && this.#logTerms.has(peer));
  }

  /** Learns log terms from raft messages, because Go etcd does not report them when asked. */
  overheard({ from, type, term, logTerm }: Message): void {
    if (!this.#claimed.members.some(({ id }) => id === from)) return;
    const isVote = type === MessageType.MsgVote || type === MessageType.MsgPreVote;
    const isLeaders = type === MessageType.MsgApp || type === MessageType.MsgHeartbeat;
    if (isVote || isLeaders) this.#noteLogTerm(from, isVote ? logTerm : term);
  }

  /** Records an answer. Returns the reason if the member must stop. */
  heard(peer: bigint, said: PeerReport): Error | undefined {
    if (this.#isForeign(said)) {
      this.#foreign.set(peer, said.clusterId);
      const left = this.#claimed.members.length - 1 - this.#foreign.size;
      return left >= this.#needed ? undefined : this.#misfit(said);
    }
    this.#foreign.delete(peer);
    if (said.logTerm !== undefined) this.#noteLogTerm(peer, said.logTerm);
    // Members publish their client URLs through the log, which takes a leader.
    if (said.members.some(({ clientUrls }) => clientUrls.length > 0)) this.#hasFormed = true;
    const problem = this.#hasSeenNoLeader ? this.#earlierRun(said) : undefined;
    if (problem !== undefined) return problem;
    this.#agreeing.add(peer);
    if (said.isCurrent === true) this.#isCleared = true;
    return undefined;
  }

  #isForeign({ clusterId, firstRevision }: PeerReport): boolean {
    if (clusterId !== this.#claimed.clusterId) return true;
    const own = this.#claimed.firstRevision;
    return own !== undefined && firstRevision !== undefined && firstRevision !== own;
  }

  #misfit(said: PeerReport): Error {
    const { clusterId } = this.#claimed;
    const others = [...this.#foreign.values()].filter((id) => id !== clusterId);
    if (others.length > 0) return clusterIdMismatch(this.#claimed, others);
    const problem = this.#hasSeenNoLeader ? earlierRunRefusal(this.#claimed, said) : undefined;
    return problem ?? firstRevisionMismatch(this.#claimed, said.firstRevision);
  }

  #earlierRun(said: PeerReport): Error | undefined {
    const { memberId, members, dataDir } = this.#claimed;
    const problem = earlierRunRefusal(this.#claimed, said);
    if (problem !== undefined || !this.#hasFormed) return problem;
    // The cluster is so small that every quorum includes this member. There was an election, so
    // this member has voted before.
    return members.length - 1 <= this.#needed ? alreadyBootstrapped(memberId, dataDir) : undefined;
  }

  #noteLogTerm(peer: bigint, term: number): void {
    this.#logTerms.set(peer, term);
    if (term > 1) this.#hasFormed = true;
  }

  /** The number of peers that form a quorum with this member. */
  get #needed(): number {
    return Math.floor(this.#claimed.members.length / 2);
  }
}
