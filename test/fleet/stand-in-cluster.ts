/** What the members of one stand-in cluster agree on: members, leader, log position and users. */
import { createHash } from 'node:crypto';
import type {
  ConsensusStatus,
  ForgetLeaderOutcome,
  ForgetLeaderRequest,
} from '../../src/etcd/consensus/consensus.ts';
import { EtcdError } from '../../src/proto/errors.ts';
import { AuthModel } from '../sim/operator/auth-model.ts';

/** The server's default. */
export const HEARTBEAT_MS = 100;
/** Between the server's default election timeout and twice that. */
const ELECTION_MS = 1_500;
/** How long a learner takes to receive the store. */
const COPY_MS = 5_000;

export type Listed = {
  readonly id: bigint;
  readonly peerUrl: string;
  /** Empty until it has started. */
  name: string;
  isLearner: boolean;
  isUp: boolean;
  stoppedMs: number;
  /** When a learner has the whole log. */
  copiedMs: number;
};

/** An id of sixteen hexadecimal digits. */
function idOf(text: string): bigint {
  return createHash('sha256').update(text).digest().readBigUInt64BE() | (1n << 63n);
}

export class StandInCluster {
  readonly id: bigint;
  members: Listed[];
  auth = new AuthModel();
  leader = 0n;
  term = 1;
  index = 100;
  /** How many learners have become voters. */
  promotions = 0;
  readonly #listeners = new Set<() => void>();
  readonly #heartbeats = new Set<() => void>();
  /** When the leader was last heard, if it is gone. */
  #heardMs: number | undefined = performance.now();
  #isElecting = false;

  constructor(token: string, peerUrls: readonly string[]) {
    this.id = idOf(token);
    this.members = peerUrls.map((peerUrl) => this.#newMember(peerUrl, false));
  }

  /** A cluster in the same state under other names, whose members count as running. */
  copy(token: string, renamed: (peerUrl: string) => string): StandInCluster {
    const peerUrls = this.members.map(({ peerUrl }) => renamed(peerUrl));
    const copy = new StandInCluster(token, peerUrls);
    for (const [at, member] of copy.members.entries()) {
      Object.assign(member, { name: this.members[at]?.name, isUp: true });
      if (this.members[at]?.id === this.leader) copy.leader = member.id;
    }
    copy.#heardMs = undefined;
    return Object.assign(copy, { auth: this.auth.copy(), term: this.term, index: this.index });
  }

  get hasQuorum(): boolean {
    const voters = this.members.filter(({ isLearner }) => !isLearner);
    return 2 * voters.filter(({ isUp }) => isUp).length > voters.length;
  }

  /** Whether a living leader can commit. */
  get isLed(): boolean {
    return this.#heardMs === undefined && this.hasQuorum;
  }

  /** Changes with the members and the users. */
  get summary(): string {
    const members = this.members.map(({ id, name, isLearner }) => [id, name, isLearner]);
    return [members, this.auth.isEnabled, this.auth.revision].join();
  }

  /** The peers that have been silent for `ms`: a follower's leader, or a leader's followers. */
  missedBy({ id: own }: Listed, ms: number): readonly bigint[] {
    const missed = [];
    for (const { id, isUp, stoppedMs } of this.members) {
      if (isUp || (own !== this.leader && id !== this.leader)) continue;
      if (performance.now() - stoppedMs > ms) missed.push(id);
    }
    return missed;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Only the first heartbeats after a member starts or stops can change a report, and only those
   * happen: thousands of streams would otherwise keep this process busy.
   */
  onHeartbeat(listener: () => void): () => void {
    this.#heartbeats.add(listener);
    return () => this.#heartbeats.delete(listener);
  }

  statusOf(member: Listed): ConsensusStatus {
    const { leader, term } = this;
    const nowMs = performance.now();
    const index = nowMs < member.copiedMs ? 0 : this.index;
    return {
      leader,
      term,
      isLearner: member.isLearner,
      lastTerm: term,
      lastIndex: index,
      commitIndex: index,
      appliedIndex: index,
      role: leader === member.id ? 'leader' : 'follower',
      millisSinceLeaderHeard: nowMs - (this.#heardMs ?? nowMs),
    };
  }

  started(peerUrl: string, name: string): Listed {
    const member = this.members.find((one) => one.peerUrl === peerUrl);
    if (member === undefined) throw new Error(`${peerUrl} is not in the member list`);
    if (member.isLearner) member.copiedMs = performance.now() + COPY_MS;
    Object.assign(member, { name, isUp: true });
    this.#beatLater();
    this.#electLater();
    return member;
  }

  stopped(member: Listed): void {
    Object.assign(member, { isUp: false, stoppedMs: performance.now() });
    if (member.id === this.leader || !this.hasQuorum) this.#heardMs ??= performance.now();
    this.#beatLater();
    this.#electLater();
  }

  forgetLeader(member: Listed, request: ForgetLeaderRequest): ForgetLeaderOutcome {
    if (member.id === this.leader) return { did: 'is-leader', campaigning: false };
    const isOver = this.leader !== 0n && this.leader !== request.leaderId;
    if (isOver || request.term !== this.term) return { did: 'no-longer-so', campaigning: false };
    if (request.campaign && this.hasQuorum) queueMicrotask(() => this.lead(member));
    return { did: 'forgotten', campaigning: request.campaign };
  }

  lead(member: Listed): void {
    this.leader = member.id;
    this.term += 1;
    this.index += 1;
    this.#heardMs = undefined;
    this.#changed();
  }

  addLearner(peerUrl: string): void {
    if (this.members.some((one) => one.peerUrl === peerUrl)) throw new EtcdError('PeerURLExist');
    if (this.members.some(({ isLearner }) => isLearner)) throw new EtcdError('TooManyLearners');
    this.members.push(this.#newMember(peerUrl, true));
    this.index += 1;
  }

  promote(id: bigint): void {
    const member = this.listed(id);
    if (!member.isLearner) throw new EtcdError('MemberNotLearner');
    if (performance.now() < member.copiedMs) throw new EtcdError('LearnerNotReady');
    member.isLearner = false;
    this.promotions += 1;
    this.index += 1;
    this.#changed();
  }

  remove(id: bigint): void {
    const member = this.listed(id);
    this.members = this.members.filter((one) => one !== member);
    this.index += 1;
    this.stopped(member);
    this.#changed();
  }

  listed(id: bigint): Listed {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new EtcdError('MemberNotFound');
    return member;
  }

  #newMember(peerUrl: string, isLearner: boolean): Listed {
    const id = idOf(`${this.id} ${peerUrl} ${this.index}`);
    const copiedMs = isLearner ? Infinity : 0;
    return { id, peerUrl, name: '', isLearner, isUp: false, stoppedMs: -Infinity, copiedMs };
  }

  #beatLater(): void {
    for (const count of [1, 3]) {
      setTimeout(() => {
        for (const listener of this.#heartbeats) listener();
      }, count * HEARTBEAT_MS).unref();
    }
  }

  #electLater(): void {
    if (this.#heardMs === undefined || this.#isElecting) return;
    this.#isElecting = true;
    setTimeout(() => {
      this.#isElecting = false;
      if (this.#heardMs === undefined) return;
      const voter = this.members.find(({ isUp, isLearner }) => isUp && !isLearner);
      if (voter !== undefined && this.hasQuorum) return this.lead(voter);
      this.leader = 0n;
      this.#changed();
    }, ELECTION_MS).unref();
  }

  #changed(): void {
    for (const listener of Array.from(this.#listeners)) listener();
  }
}
