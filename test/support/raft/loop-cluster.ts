import { emptyBytes } from '../../../src/base/bytes.ts';
import { systemTurns } from '../../../src/base/end-of-turn.ts';
import { silentLog } from '../../../src/base/log.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { ConsensusLoop } from '../../../src/etcd/consensus/loop.ts';
import type { PeerTransport } from '../../../src/etcd/consensus/peer/transport.ts';
import { Proposals } from '../../../src/etcd/consensus/proposals.ts';
import { bootstrapLog } from '../../../src/etcd/consensus/raft/bootstrap.ts';
import { etcdRaftConfig } from '../../../src/etcd/consensus/raft/config.ts';
import { Raft } from '../../../src/etcd/consensus/raft/raft.ts';
import type { Wal } from '../../../src/etcd/storage/wal/wal.ts';
import { decodeInternalRaftRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import {
  decodeConfChange,
  type Entry,
  EntryType,
  type HardState,
  type Message,
} from '../../../src/proto/generated/raftpb.ts';
import { ManualClock, turns } from '../manual-clock.ts';
import { noConfState } from './raft-member.ts';

const HEARTBEAT_MS = 100;
const ELECTION_TICKS = 10;

/** A log in memory that writes when the test lets it, or fails. */
export class MemoryWal {
  readonly entries: Entry[] = [];
  failure: Error | undefined;
  #gate: Promise<void> = Promise.resolve();

  /** Writes wait until the returned function is called. */
  hold(): () => void {
    let release = (): void => {};
    this.#gate = new Promise((resolve) => {
      release = resolve;
    });
    return release;
  }

  async append(entries: readonly Entry[], _hardState: HardState | undefined): Promise<void> {
    await this.#gate;
    if (this.failure !== undefined) throw this.failure;
    for (const entry of entries) this.entries[entry.index - 1] = entry;
  }
}

/** A log on a disk, and what was read from it. */
export type KeptLog = {
  readonly wal: Pick<Wal, 'append'>;
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
};

/** One member with a real loop and raft. Its state machine is a list of keys, lost on restart. */
export class LoopMember {
  readonly id: bigint;
  readonly wal = new MemoryWal();
  readonly applied: string[] = [];
  readonly fatal: Error[] = [];
  readonly raft: Raft;
  readonly proposals: Proposals;
  readonly loop: ConsensusLoop;
  onApply: (key: string) => void = () => {};
  /** Simulates backpressure: the batch ends, and applying pauses until this resolves. */
  room: Promise<void> | undefined;
  /** Simulates a prefetch: entries are applied only after this resolves. */
  loading: Promise<void> | undefined;
  readonly #machine = {
    appliedIndex: 0,
    apply: (entries: readonly Entry[]) => this.#apply(entries),
    room: () => this.room,
    readAhead: () => this.loading,
  };

  constructor(
    id: bigint,
    ids: readonly bigint[],
    clock: ManualClock,
    send: PeerTransport['send'],
    log: KeptLog | undefined,
    hasFastFailover: boolean,
  ) {
    this.id = id;
    const { entries, hardState } = log ?? foundingLog(ids);
    const random = seededRandom(Number(id));
    const own = { id, electionTicks: ELECTION_TICKS, heartbeatTicks: 1, preVote: true, random };
    this.raft = new Raft(
      { ...etcdRaftConfig(own), tellsCommitAtOnce: false },
      {
        hardState,
        confState: noConfState,
        snapshotIndex: 0,
        snapshotTerm: 0,
        entries,
        appliedIndex: 0,
      },
    );
    const bounds = { timeoutMs: 7_000, pendingMax: 100, pendingBytesMax: 1_000_000 };
    this.proposals = new Proposals({ memberId: id, clock, ...bounds });
    this.loop = this.#createLoop(clock, send, log?.wal ?? this.wal, hasFastFailover);
  }

  keys(): readonly string[] {
    return this.applied;
  }

  #createLoop(
    clock: ManualClock,
    send: PeerTransport['send'],
    wal: Pick<Wal, 'append'>,
    hasFastFailover: boolean,
  ): ConsensusLoop {
    return new ConsensusLoop({
      memberId: this.id,
      clusterId: 1n,
      raft: this.raft,
      wal,
      peers: { send },
      clock,
      log: silentLog,
      proposals: this.proposals,
      machine: this.#machine,
      snapshots: {
        install: () => Promise.reject(new Error('no snapshots here')),
        send: () => {},
        appended: () => {},
        isBacklogFull: false,
      },
      turns: systemTurns,
      owner: {
        members: () => [],
        isLearner: () => false,
        softStateChanged: () => {},
        fail: (error) => void this.fatal.push(error),
      },
      heartbeatMs: HEARTBEAT_MS,
      electionTimeoutMs: HEARTBEAT_MS * ELECTION_TICKS,
      requestTimeoutMs: 7_000,
      requestBytesMax: 10_000,
      prefersRevokes: false,
      fastFailover: hasFastFailover ? { cpus: 1 } : undefined,
    });
  }

  #apply(entries: readonly Entry[]): number {
    for (const entry of entries) {
      this.#machine.appliedIndex = entry.index;
      if (entry.type === EntryType.EntryConfChange) {
        this.raft.applyConfChange(decodeConfChange(entry.data));
      } else if (entry.data.length === 0) {
        this.loop.leaderEntryApplied(entry.term);
      } else {
        this.#applyRequest(entry);
      }
      if (this.room !== undefined) break;
    }
    return this.#machine.appliedIndex;
  }

  #applyRequest(entry: Entry): void {
    const { header, put } = decodeInternalRaftRequest(entry.data);
    const key = Buffer.from(put?.key ?? emptyBytes).toString();
    this.onApply(key);
    this.applied.push(key);
    const revision = this.applied.length;
    this.proposals.answer(header?.ID ?? 0n, { body: emptyBytes, revision });
  }
}

export function foundingLog(ids: readonly bigint[]): Omit<KeptLog, 'wal'> {
  return bootstrapLog(ids.map((one) => ({ id: one, context: emptyBytes })));
}

/** Loops in one process, joined by a network in memory that a test can cut. */
export class LoopCluster {
  readonly clock = new ManualClock();
  readonly members: LoopMember[];
  readonly #ids: readonly bigint[];
  readonly #hasFastFailover: boolean;
  readonly #cut = new Set<bigint>();
  /** Called for every message that a member sends. */
  onSend: (from: bigint, message: Message) => void = () => {};

  /** The network loses the messages for which this is true. */
  loses: (message: Message) => boolean = () => false;

  /** Without `logs` the members' logs are in memory. */
  constructor(size: number, logs: readonly KeptLog[] = [], { hasFastFailover = false } = {}) {
    this.#hasFastFailover = hasFastFailover;
    this.#ids = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    this.members = this.#ids.map((id, i) => this.#newMember(id, logs[i]));
    for (const { loop } of this.members) loop.start();
  }

  #newMember(id: bigint, log: KeptLog | undefined): LoopMember {
    const send = (messages: readonly Message[]): void => this.#deliver(id, messages);
    return new LoopMember(id, this.#ids, this.clock, send, log, this.#hasFastFailover);
  }

  /** Replaces a stopped member with one restored from its log. */
  restart(id: bigint, log: KeptLog): void {
    const member = this.#newMember(id, log);
    this.members[this.members.indexOf(this.of(id))] = member;
    member.loop.start();
  }

  of(id: bigint): LoopMember {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  others(id: bigint): readonly LoopMember[] {
    return this.members.filter((one) => one.id !== id);
  }

  cut(id: bigint): void {
    this.#cut.add(id);
  }

  heal(): void {
    this.#cut.clear();
  }

  /** Makes this member campaign at once and lets the election run. */
  async elect(id: bigint): Promise<LoopMember> {
    await turns();
    const member = this.of(id);
    member.raft.campaign();
    member.loop.reportUnreachable(0n); // Any input: the loop then looks what raft has to do.
    await turns();
    return member;
  }

  /** Lets heartbeats pass, with everything they cause. */
  async beats(count: number): Promise<void> {
    for (let i = 0; i < count; i += 1) {
      this.clock.advance(HEARTBEAT_MS);
      await turns(8);
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map(({ loop }) => loop.stop()));
  }

  #deliver(from: bigint, messages: readonly Message[]): void {
    for (const message of messages) this.onSend(from, message);
    if (this.#cut.has(from)) return;
    for (const message of messages) {
      if (message.to === 0n || this.#cut.has(message.to) || this.loses(message)) continue;
      setImmediate(() => this.of(message.to).loop.step(message));
    }
  }
}
