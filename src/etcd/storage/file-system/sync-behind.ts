import type { DiskFile } from './disk.ts';

/**
 * Writes a large file in batches, and syncs one while the next is being written. A single sync at
 * the end would stall the log of a member on the same disk. Nothing is promised to be durable.
 */
export class SyncBehind {
  readonly #file: DiskFile;
  #writing = Promise.resolve();
  #syncing = Promise.resolve();
  #isWriting = false;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** Resolves when the last batch's bytes may change. Rejects if an earlier write or sync failed. */
  ready(): Promise<void> {
    return this.#writing;
  }

  /** Call it after `ready`. */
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

  /** The file may be closed after this. */
  async settled(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#syncing.catch(() => {});
  }

  async #write(bytes: Uint8Array, position: number, isSynced: boolean): Promise<void> {
    await this.#file.write(bytes, position);
    if (!isSynced) return;
    await this.#syncing;
    this.#syncing = this.#file.sync();
    this.#syncing.catch(() => {}); // The next batch or `end` reports it.
  }
}
