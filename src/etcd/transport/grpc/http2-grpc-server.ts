import type { Duplex } from 'node:stream';
import { Chain } from '../../../base/chain.ts';
import type { Clock } from '../../../base/clock.ts';
import { beforeNextTurn } from '../../../base/end-of-turn.ts';
import type { Log } from '../../../base/log.ts';
import type { UserCertificate } from '../../../base/reports/client-summary.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { limits } from '../../config/limits.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import { unshared } from '../../scheduling/sharing.ts';
import type {
  AcceptOptions,
  GrpcServer,
  GrpcServerOptions,
  Keepalive,
  NonGrpcHandler,
} from '../grpc-server.ts';
import { Http2Connection } from '../http2/connection.ts';
import { OutputBlocks } from '../http2/output.ts';
import type { Http2Application, Http2Stream, StreamReader } from '../http2/stream.ts';
import type { Rpc } from '../rpc.ts';
import { isUnexpectedError, type Status, statusOf } from '../status.ts';
import { ClientDiversion } from './client-diversion.ts';
import { Deadlines } from './deadlines.ts';
import type { CallOwner, WaitingCall } from './open-call.ts';
import { headersTooLarge, type RequestHead, RequestHeads } from './request-head.ts';
import { StreamExchange } from './stream-exchange.ts';
import { UnaryExchange } from './unary-exchange.ts';

/** How long a connection may take to close after its last frame. */
const lastResortMs = 1_000;

/** How long a client may take to confirm a GOAWAY. */
const goAwayMs = 1_000;

const usualKeepalive: Keepalive = {
  clientPingMsMin: limits.grpcPingMsMin,
  intervalMs: limits.grpcKeepaliveMs,
  timeoutMs: limits.grpcKeepaliveTimeoutMs,
};

type Connection = Http2Connection<RequestHead>;

/** gRPC over our own HTTP/2: no library between a socket's bytes and the methods. */
export class Http2GrpcServer implements GrpcServer, Http2Application<RequestHead>, CallOwner {
  readonly clock: Clock;
  readonly receiveBytesMax: number;
  readonly certificate: UserCertificate | undefined = undefined;
  readonly #log: Log;
  readonly #sharing: Sharing;
  readonly #concurrentStreamsMax: number;
  readonly #keepalive: Keepalive;
  readonly #heads: RequestHeads;
  readonly #deadlines: Deadlines;
  readonly #diversion: ClientDiversion;
  readonly #blocks = new OutputBlocks();
  readonly #connections = new Set<Connection>();
  /** Pending calls. A call that is answered synchronously is never added. */
  readonly #calls = new Chain<WaitingCall>();
  #flushing: Connection[] = [];
  #stopSupervising: (() => void) | undefined;
  #isStopping = false;
  /** Called whenever a call or connection ends during shutdown. */
  #quieter: (() => void) | undefined;

  constructor(options: GrpcServerOptions) {
    this.clock = options.clock;
    this.receiveBytesMax = options.receiveBytesMax;
    this.#log = options.log;
    this.#sharing = options.sharing ?? unshared();
    this.#concurrentStreamsMax = options.concurrentStreamsMax;
    this.#keepalive = options.keepalive ?? usualKeepalive;
    this.#heads = new RequestHeads(options.rpcs);
    this.#deadlines = new Deadlines(options.clock);
    this.#diversion = new ClientDiversion(options.clock);
  }

  accept(socket: Duplex, { others, certificate }: AcceptOptions = {}): void {
    const isPlain = others === undefined && certificate === undefined;
    const owner = isPlain ? this : new OwnerOfNamed(this, certificate);
    const application = isPlain ? this : this.#servingMore(owner, others);
    this.#diversion.accept(socket, () => connection.drain('unhealthy'));
    const connection: Connection = new Http2Connection(socket, {
      application,
      concurrentStreamsMax: this.#concurrentStreamsMax,
      keepalive: this.#keepalive,
      // etcd gives a connection that may also carry other requests than gRPC to Go's HTTP server,
      // which has no limit on pings.
      acceptsAllPings: others !== undefined,
      clock: this.clock,
      blocks: this.#blocks,
      sharing: this.#sharing,
      flushLater: (due) => this.#flushLater(due),
      becameIdle: () => this.#quieter?.(),
      lost: (lost) => this.#lost(lost),
    });
    this.#connections.add(connection);
    this.#stopSupervising ??= everyShared(this.clock, this.#superviseMs, () => this.#supervise());
    if (this.#isStopping) connection.drain('stopping');
  }

  /** The supervision interval, short enough for the shortest timeout. */
  get #superviseMs(): number {
    const { intervalMs, timeoutMs } = this.#keepalive;
    const share = Math.min(intervalMs, timeoutMs) / 4;
    return Math.min(limits.http2SuperviseMs, Math.max(limits.http2SuperviseMsMin, share));
  }

  /** Sends GOAWAY: open calls go on, and new ones take a new connection. */
  dismissClients(reason: 'draining' | 'unhealthy'): void {
    for (const connection of this.#connections) connection.drain(reason);
  }

  async stop(graceMs: number, awaitsClients = false): Promise<void> {
    this.#isStopping = true;
    for (const connection of this.#connections) connection.drain('stopping');
    for (const call of this.#calls.all()) call.stop();
    if (awaitsClients) await this.#until(goAwayMs, () => this.#allHaveReadGoAway());
    await this.#until(graceMs, () => this.#isQuiet());
    for (const call of this.#calls.all()) call.cut();
    for (const connection of Array.from(this.#connections)) connection.close();
    await this.#until(lastResortMs, () => this.#connections.size === 0);
    for (const connection of Array.from(this.#connections)) connection.destroy();
    this.#deadlines.close();
    this.#stopSupervising?.();
  }

  // The HTTP/2 connections call the methods below.

  head(request: Parameters<RequestHeads['read']>[0]): RequestHead {
    return this.#heads.read(request);
  }

  open(stream: Http2Stream, head: RequestHead): StreamReader {
    return this.#open(stream, head, this);
  }

  #open(stream: Http2Stream, head: RequestHead, owner: CallOwner): StreamReader {
    if (head.kind !== 'call') {
      if (head === headersTooLarge) {
        const fields = { remote: stream.ends.remote, error: 'the headers are too large' };
        this.#sharing.endings.report('request-too-large', fields);
      }
      stream.sendHeaders(head.answer, true);
      return deaf;
    }
    if (head.rpc.kind === 'unary') return new UnaryExchange(stream, head, head.rpc, owner);
    const exchange = new StreamExchange(stream, head, head.rpc, owner);
    exchange.open();
    return exchange;
  }

  /** The application for a connection that has a client certificate or also serves plain HTTP. */
  #servingMore(
    owner: CallOwner,
    others: NonGrpcHandler | undefined,
  ): Http2Application<RequestHead> {
    return {
      head: (request) => this.head(request),
      open: (stream, head) =>
        head.kind === 'other' && others !== undefined
          ? others(stream, head.request)
          : this.#open(stream, head, owner),
    };
  }

  // The calls use the members below, which implement `CallOwner`.

  get isStopping(): boolean {
    return this.#isStopping;
  }

  enter(call: WaitingCall): void {
    this.#calls.add(call);
    this.#deadlines.add(call);
  }

  leave(call: WaitingCall): void {
    this.#calls.delete(call);
    this.#deadlines.remove(call);
    this.#quieter?.();
  }

  answerTo(error: unknown, rpc: Rpc, remote: string | undefined): Status {
    const status = statusOf(error);
    this.#sharing.endings.callFailed(error, rpc.path, remote);
    this.#diversion.callFailed(error, rpc.path, remote);
    if (isUnexpectedError(status)) {
      this.#log.warn('a call failed unexpectedly', { path: rpc.path, error });
    }
    return status;
  }

  // ---- flushing, timeouts and shutdown

  /** Answers that become ready in one turn leave together, with one write per connection. */
  #flushLater(connection: Connection): void {
    if (this.#flushing.push(connection) > 1) return;
    beforeNextTurn(() => {
      const due = this.#flushing;
      this.#flushing = [];
      for (const each of due) each.flush();
    });
  }

  #supervise(): void {
    const nowMs = this.clock.monotonicMs();
    for (const connection of Array.from(this.#connections)) connection.supervise(nowMs);
    this.#blocks.trim();
  }

  #lost(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size === 0) {
      this.#blocks.trim(Number.POSITIVE_INFINITY);
      this.#stopSupervising?.();
      this.#stopSupervising = undefined;
    }
    this.#quieter?.();
  }

  #allHaveReadGoAway(): boolean {
    for (const connection of this.#connections) if (connection.mayOpenStreams) return false;
    return true;
  }

  #isQuiet(): boolean {
    if (this.#calls.size > 0) return false;
    for (const connection of this.#connections) if (connection.streamsOpen > 0) return false;
    return true;
  }

  async #until(timeoutMs: number, isSo: () => boolean): Promise<void> {
    if (isSo()) return;
    const timer = new AbortController();
    const happened = new Promise<void>((resolve) => {
      this.#quieter = () => {
        if (isSo()) resolve();
      };
    });
    await Promise.race([happened, this.clock.after(timeoutMs, timer.signal).catch(() => {})]);
    timer.abort();
    this.#quieter = undefined;
  }
}

/** Discards the body of a refused request. */
const deaf: StreamReader = { data: () => {}, onWritable: () => {}, aborted: () => {} };

/**
 * The `CallOwner` of one connection's calls: the server, plus that connection's client certificate.
 */
class OwnerOfNamed implements CallOwner {
  readonly clock: Clock;
  readonly receiveBytesMax: number;
  readonly certificate: UserCertificate | undefined;
  readonly #server: CallOwner;

  constructor(server: CallOwner, certificate: UserCertificate | undefined) {
    this.clock = server.clock;
    this.receiveBytesMax = server.receiveBytesMax;
    this.certificate = certificate;
    this.#server = server;
  }

  get isStopping(): boolean {
    return this.#server.isStopping;
  }

  enter(call: WaitingCall): void {
    this.#server.enter(call);
  }

  leave(call: WaitingCall): void {
    this.#server.leave(call);
  }

  answerTo(error: unknown, rpc: Rpc, remote: string | undefined): Status {
    return this.#server.answerTo(error, rpc, remote);
  }
}
