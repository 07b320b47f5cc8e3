/**
 * Three fake members. They run in their own thread, so they can report while the test's event loop
 * is blocked.
 */
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import {
  Server,
  ServerCredentials,
  type ServerWritableStream,
  type sendUnaryData,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import {
  encodeMemberListResponse,
  encodeStatusResponse,
} from '../../../src/proto/generated/etcdserverpb.ts';
import {
  encodeForgetLeaderResponse,
  encodeObserveResponse,
} from '../../../src/proto/generated/etcdtspb.ts';

import { dataFormat } from '../../../src/version.ts';

type Listed = { readonly name: string; readonly peerUrl: string };
type Work = {
  readonly members: readonly Listed[];
  /** Shared counts: the finished rounds of reports, then the streams that the last one reached. */
  readonly signal: Int32Array;
};
type Said = { readonly term: number; readonly isMissed: boolean };
type Observer = {
  readonly memberId: bigint;
  readonly call: ServerWritableStream<Buffer, Buffer>;
};

const clusterId = 0xc1n;
const leaderId = 1n;
let isLeaderCutOff = false;

export class ObservedMembers implements AsyncDisposable {
  /** Each member's client port on 127.0.0.1. */
  readonly ports: readonly number[];
  readonly #worker: Worker;
  readonly #signal: Int32Array;

  private constructor(ports: readonly number[], worker: Worker, signal: Int32Array) {
    this.ports = ports;
    this.#worker = worker;
    this.#signal = signal;
  }

  static async start(members: readonly Listed[]): Promise<ObservedMembers> {
    const signal = new Int32Array(new SharedArrayBuffer(8));
    const worker = new Worker(new URL(import.meta.url), {
      workerData: { members, signal },
    });
    const ports = await new Promise<readonly number[]>((resolve, reject) => {
      worker.once('message', resolve);
      worker.once('error', reject);
    });
    return new ObservedMembers(ports, worker, signal);
  }

  /** How many streams the last `speak` reached. */
  get streamCount(): number {
    return Atomics.load(this.#signal, 1);
  }

  /**
   * Blocks until every member has reported that it follows the first. The reports stay unread. Once
   * that leader `isMissed`, it answers no more pings.
   */
  speak(term: number, isMissed = false): void {
    const before = Atomics.load(this.#signal, 0);
    this.#worker.postMessage({ term, isMissed });
    Atomics.wait(this.#signal, 0, before);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = new Promise((resolve) => this.#worker.once('exit', resolve));
    this.#worker.postMessage(undefined);
    await ended;
  }
}

if (!isMainThread && parentPort !== null) {
  const { members, signal } = workerData as Work;
  const observers = new Set<Observer>();
  const servers = members.map((_, at) => serverOf(members, BigInt(at + 1), observers));
  const ports = await Promise.all(servers.map(listen));
  parentPort.on('message', (said: Said | undefined) => {
    if (said === undefined) {
      for (const server of servers) server.forceShutdown();
      parentPort?.close();
      return;
    }
    isLeaderCutOff ||= said.isMissed;
    Atomics.store(signal, 1, observers.size);
    void Promise.all([...observers].map((observer) => report(observer, said))).then(() => {
      Atomics.add(signal, 0, 1);
      Atomics.notify(signal, 0);
    });
  });
  parentPort.postMessage(ports);
}

function report({ memberId, call }: Observer, { term, isMissed }: Said): Promise<void> {
  const bytes = encodeObserveResponse({
    header: { clusterId, memberId },
    leaderId,
    term,
    lastTerm: term,
    lastIndex: 9,
    dataFormat,
    heartbeatMillis: 20,
    ...(isMissed && { missedPeers: 1, millisSinceLeader: 60 }),
  });
  return new Promise((resolve) => {
    call.write(Buffer.from(bytes), () => resolve());
  });
}

function serverOf(members: readonly Listed[], memberId: bigint, observers: Set<Observer>): Server {
  const header = { clusterId, memberId };
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  const unary = (path: string, bytes: Uint8Array): void => {
    const answer = (_call: unknown, done: sendUnaryData<Buffer>): void =>
      done(null, Buffer.from(bytes));
    server.register(path, answer as UntypedHandleCall, same, same, 'unary');
  };
  const listed = members.map(({ name, peerUrl }, at) => ({
    ID: BigInt(at + 1),
    name,
    peerURLs: [peerUrl],
  }));
  unary('/etcdserverpb.Cluster/MemberList', encodeMemberListResponse({ header, members: listed }));
  const status = { header, leader: leaderId, raftTerm: 1, raftIndex: 9 };
  unary(
    '/etcdserverpb.Maintenance/Status',
    encodeStatusResponse({ ...status, raftAppliedIndex: 9, version: '3.7.0' }),
  );
  unary('/etcdts.v1.Failover/ForgetLeader', encodeForgetLeaderResponse({ campaigning: true }));
  const check = (_call: unknown, done: sendUnaryData<Buffer>): void => {
    if (memberId !== leaderId || !isLeaderCutOff) done(null, Buffer.alloc(0));
  };
  server.register('/grpc.health.v1.Health/Check', check as UntypedHandleCall, same, same, 'unary');
  const observe = (call: ServerWritableStream<Buffer, Buffer>): void => {
    const observer = { memberId, call };
    observers.add(observer);
    call.on('cancelled', () => observers.delete(observer));
    void report(observer, { term: 1, isMissed: false });
  };
  const stream = observe as UntypedHandleCall;
  server.register('/etcdts.v1.Failover/Observe', stream, same, same, 'serverStream');
  return server;
}

/** Resolves to the port that the system chose. */
function listen(server: Server): Promise<number> {
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    );
  });
}
