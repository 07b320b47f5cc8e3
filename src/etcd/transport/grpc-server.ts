import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { UserCertificate } from '../../base/reports/client-summary.ts';
import type { Sharing } from '../scheduling/sharing.ts';
import type { RequestFields } from './http2/request-fields.ts';
import type { Http2Stream, StreamReader } from './http2/stream.ts';
import type { Rpc } from './rpc.ts';

/** Settings that distinguish idle connections from dead ones, in milliseconds. */
export type Keepalive = {
  /** Minimum interval between pings of a client with streams; a faster one is disconnected. */
  readonly clientPingMsMin: number;
  /** Idle time before the server pings; `timeoutMs` is how long it waits for the reply. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
};

export type GrpcServerOptions = {
  readonly rpcs: Iterable<Rpc>;
  /** Longest encoded request. */
  readonly receiveBytesMax: number;
  readonly concurrentStreamsMax: number;
  readonly keepalive?: Keepalive;
  readonly sharing?: Sharing;
  readonly clock: Clock;
  readonly log: Log;
};

/** Handles a request that is not gRPC. */
export type NonGrpcHandler = (stream: Http2Stream, request: RequestFields) => StreamReader;

export type AcceptOptions = {
  readonly others?: NonGrpcHandler | undefined;
  /** The client's verified certificate, when it may stand for a user. */
  readonly certificate?: UserCertificate | undefined;
};

/** Serves an RPC table as gRPC on already accepted connections. */
export interface GrpcServer {
  /**
   * Takes over a connection that starts with the HTTP/2 preface. Without `others`, non-gRPC
   * requests are refused, as in Go's gRPC server.
   */
  accept(socket: Socket, options?: AcceptOptions): void;
  /**
   * Takes no new calls, ends the streams with `etcdserver: server stopped`, lets unary calls finish
   * for at most `graceMs` and closes all connections. Never rejects. With `awaitsClients` it first
   * gives clients a moment to read the GOAWAY, so that calls on their way are still served.
   */
  stop(graceMs: number, awaitsClients?: boolean): Promise<void>;
}
