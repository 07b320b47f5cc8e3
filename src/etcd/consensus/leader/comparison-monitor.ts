import type { StoreHash } from '../../../base/store-hashes.ts';
import { formatId } from '../../../proto/ids.ts';
import type { ComparisonSettings } from '../../config/config.ts';
import type { ComparisonRecord } from '../../storage/data-dir/comparison-record.ts';
import type { CopiedStore } from '../../storage/data-dir/copied-store.ts';
import {
  type Comparison,
  type ComparisonParts,
  compareCompaction,
  compareStores,
  voterIdsOf,
} from './compare-members.ts';

export type ComparisonMonitorParts = ComparisonParts & {
  readonly settings: ComparisonSettings;
  readonly isLeader: () => boolean;
  readonly lastCompaction: () => StoreHash | undefined;
  readonly hasAlarm: () => boolean;
  readonly isLoading: () => boolean;
  readonly copied: Pick<CopiedStore, 'index' | 'foundEqual'>;
  readonly raiseAlarm: (member: bigint) => void;
  readonly readRecord: () => Promise<ComparisonRecord>;
  readonly writeRecord: (record: ComparisonRecord) => Promise<void>;
};

/**
 * How often the hashes of one compaction are asked for. A follower may finish the compaction later
 * than the leader, or may never have a hash for it.
 */
const compactionTriesMax = 3;

/**
 * Implements `--compare-members-time`, which finds a member whose store differs. CORRUPT stops all
 * writes. So, unlike etcd's checks, this raises the alarm only if two comparisons of whole stores
 * blame the same member beyond doubt. Any other lasting difference goes to the log and the metrics.
 *
 * The leader compares. Each member keeps its own record of the last comparison, so a new leader may
 * compare early, but neither an election nor a restart postpones a comparison. A member whose store
 * was copied from another member compares too, until it has found all voters equal. Only then does
 * its hash count towards a majority.
 */
export class ComparisonMonitor {
  record: ComparisonRecord = { equalAtMs: 0, differing: [] };
  readonly #parts: ComparisonMonitorParts;
  #compaction = { revision: 0, triesLeft: 0, differing: '' };
  /** A compaction has shown a difference, and no comparison of all stores has followed yet. */
  #isSuspicious = false;
  /** Hashing is costly, so the wait doubles after each comparison that settles nothing. */
  #retry = { atMs: 0, waitMs: 0 };
  /**
   * The index of the last copied store that this member has compared. A new copy is compared at
   * once, without waiting for `#retry`.
   */
  #copyIndex: number | undefined;

  constructor(parts: ComparisonMonitorParts) {
    this.#parts = parts;
  }

  /** Resolves once the member stops. */
  async run(): Promise<void> {
    const { clock, log, settings, stopping, readRecord } = this.#parts;
    this.record = await readRecord();
    while (!stopping.aborted) {
      try {
        await clock.after(settings.checkMs, stopping);
        await this.#check();
      } catch (error) {
        if (!stopping.aborted) log.warn('failed to compare the members', { error });
      }
    }
  }

  async #check(): Promise<void> {
    const { memberId, clock, settings, copied, isLeader, isLoading, hasAlarm } = this.#parts;
    const voters = voterIdsOf(this.#parts);
    if (this.record.differing.some((id) => !voters.includes(id))) {
      this.#retry = { atMs: 0, waitMs: 0 };
      await this.#keep({ equalAtMs: 0, differing: [] });
    }
    // A former leader goes on checking a difference that it has found, because no other member
    // knows of it.
    const hasFinding = this.record.differing.length > 0;
    const copyIndex = voters.includes(memberId) ? copied.index : undefined;
    const isOwnDuty = hasFinding || copyIndex !== undefined;
    if (!(isLeader() || isOwnDuty) || voters.length < 2 || hasAlarm() || isLoading()) return;
    if (copyIndex !== this.#copyIndex) this.#retry = { atMs: 0, waitMs: 0 };
    this.#copyIndex = copyIndex;
    if (settings.followsCompactions && isLeader()) await this.#checkCompaction();
    // A record from the future was written while the clock was wrong.
    const ageMs = clock.wallMs() - this.record.equalAtMs;
    const isOld = this.record.equalAtMs === 0 || ageMs >= settings.intervalMs || ageMs < 0;
    const isDue = isOwnDuty || this.#isSuspicious || (settings.isPeriodic && isOld);
    if (!isDue || clock.monotonicMs() < this.#retry.atMs) return;
    const areEqual = await this.#checkStores();
    const longerMs = Math.min(2 * this.#retry.waitMs || settings.checkMs, settings.intervalMs);
    const waitMs = areEqual && !this.#isSuspicious ? 0 : longerMs;
    this.#retry = { atMs: clock.monotonicMs() + waitMs, waitMs };
    if (areEqual) this.#isSuspicious = false;
    if (areEqual && copyIndex !== undefined) await copied.foundEqual(copyIndex);
  }

  /**
   * A difference here proves nothing about the stores. The compaction may have deleted the damaged
   * version, and it reuses the remembered hashes of old keys instead of reading them again.
   */
  async #checkCompaction(): Promise<void> {
    const own = this.#parts.lastCompaction();
    if (own === undefined) return;
    const last = this.#compaction;
    const revision = own.hashRevision;
    const triesLeft = revision === last.revision ? last.triesLeft : compactionTriesMax;
    if (triesLeft === 0) return;
    const found = await compareCompaction(this.#parts, own);
    const differing = idsText(found.differing);
    if (differing === '' && !found.isComplete) {
      this.#compaction = { ...last, revision, triesLeft: triesLeft - 1 };
      return;
    }
    this.#compaction = { revision, triesLeft: 0, differing };
    if (differing === '') return;
    this.#parts.log.warn('the hashes of a compaction differ', fieldsOf(found));
    this.#isSuspicious = true;
    if (differing !== last.differing) this.#retry = { atMs: 0, waitMs: 0 };
  }

  /** Returns true if all voters have equal stores. */
  async #checkStores(): Promise<boolean> {
    const { clock, log, requestTimeoutMs, stopping } = this.#parts;
    const beganMs = clock.wallMs();
    const first = await compareStores(this.#parts);
    let last = first;
    if (allDiffering(first).length > 0) {
      log.warn('the stores of the members differ; comparing them again', fieldsOf(first));
      await clock.after(requestTimeoutMs, stopping);
      last = await compareStores(this.#parts);
    }
    stopping.throwIfAborted();
    const areEqual = last.isComplete && allDiffering(last).length === 0;
    const inKeys = last.differing.filter((id) => first.differing.includes(id));
    const inUsers = last.differingInUsers.filter((id) => first.differingInUsers.includes(id));
    const unrefuted = this.record.differing.filter(
      (id) => allDiffering(last).includes(id) || !last.compared.includes(id),
    );
    if (inKeys.length > 0) this.#report(last, first.doubt ?? last.doubt);
    else if (inUsers.length > 0) this.#report(last, 'only their users or roles differ');
    else if (areEqual) log.info('the stores of all members are equal', { hashes: last.hashes });
    else log.info('could not compare all members; trying again later', { hashes: last.hashes });
    await this.#keep({
      equalAtMs: areEqual ? beganMs : this.record.equalAtMs,
      differing: [...new Set([...unrefuted, ...inKeys, ...inUsers])],
    });
    return areEqual;
  }

  #report(found: Comparison, doubt: string | undefined): void {
    const { log, raiseAlarm } = this.#parts;
    const fields = {
      ...fieldsOf(found),
      next: 'replace the wrong member: see docs/damaged-data.md',
    };
    if (doubt !== undefined) {
      log.error(`the stores of the members differ; CORRUPT is not raised: ${doubt}`, fields);
      return;
    }
    log.error("a member's store differs from the majority's; raising CORRUPT", fields);
    for (const id of found.differing) raiseAlarm(id);
  }

  /** If the record cannot be written, the only cost is an earlier comparison after a restart. */
  async #keep(record: ComparisonRecord): Promise<void> {
    this.record = record;
    await this.#parts.writeRecord(record).catch((error: unknown) => {
      this.#parts.log.warn('the comparison of the members is not recorded', { error });
    });
  }
}

function idsText(ids: readonly bigint[]): string {
  return ids.map(formatId).sort().join(', ');
}

function allDiffering({ differing, differingInUsers }: Comparison): readonly bigint[] {
  return [...new Set([...differing, ...differingInUsers])];
}

function fieldsOf(found: Comparison) {
  return { 'differing-member-ids': idsText(allDiffering(found)), hashes: found.hashes };
}
