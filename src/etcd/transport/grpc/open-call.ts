import type { Link } from '../../../base/chain.ts';
import type { Clock } from '../../../base/clock.ts';
import type { UserCertificate } from '../../../base/reports/client-summary.ts';
import { isRefusal, notSentMessage } from '../../../proto/errors.ts';
import { ErrorCode } from '../http2/errors.ts';
import type { Http2Stream } from '../http2/stream.ts';
import type { Call, Cancelable, Rpc } from '../rpc.ts';
import { callCanceled, callDeadlineExceeded, type Status } from '../status.ts';
import type { Expiring } from './deadlines.ts';
import { trailersOnly } from './header-lists.ts';
import { type RequestHead, valueOf } from './request-head.ts';

export type CallHead = RequestHead & { readonly kind: 'call' };

/** A pending call, which deadlines and shutdown must be able to end. */
export interface WaitingCall extends Expiring, Link<WaitingCall> {
  /** The server takes no new calls: streams end, unary calls go on. */
  stop(): void;
  /** Ends the call because the shutdown's grace period is over. */
  cut(): void;
}

/** The server, as its calls see it. */
export interface CallOwner {
  readonly clock: Clock;
  readonly receiveBytesMax: number;
  readonly isStopping: boolean;
  /** The client's certificate, if it may identify a user. */
  readonly certificate: UserCertificate | undefined;
  enter(call: WaitingCall): void;
  leave(call: WaitingCall): void;
  /** Converts an error to the status for the caller. Reports it unless it is an ordinary answer. */
  answerTo(error: unknown, rpc: Rpc, remote: string | undefined): Status;
}

export class OpenCall implements Call {
  readonly viaGateway = false;
  readonly deadlineMs: number;
  readonly head: CallHead;
  underWay: Cancelable | undefined;
  next: WaitingCall | undefined;
  previous: WaitingCall | undefined;
  readonly #owner: CallOwner;
  // Created lazily, because most calls never use their signal.
  #controller: AbortController | undefined;
  #aborted: unknown;

  constructor(head: CallHead, owner: CallOwner) {
    this.head = head;
    this.#owner = owner;
    this.deadlineMs =
      head.timeoutMs === Number.POSITIVE_INFINITY
        ? head.timeoutMs
        : owner.clock.monotonicMs() + head.timeoutMs;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    }
    return this.#controller.signal;
  }

  get certificate(): UserCertificate | undefined {
    return this.#owner.certificate;
  }

  /** Overridden by calls that know their connection. */
  get remoteAddress(): string | undefined {
    return undefined;
  }

  get localAddress(): string | undefined {
    return undefined;
  }

  metadata(name: string): string | undefined {
    const value = valueOf(this.head.fields, name);
    if (value === undefined) return undefined;
    if (name.endsWith('-bin')) return Buffer.from(value, 'base64').toString();
    // Fields have one character per byte.
    return isAscii(value) ? value : Buffer.from(value, 'latin1').toString();
  }

  /** Aborts the call after the client cancelled it or its deadline passed. */
  cancel(): void {
    // A timer may fire a millisecond early.
    const isLate = this.#owner.clock.monotonicMs() + 1 >= this.deadlineMs;
    this.abort(isLate ? callDeadlineExceeded : callCanceled);
  }

  abort(reason: unknown): void {
    if (this.#aborted !== undefined) return;
    this.#aborted = reason;
    this.#controller?.abort(reason);
    this.underWay?.cancel();
  }
}

/**
 * Ends a call that has sent nothing yet.
 *
 * A call that was refused before it had any effect is ended in a way that makes its client retry.
 * gRPC retries after REFUSED_STREAM, but only once, and may pick the same member again. etcd's Go
 * client keeps retrying after one particular status, so that client gets that status instead. The
 * client is recognized by its metadata.
 */
export function sendStatus(stream: Http2Stream, call: Call, status: Status, error: unknown): void {
  if (!isRefusal(error)) return stream.sendHeaders(trailersOnly(status), true);
  if (call.metadata('client-api-version') === undefined) stream.reset(ErrorCode.refusedStream);
  else stream.sendHeaders(trailersOnly({ code: status.code, message: notSentMessage }), true);
}

function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 0x7f) return false;
  return true;
}
