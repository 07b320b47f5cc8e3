/**
 * Measures and frees the memory of the real process. All that the memory controller needs from V8
 * is here; bin/etcd-ts has the settings that must be in place before Node.js starts.
 */
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { measureMemory } from 'node:vm';
import { systemClock } from '../../base/clock.ts';
import { cFunction, withoutWarnings } from '../../base/system/c-library.ts';
import { collector } from '../../base/system/collector.ts';
import { currentMemoryLimit } from '../../base/system/container-limits.ts';
import { readIfThere } from '../../base/system/read-if-there.ts';
import { processMappings, StoreUnmapper } from './mapped-pages.ts';
import type { ControlledMemory } from './memory-controller.ts';
import type { Activity, MemoryAction, MemorySample } from './memory-rules.ts';

/**
 * The major version of Node.js on which the flags below were measured. Other versions may not know
 * some of them, and would complain on standard error. A test fails when the project moves to
 * another major version.
 */
export const reviewedNodeMajor = 26;
const isReviewed = process.version.startsWith(`v${reviewedNodeMajor}.`);

export const collectorFlags = {
  // By default V8 lets the old generation grow fourfold between collections. It also allocates
  // requests there once it has seen some outlive a collection, and dead requests then hold on to
  // their buffers.
  everyVersion: ['--no-allocation-site-pretenuring', '--heap-growing-percent=50'],
  // Buffers get room to grow in proportion to their size, and the heap's empty pages go back to the
  // system after a second instead of eight.
  reviewedVersion: ['--external-memory-accounted-in-global-limit', '--memory-pool-timeout=1'],
  /** The only flag that changes under load. V8 reads it when the young generation is full. */
  youngGrowth: '--semi-space-growth-factor',
} as const;

/** Growing buffers are sampled every few milliseconds. The costly sizes need not be as recent. */
const costlySizesMs = 15;

type CostlySizes = Pick<MemorySample, 'anonymousBytes' | 'mappedBytes' | 'oldBytes'>;

export class NodeMemory implements ControlledMemory {
  readonly #store = new StoreUnmapper(processMappings, systemClock);
  #isCollecting = false;
  #costly: { readonly atMs: number; readonly sizes: CostlySizes } | undefined;

  activity(): Activity {
    const activeMs = performance.eventLoopUtilization().active;
    return { nowMs: systemClock.monotonicMs(), activeMs, limitBytes: this.limitBytes() };
  }

  sample(): MemorySample {
    const { nowMs, activeMs, limitBytes } = this.activity();
    if (this.#costly === undefined || nowMs - this.#costly.atMs >= costlySizesMs)
      this.#costly = { atMs: nowMs, sizes: readCostlySizes() };
    const { anonymousBytes, mappedBytes, oldBytes } = this.#costly.sizes;
    const heap = getHeapStatistics();
    return {
      nowMs,
      activeMs,
      limitBytes,
      anonymousBytes,
      mappedBytes,
      heapBytes: heap.used_heap_size,
      oldBytes,
      bufferBytes: heap.external_memory,
      allocatedBytes: isReviewed ? heap.total_allocated_bytes : 0,
      isCollecting: this.#isCollecting,
      isUnmapping: this.#store.isUnderWay,
    };
  }

  anonymousBytes(): number {
    return readCostlySizes().anonymousBytes;
  }

  limitBytes(): number | undefined {
    return currentMemoryLimit(systemClock.monotonicMs());
  }

  perform(action: MemoryAction): void {
    if (action !== 'collect-young') this.#costly = undefined;
    switch (action) {
      case 'collect-young':
        return collector()({ type: 'minor' });
      case 'collect':
        return collector()();
      case 'shrink-heap':
        return collector()({ type: 'major', execution: 'sync', flavor: 'last-resort' });
      case 'collect-in-background':
        return this.#collectInBackground();
      case 'trim':
        return void cFunction('malloc_trim')?.(0n);
      case 'unmap-store':
        return this.#store.step();
      case 'let-young-grow':
        return setYoungGrowth(2);
      case 'hold-young':
        return setYoungGrowth(1);
    }
  }

  tuneCollector(): void {
    // Binding the collector changes a flag too, so it must not wait for the first load.
    collector();
    const { everyVersion, reviewedVersion } = collectorFlags;
    for (const flag of [...everyVersion, ...(isReviewed ? reviewedVersion : [])])
      setFlagsFromString(flag);
  }

  /** `measureMemory` is the only way to start V8's concurrent marking. Its result is not used. */
  #collectInBackground(): void {
    this.#isCollecting = true;
    const done = (): void => {
      this.#isCollecting = false;
      this.#costly = undefined;
    };
    withoutWarnings(() => measureMemory({ execution: 'eager' })).then(done, done);
  }
}

function readCostlySizes(): CostlySizes {
  const status = readIfThere('/proc/self/status') ?? '';
  const old = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('new'));
  return {
    anonymousBytes: bytesOf(/^RssAnon:\s+(\d+)/m, status),
    mappedBytes: bytesOf(/^RssFile:\s+(\d+)/m, status),
    oldBytes: old.reduce((sum, space) => sum + space.space_used_size, 0),
  };
}

function bytesOf(kibField: RegExp, status: string): number {
  return Number(kibField.exec(status)?.[1] ?? 0) * 1024;
}

function setYoungGrowth(factor: number): void {
  if (isReviewed) setFlagsFromString(`${collectorFlags.youngGrowth}=${factor}`);
}
