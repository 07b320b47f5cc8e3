import { assert } from '../../../base/assert.ts';
import type { Log } from '../../../base/log.ts';
import { type Limits, limits as usualLimits } from '../../config/limits.ts';
import type { Disk } from '../file-system/disk.ts';
import {
  type Backend,
  type Bucket,
  type LoadedRange,
  type LongWrite,
  type PinnedRead,
  type RangeToLoad,
  type ReadTxn,
  type Urgency,
  type WriteTxn,
} from './backend.ts';
import {
  type DamageListener,
  type Hole,
  noListener,
  type WalkFinding,
} from './checksums/damage.ts';
import { Fence, FencedTxn } from './checksums/fenced-txn.ts';
import { CountedPin } from './counted-pin.ts';
import { slackBytesOf } from './lmdb/leaf-slack.ts';
import { partialKey } from './write-behind/commit-parts.ts';
import { WriteJournal } from './write-journal.ts';

/** A backend that has its own folder and can make a compact copy of itself. */
export interface FileBackend extends Backend {
  /** False if an earlier release has written the file. A copy of the file gets checksums. */
  readonly hasChecksums?: boolean | undefined;
  /**
   * Checks the pages, checksums and sums of the latest commit. Reads and writes go on meanwhile.
   */
  walk?(options: WalkOptions): Promise<void>;
  /** Lets reads go on after one has failed inside lmdb, which spoils their shared transaction. */
  replaceReader?(): void;
  /**
   * Copies the latest committed state, in full pages, to a folder that `open` can then use. Reads
   * and writes continue meanwhile. `afterStep` may throw. A failure leaves an unusable folder.
   */
  copyTo(dir: string, afterStep?: () => Promise<void>): Promise<void>;
}

export type WalkOptions = {
  /**
   * A walk checks the store's pages and records for damage. This limits it to these tables. To
   * check the sums, the list must include `checksums`.
   */
  readonly only?: readonly Bucket[] | undefined;
  /** Is awaited between steps, and may throw. It must throw once the store is closing. */
  readonly pause: () => Promise<void>;
  readonly found: (finding: WalkFinding) => void;
};

export type ReplaceableOptions = {
  readonly disk: Disk;
  readonly log: Log;
  readonly open: (dir: string) => Promise<FileBackend>;
  readonly yieldToLoop: () => Promise<void>;
  /** The room left on the volume of this folder. */
  readonly freeBytes?: (dir: string) => Promise<number>;
  readonly limits?: Limits;
  readonly listener?: DamageListener;
};

/**
 * A backend and its folder. A replaced backend stays open while it has pins, which are read
 * transactions that stay open.
 */
type Opened = {
  readonly backend: FileBackend;
  readonly dir: string;
  pins: number;
  slack?: Slack;
  fence?: Fence | undefined;
};
/**
 * The last estimate of the unused room in half-empty pages, and its share of the pages that were in
 * use at that time.
 */
type Slack = { readonly bytes: number; readonly share: number };

/**
 * A copy gives up once other writes have left only this fraction of `defragmentSpareBytes` free.
 */
const spareShareMin = 3 / 4;

const replaced = 'the store was replaced or closed during the walk';
const stopping = 'the store was closed while it was defragmented';

/**
 * A backend whose file can be replaced by a compact copy while in use. Callers are unaffected:
 * existing pins stay readable and every write reaches both files. docs/adr/0012-defragmentation.md
 * describes the steps and what a crash in each leaves.
 */
export class ReplaceableBackend implements Backend {
  readonly #options: ReplaceableOptions;
  #live: Opened;
  readonly #replaced = new Set<Opened>();
  readonly #closingReplaced = new Set<Promise<void>>();
  #journal: WriteJournal | undefined;
  #defragmenting: Promise<void> | undefined;
  /** Holds back checkpoints during the swap, so that the copy is never older than one of them. */
  #swapping: Promise<void> | undefined;
  readonly #checkpoints = new Set<Promise<void>>();
  readonly #walks = new Set<Promise<void>>();
  #measuring = Promise.resolve();
  #isClosing = false;
  #failure: Error | undefined;

  static async open(dir: string, options: ReplaceableOptions): Promise<ReplaceableBackend> {
    return new ReplaceableBackend(dir, await options.open(dir), options);
  }

  private constructor(dir: string, backend: FileBackend, options: ReplaceableOptions) {
    this.#options = options;
    this.#live = { backend, dir, pins: 0 };
  }

  /** The folder in use. */
  get dir(): string {
    return this.#live.dir;
  }

  get hasChecksums(): boolean | undefined {
    return this.#live.backend.hasChecksums;
  }

  holesOf(bucket: Bucket): readonly Hole[] {
    return this.#live.fence?.holesOf(bucket) ?? [];
  }

  /**
   * A hole is a damaged range of keys. From now on, reads and writes in it fail. Undefined removes
   * all holes.
   */
  fence(hole: Hole | undefined): void {
    if (hole === undefined) this.#live.fence = undefined;
    else (this.#live.fence ??= new Fence(this.#options.listener ?? noListener)).add(hole);
  }

  /** Rejects if the store is replaced or closed meanwhile. */
  async walk(options: WalkOptions): Promise<void> {
    const opened = this.#live;
    const pause = async (): Promise<void> => {
      await options.pause();
      if (this.#isClosing || opened !== this.#live) throw new Error(replaced);
    };
    if (this.#isClosing) throw new Error(replaced);
    opened.pins += 1;
    const walking = Promise.resolve(opened.backend.walk?.({ ...options, pause }));
    this.#walks.add(walking);
    try {
      await walking;
    } finally {
      this.#walks.delete(walking);
      opened.pins -= 1;
      this.#closeUnread(opened);
    }
  }

  get isReplacedStoreRead(): boolean {
    return this.#replaced.size > 0;
  }

  /** True from the start of a defragmentation until the copy or the old store has been removed. */
  get hasSecondStore(): boolean {
    return (
      this.#defragmenting !== undefined || this.#replaced.size + this.#closingReplaced.size > 0
    );
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    const { backend, fence } = this.#live;
    return backend.read(fence === undefined ? fn : (txn) => fn(new FencedTxn(txn, fence)));
  }

  load(bucket: Bucket, keys: readonly Uint8Array[]): Promise<void> {
    return this.#live.backend.load(bucket, keys);
  }

  loadRange(bucket: Bucket, range: RangeToLoad): Promise<LoadedRange> {
    return this.#live.backend.loadRange(bucket, range);
  }

  /** The number of open pins, for metrics. */
  get pinCount(): number {
    let count = this.#live.pins;
    for (const { pins } of this.#replaced) count += pins;
    return count;
  }

  pin(): PinnedRead {
    const opened = this.#live;
    const pin = opened.backend.pin();
    opened.pins += 1;
    return new CountedPin(opened.fence ? new FencedTxn(pin, opened.fence) : pin, () => {
      pin.close();
      opened.pins -= 1;
      this.#closeUnread(opened);
    });
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const journal = this.#journal;
    const { backend, fence } = this.#live;
    if (journal === undefined && fence === undefined) return backend.write(fn);
    return backend.write((txn) => {
      const recorded = journal?.recording(txn) ?? txn;
      return fn(fence === undefined ? recorded : new FencedTxn(recorded, fence));
    });
  }

  beginLongWrite(): LongWrite {
    const write = this.#live.backend.beginLongWrite?.();
    assert(write !== undefined, 'a long write goes to a backend that writes behind');
    return {
      end: () => write.end(),
      fail: (error) => {
        this.#failure ??= error;
        write.fail(error);
      },
    };
  }

  get longWrite(): Promise<void> | undefined {
    return this.#live.backend.longWrite;
  }

  room(): Promise<void> | undefined {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return this.#live.backend.room();
  }

  async drain(only?: 'history'): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    await this.#live.backend.drain(only);
  }

  async checkpoint(urgency?: Urgency): Promise<void> {
    while (this.#swapping !== undefined) await this.#swapping;
    if (this.#failure !== undefined) throw this.#failure;
    // A defragmentation waits for every checkpoint. Its journal, the list of keys written since the
    // copy began, grows meanwhile.
    const running = this.#live.backend.checkpoint(this.#journal ? 'awaited' : urgency);
    this.#checkpoints.add(running);
    try {
      await running;
    } finally {
      this.#checkpoints.delete(running);
    }
  }

  sizeBytes(): number {
    return this.#live.backend.sizeBytes();
  }

  sizeInUseBytes(): number {
    const { backend, slack } = this.#live;
    const bytes = backend.sizeInUseBytes();
    // Pages that were added since the estimate are full, and pages that were freed took their share
    // of the slack with them.
    return slack ? bytes - Math.min(slack.bytes, Math.floor(slack.share * bytes)) : bytes;
  }

  measureSlack(): Promise<void> {
    this.#measuring = this.#measuring
      .then(() => this.#measureSlack())
      .catch((error: unknown) => {
        this.#options.log.warn('failed to measure the half-empty pages of the store', { error });
      });
    return this.#measuring;
  }

  async #measureSlack(): Promise<void> {
    if (this.#isClosing) return;
    const opened = this.#live;
    const pin = this.pin();
    try {
      const commit = await pin.laterCommit?.();
      if (commit === undefined) return;
      const pagesBytes = opened.backend.sizeInUseBytes();
      const bytes = await slackBytesOf(commit);
      opened.slack = { bytes, share: bytes / pagesBytes };
    } finally {
      pin.close();
    }
  }

  growthSinceCheckpointBytes(): number {
    return this.#live.backend.growthSinceCheckpointBytes();
  }

  /** Aborts a running defragmentation, at the end of its current step. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#defragmenting?.catch(() => {});
    await this.#measuring;
    await Promise.allSettled(this.#walks);
    await Promise.all(this.#closingReplaced);
    const unclosed = [...this.#replaced];
    this.#replaced.clear();
    for (const opened of unclosed) await this.#discard(opened);
    await this.#live.backend.close();
  }

  /**
   * Makes the file as small as its contents and resolves when the new one is in use and durable.
   * When it rejects nothing has changed. Calls made while one runs share it.
   */
  defragment(): Promise<void> {
    this.#defragmenting ??= this.#defragment().finally(() => {
      this.#defragmenting = undefined;
    });
    return this.#defragmenting;
  }

  async #defragment(): Promise<void> {
    this.#assertGoingOn();
    const { disk, limits = usualLimits } = this.#options;
    const old = this.#live;
    const dir = defragmentedDir(old.dir);
    const filling = `${dir}.tmp`;
    const journal = new WriteJournal(limits.defragmentJournalBytesMax);
    this.#journal = journal;
    try {
      // This comes first, because a checkpoint on a full volume would stop the store.
      await this.#checkRoomForCopy();
      // Flush the writes that predate the journal into the file.
      await this.checkpoint();
      await disk.removeDir(filling);
      await old.backend.copyTo(filling, async () => {
        this.#assertGoingOn();
        await this.#checkRoomLeft();
      });
      const copy = await this.#options.open(filling);
      await this.#following(copy, async () => {
        // The copy may have been made between the parts of a commit, and then has the mark of a
        // partial commit. The journal supplies the missing changes.
        copy.write((txn) => txn.delete('local', partialKey));
        await this.#catchUp(copy, journal);
        // Sync most of the copy now, while it blocks nothing.
        await copy.checkpoint();
      });
      await this.#swapTo(copy, filling, dir, journal);
    } catch (error) {
      if (this.#failure === undefined) await disk.removeDir(filling);
      throw error;
    } finally {
      this.#journal = undefined;
    }
    this.#replaced.add(old);
    this.#closeUnread(old);
  }

  async #checkRoomForCopy(): Promise<void> {
    const { freeBytes, limits = usualLimits } = this.#options;
    const { dir, slack } = this.#live;
    // The slack is an estimate, which may be too high.
    const errorBytes = Math.ceil((slack?.bytes ?? 0) / 8);
    const neededBytes = this.sizeInUseBytes() + errorBytes + limits.defragmentSpareBytes;
    const roomBytes = (await freeBytes?.(dir)) ?? Number.POSITIVE_INFINITY;
    if (roomBytes >= neededBytes) return;
    throw new Error(
      `a copy of the store needs ${neededBytes} bytes of disk, ${roomBytes} are free`,
    );
  }

  /** Writes go on during the copy, and their need for room comes first. */
  async #checkRoomLeft(): Promise<void> {
    const { freeBytes, limits = usualLimits } = this.#options;
    const roomBytes = (await freeBytes?.(this.#live.dir)) ?? Number.POSITIVE_INFINITY;
    if (roomBytes >= spareShareMin * limits.defragmentSpareBytes) return;
    throw new Error(
      `the copy of the store was abandoned: only ${roomBytes} bytes of disk are left for writes`,
    );
  }

  /** Switches to the copy. Only checkpoints are blocked meanwhile. */
  async #swapTo(
    copy: FileBackend,
    filling: string,
    dir: string,
    journal: WriteJournal,
  ): Promise<void> {
    const { disk, open } = this.#options;
    const release = this.#holdCheckpoints();
    try {
      await this.#following(copy, async () => {
        await Promise.allSettled(this.#checkpoints);
        await this.#catchUp(copy, journal);
      });
      // Closing makes the copy durable. It is no older than any checkpoint of the old file, so the
      // log still reaches back to it.
      await copy.close();
      await disk.rename(filling, dir);
      try {
        await disk.syncDir(parentOf(dir));
        const renamed = await open(dir);
        const takeOver = (): void => {
          this.#live = { backend: renamed, dir, pins: 0 };
        };
        await this.#following(renamed, () => this.#catchUp(renamed, journal, takeOver));
      } catch (error) {
        await this.#takeBack(dir, filling, error);
        throw error;
      }
    } finally {
      release();
    }
  }

  /** Undoes the rename; otherwise the next start would open a stale copy. */
  async #takeBack(dir: string, filling: string, cause: unknown): Promise<void> {
    const { disk } = this.#options;
    try {
      await disk.rename(dir, filling);
      await disk.syncDir(parentOf(dir));
    } catch (error) {
      const causes = new AggregateError([cause, error]);
      this.#failure = new Error(`cannot roll back the defragmented ${dir}`, { cause: causes });
      throw this.#failure;
    }
  }

  /** Closes the copy when `work` fails. */
  async #following(copy: FileBackend, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      await copy.close().catch(() => {});
      throw error;
    }
  }

  /**
   * Replays the journal into the copy. Each step copies more than was written since the last,
   * so it finishes at any write rate. `caughtUp` runs before any further write.
   */
  async #catchUp(
    copy: FileBackend,
    journal: WriteJournal,
    caughtUp: () => void = () => {},
  ): Promise<void> {
    const { limits = usualLimits } = this.#options;
    journal.takeRecorded();
    for (;;) {
      const recorded = journal.takeRecorded();
      const room = {
        keys: limits.defragmentKeysPerTurn + 2 * recorded.keys,
        bytes: limits.defragmentBytesPerTurn + 2 * recorded.bytes,
      };
      await Promise.all([this.#live.backend, copy].map((store) => journal.prefetch(store, room)));
      // While a long write (one transaction over many turns of the event loop) is open, the journal
      // has keys whose values cannot be read yet.
      while (this.longWrite !== undefined) await this.longWrite;
      this.#assertGoingOn();
      if (journal.isFull) {
        throw new Error('too many keys were written while the store was defragmented, try again');
      }
      const isOld = copy.hasChecksums !== this.hasChecksums;
      const isMore = this.#live.backend.read((live) =>
        copy.write((txn) => journal.copySome(live, txn, room, isOld)),
      );
      if (!isMore) return caughtUp();
      await copy.room();
      await this.#checkRoomLeft();
      await this.#options.yieldToLoop();
    }
  }

  #holdCheckpoints(): () => void {
    let release = (): void => {};
    this.#swapping = new Promise((resolve) => {
      release = () => {
        this.#swapping = undefined;
        resolve();
      };
    });
    return release;
  }

  #assertGoingOn(): void {
    if (this.#isClosing) throw new Error(stopping);
    if (this.#failure !== undefined) throw this.#failure;
  }

  #closeUnread(opened: Opened): void {
    if (opened.pins > 0 || !this.#replaced.delete(opened)) return;
    const closing = this.#discard(opened).finally(() => this.#closingReplaced.delete(closing));
    this.#closingReplaced.add(closing);
  }

  /** Whatever remains is removed by the next start. */
  async #discard({ backend, dir }: Opened): Promise<void> {
    try {
      // The store's last checkpoint may fail, but nothing will read it.
      await backend.close().catch(() => {});
      await this.#options.disk.removeDir(dir);
    } catch (error) {
      this.#options.log.warn('failed to remove a store that was replaced', { dir, error });
    }
  }
}

/**
 * Sorts after the folder it was made from and before one with a higher index:
 * `…0000` < `…0000-00000001` < `…0000-00000002` < `…0001`.
 */
function defragmentedDir(dir: string): string {
  const [, origin, count] = /^(.*?)(?:-([0-9a-f]{8}))?$/.exec(dir) ?? [];
  const next = Number.parseInt(count ?? '0', 16) + 1;
  return `${origin}-${next.toString(16).padStart(8, '0')}`;
}

function parentOf(dir: string): string {
  return dir.slice(0, dir.lastIndexOf('/'));
}
