import { prefixEnd } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { Pace } from '../../../base/pace.ts';
import { nearlyFullShare } from '../../../base/reports/fullness.ts';
import {
  historyLimit,
  historyLimitStart,
  type PrefixQuota,
} from '../../../base/reports/prefix-quotas.ts';
import { isEtcdError } from '../../../proto/errors.ts';
import type { QuotaUsage } from '../../../proto/generated/etcdtspb.ts';
import { limits } from '../../config/limits.ts';
import type { KeyRanges } from '../../state/auth/key-ranges.ts';
import type { PrefixCount, PrefixUsage } from '../../state/mvcc/prefix-usage.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import { scanPacing } from '../../state/mvcc/version-scan.ts';

type PrefixQuotasParts = {
  /** The current store; a snapshot from the leader replaces it. */
  readonly store: () => MvccStore;
  /** The size of the store, as it counts against `--quota-backend-bytes`. */
  readonly storeBytes: () => number;
  readonly backendQuotaBytes: number | undefined;
  readonly clock: Clock;
  readonly yieldToLoop: () => Promise<void>;
  readonly log: Log;
};

/**
 * What a member knows of a prefix besides its usage. It is kept when a snapshot from the leader
 * replaces the store, whereas the usage is counted again.
 */
type Standing = { level: Level; isHistoryLimited: boolean; refusals: number };

/**
 * The levels of usage, from the highest, each with the fraction of the quota at which it begins.
 */
const levels = [
  { share: 1, severity: 'warn', message: 'a prefix has reached its quota' },
  { share: nearlyFullShare, severity: 'warn', message: 'a prefix is near its quota' },
  { share: 0, severity: 'info', message: 'a prefix has room in its quota again' },
] as const;
type Level = (typeof levels)[number];
/**
 * A level ends only when the usage is this far below the level's beginning. Otherwise the level
 * would keep changing, because the usage of a full prefix keeps crossing its quota.
 */
const levelMargin = 0.02;

/**
 * The quotas for key prefixes that `--prefix-quota-file` declares on this member. This class makes
 * the store count each prefix's usage, which begins with a scan of its keys, and reports their
 * state.
 *
 * A prefix is "full" when it has reached its quota. It is "limited for its history" when its old
 * revisions take up much of a nearly full store; it may then write very little.
 */
export class PrefixQuotas {
  /** Why the file was not loaded; empty if it was. */
  fileError = '';
  readonly #parts: PrefixQuotasParts;
  #quotas: readonly PrefixQuota[] = [];
  #standings = new Map<string, Standing>();
  #enforced = 0;
  /** The store that has been told to count the usage of `#quotas`. */
  #store: MvccStore | undefined;
  #isScanning = false;
  #changes = 0;

  constructor(parts: PrefixQuotasParts) {
    this.#parts = parts;
  }

  /** Changes when an operator should ask for the report again. */
  get summary(): string {
    return `${this.#changes} ${this.fileError}`;
  }

  /** Undefined without quotas. */
  get usage(): PrefixUsage | undefined {
    const store = this.#parts.store();
    if (store !== this.#store) {
      this.#store = store;
      store.countPrefixes(this.#quotas);
      void this.#scan();
    }
    return store.usage;
  }

  declare(quotas: readonly PrefixQuota[]): void {
    const standingOf = (prefix: string): Standing =>
      this.#standings.get(prefix) ?? { level: levels[2], isHistoryLimited: false, refusals: 0 };
    this.#standings = new Map(quotas.map(({ prefix }) => [prefix, standingOf(prefix)]));
    this.#quotas = quotas;
    this.#enforced = quotas.filter(({ mode }) => mode === 'Enforce').length;
    this.#store = undefined;
    this.#changes += 1;
    this.fileError = '';
    this.check();
  }

  /**
   * Logs the thresholds that were crossed, and starts the scans that are due. Call it regularly.
   */
  check(): void {
    this.usage?.renewBounds();
    for (const count of this.usage?.counts ?? []) {
      this.#checkLevel(count);
      this.isHistoryLimited(count);
    }
    void this.#scan();
  }

  /** The fraction of the backend quota that is in use. */
  get #storeShare(): number {
    return this.#shareOf(this.#parts.storeBytes());
  }

  /** False if no prefix is full, is limited for its history, or is in doubt (see `isInDoubt`). */
  get mayRefuse(): boolean {
    const { usage } = this;
    if (usage === undefined) return false;
    if (usage.mayHaveFull) return true;
    if (
      this.#hasLargeHistory &&
      this.#storeShare > historyLimit.firstShare - historyLimit.marginShare
    ) {
      return true;
    }
    return this.#isScanning && this.#isNearlyFull;
  }

  /**
   * True while the prefix is still being counted in a nearly full store, so that it may yet turn
   * out to be limited for its history.
   */
  isInDoubt({ scan }: PrefixCount): boolean {
    return !scan.isComplete && this.#isNearlyFull;
  }

  get #isNearlyFull(): boolean {
    return this.#hasNeighbors && this.#storeShare > historyLimit.firstShare;
  }

  /**
   * Whether there are other prefixes to protect. A prefix whose quota only warns needs that
   * protection as much as any other.
   */
  get #hasNeighbors(): boolean {
    return this.#enforced > 0 && this.#quotas.length >= historyLimit.prefixesMin;
  }

  /** The bytes that a prefix may write to a nearly full store until its scan is complete. */
  get doubtfulBytesMax(): number {
    const { uncountedShare } = limits.limitedHistory;
    return (uncountedShare * (this.#parts.backendQuotaBytes ?? 0)) / this.#enforced;
  }

  get #hasLargeHistory(): boolean {
    const share = this.#shareOf(this.usage?.unchargedBytes ?? 0);
    return share >= historyLimit.historyShare && this.#hasNeighbors;
  }

  #shareOf(bytes: number): number {
    return bytes / (this.#parts.backendQuotaBytes ?? Infinity);
  }

  #limitStartOf({ history, historyPadding }: PrefixCount): number {
    return historyLimitStart(this.#shareOf(history.bytes + historyPadding.bytes), this.#enforced);
  }

  /**
   * Whether a prefix that is limited for its history may still make small writes, such as the
   * renewals of a leader election. False once the store is so full that those writes would cause
   * other prefixes, with far less history, to be limited too.
   */
  hasRoomForRenewals(count: PrefixCount): boolean {
    const { marginShare, lastShare } = historyLimit;
    return this.#storeShare <= Math.min(this.#limitStartOf(count) + marginShare, lastShare);
  }

  /** Whether the prefix may not add history now. If that has changed, it is recorded and logged. */
  isHistoryLimited(count: PrefixCount): boolean {
    const { quota, history } = count;
    const { log } = this.#parts;
    const standing = this.#standingOf(quota);
    const margin = standing.isHistoryLimited ? historyLimit.marginShare : 0;
    const isLimited =
      this.#hasLargeHistory &&
      quota.mode === 'Enforce' &&
      this.#storeShare > this.#limitStartOf(count) - margin;
    if (isLimited === standing.isHistoryLimited) return isLimited;
    standing.isHistoryLimited = isLimited;
    this.#changes += 1;
    const fields = { prefix: quota.prefix, 'history-bytes': history.bytes };
    if (isLimited) log.warn('refusing writes to a prefix until its history is compacted', fields);
    else log.info('no longer refusing writes to a prefix for its history', fields);
    return isLimited;
  }

  noteRefusal({ quota }: PrefixCount): void {
    this.#standingOf(quota).refusals += 1;
  }

  /**
   * Returns the usage of each prefix. With `readable`, it returns only the prefixes that lie wholly
   * within those key ranges.
   */
  report(readable?: KeyRanges): QuotaUsage[] {
    const isShown = ({ key }: PrefixCount) => readable?.hasRange(key, prefixEnd(key)) ?? true;
    return (this.usage?.counts ?? []).filter(isShown).map((count) => ({
      prefix: count.quota.prefix,
      sizeBytes: count.quota.sizeBytes,
      isEnforced: count.quota.mode === 'Enforce',
      isCounted: count.scan.isComplete,
      liveKeys: count.liveKeys,
      usedBytes: count.usedBytes,
      historyBytes: count.history.bytes,
      refusals: this.#standingOf(count.quota).refusals,
      isHistoryLimited: this.isHistoryLimited(count),
    }));
  }

  #standingOf({ prefix }: PrefixQuota): Standing {
    return this.#standings.get(prefix) as Standing;
  }

  #checkLevel({ quota, usedBytes, scan }: PrefixCount): void {
    const { prefix, sizeBytes, mode } = quota;
    const standing = this.#standingOf(quota);
    const share = usedBytes / sizeBytes;
    const holds = (level: Level): boolean =>
      share >= level.share ||
      (level === standing.level && (!scan.isComplete || share >= level.share - levelMargin));
    const level = levels.find(holds) as Level;
    if (level === standing.level) return;
    standing.level = level;
    this.#changes += 1;
    const fields = { prefix, mode, 'used-bytes': usedBytes, 'size-bytes': sizeBytes };
    this.#parts.log[level.severity](level.message, fields);
  }

  #uncounted(): readonly PrefixCount[] {
    const counts = this.#parts.store().isLoading ? undefined : this.usage?.counts;
    return counts?.filter(({ scan }) => !scan.isComplete) ?? [];
  }

  /** The prefixes take turns, so that a large one does not delay the others. */
  async #scan(): Promise<void> {
    if (this.#isScanning) return;
    this.#isScanning = true;
    const { store, clock, yieldToLoop, log } = this.#parts;
    const writes = (): number => store().currentRevision;
    const pace = new Pace({ clock, yieldToLoop, writes, ...scanPacing });
    try {
      for (let left = this.#uncounted(); left.length > 0; ) {
        for (const count of left) await this.#step(count, pace);
        left = this.#uncounted();
        if (left.length === 0) this.#changes += 1;
      }
    } catch (error) {
      // The next `check` resumes the scan from the same key.
      if (!isEtcdError(error, 'Stopped')) log.warn('failed to count a prefix', { error });
    } finally {
      this.#isScanning = false;
    }
  }

  async #step(count: PrefixCount, pace: Pace): Promise<void> {
    await pace.rest();
    const store = this.#parts.store();
    if (store.ahead.isWorthwhile) await store.ahead.query(count.scan, limits.slowGetKeysMax);
    // A log entry that changes many keys is applied over several turns of the event loop. Its
    // changes are counted as it makes them, but a scan would still read the state before that
    // entry. So the scan waits.
    while (store.longWrite !== undefined) await store.longWrite;
    const isCurrent = store === this.#parts.store() && this.usage?.find(count.key) === count;
    if (isCurrent) store.advanceScan(count.scan, this.#parts.clock);
    store.usage?.renewBounds();
  }
}
