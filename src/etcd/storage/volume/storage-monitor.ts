import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { formatGoDuration } from '../../../base/text/go-values.ts';
import { limits } from '../../config/limits.ts';
import type { Gauge } from '../../telemetry/metrics/instruments.ts';
import type { Disk } from '../file-system/disk.ts';
import { readStorageFacts, type StorageFacts } from './storage-facts.ts';
import {
  fileSystemWarnings,
  isFastCommitUnknown,
  mayHaveFastCommitProblem,
  type StorageWarning,
  SyncTimes,
  slowDiskWarning,
  storageWarningNames,
} from './storage-warnings.ts';

export type StorageMonitorOptions = {
  readonly dataDir: string;
  readonly walDir: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly gauge: Gauge<'warning'>;
  readonly readFacts?: (path: string) => Promise<StorageFacts>;
};

/** The name ends in `.tmp`, so that opening the WAL removes it after a crash. */
const probeName = 'disk-probe.tmp';

/**
 * Reports unsuitable storage in the log, as a metric and through `warnings`. It never keeps a
 * member from starting or serving.
 */
export class StorageMonitor {
  /** True if the kernel may have the ext4 bug by which a synced file loses its new size. */
  readonly mayLoseFileSize: boolean;
  readonly #options: StorageMonitorOptions;
  readonly #syncs = new SyncTimes(limits.slowDisk);
  readonly #fileSystem: readonly StorageWarning[];
  readonly #stopping = new AbortController();
  #slow: StorageWarning | undefined;
  #notedSinceLook = 0;
  #measuring: Promise<void> = Promise.resolve();

  /** Inspects the file systems. The data directory must exist. */
  static async open(options: StorageMonitorOptions): Promise<StorageMonitor> {
    const { dataDir, walDir, disk, log, readFacts = readStorageFacts } = options;
    const warnings: StorageWarning[] = [];
    let mayLoseFileSize = false;
    const dirs = walDir.startsWith(`${dataDir}/`) ? [dataDir] : [dataDir, walDir];
    for (const dir of dirs) {
      try {
        // The WAL directory may not exist before the first start.
        const facts = await readFacts((await disk.exists(dir)) ? dir : join(dir, '..'));
        warnings.push(...fileSystemWarnings({ ...facts, path: dir }));
        mayLoseFileSize ||= mayHaveFastCommitProblem(facts);
        if (isFastCommitUnknown(facts)) log.info(fastCommitHint, { dir, kernel: facts.kernel });
      } catch (error) {
        log.info('cannot inspect the file system of a folder', { dir, error });
      }
    }
    return new StorageMonitor(options, warnings, mayLoseFileSize);
  }

  private constructor(
    options: StorageMonitorOptions,
    fileSystem: readonly StorageWarning[],
    mayLoseFileSize: boolean,
  ) {
    this.mayLoseFileSize = mayLoseFileSize;
    this.#options = options;
    this.#fileSystem = fileSystem;
    for (const warning of fileSystem) this.#warn(warning);
    this.#setGauge();
  }

  get warnings(): readonly StorageWarning[] {
    return this.#slow === undefined ? this.#fileSystem : [...this.#fileSystem, this.#slow];
  }

  /** Called for every WAL sync. */
  noteSync(seconds: number): void {
    // This is etcd's message, which people search their logs for.
    if (seconds > 1) {
      const took = formatGoDuration(seconds * 1_000);
      this.#options.log.warn('slow fdatasync', { took, 'expected-duration': '1s' });
    }
    this.#syncs.note(seconds * 1_000);
    this.#notedSinceLook += 1;
    if (this.#notedSinceLook >= limits.slowDisk.syncsMin) this.#look();
  }

  /**
   * Times a few spaced-out, WAL-like writes, so that an idle member also detects a slow disk. Call
   * it once clients are served.
   */
  measure(): void {
    this.#measuring = this.#measure().catch((error: unknown) => {
      if (this.#stopping.signal.aborted) return;
      this.#options.log.debug('cannot measure the disk', { error });
    });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#measuring;
  }

  async #measure(): Promise<void> {
    const { disk, walDir, clock } = this.#options;
    const { probeWrites, probeBytes, probeRestMs, probeMsMax } = limits.slowDisk;
    const path = join(walDir, probeName);
    const file = await disk.open(path, 'create');
    try {
      // Preallocate, as the WAL does, so that the timed writes do not change the file size.
      await file.write(new Uint8Array(probeWrites * probeBytes), 0);
      await file.sync();
      const startMs = clock.monotonicMs();
      for (let i = 0; i < probeWrites && clock.monotonicMs() - startMs < probeMsMax; i++) {
        await clock.after(probeRestMs, this.#stopping.signal);
        const beforeMs = clock.monotonicMs();
        await file.writeDurably(new Uint8Array(probeBytes), i * probeBytes);
        this.noteSync((clock.monotonicMs() - beforeMs) / 1_000);
      }
    } finally {
      await file.close();
      await disk.remove(path);
    }
  }

  #look(): void {
    this.#notedSinceLook = 0;
    const { walDir, log } = this.#options;
    const before = this.#slow;
    const median = this.#syncs.medianMs();
    this.#slow = slowDiskWarning(walDir, median, before !== undefined, limits.slowDisk);
    if (this.#slow !== undefined && before === undefined) this.#warn(this.#slow);
    if (this.#slow === undefined && before !== undefined) {
      log.info('the disk is no longer slow', { dir: walDir, 'sync-ms': median });
    }
    this.#setGauge();
  }

  #warn({ name, message }: StorageWarning): void {
    this.#options.log.warn(message, { warning: name });
  }

  #setGauge(): void {
    for (const name of storageWarningNames) {
      const isThere = this.warnings.some((warning) => warning.name === name);
      this.#options.gauge.set({ warning: name }, isThere ? 1 : 0);
    }
  }
}

const fastCommitHint =
  'this kernel can lose synced data on ext4 with fast_commit, and whether the file system has it ' +
  'only root can see: dumpe2fs -h DEVICE | grep fast_commit';
