import { type ChangesFile, changesFilesIn } from '../destination/series.ts';
import { type ChangesContents, writeChanges } from '../format/changes-file.ts';
import type { Work } from '../work/work.ts';

type Part = ChangesContents & { readonly toMs: number };

/** Fewer files than this are not worth merging. */
const filesMin = 8;

export type MergerOptions = {
  readonly work: Work;
  readonly mergeEveryFiles: number;
  readonly bytesMax: number;
  readonly troubled: (error: Error) => void;
};

/**
 * Merges the small change files of `backup stream` into larger ones, in the background. It works
 * from memory, because the stream has no private key to read encrypted files. The originals stay
 * until the next merge, in case a restore is reading them. Changes that are stored twice are
 * harmless, so a kill at any point is safe.
 */
export class Merger {
  readonly #options: MergerOptions;
  /** Consecutive files that are already written. Their total size is at most `bytesMax`. */
  #parts: Part[] = [];
  #bytes = 0;
  #merging: Promise<void> | undefined;

  constructor(options: MergerOptions) {
    this.#options = options;
  }

  add(part: Part, bytes: number): void {
    const { mergeEveryFiles, bytesMax } = this.#options;
    const isFull = this.#bytes + bytes > bytesMax;
    if (this.#parts.length >= (isFull ? filesMin : mergeEveryFiles)) this.#merge();
    if (isFull) [this.#parts, this.#bytes] = [[], 0];
    if (bytes > bytesMax) return;
    this.#parts.push(part);
    this.#bytes += bytes;
  }

  async ended(): Promise<void> {
    await this.#merging;
  }

  /**
   * If a merge fails, or is skipped because the last one is still running, the next merge includes
   * its files.
   */
  #merge(): void {
    const whole = this.#parts.reduce((sum, part) => ({
      ...part,
      first: sum.first,
      changes: sum.changes.concat(part.changes),
      leaseTtls: new Map([...sum.leaseTtls, ...[...part.leaseTtls].filter(([, ttl]) => ttl > 0)]),
    }));
    this.#parts = [whole];
    this.#merging ??= this.#write(whole)
      .catch((error: Error) => {
        if (!this.#options.work.stop.aborted) this.#options.troubled(error);
      })
      .finally(() => (this.#merging = undefined));
  }

  async #write(whole: Part): Promise<void> {
    const { store, stop } = this.#options.work;
    const files = changesFilesIn(await store.list()).filter((one) => one.series === whole.series);
    for (const { name } of containedFiles(files)) {
      stop.throwIfAborted();
      await store.remove(name);
    }
    await writeChanges(this.#options.work, whole, stop);
  }
}

/** Selects the files whose changes are all in another one. `files` are sorted by revision. */
function containedFiles(files: readonly ChangesFile[]): readonly ChangesFile[] {
  let last = 0;
  return files.filter((file) => {
    if (file.last <= last) return true;
    last = file.last;
    return false;
  });
}
