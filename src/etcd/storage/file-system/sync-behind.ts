import type { DiskFile } from './disk.ts';
import type { DiskShare } from './disk-share.ts';

/** How much is written to a slow disk between two WAL writes. That takes 40 ms at 25 MB/s. */
const portionBytes = 1024 * 1024;

/**
 * Writes a large file in batches, and syncs each batch while the next is being written. A single
 * sync at the end would stall the WAL of a member on the same disk. This class does not guarantee
 * durability, so the caller must still sync the file.
 */
export class SyncBehind {
  readonly #file: DiskFile;
  readonly #share: DiskShare | undefined;
  #writing = Promise.resolve();
  #syncing = Promise.resolve();
  #isWriting = false;

  constructor(file: DiskFile, share: DiskShare | undefined) {
    this.#file = file;
    this.#share = share;
  }

  get isWriting(): boolean {
    return this.#isWriting;
  }

  /**
   * Resolves when the caller may reuse the last batch's buffer. Rejects if an earlier write or sync
   * failed.
   */
  ready(): Promise<void> {
    return this.#writing;
  }

  /** Starts to write a batch. The caller must await `ready` first. */
  start(bytes: Uint8Array, position: number, isSynced: boolean): void {
    this.#isWriting = true;
    this.#writing = this.#write(bytes, position, isSynced).finally(() => (this.#isWriting = false));
    this.#writing.catch(() => {}); // `ready` or `end` reports it.
  }

  /** Rejects if any write or sync failed: a later sync would not report that again. */
  async end(): Promise<void> {
    await this.settled();
    await this.#writing;
    await this.#syncing;
  }

  /** Waits for the running write and sync, and never rejects. The file may then be closed. */
  async settled(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#syncing.catch(() => {});
  }

  async #write(bytes: Uint8Array, position: number, isSynced: boolean): Promise<void> {
    let at = 0;
    for (; at < bytes.length && this.#share?.isContended === true; at += portionBytes) {
      await this.#syncing;
      await this.#share.gap();
      await this.#file.writeDurably(bytes.subarray(at, at + portionBytes), position + at);
    }
    if (at >= bytes.length) return;
    await this.#file.write(bytes.subarray(at), position + at);
    if (!isSynced) return;
    await this.#syncing;
    this.#syncing = this.#file.sync();
    this.#syncing.catch(() => {}); // The next batch or `end` reports it.
  }
}
