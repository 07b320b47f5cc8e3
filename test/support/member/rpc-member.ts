/**
 * A member without log, peers or sockets. It runs the production RPC table, service wiring,
 * applier, store and watch hub over a fake consensus that applies proposals immediately.
 */

import { concatBytes, sizeOf, utf8Bytes } from '../../../src/base/bytes.ts';
import { systemTurns } from '../../../src/base/end-of-turn.ts';
import { silentLog } from '../../../src/base/log.ts';
import { seededRandom, systemRandom } from '../../../src/base/random.ts';
import { type RpcServices, rpcTable } from '../../../src/etcd/api/grpc/rpcs.ts';
import type { Tokens } from '../../../src/etcd/api/service/access.ts';
import { Contention } from '../../../src/etcd/api/top/contention.ts';
import type { Config } from '../../../src/etcd/config/config.ts';
import { limits } from '../../../src/etcd/config/limits.ts';
import type { Caller } from '../../../src/etcd/consensus/caller.ts';
import type {
  Answer,
  Consensus,
  ConsensusStatus,
  ForgetLeaderOutcome,
  ForgetLeaderRequest,
} from '../../../src/etcd/consensus/consensus.ts';
import { createRpcServices } from '../../../src/etcd/member/services.ts';
import { unshared } from '../../../src/etcd/scheduling/sharing.ts';
import { PasswordHasher } from '../../../src/etcd/state/auth/password-hasher.ts';
import type { Member } from '../../../src/etcd/state/membership/member.ts';
import { StoreDamage } from '../../../src/etcd/state/store-damage.ts';
import { WatchHub } from '../../../src/etcd/state/watch/watch-hub.ts';
import { noOrigin } from '../../../src/etcd/storage/data-dir/origin.ts';
import type { CallObserver } from '../../../src/etcd/telemetry/calls/observer.ts';
import { EtcdMetrics } from '../../../src/etcd/telemetry/metrics/etcd-metrics.ts';
import { untimed } from '../../../src/etcd/telemetry/timing/timing.ts';
import {
  type Call,
  callUnary,
  type RpcStream,
  type RpcTable,
  type StreamRpc,
} from '../../../src/etcd/transport/rpc.ts';
import { statusOf } from '../../../src/etcd/transport/status.ts';
import { EtcdError } from '../../../src/proto/errors.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import {
  decodeCompactionResponse,
  decodePutResponse,
  encodeCompactionRequest,
  encodePutRequest,
  type InternalRaftRequestInit,
  type LeaseTimeToLiveResponseInit,
  type PutResponse,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { ManualClock, turns } from '../manual-clock.ts';
import { MemoryBackend } from '../storage/memory-backend.ts';
import { alwaysHealthy } from './health.ts';
import { configOf } from './parsed-command.ts';
import { StateMachine, type StateMachineOptions, stateOptions } from './state-machine.ts';

/** A consensus that answers immediately. The test sets its role, members and outcomes. */
export class FakeConsensus implements Consensus {
  readonly memberId = 11n;
  readonly clusterId = 0xfedc_ba98_7654_3210n;
  current: ConsensusStatus = {
    term: 7,
    leader: 11n,
    role: 'leader',
    isLearner: false,
    lastIndex: 30,
    lastTerm: 7,
    commitIndex: 29,
    appliedIndex: 28,
    millisSinceLeaderHeard: 0,
  };
  readonly proposed: InternalRaftRequestInit[] = [];
  readonly changes: Parameters<Consensus['proposeConfChange']>[0][] = [];
  readonly matches = new Map<bigint, number>();
  readonly listeners = new Set<() => void>();
  missed: readonly bigint[] = [];
  barriers = 0;
  health = alwaysHealthy;
  refusal: Consensus['refusal'];
  canReadNow = false;
  leads = true;
  /** Whether leadership must be confirmed by a quorum first. */
  isUncertain = false;
  members: readonly Member[] = [];
  forgotten: ForgetLeaderOutcome = { did: 'forgotten', campaigning: false };
  readonly #apply: (request: InternalRaftRequestInit) => Answer;

  constructor(apply: (request: InternalRaftRequestInit) => Answer) {
    this.#apply = apply;
  }

  status(): ConsensusStatus {
    return this.current;
  }

  get term(): number {
    return this.current.term;
  }

  get leader(): bigint {
    return this.current.leader;
  }

  get isLearner(): boolean {
    return this.current.isLearner;
  }

  /** Changes the status and notifies the listeners. */
  become(change: Partial<ConsensusStatus>): void {
    this.current = { ...this.current, ...change };
    for (const listener of this.listeners) listener();
  }

  async propose(request: InternalRaftRequestInit): Promise<Answer> {
    this.proposed.push(request);
    return this.#apply(request);
  }

  /** Answers asynchronously, as the real log does. */
  proposeFor(request: InternalRaftRequestInit, caller: Caller<Answer>): void {
    this.propose(request).then(
      (answer) => caller.answered(answer),
      (error: unknown) => caller.failed(error),
    );
  }

  readBarrierFor(caller: Caller<void>): void {
    this.readBarrier().then(
      () => caller.answered(),
      (error: unknown) => caller.failed(error),
    );
  }

  async readBarrier(): Promise<void> {
    this.barriers += 1;
    if (this.current.leader === 0n) throw new EtcdError('Timeout');
  }

  async proposeConfChange(
    change: Parameters<Consensus['proposeConfChange']>[0],
  ): Promise<readonly Member[]> {
    this.changes.push(change);
    return this.members;
  }

  async transferLeadership(): Promise<void> {}

  forgetLeader(_request: ForgetLeaderRequest): ForgetLeaderOutcome {
    return this.forgotten;
  }

  onChange(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  refuse(refusal: Consensus['refusal']): void {
    this.refusal = refusal;
    for (const listener of this.listeners) listener();
  }

  hasLeaderLease(): boolean {
    return this.leads && this.current.role === 'leader' && !this.isUncertain;
  }

  async ensureLeadership(): Promise<boolean> {
    return this.leads;
  }

  matchIndexOf(member: bigint): number | undefined {
    return this.matches.get(member);
  }

  missedPeers(): readonly bigint[] {
    return this.missed;
  }
}

export type RpcMemberOptions = StateMachineOptions & {
  /** Additional server flags. */
  readonly flags?: readonly string[];
  readonly audit?: CallObserver;
  /** Simple tokens by default. */
  readonly authTokens?: Tokens;
  /** The cheapest bcrypt by default. */
  readonly passwords?: Pick<PasswordHasher, 'hash' | 'matches'>;
};

export class RpcMember {
  readonly damage = new StoreDamage();
  readonly clock = new ManualClock();
  defragmentations = 0;
  defragmentFailure: Error | undefined;
  readonly backend = new MemoryBackend();
  readonly machine: StateMachine;
  readonly services: RpcServices;
  readonly consensus = new FakeConsensus((request) => this.#apply(request));
  readonly hub: WatchHub;
  readonly rpcs: RpcTable;
  /** Client API versions that were counted. */
  readonly counted: string[] = [];
  /** The sizes that the backend reports, against a quota of 1,000,000. */
  sizeBytes = 0;
  freeBytes = 0;
  renewAtLeader: (id: bigint, signal?: AbortSignal) => Promise<number> = () =>
    Promise.reject(new Error('unreachable'));
  promoteAtLeader: (id: bigint, signal?: AbortSignal) => Promise<readonly Member[]> = () =>
    Promise.reject(new Error('unreachable'));
  timeToLiveAtLeader: (id: bigint, signal?: AbortSignal) => Promise<LeaseTimeToLiveResponseInit> =
    async (ID) => ({ ID, TTL: 3, grantedTTL: 9, header: { revision: 77 } });
  snapshotChunks: readonly Uint8Array[] = [];
  snapshotCloses = 0;
  /** What reads wait for while the store says that it is loading. */
  loading: Promise<void> | undefined;

  constructor(options: RpcMemberOptions = {}) {
    const config = configOf(['--quota-backend-bytes=1000000', ...(options.flags ?? [])]);
    this.backend.sizeBytes = () => this.sizeBytes;
    this.backend.sizeInUseBytes = () => this.sizeBytes - this.freeBytes;
    this.machine = new StateMachine(this.backend, { memberId: 11n, ...options });
    this.hub = this.#createHub();
    const { consensus, clock } = this;
    const rpcOptions = {
      consensus,
      clock,
      electionTimeoutMs: config.electionTimeoutMs,
      requestBytesMax: config.requestBytesMax,
      countRequest: (_type: 'unary' | 'stream', version: string) => this.counted.push(version),
      audit: options.audit,
    };
    this.services = this.#createServices(config, options);
    this.rpcs = rpcTable(this.services, rpcOptions);
  }

  /** Returns the decoded response, or the code and message of an error. */
  async call<T>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Uint8Array) => T,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<T | string> {
    const rpc = this.rpcs.get(path);
    if (rpc?.kind !== 'unary') throw new Error(`${path} is not unary`);
    try {
      return decode(await callUnary(rpc, request, testCall(metadata)));
    } catch (error) {
      const { code, message } = statusOf(error);
      return `${code} ${message}`;
    }
  }

  /** Like `call` with a generated method, but throws the code and message of an error. */
  async ask<Q, R extends object>(
    method: {
      path: string;
      encodeRequest(request: Q): Uint8Array;
      decodeResponse(bytes: Uint8Array): R;
    },
    request: NoInfer<Q>,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<R> {
    const { path, encodeRequest, decodeResponse } = method;
    const answer = await this.call(path, encodeRequest(request), decodeResponse, metadata);
    if (typeof answer === 'string') throw new Error(answer);
    return answer;
  }

  /** Switches authentication on, with root and with ann, who may use the keys from b to d. */
  async enableUsers(password: string): Promise<void> {
    const { Auth } = methods;
    for (const name of ['root', 'ann']) await this.ask(Auth.UserAdd, { name, password });
    const perm = { permType: 2, key: utf8Bytes('b'), rangeEnd: utf8Bytes('d') };
    await this.ask(Auth.UserGrantRole, { user: 'root', role: 'root' });
    await this.ask(Auth.RoleAdd, { name: 'r' });
    await this.ask(Auth.RoleGrantPermission, { name: 'r', perm });
    await this.ask(Auth.UserGrantRole, { user: 'ann', role: 'r' });
    await this.ask(Auth.AuthEnable, {});
  }

  open(path: string, metadata: Readonly<Record<string, string>> = {}): TestStream {
    const stream = new TestStream();
    const rpc = this.rpcs.get(path) as StreamRpc;
    try {
      rpc.open(stream, testCall(metadata, stream.controller.signal));
    } catch (error) {
      stream.fail(error);
    }
    return stream;
  }

  /** Lets pending work start its waits, advances the clock, and lets the woken work finish. */
  async elapse(ms: number): Promise<void> {
    await turns();
    this.clock.advance(ms);
    await turns();
  }

  get revision(): number {
    return this.machine.state.store.currentRevision;
  }

  #apply(request: InternalRaftRequestInit): Answer {
    this.machine.nowMs = this.clock.monotonicMs();
    const { outcome, changes } = this.machine.apply(request);
    this.hub.followRights(this.machine.state.auth);
    this.hub.publish(changes, this.revision);
    if (outcome.kind === 'error') throw outcome.error;
    if (outcome.kind !== 'answer') throw new Error('an entry without answer');
    return { body: outcome.body, revision: outcome.revision };
  }

  #createHub(): WatchHub {
    return new WatchHub({
      store: this.machine.state.store,
      clock: this.clock,
      random: seededRandom(1),
      sharing: unshared(),
      fanOutMax: limits.watchFanOutMax,
      progressIntervalMs: 600_000,
      streamLimits: {
        fragmentBytesMax: limits.requestBytesDefault,
        responseBytesSoftMax: limits.watchResponseBytesSoftMax,
        unreadRepliesMax: 100,
      },
      catchUpLimits: { changesMax: 3, bytesTarget: 1_000_000, watchersMax: 4 },
    });
  }

  #createServices(config: Config, { authTokens, passwords }: RpcMemberOptions): RpcServices {
    const { consensus, clock, hub } = this;
    return createRpcServices(
      {
        config,
        consensus,
        state: this.#state(),
        auth: {
          tokens: authTokens ?? { kind: 'simple', tokens: stateOptions.tokens },
          passwords: passwords ?? new PasswordHasher({ cost: 4 }),
        },
        hub,
        members: () => consensus.members,
        version: { clusterVersion: () => '3.7.0', storageVersion: () => '3.7.0' },
        compactionDone: async () => {},
        storageWarnings: () => [],
        origin: () => noOrigin,
        contention: new Contention(clock, silentLog),
        clock,
        turns: systemTurns,
        secretRandom: systemRandom,
        log: silentLog,
        timing: untimed,
        metrics: new EtcdMetrics(),
      },
      {
        connectedForMs: () => 60_000,
        isUnfit: async () => false,
        renewAtLeader: (id, signal) => this.renewAtLeader(id, signal),
        timeToLiveAtLeader: (id, _keys, signal) => this.timeToLiveAtLeader(id, signal),
        promoteAtLeader: (id, _token, signal) => this.promoteAtLeader(id, signal),
      },
    );
  }

  /** The real state in memory, with stand-ins for the operations that need files. */
  #state() {
    const { machine, damage } = this;
    const loading = () => this.loading;
    return {
      damage,
      get current() {
        return { ...machine.state, applier: machine.applier };
      },
      get loading() {
        return loading();
      },
      defragment: async () => {
        this.defragmentations += 1;
        if (this.defragmentFailure !== undefined) throw this.defragmentFailure;
      },
      hash: async () => ({ hash: 0xfeed_f00d, revision: this.revision }),
      openDatabase: async () => ({
        sizeBytes: sizeOf(this.snapshotChunks),
        chunks: this.snapshotChunks,
        close: () => {
          this.snapshotCloses += 1;
        },
      }),
    };
  }
}

/** The header fields that all responses share. */
export const headerIds = { clusterId: 0xfedc_ba98_7654_3210n, memberId: 11n, raftTerm: 7 };

export function put(member: RpcMember, key: string, value: string): Promise<PutResponse | string> {
  const request = encodePutRequest({ key: utf8Bytes(key), value: utf8Bytes(value) });
  return member.call('/etcdserverpb.KV/Put', request, decodePutResponse);
}

/** A member at revision 4, compacted at 3, with the key `a`. */
export async function withHistory(): Promise<RpcMember> {
  const member = new RpcMember();
  for (const value of ['1', '2', '3']) await put(member, 'a', value);
  await member.call(
    '/etcdserverpb.KV/Compact',
    encodeCompactionRequest({ revision: 3 }),
    decodeCompactionResponse,
  );
  return member;
}

/** A client's end of a stream. */
export class TestStream implements RpcStream {
  onMessage: (message: Uint8Array) => void = () => {};
  onHalfClose: () => void = () => {};
  readonly controller = new AbortController();
  readonly written: Uint8Array[] = [];
  /** `ended`, or the code and message of the failure. */
  ending: string | undefined;
  isPaused = false;
  hasRoom = true;
  #waiting: (() => void)[] = [];

  write(message: Uint8Array): boolean {
    if (this.ending !== undefined) return true;
    this.written.push(message);
    return this.hasRoom;
  }

  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.write(concatBytes([head.subarray(0, headBytes), rest]));
  }

  writeInChunks(chunks: readonly Uint8Array[]): boolean {
    return this.write(concatBytes(chunks));
  }

  drained(): Promise<void> {
    if (this.hasRoom || this.ending !== undefined) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  makeRoom(): void {
    this.hasRoom = true;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  end(): void {
    this.ending ??= 'ended';
    this.makeRoom();
  }

  fail(error: unknown): void {
    const { code, message } = statusOf(error);
    this.ending ??= `${code} ${message}`;
    this.makeRoom();
  }
}

/** `:certificate` is the common name of the client's certificate; `:address` is its own. */
export function testCall(
  metadata: Readonly<Record<string, string>> = {},
  signal: AbortSignal = new AbortController().signal,
): Call {
  return {
    metadata: (name) => metadata[name],
    signal,
    viaGateway: metadata[':gateway'] !== undefined,
    certificate:
      metadata[':certificate'] === undefined
        ? undefined
        : {
            commonName: metadata[':certificate'],
            notBeforeSeconds: Number(metadata[':not-before'] ?? 0),
          },
    remoteAddress: metadata[':address'],
    deadlineMs: Number.POSITIVE_INFINITY,
  };
}
