import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { everyShared } from '../../base/shared-timer.ts';
import { memoryShare } from '../../base/system/memory-share.ts';
import type { Config } from '../config/config.ts';
import type { Limits } from '../config/limits.ts';
import type { LiveState } from '../state/live-state.ts';
import type { AppliedPosition } from '../state/open-state.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { LogBytes } from './log-bytes.ts';
import type { Raft } from './raft/raft.ts';

type PolicyOptions = {
  readonly owner: { fail(error: Error): void };
  readonly state: Pick<
    LiveState,
    'position' | 'checkpoint' | 'growthSinceCheckpointBytes' | 'awaitsMarker' | 'markerSaved'
  >;
  readonly raft: Pick<
    Raft,
    | 'role'
    | 'firstIndex'
    | 'replicatedIndex'
    | 'sentIndex'
    | 'compactLog'
    | 'hardState'
    | 'progressOf'
  >;
  readonly wal: Pick<Wal, 'append' | 'commitIndex' | 'saveSnapshot' | 'releaseBefore'>;
  readonly config: Pick<Config, 'snapshotCount' | 'snapshotCatchUpEntries'>;
  readonly clock: Clock;
  readonly limits: Limits;
  readonly log: Log;
};

/**
 * A checkpoint syncs the store to disk, so that a start can begin from it. A marker is the WAL's
 * snapshot record, from which a start replays.
 *
 * This is the interval between checkpoints. It bounds the replay after a crash, and it delays the
 * reuse of freed pages.
 */
const CHECKPOINT_STEP_MS = 1_000;
/**
 * A checkpoint takes three syncs however little it holds. If a restart would have less than this to
 * replay, the checkpoint waits until the previous one is `steps` intervals old.
 */
const LIGHT_LOAD = { entries: 500, bytes: 1024 * 1024, steps: 5 };
/**
 * If `--snapshot-count` is at least this, a WAL marker that is due waits for the next timed
 * checkpoint. A busy member reaches etcd's default count ten times a second, and each checkpoint
 * rewrites the pages of the index.
 */
const TIMED_COUNT_MIN = 10_000;
/**
 * This much of the log is kept although every member has it, so that a member that joins early
 * needs no snapshot. Once the first entry is gone, a new member needs a snapshot anyway, and
 * replicated entries are dropped at once.
 */
const REPLICATED_BYTES_MAX = 4 * 1024 * 1024;
/** The most log that a follower keeps, for the members that lag behind it if it is elected. */
const FOLLOWER_BYTES_MAX = 24 * 1024 * 1024;
/**
 * A checkpoint writes a marker once this much was applied, however few entries that is: a restart
 * loads every entry after the last marker into memory.
 */
const MARKER_BYTES = 16 * 1024 * 1024;

/**
 * With fewer entries than this, writing a marker at a stop takes longer than loading them at the
 * next start.
 */
const LAST_MARKER_ENTRIES_MIN = 1_000;

/**
 * Decides when the state is forced to disk and how much log is kept. The order is what makes it
 * safe: state synced, then the WAL marker synced, then old WAL segments released. A crash between
 * any two of them replays more than needed, never less.
 */
export class SnapshotPolicy {
  readonly #options: PolicyOptions;
  #checkpointed: number;
  #snapshotted: number;
  /** The applied index that raft knows. It learns of a batch only after `applied` returns. */
  #appliedBefore = 0;
  readonly #logBytes = new LogBytes();
  #running: Promise<void> | undefined;
  #bytesSinceMarker = 0;
  #sinceCheckpoint = { bytes: 0, steps: LIGHT_LOAD.steps };
  readonly #logBytesMax: number;
  readonly #heldBytesMax: number;
  #transfers = 0;
  #holdUntilMs = 0;
  /** Members that got a snapshot and have not caught up with the entries after it. */
  readonly #receivers = new Set<bigint>();
  #stopStep: (() => void) | undefined;
  /** The index of the last entry that has made the revision jump ahead (a bump). */
  #bumpIndex = 0;

  /** `snapshotIndex`: the newest marker that the WAL already has. */
  constructor(options: PolicyOptions, snapshotIndex: number) {
    this.#options = options;
    this.#logBytesMax = memoryShare(options.limits.logBytesMax, 1 / 16);
    this.#heldBytesMax = memoryShare(options.limits.snapshotHoldBytesMax, 1 / 4);
    this.#snapshotted = snapshotIndex;
    this.#checkpointed = snapshotIndex;
  }

  start(): void {
    this.#stopStep = everyShared(this.#options.clock, CHECKPOINT_STEP_MS, () => {
      this.#holdForReceivers();
      this.#sinceCheckpoint.steps += 1;
      if (!this.#mayWait()) this.#step();
    });
  }

  /**
   * Waits for a running checkpoint, so that the state can be closed. If every member has all
   * entries, it also writes a WAL marker, because the next start would load those entries for
   * nothing. A short log that still has its first entry gets no marker, and stays available to
   * members that join.
   */
  async stop(): Promise<void> {
    this.#stopStep?.();
    await this.#running;
    const { raft, state, log } = this.#options;
    const position = state.position();
    const isUnneeded = raft.replicatedIndex >= position.index;
    const isLong =
      this.#bytesSinceMarker >= REPLICATED_BYTES_MAX ||
      (raft.firstIndex > 1 && position.index - this.#snapshotted >= LAST_MARKER_ENTRIES_MIN);
    if (!(isUnneeded && isLong) && !this.#awaitsMarker(position.index)) return;
    try {
      await state.checkpoint();
      await this.#saveMarker(position);
    } catch (error) {
      log.warn('failed to save a last snapshot; the next start reads more of the log', { error });
    }
  }

  /**
   * Notes an entry that has bumped the revision, which Go etcd and earlier releases cannot apply.
   * The next checkpoint writes a marker after that entry and cuts the log there. So no start
   * replays the entry, and a member that joins gets a snapshot instead.
   */
  bumped(index: number): void {
    this.#bumpIndex = index;
  }

  #awaitsMarker(index: number): boolean {
    const coversBump = this.#snapshotted < this.#bumpIndex && this.#bumpIndex <= index;
    return coversBump || this.#options.state.awaitsMarker(index);
  }

  /** Called after each batch; `bytes` is what its entries hold in memory. */
  applied(index: number, bytes: number): void {
    this.#cutLog(this.#appliedBefore);
    this.#appliedBefore = index;
    this.#logBytes.applied(index, bytes);
    this.#bytesSinceMarker += bytes;
    this.#sinceCheckpoint.bytes += bytes;
    const growth = this.#options.state.growthSinceCheckpointBytes();
    const { snapshotCount } = this.#options.config;
    const due = snapshotCount < TIMED_COUNT_MIN && index - this.#snapshotted >= snapshotCount;
    const isLarge = this.#bytesSinceMarker >= Math.max(MARKER_BYTES, this.#logBytesMax);
    if (due || isLarge || growth > this.#options.limits.checkpointGrowthBytesMax) this.#step();
  }

  /**
   * Durably writes the WAL marker that the next start replays from. A hard state goes first,
   * because a restart ignores a marker beyond the last written commit index.
   */
  async #saveMarker(position: AppliedPosition): Promise<void> {
    const { raft, wal, state } = this.#options;
    const { term, vote } = raft.hardState();
    // The log has usually advanced during the checkpoint, and its commit index must not go back.
    await wal.append([], { term, vote, commit: Math.max(wal.commitIndex, position.index) }, false);
    await wal.saveSnapshot(position);
    if (state.awaitsMarker(position.index)) await state.markerSaved();
  }

  /** Writes the marker of a snapshot that was installed, after any older one that is under way. */
  async installed(position: AppliedPosition): Promise<void> {
    this.#checkpointed = position.index;
    await this.#running;
    this.#snapshotted = position.index;
    this.#bytesSinceMarker = 0;
    await this.#saveMarker(position);
  }

  /** Keeps more log during a transfer: the receiver will need the entries after the snapshot. */
  transferStarted(): void {
    this.#transfers += 1;
  }

  /** `receiver` is undefined if the transfer failed. */
  transferEnded(receiver?: bigint): void {
    this.#transfers -= 1;
    if (receiver !== undefined) this.#receivers.add(receiver);
    this.#hold();
  }

  /**
   * Keeps the log for a member that is catching up after a snapshot, for as long as that member
   * answers and the log stays within its limits.
   */
  #holdForReceivers(): void {
    const { raft, config } = this.#options;
    for (const id of this.#receivers) {
      const progress = raft.progressOf(id);
      const isBehind =
        progress && progress.match < this.#appliedBefore - config.snapshotCatchUpEntries / 2;
      if (isBehind === true && progress?.recentActive === true) this.#hold();
      else if (!this.#isHeld) this.#receivers.delete(id);
    }
  }

  get #isHeld(): boolean {
    return this.#transfers > 0 || this.#options.clock.monotonicMs() < this.#holdUntilMs;
  }

  #hold(): void {
    this.#holdUntilMs = this.#options.clock.monotonicMs() + this.#options.limits.snapshotHoldMs;
  }

  #mayWait(): boolean {
    const { bytes, steps } = this.#sinceCheckpoint;
    return (
      steps < LIGHT_LOAD.steps &&
      this.#bumpIndex <= this.#checkpointed &&
      this.#appliedBefore - this.#checkpointed < LIGHT_LOAD.entries &&
      Math.max(bytes, this.#options.state.growthSinceCheckpointBytes()) < LIGHT_LOAD.bytes
    );
  }

  #step(): void {
    if (this.#running !== undefined) return;
    const position = this.#options.state.position();
    if (position.index <= this.#checkpointed) return;
    this.#sinceCheckpoint = { bytes: 0, steps: 0 };
    this.#running = this.#checkpoint(position)
      .catch((error: unknown) => {
        this.#options.owner.fail(new Error('failed to sync the state to disk', { cause: error }));
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  async #checkpoint(position: AppliedPosition): Promise<void> {
    const bytes = this.#bytesSinceMarker;
    await this.#options.state.checkpoint('routine');
    // A snapshot was installed meanwhile. An older marker written after the snapshot's would make
    // the next start replay across a gap in the log.
    if (position.index <= this.#checkpointed) return;
    this.#checkpointed = position.index;
    const entries = position.index - this.#snapshotted;
    const isDue = entries >= this.#options.config.snapshotCount || bytes >= MARKER_BYTES;
    if (!isDue && !this.#awaitsMarker(position.index)) return;
    this.#bytesSinceMarker -= bytes;
    await this.#saveMarker(position);
    this.#snapshotted = position.index;
    const hasBump = this.#options.raft.firstIndex <= this.#bumpIndex;
    if (hasBump && this.#bumpIndex <= position.index) this.#compactLog(this.#bumpIndex);
    await this.#options.wal.releaseBefore(position.index);
    this.#options.log.info('saved snapshot to disk', { snapshot_index: position.index });
  }

  /**
   * Entries that are still to be sent to a follower are kept up to the same limits as during a
   * snapshot transfer. On a slow link a snapshot would take longer than those entries, and would
   * repeat what has already arrived.
   */
  #cutLog(appliedIndex: number): void {
    const { limits, raft, config } = this.#options;
    const neededFrom = this.#isHeld ? 0 : raft.sentIndex;
    const cut = Math.max(
      Math.min(appliedIndex - config.snapshotCatchUpEntries, neededFrom),
      appliedIndex - Math.max(limits.snapshotHoldEntriesMax, config.snapshotCatchUpEntries),
    );
    if (cut - raft.firstIndex >= limits.logCutEntries) this.#compactLog(cut);
    const byBytes = Math.max(
      Math.min(this.#cutByBytes(), neededFrom),
      this.#logBytes.cutFor(this.#heldBytesMax),
    );
    const tooLarge = Math.min(byBytes, appliedIndex);
    if (tooLarge >= this.#options.raft.firstIndex) this.#compactLog(tooLarge);
  }

  /** The index up to which the log exceeds its usual byte limit; 0 if it fits. */
  #cutByBytes(): number {
    const log = this.#logBytes;
    const { replicatedIndex, firstIndex, role } = this.#options.raft;
    const unneeded = log.cutFor(firstIndex === 1 ? REPLICATED_BYTES_MAX : 0, replicatedIndex);
    const bytesMax = Math.min(this.#logBytesMax, role === 'leader' ? Infinity : FOLLOWER_BYTES_MAX);
    return Math.max(unneeded, log.cutFor(bytesMax));
  }

  #compactLog(toIndex: number): void {
    this.#options.raft.compactLog(toIndex);
    this.#logBytes.cut(toIndex);
  }
}
