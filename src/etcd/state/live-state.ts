import type { Clock } from '../../base/clock.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import { Pace } from '../../base/pace.ts';
import { Applier } from '../apply/applier.ts';
import { loadState, type State } from '../apply/state.ts';
import { importBuckets } from '../apply/state-import.ts';
import { exportWithCursors } from '../apply/state-transfer.ts';
import type { SimpleTokens } from '../auth/simple-token.ts';
import { LmdbBackend } from '../backend/lmdb-backend.ts';
import { ReplaceableBackend } from '../backend/replaceable-backend.ts';
import { WriteBehindBackend } from '../backend/write-behind.ts';
import type { DataDir } from '../bootstrap/data-dir.ts';
import { keepFirstRevision } from '../bootstrap/first-revision.ts';
import { limits } from '../config/limits.ts';
import { EtcdError } from '../errors.ts';
import type { Disk } from '../io/disk.ts';
import type { LeaseCheckpoints } from '../lease/lessor.ts';
import type { BlockCacheBounds } from '../mvcc/block-cache.ts';
import type { CompactionBatch } from '../mvcc/compaction.ts';
import type { AnswerRoom } from '../mvcc/read-point.ts';
import type { HashObserver } from '../mvcc/store.ts';
import type { SnapshotDatabase } from '../peer/transport.ts';
import type { ConfState, Snapshot } from '../proto/generated/raftpb.ts';
import { openBbolt } from '../snap/bbolt-reader.ts';
import { planBboltInTurns, streamBbolt } from '../snap/bbolt-writer.ts';
import { hashBucketsInTurns } from '../snap/bucket-hash.ts';
import { writeChunks } from '../snap/snapshot-file.ts';
import { encodeStoreV2 } from '../snap/store-v2.ts';
import { takeSnapshotMembers } from './snapshot-members.ts';
import type { StateMeter } from './state-meter.ts';

/** The log position that the state has applied. */
export type AppliedPosition = {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
};

/** This member's whole state as of `position`, about to be streamed as a bbolt file. */
export type OpenedDatabase = SnapshotDatabase & {
  readonly position: AppliedPosition;
  /** The membership in etcd's older form: members up to 3.6 read it. */
  readonly storeV2: Uint8Array;
};

export type OpenState = State & {
  readonly backend: ReplaceableBackend;
  readonly applier: Applier;
};

export type LiveStateOptions = {
  readonly dir: DataDir;
  readonly disk: Disk;
  /** False disables syncing, so a power loss can destroy all data. */
  readonly isSynced?: boolean;
  readonly clock: Clock;
  readonly log: Log;
  readonly leaseTtlSecondsMin: number;
  readonly leaseCheckpoints?: LeaseCheckpoints;
  readonly compactionBatch?: CompactionBatch;
  readonly answerRoom?: AnswerRoom | undefined;
  readonly waitsForDisk?: () => boolean;
  readonly quotaBytes: number | undefined;
  readonly learnersMax: number;
  /** Tokens belong to the process, so they survive when a snapshot replaces the state. */
  readonly tokens: SimpleTokens;
  readonly meter?: StateMeter;
};

/** The list cache may use this fraction of a container's memory: 12 of 192 MiB. */
const listCacheMemoryShare = 16;

/**
 * Holds the current state machine. A snapshot from the leader replaces all of it at once, so
 * callers must read `current` each time instead of keeping a part of it.
 */
export class LiveState {
  readonly #options: LiveStateOptions;
  #memberId = 0n;
  #current: OpenState;
  /** The close functions of running snapshots and hashes. */
  readonly #reading = new Set<() => void>();

  static async open(options: LiveStateOptions): Promise<LiveState> {
    const path = await options.dir.currentState(options.disk);
    await options.disk.makeDir(options.dir.snap);
    await options.dir.removeLeftovers(options.disk, path);
    return new LiveState(options, await openState(options, path, 0n));
  }

  private constructor(options: LiveStateOptions, current: OpenState) {
    this.#options = options;
    this.#current = current;
  }

  /**
   * Sets the member id; call it before applying entries. The id is not known at `open`: it is
   * stored in the log, and reading the log needs this state's position.
   */
  identify(memberId: bigint): void {
    this.#memberId = memberId;
    this.#current = withApplier(this.#current, this.#options, memberId);
  }

  get current(): OpenState {
    return this.#current;
  }

  /** Makes everything applied so far survive a power loss. */
  checkpoint(): Promise<void> {
    const done = this.#current.backend.checkpoint();
    return this.#options.meter?.synced(done) ?? done;
  }

  growthSinceCheckpointBytes(): number {
    return this.#current.backend.growthSinceCheckpointBytes();
  }

  /** Durably stores a database received from the leader, for `install`. */
  async receive(index: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { dir, disk, meter } = this.#options;
    const path = dir.receivedDatabase(index);
    if (meter === undefined) await writeChunks(disk, path, chunks);
    else await meter.received((syncing) => writeChunks(disk, path, chunks, syncing));
  }

  /** `replace`, shown in the metrics while it runs. */
  install(index: number, replaced: () => void, snapshot?: Snapshot): Promise<AppliedPosition> {
    const done = this.replace(index, replaced, snapshot);
    return this.#options.meter?.replacing(done) ?? done;
  }

  position(): AppliedPosition {
    const { applier, membership } = this.#current;
    return {
      index: applier.appliedIndex,
      term: applier.appliedTerm,
      confState: membership.confState(),
    };
  }

  /**
   * Streams the current state as a bbolt file, pinning old pages until closed. A client's stream is
   * paced to favour writes. A member's is not, because it must outrun the growing log.
   */
  async openDatabase(reader: 'member' | 'client' = 'member'): Promise<OpenedDatabase> {
    const { backend, membership, store } = this.#current;
    const position = this.position();
    const storeV2 = encodeStoreV2(
      membership.members(),
      membership.removedIds(),
      membership.clusterVersion,
    );
    const pin = backend.pin();
    const resumeCompaction = store.pauseCompaction();
    const sent = this.#options.meter?.snapshotStarted();
    const { close, assertOpen } = this.#readUntilClosed(() => {
      resumeCompaction();
      pin.close();
      sent?.();
    });
    try {
      const source = await exportWithCursors(pin);
      assertOpen();
      const turns = reader === 'client' ? this.#turnsBetweenWrites() : yieldToLoop;
      const { nextTurn, isLate } = shortTurns(this.#options.clock, async () => {
        await turns();
        assertOpen();
      });
      const plan = await planBboltInTurns(source, nextTurn, isLate);
      const chunks = inTurns(streamBbolt(source, plan, isLate), nextTurn, assertOpen);
      return { position, storeV2, sizeBytes: plan.sizeBytes, chunks, close };
    } catch (error) {
      close();
      throw error;
    }
  }

  /** Yields to the event loop after every step and, while clients write, rests after each slice. */
  #turnsBetweenWrites(): () => Promise<void> {
    const { clock } = this.#options;
    const { store } = this.#current;
    const writes = (): number => store.currentRevision;
    const { sliceMs, ...rests } = limits.snapshotPace;
    const pace = new Pace({ clock, yieldToLoop, writes, ...rests });
    let restedMs = clock.monotonicMs();
    return async () => {
      if (clock.monotonicMs() - restedMs < sliceMs) return await yieldToLoop();
      await pace.rest();
      restedMs = clock.monotonicMs();
    };
  }

  /**
   * Hashes the current state. Rejects if the state is replaced or closed, or the call is aborted.
   */
  async hash(signal?: AbortSignal): Promise<{ readonly hash: number; readonly revision: number }> {
    const { backend, store } = this.#current;
    const { clock, meter } = this.#options;
    const startMs = clock.monotonicMs();
    const revision = store.currentRevision;
    const pin = backend.pin();
    const { close, assertOpen } = this.#readUntilClosed(() => pin.close());
    try {
      const { nextTurn, isLate } = shortTurns(clock, async () => {
        await yieldToLoop();
        assertOpen();
        if (signal?.aborted === true) throw new EtcdError('Canceled');
      });
      const source = await exportWithCursors(pin);
      assertOpen();
      const hash = await hashBucketsInTurns(source, nextTurn, isLate);
      meter?.hashedWhole((clock.monotonicMs() - startMs) / 1_000);
      return { hash, revision };
    } finally {
      close();
    }
  }

  /**
   * Installs a received database: imports it into a new folder, syncs it, and renames it. A crash
   * before the rename leaves the old state, and after it the new one. `replaced` runs while the old
   * state is still readable, so that its holders can switch over.
   */
  async replace(
    index: number,
    replaced: () => void = () => {},
    snapshot?: Snapshot,
  ): Promise<AppliedPosition> {
    const { dir, disk } = this.#options;
    const path = dir.statePath(index);
    const filling = `${path}.tmp`;
    await disk.removeDir(filling);
    const backend = await openBackend(this.#options, filling);
    const file = openBbolt(dir.receivedDatabase(index));
    try {
      await importBuckets(backend, file, yieldToLoop);
      keepFirstRevision(this.#current.backend, backend);
      if (snapshot !== undefined) takeSnapshotMembers(backend, snapshot, this.#options.log);
    } finally {
      file.close();
      await backend.close();
    }
    await disk.rename(filling, path);
    await disk.syncDir(dir.state);
    const old = this.#current;
    this.#current = await openState(this.#options, path, this.#memberId);
    replaced();
    // Stop the old state's compaction before its files are closed.
    await old.store.stop();
    this.#endReading();
    await old.backend.close();
    await disk.removeDir(old.backend.dir);
    await dir.removeReceived(disk, index);
    return this.position();
  }

  /**
   * Defragments the store, pausing compaction meanwhile. Rejects without losing data if the disk
   * has no room for a copy, or if the state is replaced or closed.
   */
  async defragment(): Promise<void> {
    const { log, meter } = this.#options;
    const { backend, store } = this.#current;
    const before = backend.sizeBytes();
    const resumeCompaction = store.pauseCompaction();
    const ended = meter?.defragmentStarted();
    log.info('starting defragment', { bytes: before });
    try {
      await backend.defragment();
      log.info('finished defragment', { bytes_before: before, bytes: backend.sizeBytes() });
    } catch (error) {
      log.error('failed to defragment', { error });
      throw error;
    } finally {
      ended?.();
      resumeCompaction();
    }
  }

  /** etcd's defragmentation at startup: runs only if it would free at least `thresholdBytes`. */
  async defragmentAbove(thresholdBytes: number): Promise<void> {
    const { backend } = this.#current;
    const freeBytes = backend.sizeBytes() - backend.sizeInUseBytes();
    if (freeBytes >= thresholdBytes) return await this.defragment();
    this.#options.log.info('Skipping defragmentation', {
      'current-db-size-bytes': backend.sizeBytes(),
      'current-db-size-in-use-bytes': backend.sizeInUseBytes(),
      'bootstrap-defrag-threshold-bytes': thresholdBytes,
    });
  }

  /** Checkpoints and closes the files. The next start resumes an unfinished compaction. */
  async close(): Promise<void> {
    await this.#current.store.stop();
    this.#endReading();
    await this.#current.backend.close();
  }

  /** `release` runs once: when the reader is done, or earlier when the state goes away. */
  #readUntilClosed(release: () => void): { close: () => void; assertOpen: () => void } {
    let isClosed = false;
    const close = (): void => {
      if (isClosed) return;
      isClosed = true;
      this.#reading.delete(close);
      release();
    };
    this.#reading.add(close);
    const assertOpen = (): void => {
      if (isClosed) throw new Error('the state that was being read has been replaced or closed');
    };
    return { close, assertOpen };
  }

  /** Closes all running snapshots and hashes; each fails at its next step. */
  #endReading(): void {
    for (const close of [...this.#reading]) close();
  }
}

/** `isLate` is true once the work since the last `nextTurn` has taken too long. */
function shortTurns(
  clock: Clock,
  turn: () => Promise<void>,
): { nextTurn: () => Promise<void>; isLate: () => boolean } {
  let beganMs = clock.monotonicMs();
  return {
    nextTurn: async () => {
      await turn();
      beganMs = clock.monotonicMs();
    },
    isLate: () => clock.monotonicMs() - beganMs > limits.bboltTurnMs,
  };
}

async function openState(
  options: LiveStateOptions,
  path: string,
  memberId: bigint,
): Promise<OpenState> {
  const { leaseTtlSecondsMin, leaseCheckpoints, tokens, learnersMax, answerRoom } = options;
  const { disk, log, clock, meter } = options;
  const open = async (dir: string): Promise<WriteBehindBackend> =>
    new WriteBehindBackend(await openBackend(options, dir), clock);
  const backend = await ReplaceableBackend.open(path, { disk, log, open, yieldToLoop });
  const listCache = listCacheBounds();
  const hashes: HashObserver = {
    made: (seconds) => meter?.hashedHistory(seconds),
    kept: ({ hash, hashRevision, compactRevision }) =>
      log.info('storing new hash', {
        hash,
        revision: hashRevision,
        'compact-revision': compactRevision,
      }),
  };
  const common = { yieldToLoop, clock, tokens, listCache, hashes, learnersMax, answerRoom };
  const leases = {
    ...(leaseCheckpoints && { leaseCheckpoints }),
    ...(options.compactionBatch && { compactionBatch: options.compactionBatch }),
    ...(options.waitsForDisk && { waitsForDisk: options.waitsForDisk }),
  };
  const stateOptions = { leaseTtlSecondsMin, ...leases, ...common, ...meter?.stateOptions };
  const state = { ...loadState(backend, stateOptions), backend };
  return withApplier(state, options, memberId);
}

/** Shrinks the list cache in a small container. */
function listCacheBounds(): BlockCacheBounds {
  const { listCache } = limits;
  const memoryBytes = process.constrainedMemory();
  const share = Math.floor(memoryBytes / listCacheMemoryShare);
  return memoryBytes > 0 && share < listCache.bytesMax
    ? { ...listCache, bytesMax: share }
    : listCache;
}

function withApplier(
  state: State & { readonly backend: ReplaceableBackend },
  options: LiveStateOptions,
  memberId: bigint,
): OpenState {
  const { quotaBytes, log } = options;
  return { ...state, applier: new Applier(state, { memberId, quotaBytes, log }) };
}

function openBackend(options: LiveStateOptions, dir: string): Promise<LmdbBackend> {
  const { disk, log, meter, isSynced = true } = options;
  const commitMeter = meter?.commits;
  return LmdbBackend.open({ dir, disk, log, isSynced, commitMeter });
}

async function* inTurns(
  chunks: Iterable<Uint8Array>,
  nextTurn: () => Promise<void>,
  assertOpen: () => void,
): AsyncGenerator<Uint8Array> {
  assertOpen();
  for (const chunk of chunks) {
    yield chunk;
    await nextTurn();
    assertOpen();
  }
}
