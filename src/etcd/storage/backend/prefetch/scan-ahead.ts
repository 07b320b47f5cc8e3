/** Reads that are at most this far apart count as one sequential run. */
const gapBytesMax = 256 * 1024;
const aheadBytesMax = 8 * 1024 * 1024;
export const scanStepBytes = 1024 * 1024;

/**
 * Sequential readahead: prefetches what follows a run of reads into the page cache, because the
 * reads themselves block the event loop. The window is never longer than the run so far, so
 * scattered reads waste nothing.
 */
export class ScanAhead {
  readonly #load: (position: number) => Promise<void>;
  #runStart = 0;
  #position = 0;
  #loadedTo = 0;
  #isLoading = false;

  /** `load` reads `scanStepBytes` off the event loop and never rejects. */
  constructor(load: (position: number) => Promise<void>) {
    this.#load = load;
  }

  reading(position: number, bytes: number): void {
    if (Math.abs(position - this.#position) > gapBytesMax) {
      this.#runStart = position;
      const isLoaded = position < this.#loadedTo && position >= this.#loadedTo - aheadBytesMax;
      if (!isLoaded) this.#loadedTo = position;
    }
    this.#position = position + bytes;
    if (!this.#isLoading && this.#isBehind) void this.#catchUp();
  }

  get #isBehind(): boolean {
    const aheadBytes = Math.min(this.#position - this.#runStart, aheadBytesMax);
    return Math.max(this.#loadedTo, this.#position) + scanStepBytes <= this.#position + aheadBytes;
  }

  async #catchUp(): Promise<void> {
    this.#isLoading = true;
    while (this.#isBehind) {
      const from = Math.max(this.#loadedTo, this.#position);
      this.#loadedTo = from + scanStepBytes;
      await this.#load(from);
    }
    this.#isLoading = false;
  }
}
