import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import type { Call, Cancelable } from '../../transport/rpc.ts';
import { type SocketAddresses, socketAddresses } from '../../transport/socket-addresses.ts';
import { callCanceled, callDeadlineExceeded } from '../../transport/status.ts';
import type { Exchange } from './gateway-exchange.ts';

const timeoutUnitNanoseconds: Readonly<Record<string, bigint>> = {
  H: 3_600_000_000_000n,
  M: 60_000_000_000n,
  S: 1_000_000_000n,
  m: 1_000_000n,
  u: 1_000n,
  n: 1n,
};
/** The longest delay that Node's timers support; a later deadline gets no timer. */
const timerMsMax = 2 ** 31 - 1;

/**
 * The addresses of each connection, cached so that each call need not build and hash the strings.
 */
const addresses = new WeakMap<Duplex, SocketAddresses>();

/** A call that came in as JSON. `close` must be called when it is answered. */
export class GatewayCall implements Call {
  readonly viaGateway = true;
  readonly deadlineMs: number;
  onClose: () => void = () => {};
  underWay: Cancelable | undefined;
  readonly remoteAddress: string | undefined;
  readonly localAddress: string | undefined;
  /** A callback for an abort, which is cheaper than a listener on a signal. */
  #onAbort: ((reason: unknown) => void) | undefined;
  readonly #clock: Clock;
  readonly #headers: IncomingMessage['headers'];
  // Created lazily, because most calls use neither a signal nor a deadline.
  #controller: AbortController | undefined;
  readonly #timer: AbortController | undefined;
  #aborted: { readonly reason: unknown } | undefined;
  #isAnswered = false;

  /** Throws InvalidArgument if the request's headers are malformed. */
  constructor({ request, response }: Exchange, clock: Clock) {
    this.#clock = clock;
    this.#headers = request.headers;
    let ends = addresses.get(request.socket);
    if (ends === undefined) addresses.set(request.socket, (ends = socketAddresses(request.socket)));
    this.localAddress = ends.local;
    this.remoteAddress = ends.remote;
    const timeoutMs = parseTimeoutMs(this.#header('grpc-timeout'));
    this.deadlineMs = clock.monotonicMs() + timeoutMs;
    if (timeoutMs <= timerMsMax) {
      this.#timer = new AbortController();
      clock.after(Math.max(timeoutMs, 0), this.#timer.signal).then(
        () => this.abort(callDeadlineExceeded),
        () => {},
      );
    }
    response.on('close', () => this.abort(callCanceled));
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted.reason);
    }
    return this.#controller.signal;
  }

  /** Settles as `work` does, or rejects with the reason if the call is aborted first. */
  untilAborted<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject);
      this.#onAbort = reject;
      // The rejection is delayed, so that `work` gives the result if it has already settled.
      const aborted = this.#aborted;
      if (aborted !== undefined) queueMicrotask(() => reject(aborted.reason));
    });
  }

  /**
   * Maps HTTP headers to gRPC metadata: `Authorization` keeps its name, `Grpc-Metadata-X` becomes
   * `x`, and standard headers become `grpcgateway-…`.
   */
  metadata(name: string): string | undefined {
    if (name === 'authorization') {
      return this.#header(name) ?? this.#header(`grpc-metadata-${name}`);
    }
    if (name.startsWith('grpcgateway-')) return this.#header(name.slice('grpcgateway-'.length));
    return this.#header(`grpc-metadata-${name}`);
  }

  /** Throws if the client has left, or the deadline has passed, even if its timer has not fired. */
  assertWanted(): void {
    if (this.#aborted !== undefined) throw this.#aborted.reason;
    if (this.#clock.monotonicMs() >= this.deadlineMs) throw callDeadlineExceeded;
  }

  abort(reason: unknown): void {
    if (this.#isAnswered) return;
    this.#aborted ??= { reason };
    this.#onAbort?.(reason);
    this.#controller?.abort(reason);
    this.underWay?.cancel();
  }

  /** Marks the call as answered; later aborts have no effect. */
  close(): void {
    this.#isAnswered = true;
    this.#timer?.abort();
    this.onClose();
  }

  #header(name: string): string | undefined {
    const value = this.#headers[name];
    return Array.isArray(value) ? value[0] : value;
  }
}

/** Parses as Go does: a signed 64-bit number that may wrap. Absent or 0 means no timeout. */
function parseTimeoutMs(text: string | undefined): number {
  if (text === undefined || text === '') return Number.POSITIVE_INFINITY;
  const match = /^([+-]?\d+)([HMSmun])$/.exec(text);
  const unit = timeoutUnitNanoseconds[match?.[2] ?? ''];
  const count = BigInt((match?.[1] ?? '').replace('+', ''));
  if (unit === undefined || count !== BigInt.asIntN(64, count)) {
    throw new StatusError(Code.invalidArgument, `invalid grpc-timeout: ${text}`);
  }
  const nanoseconds = BigInt.asIntN(64, count * unit);
  return nanoseconds === 0n ? Number.POSITIVE_INFINITY : Number(nanoseconds) / 1_000_000;
}
