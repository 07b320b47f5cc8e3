import type {
  InternalRaftRequest,
  RangeRequest,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { RequestKind } from '../../../proto/request-kind.ts';

/** The result of a range read. */
export type TimedRange = {
  readonly chunks: readonly Uint8Array[];
  /** The number of keys returned. */
  readonly length: number;
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
};

export type TimedAnswer = {
  readonly body: Uint8Array;
  readonly rest?: readonly Uint8Array[];
  readonly revision: number;
};

/** A request that went through the log. */
export type TimedProposal = {
  /** Undefined for a kind of request that is not timed. */
  readonly kind: RequestKind | undefined;
  readonly startedMs: number;
  /** The encoded entry. */
  readonly bytes: Uint8Array;
};

export type TimedCall = {
  /** `/etcdserverpb.KV/Put` */
  readonly path: string;
  readonly remote: string | undefined;
  readonly request: Uint8Array;
  readonly startedMs: number;
};

/**
 * Receives request durations from each module on a request's path. It is called for every request,
 * so it must cost almost nothing for fast ones.
 */
export interface RequestTiming {
  /** A cheap monotonic time, which may be cached from earlier in this event-loop callback. */
  nowMs(): number;
  exactMs(): number;
  /** Records a Range: its start, when its read barrier was passed, and its result or error. */
  rangeEnded(
    request: RangeRequest,
    startedMs: number,
    readMs: number,
    result: TimedRange | undefined,
    error: unknown,
  ): void;
  /** Records one page of a RangeStream. `readMs` is Infinity if it was refused before reading. */
  pageEnded(readMs: number, isOk: boolean): void;
  /** Records a read-only transaction, timed from when its read barrier was passed. */
  readTxnEnded(
    request: TxnRequest,
    startedMs: number,
    readMs: number,
    answer: TimedAnswer | undefined,
    error: unknown,
  ): void;
  /**
   * Records a proposal. `isProposed` is false if raft never accepted it. The answer is missing if
   * it was refused, canceled or timed out.
   */
  proposalEnded(
    proposal: TimedProposal,
    isProposed: boolean,
    answer: TimedAnswer | undefined,
  ): void;
  applyBegins(nowMs: number): void;
  /** Records an applied entry, timed from the end of the previous one. */
  applied(request: InternalRaftRequest, body: Uint8Array | undefined, error: unknown): void;
  /** Whether a unary call of this duration is logged. */
  isSlowCall(tookMs: number): boolean;
  /** Logs a slow call. `response` is undefined on failure and is valid only during this call. */
  slowCall(call: TimedCall, response: readonly Uint8Array[] | undefined): void;
}

export const untimed: RequestTiming = {
  nowMs: () => 0,
  exactMs: () => 0,
  rangeEnded: () => {},
  pageEnded: () => {},
  readTxnEnded: () => {},
  proposalEnded: () => {},
  applyBegins: () => {},
  applied: () => {},
  isSlowCall: () => false,
  slowCall: () => {},
};

/**
 * The timing for the pages of a RangeStream. As in etcd, a page counts as a store read but not as a
 * request, and slow pages are not logged.
 */
export function pageTiming(timing: RequestTiming): RequestTiming {
  return {
    ...untimed,
    nowMs: () => timing.nowMs(),
    exactMs: () => timing.exactMs(),
    rangeEnded: (_request: RangeRequest, _startedMs, readMs, result) =>
      timing.pageEnded(readMs, result !== undefined),
  };
}
