/**
 * Reports calls to the traffic counters of `etcd-ts top` and to the audit log. While both are off,
 * a call costs one check.
 */
import { concatBytes, emptyBytes, sizeOf } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { type Client } from '../telemetry/calls/client.ts';
import {
  isNested,
  type KeyOperation,
  numberIn,
  operationsOf,
  type Plan,
  planOf,
} from '../telemetry/calls/key-operations.ts';
import type { CallObserver, EndedCall } from '../telemetry/calls/observer.ts';
import { type Call, REPLY_HEADROOM_BYTES, type Reply, type UnaryRpc } from '../transport/rpc.ts';
import type { Access } from './service/access.ts';
import type { WatchStream } from './service/watch.ts';
import type { Traffic } from './top/traffic.ts';

type Result = ReturnType<UnaryRpc['handle']>;

/** ResponseHeader.revision */
const REVISION_TAG = 0x18;

export class ObservedCalls {
  readonly traffic: Traffic;
  readonly audit: CallObserver | undefined;
  readonly clock: Clock;
  readonly #access: Access;

  constructor(traffic: Traffic, audit: CallObserver | undefined, access: Access, clock: Clock) {
    this.traffic = traffic;
    this.audit = audit;
    this.clock = clock;
    this.#access = access;
  }

  get isOn(): boolean {
    return this.traffic.isOn || this.audit !== undefined;
  }

  clientOf(call: Call): Client {
    return this.#access.clientOf(call);
  }

  /** Runs a unary call, and reports its end before the client gets the answer. */
  unary<T>(
    method: string,
    request: T,
    bytesIn: number,
    call: Call,
    reply: Reply,
    serve: (request: T, call: Call, reply: Reply) => Result,
  ): Result {
    // A read is audited only if it is refused, which can happen only with authentication enabled.
    if (method === 'Range' && !this.traffic.isOn && !this.#access.isEnabled) {
      return serve(request, call, reply);
    }
    const observed = new ObservedReply(this, method, request, bytesIn, call, reply);
    try {
      const result = serve(request, call, observed);
      if (result === undefined) return undefined;
      if (result instanceof Uint8Array) return observed.returned(result);
      return result.then(
        (response) => observed.returned(response),
        (error: unknown) => observed.threw(error),
      );
    } catch (error) {
      return observed.threw(error);
    }
  }

  ended(call: EndedCall): void {
    if (this.traffic.isOn) this.traffic.ended(call);
    this.audit?.ended(call);
  }
}

class ObservedReply implements Reply, EndedCall {
  readonly method: string;
  readonly request: unknown;
  readonly bytesIn: number;
  client: Client;
  operations: readonly KeyOperation[] = [];
  bytesOut = 0;
  tookMs = 0;
  error: unknown;
  response = emptyBytes;
  /** A buffer that has the response's header field at `#headerAt`. */
  #head = emptyBytes;
  #headerAt = 0;
  readonly #plan: Plan;
  readonly #startedMs: number;
  readonly #calls: ObservedCalls;
  readonly #call: Call;
  readonly #reply: Reply;

  constructor(
    calls: ObservedCalls,
    method: string,
    request: unknown,
    bytesIn: number,
    call: Call,
    reply: Reply,
  ) {
    this.method = method;
    this.#plan = planOf(method, request);
    this.request = this.#plan === undefined ? request : undefined;
    this.bytesIn = bytesIn;
    // The client is identified before the call runs, because the call may invalidate its own token,
    // as a password change does.
    this.client = calls.clientOf(call);
    this.#startedMs = calls.clock.monotonicMs();
    this.#calls = calls;
    this.#call = call;
    this.#reply = reply;
  }

  get viaGateway(): boolean {
    return this.#call.viaGateway;
  }

  get revision(): number {
    const start = this.#headerAt + 2;
    return numberIn(this.#head.subarray(start, start + (this.#head[start - 1] ?? 0)), REVISION_TAG);
  }

  answer(head: Uint8Array, headEnd: number, body: Uint8Array): void {
    this.#answered(head, REPLY_HEADROOM_BYTES, body, headEnd + body.length);
    this.#reply.answer(head, headEnd, body);
  }

  answerInChunks(head: Uint8Array, headEnd: number, chunks: readonly Uint8Array[]): void {
    const first = isNested(this.#plan)
      ? concatBytes(chunks)
      : (chunks.find(({ length }) => length > 0) ?? emptyBytes);
    this.#answered(head, REPLY_HEADROOM_BYTES, first, headEnd + sizeOf(chunks));
    this.#reply.answerInChunks(head, headEnd, chunks);
  }

  fail(error: unknown): void {
    this.#end(error);
    this.#reply.fail(error);
  }

  returned(response: Uint8Array): Uint8Array {
    this.#answered(response, 0, response, response.length);
    return response;
  }

  threw(error: unknown): never {
    this.#end(error);
    throw error;
  }

  #answered(head: Uint8Array, headerAt: number, response: Uint8Array, end: number): void {
    this.#head = head;
    this.#headerAt = headerAt;
    this.response = response;
    this.bytesOut = end - headerAt;
    this.#end(undefined);
  }

  #end(error: unknown): void {
    this.error = error;
    this.operations = operationsOf(this.#plan, error === undefined ? this.response : undefined);
    this.tookMs = this.#calls.clock.monotonicMs() - this.#startedMs;
    // If the call's token was new to this member, its user was unknown when the call began. The
    // token has been verified by now.
    if (this.client.user === '') this.client = this.#calls.clientOf(this.#call);
    this.#calls.ended(this);
  }
}

/** What the handler of one stream reports. */
export class ObservedStream {
  readonly #calls: ObservedCalls;
  readonly #method: string;
  readonly #call: Call;
  #client: Client | undefined;

  constructor(calls: ObservedCalls, method: string, call: Call) {
    this.#calls = calls;
    this.#method = method;
    this.#call = call;
  }

  /** The user is remembered, because a stream may outlive its token. */
  get client(): Client {
    return this.#client ?? this.#identify();
  }

  /** Reports a request on the stream, which was accepted or failed with `error`. */
  asked(request: unknown, error?: unknown, bytesOut = 0, tookMs = 0): void {
    if (!this.#calls.isOn) return;
    const plan = planOf(this.#method, request);
    this.#calls.ended({
      method: this.#method,
      client: this.#identify(),
      viaGateway: this.#call.viaGateway,
      request: plan === undefined ? request : undefined,
      operations: operationsOf(plan, undefined),
      bytesIn: 0,
      bytesOut,
      tookMs,
      error,
      response: emptyBytes,
      revision: 0,
    });
  }

  sent(bytes: number): void {
    const { traffic } = this.#calls;
    if (traffic.isOn) traffic.sent(this.client, bytes);
  }

  /**
   * The client is noted even while `top` is off, because most watches begin before anyone runs
   * `top`.
   */
  watches(stream: WatchStream): void {
    this.#calls.traffic.holders.watches(stream, this.#identify());
  }

  #identify(): Client {
    if (this.#client === undefined || this.#client.user === '') {
      this.#client = this.#calls.clientOf(this.#call);
    }
    return this.#client;
  }
}
