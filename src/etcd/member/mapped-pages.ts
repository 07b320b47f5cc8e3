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

/**
 * Each step unmaps parts of the store for this long at most, so a large working set stays mostly
 * mapped.
 */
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
    // If the store does not fit into free memory, nothing is unmapped. The kernel then reclaims
    // pages by itself, and needs to see which ones are in use.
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

/** The mappings of the real process. If Node.js cannot call the C library, nothing is unmapped. */
export const processMappings: MappedFiles = {
  freeMemoryBytes: () => process.availableMemory(),
  // Only this thread closes a store, so the addresses stay valid until the caller has used them.
  store: () => {
    const store = readOnlyMappings().find(({ path }) => path.endsWith(`/${dataName}`));
    return store && { address: store.address, bytes: Math.min(store.bytes, fileBytes(store.path)) };
  },
  unmap: ({ address, bytes }) => {
    const advise = (advice: number) => cFunction('madvise')?.(address, BigInt(bytes), advice);
    // The kernel counts unmapping a page as a use of it, which would move the page into a
    // container's working set. MADV_COLD prevents that.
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
