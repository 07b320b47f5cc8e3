import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { CallObserver, EndedCall } from '../calls/observer.ts';
import { auditEntry, isRejection } from './audit-entry.ts';
import type { AuditOutput } from './audit-output.ts';
import { CallerQuotas } from './caller-quotas.ts';

type AuditParts = {
  readonly member: string;
  readonly output: AuditOutput;
  readonly clock: Clock;
  readonly log: Log;
  readonly countLost: () => void;
};

/** Lines wait for a slow or full output up to this size: about 20,000 of them. */
const waitingBytesMax = 4 * 1024 * 1024;
/**
 * Further room for callers that are within their quota of log bytes (caller-quotas.ts), so that a
 * caller who fills the queue does not cost the others their lines.
 */
const reserveBytes = 1024 * 1024;
const batchBytesMax = 256 * 1024;
const retryMsMax = 500;
const warnEveryMs = 60_000;
/** A stop waits this long for the last lines. */
const closeMs = 2_000;

/**
 * Writes a JSON line for each change and refusal. No request waits for its line. When the output
 * falls too far behind, lines are dropped, and one line in their place says how many. A crash loses
 * the lines that were still waiting.
 *
 * Anyone can send a request that is rejected, so its line counts against its caller's quota.
 * Otherwise an unauthenticated client could rotate every other line out of the files.
 */
export class AuditLog implements CallObserver {
  readonly #parts: AuditParts;
  readonly #quotas: CallerQuotas;
  readonly #waiting: string[] = [];
  /** Includes the batch that is being written. */
  #waitingBytes = 0;
  #lost = 0;
  #writing: Promise<void> | undefined;
  #isClosed = false;
  readonly #warnedMs = new Map<string, number>();
  #time = { ms: Number.NaN, text: '' };

  constructor(parts: AuditParts) {
    this.#parts = parts;
    this.#quotas = new CallerQuotas(parts.clock, (summary) => this.#add(this.#line(summary), true));
  }

  ended(call: EndedCall): void {
    const entry = this.#isClosed ? undefined : auditEntry(call);
    if (entry === undefined) return;
    const line = this.#line(entry);
    const { name } = call.client;
    const isRejected = isRejection(entry.outcome);
    const isCharged = isRejected || this.#waitingBytes >= waitingBytesMax;
    const isInQuota = isCharged && this.#quotas.take(name, Buffer.byteLength(line));
    if (isRejected && !isInQuota) this.#quotas.countSuppressed(name);
    else this.#add(line, isInQuota);
  }

  #add(line: string, mayUseReserve: boolean): void {
    if (this.#waitingBytes >= waitingBytesMax + (mayUseReserve ? reserveBytes : 0)) {
      this.#lost += 1;
      this.#parts.countLost();
      return this.#warn('the audit log is dropping lines: its output is too slow or full');
    }
    this.#queue(line);
    this.#writing ??= this.#writeAll();
  }

  async close(): Promise<void> {
    const { clock, log, output } = this.#parts;
    this.#quotas.endPeriod();
    const over = new AbortController();
    await Promise.race([this.#writing, clock.after(closeMs, over.signal).catch(() => {})]);
    over.abort();
    this.#isClosed = true;
    // A call that ended during the wait may have set the timer again.
    this.#quotas.endPeriod();
    if (this.#writing === undefined) return output.close();
    log.warn('the last lines of the audit log are lost', { bytes: this.#waitingBytes });
    // The descriptor is closed only after the pending write. Otherwise it could be reused for
    // another file before that write runs.
    void this.#writing.then(() => output.close());
  }

  #line(entry: object): string {
    const { clock, member } = this.#parts;
    const ms = clock.wallMs();
    if (ms !== this.#time.ms) this.#time = { ms, text: new Date(ms).toISOString() };
    const head = JSON.stringify({ ts: this.#time.text, logger: 'audit', member });
    return `${head.slice(0, -1)},${JSON.stringify(entry).slice(1)}\n`;
  }

  #queue(line: string): void {
    this.#waiting.push(line);
    this.#waitingBytes += Buffer.byteLength(line);
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0 && !this.#isClosed) {
      let size = 0;
      const beyond = this.#waiting.findIndex((line) => (size += line.length) > batchBytesMax);
      const lines = this.#waiting.splice(0, beyond < 0 ? Infinity : Math.max(beyond, 1));
      const batch = Buffer.from(lines.join(''));
      await this.#write(batch);
      this.#waitingBytes -= batch.length;
      if (this.#lost > 0) this.#queue(this.#line({ lost: this.#lost }));
      this.#lost = 0;
    }
    this.#writing = undefined;
  }

  /** Goes on where a failed write stopped, so that every line is whole. */
  async #write(batch: Buffer): Promise<void> {
    const { output, clock } = this.#parts;
    for (let at = 0, retryMs = 1; at < batch.length && !this.#isClosed; ) {
      try {
        at += await output.append(batch.subarray(at), at === 0);
        retryMs = 1;
      } catch (error) {
        const isBusy = (error as NodeJS.ErrnoException).code === 'EAGAIN';
        if (!isBusy) this.#warn('cannot write the audit log; trying again', error);
        await clock.after(retryMs);
        retryMs = Math.min(2 * retryMs, retryMsMax);
      }
    }
  }

  #warn(message: string, error?: unknown): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - (this.#warnedMs.get(message) ?? -Infinity) < warnEveryMs) return;
    this.#warnedMs.set(message, nowMs);
    this.#parts.log.warn(message, error === undefined ? {} : { error });
  }
}
