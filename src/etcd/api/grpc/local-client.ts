import { concatBytes } from '../../../base/bytes.ts';
import type { MethodDescriptor } from '../../../proto/descriptor.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import {
  decodeDeleteRangeResponse,
  decodeLeaseGrantResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  decodeWatchResponse,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  type ResponseHeader,
  type WatchCreateRequestInit,
  type WatchResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  type Call,
  callUnary,
  type RpcStream,
  type RpcTable,
  type StreamRpc,
  type UnaryRpc,
} from '../../transport/rpc.ts';
import type { LocalClient, WatchedEvents } from '../service/local-client.ts';

/**
 * Calls the member's own RPCs on a client's behalf, as the Lock and Election services do. The same
 * rights, limits and errors apply as if the client had made the calls itself.
 */
export class InProcessClient implements LocalClient {
  readonly #table: RpcTable;
  readonly #call: Call;

  constructor(table: RpcTable, call: Call) {
    this.#table = table;
    this.#call = innerCall(call);
  }

  async range(request: Parameters<LocalClient['range']>[0]) {
    return decodeRangeResponse(await this.#ask(methods.KV.Range, encodeRangeRequest(request)));
  }

  async txn(request: Parameters<LocalClient['txn']>[0]) {
    return decodeTxnResponse(await this.#ask(methods.KV.Txn, encodeTxnRequest(request)));
  }

  async deleteKey(key: Uint8Array): Promise<ResponseHeader> {
    const answer = await this.#ask(methods.KV.DeleteRange, encodeDeleteRangeRequest({ key }));
    return headerOf(decodeDeleteRangeResponse(answer));
  }

  async grantLease(ttlSeconds: number) {
    const request = encodeLeaseGrantRequest({ TTL: ttlSeconds });
    return decodeLeaseGrantResponse(await this.#ask(methods.Lease.LeaseGrant, request));
  }

  /** Errors keep their message but lose their code, as they do in etcd's in-process client. */
  async #ask({ path }: MethodDescriptor, request: Uint8Array): Promise<Uint8Array> {
    try {
      return await callUnary(this.#table.get(path) as UnaryRpc, request, this.#call);
    } catch (error) {
      if (this.#call.signal.aborted) throw error;
      throw new StatusError(Code.unknown, (error as Error).message);
    }
  }

  async *watch(request: WatchCreateRequestInit): AsyncGenerator<WatchedEvents, void, undefined> {
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#call.signal, ended.signal]);
    const stream = new GatheredResponses(signal);
    const watch = this.#table.get(methods.Watch.Watch.path) as StreamRpc;
    watch.open(stream, { ...this.#call, signal });
    stream.onMessage(encodeWatchRequest({ createRequest: request }));
    try {
      for (;;) {
        const response = await stream.next();
        if (response.compactRevision > 0) return;
        if (response.canceled) {
          throw new StatusError(Code.unknown, response.cancelReason || 'watch canceled');
        }
        if (response.events.length > 0) {
          yield { header: headerOf(response), events: response.events };
        }
      }
    } finally {
      ended.abort(new StatusError(Code.canceled, 'context canceled'));
    }
  }

  detached(): LocalClient {
    const { signal } = new AbortController();
    const deadlineMs = Number.POSITIVE_INFINITY;
    return new InProcessClient(this.#table, { ...this.#call, deadlineMs, signal });
  }
}

function headerOf({ header }: { readonly header: ResponseHeader | undefined }): ResponseHeader {
  if (header === undefined) throw new StatusError(Code.internal, 'the response has no header');
  return header;
}

/** A stream that is read in this process. Unread responses apply backpressure to the watch. */
class GatheredResponses implements RpcStream {
  onMessage: (message: Uint8Array) => void = () => {};
  onHalfClose: () => void = () => {};
  readonly #waiting: Uint8Array[] = [];
  readonly #signal: AbortSignal;
  #failure: Error | undefined;
  #wake: () => void = () => {};
  #drained: () => void = () => {};

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', () => this.fail(signal.reason), { once: true });
  }

  write(message: Uint8Array): boolean {
    this.#waiting.push(message);
    this.#wake();
    return false;
  }

  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.write(concatBytes([head.subarray(0, headBytes), rest]));
  }

  writeInChunks(chunks: readonly Uint8Array[]): boolean {
    return this.write(concatBytes(chunks));
  }

  drained(): Promise<void> {
    if (this.#waiting.length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#drained = resolve;
    });
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.fail(new StatusError(Code.unavailable, 'watch closed'));
  }

  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
    this.#wake();
    this.#drained();
  }

  async next(): Promise<WatchResponse> {
    for (;;) {
      const message = this.#waiting.shift();
      if (this.#waiting.length === 0) this.#drained();
      if (message !== undefined) return decodeWatchResponse(message);
      if (this.#failure !== undefined) throw this.#failure;
      this.#signal.throwIfAborted();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}

/** A call that one method makes to another. It has the client's rights and is not counted again. */
export function innerCall(call: Call): Call {
  // Fields are copied by name because a spread would miss the methods and getters of a class.
  const { viaGateway, deadlineMs, certificate, remoteAddress, signal } = call;
  const metadata = (name: string): string | undefined => call.metadata(name);
  const inner: Call = {
    metadata,
    viaGateway,
    deadlineMs,
    certificate,
    remoteAddress,
    signal,
    isInner: true,
  };
  signal.addEventListener('abort', () => inner.underWay?.cancel(), { once: true });
  return inner;
}
