import { consumed } from '../../base/buffers/lent-buffers.ts';
import { concatBytes } from '../../base/bytes.ts';
import type { UserCertificate } from '../../base/reports/client-summary.ts';

/**
 * A method, identified by its path, that takes and returns bytes. The gRPC server and the JSON
 * gateway both call it, so it is written once and depends on neither.
 */
export type Rpc = UnaryRpc | StreamRpc;

/** Every method of every service, by path. */
export type RpcTable = ReadonlyMap<string, Rpc>;

export type UnaryRpc = {
  readonly kind: 'unary';
  /** `/etcdserverpb.KV/Range` */
  readonly path: string;
  /** Replaces the server's limit on the size of a request. */
  readonly requestBytesMax?: () => number;
  /**
   * Returns the encoded response, or undefined if it responds through the reply, now or later.
   * Errors go through `statusOf`.
   */
  handle(
    request: Uint8Array,
    call: Call,
    reply: Reply,
  ): Promise<Uint8Array> | Uint8Array | undefined;
};

/** Bytes reserved at the start of a reply's head for the transport's framing. */
export const REPLY_HEADROOM_BYTES = 5;

/**
 * Receives the response of a unary handler that does not return it. Exactly one of these methods is
 * called, once.
 */
export interface Reply {
  /**
   * Sends `head` from `REPLY_HEADROOM_BYTES` to `headEnd`, then `body`. `head` may be a scratch
   * buffer; `body` must not change afterwards.
   */
  answer(head: Uint8Array, headEnd: number, body: Uint8Array): void;
  /**
   * Like `answer`, with the body in chunks. Long chunks are sent without copying. They may be lent
   * (base/buffers/lent-buffers.ts), so the caller must not keep them.
   */
  answerInChunks(head: Uint8Array, headEnd: number, chunks: readonly Uint8Array[]): void;
  fail(error: unknown): void;
}

/** Calls a unary method and resolves with its whole response. */
export async function callUnary(
  rpc: UnaryRpc,
  request: Uint8Array,
  call: Call,
): Promise<Uint8Array> {
  const parts = await callInParts(rpc, request, call);
  return joinParts(parts);
}

/** Returns a response as one buffer. Its parts must not be read afterwards. */
export function joinParts(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array;
  const whole = concatBytes(parts);
  for (const part of parts) consumed(part);
  return whole;
}

/** Like `callUnary`, but does not concatenate the parts of the response. */
export function callInParts(
  rpc: UnaryRpc,
  request: Uint8Array,
  call: Call,
): Promise<readonly Uint8Array[]> {
  return new Promise((resolve, reject) => {
    const result = rpc.handle(request, call, {
      answer: (head, headEnd, body) => {
        resolve([concatBytes([head.subarray(REPLY_HEADROOM_BYTES, headEnd), body])]);
      },
      answerInChunks: (head, headEnd, chunks) => {
        resolve([head.slice(REPLY_HEADROOM_BYTES, headEnd), ...chunks]);
      },
      fail: reject,
    });
    if (result instanceof Promise) result.then((response) => resolve([response]), reject);
    else if (result !== undefined) resolve([result]);
  });
}

export type StreamRpc = {
  readonly kind: 'server-stream' | 'bidi-stream';
  readonly path: string;
  /** Must set the stream's handlers before it returns. */
  open(stream: RpcStream, call: Call): void;
};

export type RpcKind = Rpc['kind'];

export interface Cancelable {
  cancel(): void;
}

/** The context of one call. */
export interface Call {
  /** The first value under this lower-case name. */
  metadata(name: string): string | undefined;
  /** Monotonic milliseconds; Infinity when the caller set none. */
  readonly deadlineMs: number;
  /**
   * Aborted when the caller went away, its deadline passed or the server stops; never by a normal
   * end. The reason is an error that `statusOf` understands.
   */
  readonly signal: AbortSignal;
  /** The work in progress for this call. It is cancelled on abort, even if `signal` is unused. */
  underWay?: Cancelable | undefined;
  /** The call came through the JSON gateway, so a TLS certificate's identity must be ignored. */
  readonly viaGateway: boolean;
  /** The client's verified certificate, when the port asks for certificates. */
  readonly certificate?: UserCertificate | undefined;
  /** Another method of this member made the call on behalf of its own caller. */
  readonly isInner?: boolean;
  /** `address:port` of both ends, for log lines and traces. */
  readonly remoteAddress?: string | undefined;
  readonly localAddress?: string | undefined;
}

/**
 * One open stream. After `end`, `fail` or an abort of the call's signal nothing more is delivered
 * and writes are dropped, so an implementation needs no checks of its own.
 */
export interface RpcStream {
  /** The caller's next message; a server stream gets exactly one. */
  onMessage: (message: Uint8Array) => void;
  /** The caller will send no more. */
  onHalfClose: () => void;
  /** Returns false if the client reads slowly; wait for `drained` before writing much more. */
  write(message: Uint8Array): boolean;
  /**
   * Like `write`, for one message in two parts: the first `headBytes` of `head`, which may be a
   * scratch buffer, and `rest`, which must not change afterwards and may be shared between
   * messages.
   */
  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean;
  /** Like `write`, for one long message in chunks, under the rules of `Reply.answerInChunks`. */
  writeInChunks(chunks: readonly Uint8Array[]): boolean;
  /** Resolves when there is room again, or when the stream is over. */
  drained(): Promise<void>;
  /** Stops the delivery of messages until `resume`; the caller is slowed down. */
  pause(): void;
  resume(): void;
  /** Ends the stream with status OK once all writes are sent. */
  end(): void;
  fail(error: unknown): void;
}
