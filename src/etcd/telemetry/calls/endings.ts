import type { Clock } from '../../../base/clock.ts';
import { type Log, type LogFields, silentLog } from '../../../base/log.ts';
import {
  Code,
  isEtcdError,
  LoadingError,
  OutageError,
  PrefixQuotaError,
  StatusError,
} from '../../../proto/errors.ts';
import { type EndingReason, endingRows } from './ending-reasons.ts';

/**
 * Unauthenticated clients can cause the log lines about ended connections and calls, so they are
 * rate-limited for each reason.
 */
const PERIOD_MS = 10_000;
const LINES_MAX = 3;

type Period = { readonly startMs: number; lines: number; unlogged: number };

/** Counts and logs the connections and calls that the member itself ends (ending-reasons.ts). */
export class Endings {
  /**
   * The totals for the metric. Every reason starts at 0, so that its first occurrence shows as a
   * rise.
   */
  readonly totals = Object.fromEntries(
    Object.keys(endingRows).map((reason) => [reason, 0]),
  ) as Record<EndingReason, number>;
  readonly #log: Log;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #periods = new Map<EndingReason, Period>();

  /** Without arguments it only counts, for parts that run outside a member. */
  constructor(log = silentLog, clock: Pick<Clock, 'monotonicMs'> = { monotonicMs: () => 0 }) {
    this.#log = log;
    this.#clock = clock;
  }

  /** `fields` name the other side, as `remote` if it is a client, and any detail of the cause. */
  report(reason: EndingReason, fields: LogFields): void {
    this.count(reason);
    const nowMs = this.#clock.monotonicMs();
    let period = this.#periods.get(reason);
    if (period === undefined || nowMs - period.startMs >= PERIOD_MS) {
      period = { startMs: nowMs, lines: 0, unlogged: period?.unlogged ?? 0 };
      this.#periods.set(reason, period);
    }
    if (period.lines === LINES_MAX) return void (period.unlogged += 1);
    const { line, level } = endingRows[reason];
    const repeated = period.unlogged > 0 && { repeated: period.unlogged };
    this.#log[level](line, { reason, ...fields, ...repeated });
    period.lines += 1;
    period.unlogged = 0;
  }

  /** For a caller that writes the reason's log line itself. */
  count(reason: EndingReason): void {
    this.totals[reason] += 1;
  }

  /**
   * Called with every error that a client gets. Reports the errors that the member chose to cause.
   */
  callFailed(error: unknown, path: string, remote: string | undefined): void {
    const reason = reasonOf(error);
    if (reason === undefined) return;
    this.report(reason, { remote, path, error, ...marks.get(error as Error)?.fields });
  }
}

const marks = new WeakMap<Error, { reason: EndingReason; fields: LogFields }>();

/**
 * Attaches a reason to an error whose code and message must be etcd's and so do not tell the
 * reason.
 */
export function endedFor<E extends Error>(
  reason: EndingReason,
  error: E,
  fields: LogFields = {},
): E {
  marks.set(error, { reason, fields });
  return error;
}

function reasonOf(error: unknown): EndingReason | undefined {
  if (!(error instanceof Error)) return undefined;
  const mark = marks.get(error);
  if (mark !== undefined) return mark.reason;
  if (error instanceof LoadingError) return 'loading-snapshot';
  if (error instanceof OutageError) return 'unhealthy';
  if (error instanceof PrefixQuotaError) return undefined;
  if (error instanceof StatusError) {
    // Every ResourceExhausted error about a request has been given its reason by `endedFor`. So
    // this error, which has none, is about a response.
    if (error.code === Code.resourceExhausted) return 'response-too-large';
    // A lock or an election wraps the errors of the calls that it makes.
    return reasonOf(error.cause);
  }
  if (isEtcdError(error, 'RequestTooManyRequests')) return 'too-many-requests';
  if (isEtcdError(error, 'RequestTooLarge')) return 'request-too-large';
  if (isEtcdError(error, 'NoLeader')) return 'no-leader';
  if (isEtcdError(error, 'Stopped')) return 'stopping';
  return isEtcdError(error, ...timeouts) ? 'request-timeout' : undefined;
}

const timeouts = [
  'Timeout',
  'TimeoutDueToLeaderFail',
  'TimeoutDueToConnectionLost',
  'TimeoutWaitAppliedIndex',
  'TimeoutLeaderTransfer',
] as const;

/** The reasons for which the login behind a stream ends. */
export type LoginEnd = 'user-deleted' | 'password-changed';
