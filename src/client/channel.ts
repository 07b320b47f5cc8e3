/** Calls to one etcd endpoint, typed by the generated `methods`. The callers own the retries. */
import {
  type ChannelOptions,
  type Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ClientUnaryCall,
  Metadata,
  status,
} from '@grpc/grpc-js';
import { type Clock, systemClock } from '../base/clock.ts';
import { ChannelSockets } from '../base/net/channel-sockets.ts';
import {
  type GrpcServerAddress,
  grpcClient,
  lookupFailureOf,
  proxyAdviceOf,
  targetOf,
  withoutReadAhead,
} from '../base/net/grpc-client.ts';

/** A row of `methods`, such as `methods.KV.Range`. */
export type Method<Q, R, Kind = 'unary'> = {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly kind: Kind;
  readonly encodeRequest: (request: Q) => Uint8Array;
  readonly decodeResponse: (bytes: Uint8Array) => R;
};

/** An absolute time in Unix milliseconds; Infinity means no deadline. */
export type Deadline = number;

export type CallOptions = {
  readonly deadline?: Deadline;
  readonly token?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the call waits for a connection. By default it fails at once if there is none. */
  readonly waitForReady?: boolean;
};

/** gRPC-Go's minimum interval between pings. etcd disconnects a client that pings within 5 s. */
export const keepAliveMsMin = 10_000;

/**
 * The HTTP/2 flow control window, which is how much a server may send ahead. At a round trip of 100
 * ms it allows 20 to 40 MB a second, where HTTP/2's default allows 0.6 MB.
 */
export const windowBytes = 4 * 1024 * 1024;
/**
 * A connection counts as busy if it receives this much between two checks. Pings and short answers
 * alone amount to less.
 */
export const busyBytesMin = 16 * 1024;
const busyLookMs = 2_000;
const silenceLookMs = 250;
/** Node fires a timer with a longer delay at once. */
const timerMsMax = 0x7fff_ffff;

/**
 * Settings for a channel that may cross a long distance, such as between regions. It gets a large
 * flow control window. On a slow link, pings and answers then wait behind a stream's data. So the
 * channel treats any arriving bytes as a sign that the server is alive, as gRPC-Go does and grpc-js
 * does not.
 */
export type LongLink = {
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly clock: Clock;
};

export class Channel {
  readonly #client: Client;
  readonly #sockets: ChannelSockets;
  readonly #link: LongLink | undefined;
  #openCalls = 0;
  /** Data of a stream may still be on its way after the stream's end. */
  #hasStreamed = false;
  #stopLooking: (() => void) | undefined;

  constructor(server: GrpcServerAddress, options: ChannelOptions, link?: LongLink) {
    this.#link = link;
    this.#sockets = new ChannelSockets(link?.clock ?? systemClock);
    const wide = link && {
      'grpc-node.flow_control_window': windowBytes,
      // grpc-js sends the pings, but `#began` decides when the server has been silent for too long.
      'grpc.keepalive_time_ms': link.keepAliveMs,
      'grpc.keepalive_timeout_ms': timerMsMax,
    };
    this.#client = grpcClient(server, { ...options, ...wide }, this.#sockets);
  }

  /** Includes the bytes of messages that are still arriving. */
  get receivedBytes(): number {
    return this.#sockets.receivedBytes;
  }

  get target(): string {
    return targetOf(this.#client);
  }

  /** Why there is no address to dial, if there is none. */
  get lookupFailure(): string | undefined {
    return lookupFailureOf(this.#client);
  }

  get proxyAdvice(): string | undefined {
    return proxyAdviceOf(this.#client);
  }

  /** Rejects with gRPC's `ServiceError`. */
  call<Q, R>(method: Method<Q, R>, request: NoInfer<Q>, options: CallOptions): Promise<R> {
    const { deadline = Infinity } = options;
    const clock = this.#hasStreamed && deadline < Infinity ? this.#link?.clock : undefined;
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        ...wireOf(method),
        request,
        ...headOf(clock === undefined ? options : { ...options, deadline: Infinity }),
        (error, response) => (error === null ? resolve(response as R) : reject(error)),
      );
      this.#began(call);
      if (clock === undefined) return;
      const answered = new AbortController();
      call.once('status', () => answered.abort());
      const giveUp = (): void => {
        const details = 'Deadline exceeded';
        reject(Object.assign(new Error(details), { code: status.DEADLINE_EXCEEDED, details }));
        call.cancel();
      };
      this.#overdue(clock, deadline, answered.signal).then(giveUp, () => {});
    });
  }

  serverStream<Q, R>(
    method: Method<Q, R, 'server-stream'>,
    request: NoInfer<Q>,
    options: CallOptions,
  ): ClientReadableStream<R> {
    const stream = this.#client.makeServerStreamRequest(
      ...wireOf(method),
      request,
      ...headOf(options),
    );
    this.#hasStreamed = true;
    return this.#began(stream);
  }

  stream<Q, R>(
    method: Method<Q, R, 'bidi-stream'>,
    options: CallOptions,
  ): ClientDuplexStream<Q, R> {
    const stream = withoutReadAhead(() =>
      this.#client.makeBidiStreamRequest(...wireOf(method), ...headOf(options)),
    );
    this.#hasStreamed = true;
    return this.#began(stream);
  }

  /** Resolves when the channel is connected, or with the reason why the wait has ended. */
  connected(deadline: Deadline): Promise<Error | undefined> {
    return new Promise((resolve) => this.#client.waitForReady(deadline, resolve));
  }

  /** Calls that are still open fail a second later. */
  close(): void {
    this.#client.close();
    this.#sockets.close();
  }

  /**
   * Starts to measure the server's silence, and drops a connection that is silent for too long.
   * Pings go out only while a call is open, so only that time counts.
   */
  #began<C extends ClientUnaryCall>(call: C): C {
    if (this.#link === undefined) return call;
    const { clock, keepAliveMs, keepAliveTimeoutMs } = this.#link;
    this.#openCalls += 1;
    this.#stopLooking ??= clock.every(silenceLookMs, () =>
      this.#sockets.expect(silenceLookMs, keepAliveMs + keepAliveTimeoutMs),
    );
    call.once('status', () => {
      this.#openCalls -= 1;
      if (this.#openCalls > 0) return;
      this.#stopLooking?.();
      this.#stopLooking = undefined;
    });
    return call;
  }

  /**
   * Resolves when a call has missed its deadline. An answer that the server sent in time may be
   * queued behind a whole window of a stream's data, so the wait goes on while that data arrives.
   */
  async #overdue(clock: Clock, deadline: Deadline, answered: AbortSignal): Promise<void> {
    let seenBytes = this.receivedBytes;
    await clock.after(Math.max(0, deadline - clock.wallMs()), answered);
    const lastByte = this.receivedBytes + windowBytes;
    while (this.receivedBytes >= seenBytes + busyBytesMin && seenBytes < lastByte) {
      seenBytes = this.receivedBytes;
      await clock.after(busyLookMs, answered);
    }
  }
}

function wireOf<Q, R>({ path, encodeRequest, decodeResponse }: Method<Q, R, unknown>) {
  const serialize = (request: Q): Buffer => Buffer.from(encodeRequest(request));
  return [path, serialize, decodeResponse] as const;
}

function headOf({ deadline = Infinity, token, headers = {}, waitForReady = false }: CallOptions) {
  const metadata = new Metadata({ waitForReady });
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  if (token !== undefined) metadata.set('token', token);
  return [metadata, { deadline }] as const;
}
