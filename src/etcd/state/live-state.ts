import { join } from 'node:path';
import { exitError } from '../../base/reports/exit-reason.ts';
import { DamageError, EtcdError, LoadingError } from '../../proto/errors.ts';
import type { Snapshot } from '../../proto/generated/raftpb.ts';
import type { Backend, Urgency } from '../storage/backend/backend.ts';
import { indexOfState } from '../storage/data-dir/data-dir.ts';
import {
  isMarkedAsReplica,
  markAsReplica,
  unmarkAsReplica,
} from '../storage/data-dir/format-file.ts';
import { BboltCorruptError, type BboltFile } from '../storage/snap/bbolt-reader.ts';
import type { Client } from '../telemetry/calls/client.ts';
import { writeApplied } from './apply/applied-index.ts';
import type { BucketImport } from './apply/state-import.ts';
import { copyFirstRevision } from './first-revision.ts';
import { readLogIdentity, recordLogIdentity } from './log-identity.ts';
import { bumpRevision } from './mvcc/bump-revision.ts';
import type { HashKvAnswer } from './mvcc/store.ts';
import {
  type AppliedPosition,
  type CheckedSettings,
  type OpenState,
  openState,
  positionOf,
  type StateSettings,
  storeOptions,
  withApplier,
} from './open-state.ts';
import { ReplicaRole } from './replica/replica-role.ts';
import { SnapshotInbox } from './snapshot-inbox.ts';
import { applySnapshotMembers, copyMembers } from './snapshot-members.ts';
import { type OpenedDatabase, StateReaders } from './state-readers.ts';
import { StoreChecker } from './store-checker.ts';
import { StoreDamage } from './store-damage.ts';

/**
 * Holds the current state machine. A snapshot from the leader replaces all of it, so callers must
 * read `current` each time instead of keeping a part of it.
 *
 * A snapshot takes three steps, with at most two copies of the keys on the volume:
 *
 *   receive   old state + received database
 *   install   outline   + received database    the member acknowledges the snapshot
 *   load      new state + received database    the member applies entries again
 *
 * The outline is the snapshot's state without its keys: position, members, users, alarms, leases.
 * It is quick to make, and lets the member take entries and vote however long the keys take. A
 * start that finds an outline loads the received database again. docs/adr/0020-snapshots.md has the
 * rest.
 */
export class LiveState {
  readonly damage: StoreDamage;
  readonly #settings: CheckedSettings;
  readonly #inbox: SnapshotInbox;
  readonly #readers: StateReaders;
  readonly #closing = new AbortController();
  #memberId = 0n;
  #current: OpenState;
  /** Set while the current state is an outline. */
  #loaded: PromiseWithResolvers<void> | undefined;
  /**
   * The space that the volume will have left once the received database is loaded. After a start it
   * is unknown until it is measured again.
   */
  #leftBytes: number | undefined;
  #load: Promise<unknown> | undefined;
  /**
   * Whether the data directory has format 4, which marks a replica (a live copy of another
   * cluster). Earlier releases refuse that format.
   */
  #isMarked = false;

  static async open(settings: StateSettings): Promise<LiveState> {
    const { dir, disk } = settings;
    const path = await dir.currentState(disk);
    // The first state's folder is made here, so that its name is synced with the others.
    for (const folder of [dir.snap, path]) await disk.makeDir(folder);
    await dir.removeLeftovers(disk, path);
    let state: LiveState | undefined;
    const damage = new StoreDamage();
    const checker = new StoreChecker({
      ...settings,
      damage,
      hasOtherVoters: () => (state?.current.membership.confState().voters.length ?? 0) > 1,
      forgetLists: () => state?.current.store.forgetReads(),
    });
    const checked = { ...settings, damage, checker };
    try {
      state = new LiveState(checked, await openState(checked, path, 0n, (it) => checker.start(it)));
    } catch (error) {
      await checker.close();
      throw error;
    }
    if (state.current.replica.record !== undefined)
      state.#isMarked = await isMarkedAsReplica(disk, state.#memberFolder);
    return state;
  }

  private constructor(settings: CheckedSettings, current: OpenState) {
    this.damage = settings.damage;
    this.#settings = settings;
    this.#inbox = new SnapshotInbox(settings);
    this.#readers = new StateReaders(settings);
    this.#current = current;
    if (current.store.isLoading) this.#loaded = Promise.withResolvers();
  }

  /**
   * Sets the member id; call it before applying entries. The id is not known at `open`: it is
   * stored in the log, and reading the log needs this state's position.
   */
  identify(memberId: bigint): void {
    this.#memberId = memberId;
    this.#current = withApplier(this.#current, this.#settings, memberId);
  }

  get current(): OpenState {
    return this.#current;
  }

  /** Defined while the state is an outline. Resolves when the keys are loaded; never rejects. */
  get loading(): Promise<void> | undefined {
    return this.#loaded?.promise;
  }

  /** How much the WAL may grow while a snapshot is loaded. */
  get logRoomBytes(): number {
    const { root, wal } = this.#settings.dir;
    const isBeside = wal.startsWith(join(root, '/'));
    return (isBeside ? this.#leftBytes : undefined) ?? Number.POSITIVE_INFINITY;
  }

  position(): AppliedPosition {
    return positionOf(this.#current);
  }

  /**
   * True if this member has been promoted from a replica, and can return to data format 3 once the
   * WAL has a snapshot record (a marker) at `index`.
   */
  awaitsMarker(index: number): boolean {
    const { isActive, record } = this.#current.replica;
    return this.#isMarked && !isActive && index >= (record?.promotedIndex ?? 0);
  }

  /**
   * Returns to data format 3. Call it once the marker of `awaitsMarker` is durable, because from
   * then on no start reads the log entries that the member applied as a replica.
   */
  async markerSaved(): Promise<void> {
    await unmarkAsReplica(this.#settings.disk, this.#memberFolder);
    this.#isMarked = false;
    this.#settings.log.info('returned to data format 3, which earlier releases open');
  }

  get #memberFolder(): string {
    return join(this.#settings.dir.root, 'member');
  }

  /** Makes everything applied so far survive a power loss. */
  checkpoint(urgency?: Urgency): Promise<void> {
    const done = this.#current.backend.checkpoint(urgency);
    return this.#settings.meter?.synced(done) ?? done;
  }

  growthSinceCheckpointBytes(): number {
    return this.#current.backend.growthSinceCheckpointBytes();
  }

  /** Durably stores a leader's database for `install`, or rejects; see `SnapshotInbox`. */
  async receive(
    index: number,
    chunks: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const stateBytes = this.#current.backend.sizeBytes();
    this.#leftBytes = await this.#inbox.store(index, chunks, stateBytes, signal);
  }

  /** Removes a received database that will not be installed. */
  discard(index: number): Promise<void> {
    const { dir, disk } = this.#settings;
    return disk.remove(dir.receivedDatabase(index));
  }

  /**
   * Replaces the state by the outline of a received database; `load` must follow. `replaced` runs
   * while the old state is still readable, so that its holders can switch over.
   */
  async install(snapshot: Snapshot, replaced: () => void): Promise<AppliedPosition> {
    const { dir, log } = this.#settings;
    const path = dir.outlinePath(snapshot.metadata?.index ?? 0);
    const mend = (backend: Backend): void => applySnapshotMembers(backend, snapshot, log);
    await this.#replace(path, outlineOf, mend, replaced);
    return this.position();
  }

  /** Replaces the outline by the whole state. Returns false if the state was closed meanwhile. */
  load(replaced: () => void): Promise<boolean> {
    const loaded = this.#loadKeys(replaced);
    this.#load = loaded.catch(() => {});
    return this.#settings.meter?.replacing(loaded) ?? loaded;
  }

  async #loadKeys(replaced: () => void): Promise<boolean> {
    const { dir, disk } = this.#settings;
    const outline = this.#current.backend.dir;
    const index = indexOfState(outline);
    try {
      await dir.removeLeftovers(disk, outline);
      if (this.#leftBytes === undefined) {
        // After a restart only the outline and the received database are left. So the load is tried
        // even if the volume seems too small.
        const { neededBytes, roomBytes } = await this.#inbox.measure(
          index,
          0,
          this.#closing.signal,
        );
        this.#leftBytes = roomBytes - neededBytes;
      }
      const mend = (backend: Backend): void => copyMembers(this.#current.backend, backend);
      await this.#replace(dir.statePath(index), (file) => file, mend, replaced);
    } catch (cause) {
      if (this.#closing.signal.aborted) return false;
      if (cause instanceof DamageError) throw cause;
      const path = dir.receivedDatabase(index);
      const isLost = cause instanceof BboltCorruptError || !(await disk.exists(path));
      const advice = isLost
        ? 'bring the file back, or remove this member and add it again'
        : 'if the volume is full, enlarge it: the next start tries again';
      const message = `cannot load the leader's snapshot ${path}; ${advice}`;
      throw exitError(isLost ? 'DamagedData' : 'Other', message, { cause });
    }
    await disk.removeDir(outline);
    await this.discard(index);
    return true;
  }

  /**
   * Builds a state from the received database in a new folder, syncs it, and renames it. A crash
   * before the rename leaves the current state, and after it the new one.
   */
  async #replace(
    path: string,
    part: (file: BboltFile) => BucketImport,
    mend: (backend: Backend) => void,
    replaced: () => void,
  ): Promise<void> {
    const { dir, disk, stores } = this.#settings;
    const filling = `${path}.tmp`;
    const old = this.#current;
    await disk.removeDir(filling);
    const file = stores.openBbolt(dir.receivedDatabase(indexOfState(path)));
    let isReplica = false;
    try {
      const options = { ...storeOptions(this.#settings, filling), signal: this.#closing.signal };
      await stores.fill(options, part(file), (backend) => {
        copyFirstRevision(old.backend, backend);
        recordLogIdentity(backend, old.backend.read(readLogIdentity));
        mend(backend);
        isReplica = backend.read((txn) => ReplicaRole.load(txn)).isActive;
      });
    } finally {
      file.close();
    }
    if (isReplica && !this.#isMarked) {
      await markAsReplica(disk, this.#memberFolder);
      this.#isMarked = true;
    }
    await disk.rename(filling, path);
    await disk.syncDir(dir.state);
    this.#current = await openState(this.#settings, path, this.#memberId);
    this.#settings.checker.follow(this.#current.backend, 'replaced');
    // The entries that the snapshot skips may have revoked tokens, and the snapshot does not show
    // which. For example, disabling and enabling authentication revokes all tokens, and changes
    // nothing but the auth revision.
    if (this.#current.auth.revision !== old.auth.revision) this.#settings.tokens.clear();
    this.#loaded?.resolve();
    this.#loaded = this.#current.store.isLoading ? Promise.withResolvers() : undefined;
    this.#readers.closeAll();
    replaced();
    // Stop the old state's compaction before its files are closed.
    await old.store.stop();
    await old.backend.close();
  }

  /**
   * Durably raises the revision to `revision`, and compacts up to it. Call it before the member
   * runs. The change uses up a log index that has no entry, as a leader's snapshot does. So no
   * replay of the log can skip the change, and a joining member gets a snapshot. A replica passes
   * no revision, and only uses up the index.
   */
  async bumpRevision(revision: number | undefined): Promise<void> {
    const { backend, store } = this.#whole();
    const { index, term } = this.position();
    await store.stop();
    await backend.drain();
    backend.write((txn) => {
      if (revision !== undefined) bumpRevision(txn, revision);
      writeApplied(txn, { index: index + 1, term });
    });
    await backend.close();
    this.#current = await openState(this.#settings, backend.dir, this.#memberId);
    this.#settings.checker.follow(this.#current.backend, 'reopened');
  }

  /** Streams the current state as a bbolt file, pinning old pages until closed. */
  async openDatabase(
    reader: 'member' | 'client' = 'member',
    client?: Client,
    signal?: AbortSignal,
  ): Promise<OpenedDatabase> {
    const state = this.#whole();
    await this.#settings.checker.verifyIndex(state.backend, signal);
    // A member that imports the file would turn an orphaned version (an old version of a deleted
    // key) into a live key. So the compaction must remove such versions first.
    if (state.store.mayHoldOrphans) await this.#sweep(state);
    while (state.backend.longWrite !== undefined) await state.backend.longWrite;
    if (state.store.mayHoldOrphans || state !== this.#current) throw new EtcdError('Stopped');
    try {
      return await this.#readers.openDatabase(this.#current, reader, client, signal);
    } catch (error) {
      // Planning the file verifies no checksums, so any unexpected error may be caused by damage.
      if (!(error instanceof EtcdError)) this.#settings.checker.suspect();
      throw error;
    }
  }

  /**
   * Waits until the compaction has removed the orphaned versions. Damage pauses the compaction, so
   * the wait also ends when damage is found.
   */
  async #sweep({ store }: OpenState): Promise<void> {
    const { promise: damaged, resolve } = Promise.withResolvers<void>();
    const stop = this.damage.onChange(resolve);
    if (this.damage.finding === undefined) {
      await Promise.race([store.resumeCompaction(), damaged]).finally(stop);
    } else stop();
    if (store.mayHoldOrphans && this.damage.finding !== undefined) {
      throw this.#settings.checker.errorAbout('its history');
    }
  }

  /** Rejects if the state is replaced or closed, or the call is aborted. */
  async hash(
    signal?: AbortSignal,
    client?: Client,
  ): Promise<{ readonly hash: number; readonly revision: number }> {
    while (this.#current.backend.longWrite !== undefined) await this.#current.backend.longWrite;
    return await this.#readers.hash(this.#whole(), signal, client);
  }

  /** Runs the store's `hashKv`. It also rejects if the volume runs out of space meanwhile. */
  hashKv(revision: number, signal: AbortSignal): Promise<HashKvAnswer> {
    return this.#readers.hashKv(this.#current, revision, signal);
  }

  /**
   * Defragments the store, pausing compaction meanwhile. Rejects without losing data if the disk
   * has no room for a copy, or if the state is replaced or closed.
   */
  async defragment(): Promise<void> {
    const { log, meter } = this.#settings;
    const { backend, store } = this.#whole();
    const before = backend.sizeBytes();
    const resumeCompaction = store.pauseCompaction();
    const ended = meter?.defragmentStarted();
    log.info('starting defragment', { bytes: before });
    try {
      await backend.defragment();
      log.info('finished defragment', { bytes_before: before, bytes: backend.sizeBytes() });
    } catch (error) {
      log[this.#closing.signal.aborted ? 'info' : 'error']('failed to defragment', { error });
      throw error;
    } finally {
      ended?.();
      resumeCompaction();
    }
  }

  /**
   * Frees space on a full volume by ending snapshot downloads and hashes, which can keep the file
   * of a replaced store open for a long time. A running defragmentation gives up by itself. Returns
   * true while a second store, the replaced one or the new copy, still takes space.
   */
  releaseCopy(): boolean {
    const { backend } = this.#current;
    if (backend.isReplacedStoreRead) this.#readers.closeAll();
    return backend.hasSecondStore;
  }

  /** etcd's defragmentation at startup: runs only if it would free at least `thresholdBytes`. */
  async defragmentAbove(thresholdBytes: number): Promise<void> {
    const { backend } = this.#current;
    if (this.#loaded !== undefined) return;
    await backend.measureSlack();
    const freeBytes = backend.sizeBytes() - backend.sizeInUseBytes();
    if (freeBytes >= thresholdBytes) return await this.defragment();
    this.#settings.log.info('Skipping defragmentation', {
      'current-db-size-bytes': backend.sizeBytes(),
      'current-db-size-in-use-bytes': backend.sizeInUseBytes(),
      'bootstrap-defrag-threshold-bytes': thresholdBytes,
    });
  }

  /** Checkpoints and closes the files. The next start resumes a compaction or a load. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#load;
    await this.#settings.checker.close();
    await this.#current.store.stop();
    this.#readers.closeAll();
    await this.#current.backend.close();
  }

  #whole(): OpenState {
    if (this.#loaded !== undefined) throw new LoadingError();
    return this.#current;
  }
}

/** All buckets but the keys. The newest record stays, because it tells the store's revision. */
function outlineOf(file: BboltFile): BucketImport {
  const newest = file.last('key');
  const keys = newest === undefined ? [] : [newest];
  return {
    buckets: () => file.buckets(),
    entries: (bucket) => (bucket === 'key' ? keys : file.entries(bucket)),
  };
}
