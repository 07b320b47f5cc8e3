import { equalBytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { everyShared } from '../../base/shared-timer.ts';
import { messageWithCauses } from '../../base/text/error-text.ts';
import type { PrefixQuotas } from '../api/service/prefix-quotas.ts';
import { parsePrefixQuotas } from '../config/prefix-quota-file.ts';
import { type Disk, readWholeFile } from '../storage/file-system/disk.ts';

type ReloaderParts = {
  readonly path: string;
  readonly quotas: Pick<PrefixQuotas, 'declare' | 'fileError' | 'check'>;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
};

const reloadMs = 1_000;
/** Most members never get a file, and each check for it wakes two threads. */
const missingReloadMs = 10_000;
/** Several times the size of a file with the most quotas and the longest prefixes. */
const fileBytesMax = 2 * 1024 * 1024;

/**
 * Follows `--prefix-quota-file`. It opens the path anew each time, so a redirected symlink counts
 * as a change. An invalid file does not stop the start, because a quota must not cost the cluster a
 * member.
 */
export class PrefixQuotaReloader {
  readonly #parts: ReloaderParts;
  #bytes: Uint8Array | undefined;
  #isReading = false;
  /** The operator names a file before there is one, so that the first quota needs no restart. */
  #mayBeMissing = true;
  #stopTimer: (() => void) | undefined;

  constructor(parts: ReloaderParts) {
    this.#parts = parts;
  }

  async start(): Promise<void> {
    await this.#reload();
    const { path, log } = this.#parts;
    if (this.#mayBeMissing) log.info('no prefix quotas until their file exists', { path });
    this.#reloadEvery(this.#mayBeMissing ? missingReloadMs : reloadMs);
  }

  stop(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }

  #reloadEvery(ms: number): void {
    this.#stopTimer?.();
    this.#stopTimer = everyShared(this.#parts.clock, ms, () => {
      this.#parts.quotas.check();
      if (!this.#isReading) void this.#reload();
    });
  }

  async #reload(): Promise<void> {
    const { path, quotas, disk, log } = this.#parts;
    const before = this.#bytes;
    this.#bytes = undefined;
    this.#isReading = true;
    try {
      if (this.#mayBeMissing && !(await disk.exists(path))) return;
      if (this.#mayBeMissing && this.#stopTimer !== undefined) this.#reloadEvery(reloadMs);
      this.#mayBeMissing = false;
      this.#bytes = await readWholeFile(disk, path, fileBytesMax);
      if (before !== undefined && equalBytes(before, this.#bytes)) return;
      const declared = parsePrefixQuotas(this.#bytes);
      quotas.declare(declared);
      log.info('loaded the prefix quota file', { path, quotas: declared.length });
    } catch (cause) {
      const error = messageWithCauses(cause);
      if (error === quotas.fileError) return;
      quotas.fileError = error;
      log.warn('failed to load the prefix quota file, keeping the previous quotas', {
        path,
        error,
      });
    } finally {
      this.#isReading = false;
    }
  }
}
