import { hash } from 'node:crypto';
import { type Clock, systemClock } from '../../../base/clock.ts';
import type { Log, LogFields } from '../../../base/log.ts';
import { limits } from '../../config/limits.ts';

/** When a refusal was last logged, and how often it has occurred since. */
type Told = { readonly atMs: number; untold: number };

/**
 * Logs refused connections. Clients keep retrying, so a repeated refusal is logged only
 * periodically, with a count.
 */
export class RefusalLog {
  readonly #log: Log;
  readonly #clock: Clock;
  /**
   * Keyed by a digest of message, address and reason, which a caller can make long. Oldest first.
   */
  readonly #told = new Map<string, Told>();

  constructor(log: Log, clock: Clock = systemClock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** `address` is the remote address without the port, which differs on every attempt. */
  tell(message: string, address: string, reason: string, fields: LogFields): void {
    const key = hash('sha256', `${message} ${address} ${reason}`);
    const nowMs = this.#clock.monotonicMs();
    const told = this.#told.get(key);
    if (told !== undefined && nowMs - told.atMs < limits.refusalLogIntervalMs) {
      told.untold += 1;
      return;
    }
    const repeated = told === undefined || told.untold === 0 ? {} : { repeated: told.untold };
    this.#log.warn(message, { ...fields, error: reason, ...repeated });
    this.#told.delete(key);
    this.#told.set(key, { atMs: nowMs, untold: 0 });
    for (const oldest of this.#told.keys()) {
      if (this.#told.size <= limits.refusalsRememberedMax) break;
      this.#told.delete(oldest);
    }
  }
}

/** Explanations of OpenSSL's errors for administrators. */
const hints: ReadonlyMap<string, string> = new Map([
  ['http request', 'the client speaks plain HTTP, and this port TLS'],
  ['tlsv1 alert unknown ca', 'the other side does not trust the certificate of this one'],
  ['wrong version number', 'the other side does not speak TLS'],
  ['packet length too long', 'the other side does not speak TLS'],
]);

/** Why a handshake failed, without OpenSSL's numbers and file names. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code, reason } = error as { readonly code?: unknown; readonly reason?: unknown };
  if (code === 'ECONNRESET') return 'the client hung up during the handshake';
  if (typeof reason !== 'string') return error.message;
  const hint = hints.get(reason);
  return hint === undefined ? `tls: ${reason}` : `tls: ${reason}: ${hint}`;
}
