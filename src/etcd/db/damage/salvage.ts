import { compareBytes, emptyBytes, utf8Bytes } from '../../../base/bytes.ts';
import { noProgress, type Progress } from '../../../base/progress.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { plural } from '../../../base/text/plural.ts';
import { limits } from '../../config/limits.ts';
import { importBuckets } from '../../state/apply/state-import.ts';
import { rootName } from '../../state/auth/auth-info.ts';
import { readAuth, writeEnabled, writeUser } from '../../state/auth/auth-record.ts';
import { mayHoldOrphans, skipOrphanSweep } from '../../state/mvcc/compaction.ts';
import { isTombstone, keyValueOf } from '../../state/mvcc/history-record.ts';
import { etcdRevisionKey, historyKeyBytes, mainOf, subOf } from '../../state/mvcc/revision.ts';
import {
  type Backend,
  type Bucket,
  backendKeyBytesMax,
  buckets,
  derivedBuckets,
  type WriteTxn,
} from '../../storage/backend/backend.ts';
import { mismatchText } from '../../storage/backend/checksums/damage.ts';
import {
  isInline,
  isIntact,
  keyCrcOf,
  matchesSide,
  sideKey,
} from '../../storage/backend/checksums/record-checksum.ts';
import type { Meta } from '../../storage/backend/lmdb/lmdb-page.ts';
import { partialKey, partialMark } from '../../storage/backend/write-behind/commit-parts.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { type ChangedKeys, changedKeys } from './changed-keys.ts';
import { parseHistoryRecord } from './check-keys.ts';
import { checkTables } from './check-tables.ts';
import { Findings, printable } from './findings.ts';
import type { LmdbFile } from './lmdb-file.ts';
import { LmdbReads, type SkippedElements } from './lmdb-reads.ts';

/** Data that is missing from the copy. */
export type Loss = {
  readonly table: string;
  readonly page: number | undefined;
  readonly message: string;
};

/** Further losses are only counted. */
const lossesDescribedMax = 100;
const entriesPerStep = 500;
/** The new store makes its own checksums. */
export const copiedBuckets = buckets.filter((name) => name !== 'checksums');

export type SalvagePlan = {
  /** Tables to leave empty. */
  readonly cleared: readonly Bucket[];
  readonly cut: SkippedElements | undefined;
  /**
   * Whether to rewrite the history (the table of all versions of keys), and rebuild from it the
   * derived tables, such as the index.
   */
  readonly rebuilds: boolean;
};

export type SalvageResult = {
  readonly losses: readonly Loss[];
  /** The number of unreadable pages and records, excluding those cleared on request. */
  readonly unreadable: number;
  /** For each table, the number of entries that its root counts and the copy lacks. */
  readonly lostEntries: Readonly<Record<string, number>>;
  /** Set if a rebuild has lost versions. The caller must then `finishAfterLoss`. */
  readonly changed: ChangedKeys | undefined;
};

export type SalvageOptions = {
  readonly yieldToLoop: () => Promise<void>;
  readonly progress: Progress;
};

/**
 * Salvages a damaged store: copies every readable entry of one lmdb commit into an empty backend,
 * and makes it durable.
 */
export async function salvage(
  file: LmdbFile,
  meta: Meta,
  plan: SalvagePlan,
  backend: Backend,
  options: SalvageOptions,
): Promise<SalvageResult> {
  if (plan.rebuilds) refuseOrphans(file, meta);
  const run = new Salvage(file, meta, plan, backend, options);
  return await run.run();
}

/**
 * Refuses a store with orphaned versions (old versions of deleted keys that a compaction has
 * missed), because an index that is rebuilt from the history would take them for live keys.
 */
function refuseOrphans(file: LmdbFile, meta: Meta): void {
  const findings = new Findings();
  const onDamage = (): void => findings.damage('page', {}, 'unreadable');
  const reads = new LmdbReads(file, meta, { onDamage });
  if (!mayHoldOrphans(reads) || partialMark(reads) !== undefined) return;
  checkTables(reads, findings, noProgress);
  // If anything else is wrong, surgery goes ahead: the index then cannot prove that a version is
  // orphaned, and the member may be unable to start.
  if (findings.counts.size !== 1 || !findings.counts.has('orphan')) return;
  throw new DbRefusal(
    'the store has versions of deleted keys, which surgery would bring back: start the member, ' +
      'which removes them',
  );
}

class Salvage {
  readonly #plan: SalvagePlan;
  readonly #backend: Backend;
  readonly #options: SalvageOptions;
  readonly #reads: LmdbReads;
  readonly #losses: Loss[] = [];
  readonly #lostEntries: Record<string, number> = {};
  /** Pages already reported; many lookups can lead to the same one. */
  readonly #knownPages = new Set<number>();
  /**
   * Set if a commit is only partly in the file. The history after this key belongs to entries that
   * the log replays.
   */
  readonly #wholeUpTo: Uint8Array | undefined;
  readonly #file: LmdbFile;
  readonly #meta: Meta;
  #unreadable = 0;

  constructor(
    file: LmdbFile,
    meta: Meta,
    plan: SalvagePlan,
    backend: Backend,
    options: SalvageOptions,
  ) {
    this.#file = file;
    this.#meta = meta;
    this.#plan = plan;
    this.#backend = backend;
    this.#options = options;
    this.#reads = new LmdbReads(file, meta, {
      cut: plan.cut,
      onDamage: ({ page, reason, bounds }, table) => {
        if (this.#knownPages.has(page)) return;
        this.#knownPages.add(page);
        if (page !== plan.cut?.page) this.#unreadable += 1;
        const { from, to } = bounds ?? { from: undefined, to: undefined };
        const start = from === undefined ? 'the beginning' : printable(from);
        const end = to === undefined ? 'the end' : printable(to);
        const keys = bounds === undefined ? 'a value' : `keys from ${start} to ${end}`;
        this.#lose({ table, page, message: `${keys}: ${reason}` });
      },
    });
    this.#wholeUpTo = partialMark(this.#reads);
  }

  async run(): Promise<SalvageResult> {
    const { cleared, rebuilds } = this.#plan;
    if (this.#losses.some(({ table }) => table !== 'local')) {
      throw new DbRefusal('the table of tables cannot be read; surgery revert-meta may help');
    }
    if (this.#wholeUpTo !== undefined && !rebuilds) {
      throw new DbRefusal('a commit is only partly in the file: run surgery rebuild-derived first');
    }
    this.#beginCounting();
    for (const name of copiedBuckets) {
      if (rebuilds && (name === 'history' || derivedBuckets.includes(name))) continue;
      if (cleared.includes(name)) this.#clear(name);
      else await this.#copy(name);
    }
    if (rebuilds) await this.#rebuild();
    this.#backend.write((txn) => {
      txn.delete('local', partialKey);
      this.#mendAuthentication(txn);
      if ('index' in this.#lostEntries || 'index_long' in this.#lostEntries) skipOrphanSweep(txn);
    });
    await this.#backend.checkpoint();
    return {
      losses: this.#losses,
      unreadable: this.#unreadable,
      lostEntries: this.#lostEntries,
      changed: rebuilds && 'history' in this.#lostEntries ? this.#changedKeys() : undefined,
    };
  }

  /**
   * A store that has lost an auth record must come back neither open to everyone nor closed to
   * everyone.
   */
  #mendAuthentication(txn: WriteTxn): void {
    const hasLost = (table: Bucket): boolean =>
      table in this.#lostEntries && !this.#plan.cleared.includes(table);
    const name = utf8Bytes(rootName);
    if (txn.get('authUsers', name) !== undefined) {
      if (hasLost('auth')) writeEnabled(txn, true);
    } else if (hasLost('authUsers') && readAuth(txn).enabled) {
      // No password matches an empty hash.
      writeUser(txn, { name, password: emptyBytes, roles: [rootName], options: undefined });
      const message = 'root is made anew, without a password: "etcd-ts db reset-root" gives it one';
      this.#losses.push({ table: 'authUsers', page: undefined, message });
    }
  }

  /** The rebuild does not read the old index, so damage there is not reported as a loss. */
  #changedKeys(): ChangedKeys {
    const reads = new LmdbReads(this.#file, this.#meta, { onDamage: () => {} });
    const entriesOf = (table: Bucket): number => reads.root(table)?.entries ?? 0;
    const whole = this.#wholeUpTo;
    const old = {
      reads,
      hasChecksums: this.#file.hasChecksums,
      entries: entriesOf('index') + entriesOf('index_long'),
      wholeRevision: whole === undefined ? Infinity : whole.length > 0 ? mainOf(whole) : 0,
    };
    return this.#backend.read((rebuilt) => changedKeys(old, rebuilt));
  }

  #beginCounting(): void {
    const { cleared, rebuilds } = this.#plan;
    const copied = copiedBuckets.filter((name) => {
      return !cleared.includes(name) && !(rebuilds && derivedBuckets.includes(name));
    });
    const total = copied.reduce((sum, name) => sum + (this.#reads.root(name)?.entries ?? 0), 0);
    this.#options.progress.begin('copying', total, 'entries');
  }

  #clear(table: Bucket): void {
    const entries = this.#reads.root(table)?.entries ?? 0;
    this.#lost(table, entries, 0);
    this.#lose({
      table,
      page: undefined,
      message: `cleared, with ${plural(entries, 'entry', 'entries')}`,
    });
  }

  async #copy(table: Bucket): Promise<void> {
    const entries = this.#reads.range(table, new Uint8Array(0), undefined)[Symbol.iterator]();
    let copied = 0;
    for (let isDone = false; !isDone; await this.#nextStep()) {
      this.#backend.write((txn) => {
        for (let i = 0; i < entriesPerStep; i++) {
          const next = entries.next();
          isDone = next.done === true;
          if (next.done === true) return;
          const [key, value] = next.value;
          this.#options.progress.advance(1);
          if (!this.#isKey(table, key) || !this.#isIntact(table, key, value)) continue;
          copied += 1;
          // The new backend has already written its format record to `local`, so that table cannot
          // be filled by appending.
          if (table === 'local') txn.put(table, key, value);
          else txn.append(table, key, value);
        }
      });
    }
    this.#lost(table, this.#reads.root(table)?.entries ?? 0, copied);
  }

  /**
   * lmdb can reuse a freed page only after a checkpoint (a sync of the store), so the copy makes
   * checkpoints as it grows.
   */
  async #nextStep(): Promise<void> {
    if (this.#backend.growthSinceCheckpointBytes() > limits.checkpointGrowthBytesMax) {
      await this.#backend.checkpoint();
    }
    await this.#options.yieldToLoop();
  }

  async #rebuild(): Promise<void> {
    let copied = 0;
    const records = this.#records(() => {
      copied += 1;
    });
    const source = { buckets: () => ['key'], entries: () => records };
    await importBuckets(this.#backend, source, this.#options.yieldToLoop);
    this.#lost('history', this.#reads.root('history')?.entries ?? 0, copied);
  }

  /** Yields the history in the format of etcd's bucket `key`. */
  *#records(copied: () => void): Iterable<readonly [Uint8Array, Uint8Array]> {
    for (const [key, record] of this.#reads.range('history', new Uint8Array(0), undefined)) {
      this.#options.progress.advance(1);
      if (this.#wholeUpTo !== undefined && compareBytes(key, this.#wholeUpTo) > 0) {
        copied();
        continue;
      }
      if (!this.#isIntact('history', key, record)) continue;
      const problem = recordProblem(key, record);
      if (problem === undefined) {
        copied();
        const revision = etcdRevisionKey(mainOf(key), subOf(key), isTombstone(record));
        yield [revision, keyValueOf(record)];
        continue;
      }
      this.#unreadable += 1;
      const message = `record ${printable(key)}: ${problem}`;
      this.#lose({ table: 'history', page: undefined, message });
    }
  }

  /**
   * A damaged record must not be copied. It would get a new checksum, and the damage could never be
   * found again.
   */
  #isIntact(table: Bucket, key: Uint8Array, value: Uint8Array): boolean {
    if (!this.#file.hasChecksums) return true;
    const side = isInline(table) ? undefined : this.#reads.get('checksums', sideKey(table, key));
    const isRight = isInline(table)
      ? isIntact(table, keyCrcOf(key), value, 0, value.length)
      : side !== undefined && matchesSide(key, value, side);
    if (isRight) return true;
    this.#unreadable += 1;
    this.#lose({ table, page: undefined, message: mismatchText(table, key) });
    return false;
  }

  #isKey(table: string, key: Uint8Array): boolean {
    if (key.length > 0 && key.length <= backendKeyBytesMax) return true;
    this.#unreadable += 1;
    this.#lose({ table, page: undefined, message: `a key of ${key.length} bytes` });
    return false;
  }

  #lost(table: string, promised: number, copied: number): void {
    if (promised !== copied) this.#lostEntries[table] = promised - copied;
  }

  #lose(loss: Loss): void {
    if (this.#losses.length < lossesDescribedMax) this.#losses.push(loss);
  }
}

function recordProblem(key: Uint8Array, record: Uint8Array): string | undefined {
  if (key.length !== historyKeyBytes) return `its key has ${key.length} bytes`;
  try {
    const parsed = parseHistoryRecord(record, mainOf(key));
    return typeof parsed === 'string' ? parsed : undefined;
  } catch (error) {
    return messageOf(error);
  }
}
