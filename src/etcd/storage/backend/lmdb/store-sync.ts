import fs, { closeSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Log } from '../../../../base/log.ts';
import { limits } from '../../../config/limits.ts';
import type { DiskShare } from '../../file-system/disk-share.ts';
import { canWriteBack, writeBack } from '../../file-system/range-writeback.ts';
import { pagesWrittenBetween } from './free-list.ts';
import { type Meta, newestMeta } from './lmdb-page.ts';
import { pacePages, probe, probePages } from './paced-pages.ts';
import { readMetaPages } from './prepare-file.ts';

/**
 * A checkpoint makes one commit durable. On a slow disk, it sends its pages in rounds, and each
 * round spreads its pages over one of these times. Readers can force commits during a round, and
 * the next round sends the pages of those commits. The final sync writes what is left.
 */
const roundsMs = [8_000, 4_000, 2_000, 1_000];
/** On a slow disk, a round starts between checkpoints once the WAL has grown by this much. */
const earlyRoundBytes = 2 * 1024 * 1024;
/**
 * Before and after a sync, this many WAL writes get the disk to themselves. The pause ends early
 * once they have written `bytesMax`.
 */
const rest = { turns: 4, bytesMax: 256 * 1024 };

const pacingText = 'the disk is at its limit, so the store is written in small portions';

const syncFile = (fd: number): Promise<void> => promisify(fs.fdatasync)(fd);

export type SyncedStore = {
  /** A descriptor of the file at `path`. It must have been opened before the first write. */
  readonly fd: number;
  readonly path: string;
  readonly share: DiskShare | undefined;
  readonly log: Log;
  readonly sizeBytes: () => number;
  /** True while a caller waits for a checkpoint. */
  readonly isAwaited: () => boolean;
};

/**
 * Brings the committed pages of lmdb's file to the disk, so that the log's writes do not queue
 * behind many of them. Only the `fdatasync` in `sync` guarantees durability. The other steps only
 * decide when the disk does the work. After a crash in any of them, the store reopens at its last
 * checkpoint as usual.
 */
export class StoreSync {
  readonly #store: SyncedStore;
  /**
   * A second open of the file, for `writeBack`. The kernel reports a failed write once to each
   * open, so the store's own descriptor still gets its report.
   */
  readonly #writebackFd: number;
  /**
   * The last commit whose pages were sent to the disk. The checkpoint's read transaction keeps lmdb
   * from reusing those pages.
   */
  #sent: Meta;
  /**
   * The newest commit known here. It is kept because the meta pages cannot be read while a commit
   * runs.
   */
  #latest: Meta;
  #sentAtLogBytes = 0;
  /**
   * The sync or round that `committed` has started. A failed sync stays here for good, so that
   * every later `sync` rejects.
   */
  #early: Promise<void> | undefined;
  #unsyncedChanges = 0;
  #isPacing = false;
  #wasSlow = false;

  constructor(store: SyncedStore) {
    this.#store = store;
    this.#sent = newestMeta(readMetaPages(store.fd));
    this.#latest = this.#sent;
    this.#writebackFd = openSync(store.path, 'r');
  }

  /** True while pages go to a slow disk in portions. Commits that can wait should wait. */
  get isPacing(): boolean {
    return this.#isPacing;
  }

  /**
   * Must be called right after each commit. Between checkpoints, this starts work that keeps the
   * next checkpoint short. On a fast disk that work is a full sync. The kernel reports a failed
   * write only once, so if that sync fails, the next checkpoint must fail too.
   */
  committed(changes: number, isInCheckpoint: boolean): void {
    this.#unsyncedChanges += changes;
    const share = this.#slowShare();
    const isDue = share
      ? share.loggedBytes - this.#sentAtLogBytes >= earlyRoundBytes
      : this.#unsyncedChanges >= limits.flushedChangesMin;
    if (share !== undefined || isDue) this.#latest = newestMeta(readMetaPages(this.#store.fd));
    if (!isDue || this.#early !== undefined || isInCheckpoint) return;
    this.#early = this.#sendEarly().then(() => {
      this.#early = undefined;
    });
    this.#early.catch(() => {});
  }

  /** Makes the commit `kept` durable. Rejects if any write to the file has failed. */
  async sync(kept: Meta): Promise<void> {
    if (this.#latest.transaction < kept.transaction) this.#latest = kept;
    if (this.#early !== undefined) await this.#early;
    const isSlow = await this.#isDiskSlow();
    if (isSlow) await this.#pace(roundsMs, () => this.#rest());
    await this.#syncAll(kept);
    if (isSlow) await this.#rest();
  }

  /** No `sync` may be running. */
  async close(): Promise<void> {
    await this.#early?.catch(() => {});
    closeSync(this.#writebackFd);
  }

  #slowShare(): DiskShare | undefined {
    const { share } = this.#store;
    return share?.isSlow === true && canWriteBack() ? share : undefined;
  }

  /**
   * Probes the disk first if its speed is unknown. Otherwise the first large sync after a start, or
   * after a quiet time, could hold up the log until requests time out.
   */
  async #isDiskSlow(): Promise<boolean> {
    const { fd, share, log, path } = this.#store;
    if (share?.needsProbe === true && this.#unsyncedChanges >= probe.pages && canWriteBack()) {
      const pages = pagesWrittenBetween(fd, this.#sent, this.#latest);
      await probePages(pages, { share, write: (ranges) => writeBack(this.#writebackFd, ranges) });
    }
    const isSlow = this.#slowShare() !== undefined;
    if (isSlow && !this.#wasSlow) log.info(pacingText, { path });
    this.#wasSlow = isSlow;
    return isSlow;
  }

  async #sendEarly(): Promise<void> {
    if (await this.#isDiskSlow()) await this.#pace(roundsMs.slice(0, 1));
    else await this.#syncAll(this.#latest);
  }

  async #syncAll(commit: Meta): Promise<void> {
    this.#unsyncedChanges = 0;
    await syncFile(this.#store.fd);
    if (this.#sent.transaction < commit.transaction) this.#sent = commit;
  }

  /**
   * Leaves a slow disk to the WAL for a few writes. A sync costs several requests for the file
   * system's journal, and so does writing the checkpoint file.
   */
  async #rest(): Promise<void> {
    const share = this.#slowShare();
    const untilBytes = (share?.loggedBytes ?? 0) + rest.bytesMax;
    for (let turn = 0; turn < rest.turns && !this.#store.isAwaited(); turn += 1) {
      if (share?.isContended === true && share.loggedBytes < untilBytes) await share.nextTurn();
    }
  }

  async #pace(rounds: readonly number[], afterwards?: () => Promise<void>): Promise<void> {
    const { fd, sizeBytes, isAwaited } = this.#store;
    this.#isPacing = true;
    try {
      for (const roundMs of rounds) {
        const [share, from, to] = [this.#slowShare(), this.#sent, this.#latest];
        if (share === undefined || to.transaction === from.transaction) break;
        [this.#sent, this.#sentAtLogBytes] = [to, share.loggedBytes];
        await pacePages(pagesWrittenBetween(fd, from, to), {
          share,
          spreadMs: () => (isAwaited() ? 0 : roundMs),
          fileBytes: sizeBytes,
          write: (ranges) => writeBack(this.#writebackFd, ranges),
        });
      }
      await afterwards?.();
    } finally {
      this.#isPacing = false;
    }
  }
}
