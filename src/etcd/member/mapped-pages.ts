/**
 * Keeps the store's pages out of a container's working set, by which the kubelet evicts. lmdb reads
 * through a mapping, where every page that was ever touched would stay. An unmapped page remains in
 * the kernel's cache, first in line to be reclaimed, and the next access maps it again.
 */
import { statSync } from 'node:fs';
import { cFunction } from '../../base/c-library.ts';
import { readIfThere } from '../../base/read-if-there.ts';
import { dataName } from '../backend/prepare-file.ts';
import type { Intervals } from './process-memory.ts';

const MIB = 1024 * 1024;
/** The store is unmapped when the mapped pages have grown by this much. */
const GROWTH_BYTES_MAX = 4 * MIB;
const CHECK_MS = 250;
/** Each check unmaps slices for this long at most, so a large working set stays mostly mapped. */
const WORK_MS = 1;
const SLICE_BYTES = 16 * MIB;
const MADV_DONTNEED = 4;
const MADV_COLD = 20;

type Region = { readonly address: bigint; readonly bytes: number };

export interface MappedFiles {
  residentBytes(): number;
  /** The store's mapping, cut to the file's size. Valid only within this synchronous call. */
  store(): Region | undefined;
  freeMemoryBytes(): number;
  unmap(region: Region): void;
}

/** Sweeps over the store whenever its mapped pages have grown. */
export function boundMappedStore(files: MappedFiles, clock: Intervals): void {
  let floorBytes = files.residentBytes();
  let offset = 0;
  clock.every(CHECK_MS, () => {
    const bytes = files.residentBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (offset === 0 && bytes - floorBytes < GROWTH_BYTES_MAX) return;
    const store = files.store();
    // Where memory is short the kernel reclaims by itself, and needs to see which pages are in use.
    if (store === undefined || store.bytes > files.freeMemoryBytes()) return;
    const isWhole = offset === 0;
    for (const endMs = clock.monotonicMs() + WORK_MS; offset < store.bytes; offset += SLICE_BYTES) {
      if (clock.monotonicMs() >= endMs) return;
      const address = store.address + BigInt(offset);
      files.unmap({ address, bytes: Math.min(SLICE_BYTES, store.bytes - offset) });
    }
    offset = 0;
    if (isWhole) floorBytes = files.residentBytes();
  });
}

/** The real process. It unmaps nothing without the C library. */
export class ProcessMappings implements MappedFiles {
  residentBytes(): number {
    const kib = /^RssFile:\s+(\d+)/m.exec(readIfThere('/proc/self/status') ?? '')?.[1];
    return Number(kib ?? 0) * 1024;
  }

  freeMemoryBytes(): number {
    return process.availableMemory();
  }

  /** Only this thread closes a store, so a region cannot become other memory before its use. */
  store(): Region | undefined {
    const lines = readIfThere('/proc/self/maps') ?? '';
    for (const line of lines.matchAll(/^(\w+)-(\w+) r--s 0+ [^/\n]*(\/.*)$/gm)) {
      const [, start = '', end = '', path = ''] = line;
      if (!path.endsWith(`/${dataName}`)) continue;
      const { address, bytes } = regionOf(start, end);
      return { address, bytes: Math.min(bytes, fileBytes(path)) };
    }
    return undefined;
  }

  unmap({ address, bytes }: Region): void {
    const advise = (advice: number) => cFunction('madvise')?.(address, BigInt(bytes), advice);
    // Unmapping alone counts as a use, which would move the pages into a container's working set.
    if (advise(MADV_COLD) === 0) advise(MADV_DONTNEED);
  }
}

function regionOf(startHex: string, endHex: string): Region {
  const address = BigInt(`0x${startHex}`);
  return { address, bytes: Number(BigInt(`0x${endHex}`) - address) };
}

/** 0 if the file is gone or its disk has failed; the store reports that itself. */
function fileBytes(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
