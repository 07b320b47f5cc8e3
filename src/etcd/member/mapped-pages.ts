/**
 * Takes the store's pages out of a container's working set. lmdb reads through a memory mapping, in
 * which every page that was ever touched would stay. An unmapped page remains in the kernel's
 * cache, where it is the first to be reclaimed, and the next access maps it again.
 */
import { statSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import { cFunction } from '../../base/system/c-library.ts';
import { type Mapping, readOnlyMappings } from '../storage/backend/lmdb/file-mapping.ts';
import { dataName } from '../storage/backend/lmdb/prepare-file.ts';

/** Each step unmaps slices for this long at most, so a large working set stays mostly mapped. */
const WORK_MS = 1;
const SLICE_BYTES = 16 * 1024 * 1024;
const MADV_DONTNEED = 4;
const MADV_COLD = 20;

export interface MappedFiles {
  /** The store's mapping, cut to the file's size. Valid only within this synchronous call. */
  store(): Mapping | undefined;
  freeMemoryBytes(): number;
  unmap(region: Mapping): void;
}

/** Unmaps the store from its start to its end, in short steps. */
export class StoreUnmapper {
  readonly #files: MappedFiles;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #offset = 0;

  constructor(files: MappedFiles, clock: Pick<Clock, 'monotonicMs'>) {
    this.#files = files;
    this.#clock = clock;
  }

  get isUnderWay(): boolean {
    return this.#offset > 0;
  }

  step(): void {
    const store = this.#files.store();
    // Where memory is short the kernel reclaims by itself, and needs to see which pages are in use.
    if (store !== undefined && store.bytes <= this.#files.freeMemoryBytes()) {
      const endMs = this.#clock.monotonicMs() + WORK_MS;
      for (; this.#offset < store.bytes; this.#offset += SLICE_BYTES) {
        if (this.#offset > 0 && this.#clock.monotonicMs() >= endMs) return;
        const address = store.address + BigInt(this.#offset);
        this.#files.unmap({ address, bytes: Math.min(SLICE_BYTES, store.bytes - this.#offset) });
      }
    }
    this.#offset = 0;
  }
}

/** The real process. It unmaps nothing without the C library. */
export const processMappings: MappedFiles = {
  freeMemoryBytes: () => process.availableMemory(),
  // Only this thread closes a store, so a region cannot become other memory before its use.
  store: () => {
    const store = readOnlyMappings().find(({ path }) => path.endsWith(`/${dataName}`));
    return store && { address: store.address, bytes: Math.min(store.bytes, fileBytes(store.path)) };
  },
  unmap: ({ address, bytes }) => {
    const advise = (advice: number) => cFunction('madvise')?.(address, BigInt(bytes), advice);
    // Unmapping alone counts as a use, which would move the pages into a container's working set.
    if (advise(MADV_COLD) === 0) advise(MADV_DONTNEED);
  },
};

/** 0 if the file is gone or its disk has failed; the store reports that itself. */
function fileBytes(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
