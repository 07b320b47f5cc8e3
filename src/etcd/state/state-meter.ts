import { readdirSync, readFileSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import type { CommitMeter } from '../storage/backend/lmdb/lmdb-backend.ts';
import type { EtcdMetrics } from '../telemetry/metrics/etcd-metrics.ts';
import type { StateOptions } from './apply/state.ts';
import { LeaseCounts } from './lease/lessor.ts';
import { StoreCounts } from './mvcc/store.ts';

/** Records the metrics of the state machine and its files, across replacements of the state. */
export class StateMeter {
  readonly commits: CommitMeter;
  readonly stateOptions: Pick<StateOptions, 'counts' | 'compactionMeter' | 'leaseMeter'>;
  readonly #metrics: EtcdMetrics;
  readonly #clock: Clock;

  constructor(metrics: EtcdMetrics, clock: Clock) {
    this.#metrics = metrics;
    this.#clock = clock;
    const { disk, store } = metrics;
    this.commits = {
      clock,
      committed: (seconds) => disk.backendCommitSeconds.observe(seconds),
    };
    this.stateOptions = {
      counts: new StoreCounts(),
      compactionMeter: {
        // etcd reports whole milliseconds.
        paused: (ms) => store.compactionPauseMs.observe(Math.trunc(ms)),
        ended: (ms, deletedCount) => {
          store.compactionMs.observe(Math.trunc(ms));
          store.compactedKeys.inc(deletedCount);
          store.lastCompaction.set(Math.floor(clock.wallMs() / 1_000));
        },
      },
      leaseMeter: {
        counts: new LeaseCounts(),
        granted: (ttlSeconds) => store.leaseTtlSeconds.observe(ttlSeconds),
      },
    };
  }

  /** Returns a function to call when the defragmentation ends. */
  defragmentStarted(): () => void {
    const { defragInflight, defragSeconds } = this.#metrics.disk;
    defragInflight.set(1);
    const ended = this.#secondsSince();
    return () => {
      defragInflight.set(0);
      defragSeconds.observe(ended());
    };
  }

  /**
   * Records the duration of a Hash call, which covers the whole state. A HashKV call covers the
   * keys up to a revision.
   */
  hashedWhole(seconds: number): void {
    this.#metrics.store.hashSeconds.observe(seconds);
  }

  hashedHistory(seconds: number): void {
    this.#metrics.store.hashRevisionSeconds.observe(seconds);
  }

  /** Returns a function to call when the snapshot ends. */
  snapshotStarted(): () => void {
    const seconds = this.#secondsSince();
    return () => this.#metrics.disk.backendSnapshotSeconds.observe(seconds());
  }

  /** Times a sync of the state. */
  async synced(work: Promise<void>): Promise<void> {
    const { snapFsyncSeconds, snapSaveSeconds } = this.#metrics.disk;
    const seconds = this.#secondsSince();
    await work;
    snapFsyncSeconds.observe(seconds());
    snapSaveSeconds.observe(seconds());
  }

  /** Times the receipt of a leader's snapshot; `store` uses `syncing` to time the file's sync. */
  async received(store: (syncing: () => () => void) => Promise<unknown>): Promise<void> {
    const { snapDbSaveSeconds, snapDbFsyncSeconds } = this.#metrics.disk;
    const whole = this.#secondsSince();
    await store(() => {
      const seconds = this.#secondsSince();
      return () => snapDbFsyncSeconds.observe(seconds());
    });
    snapDbSaveSeconds.observe(whole());
  }

  /** Tracks the installation of a received snapshot. */
  async replacing<T>(work: Promise<T>): Promise<T> {
    const { snapshotApplying } = this.#metrics.server;
    snapshotApplying.inc();
    try {
      return await work;
    } finally {
      snapshotApplying.dec();
    }
  }

  #secondsSince(): () => number {
    const startMs = this.#clock.monotonicMs();
    return () => (this.#clock.monotonicMs() - startMs) / 1_000;
  }
}

/** The process's open file count and limit; undefined if the system does not report them. */
export function fileDescriptors(): { readonly used: number; readonly limit: number } | undefined {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    const limit = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1]);
    return { used: readdirSync('/proc/self/fd').length, limit };
  } catch {
    return undefined;
  }
}
