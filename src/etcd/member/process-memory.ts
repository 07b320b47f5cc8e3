/**
 * Returns unused memory to the system. V8 collects garbage only while the program allocates, and
 * ignores a container's limit for buffers; the C library keeps what V8 frees. bin/etcd-ts has the
 * settings that must be in place before Node starts.
 */
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { measureMemory, runInNewContext } from 'node:vm';
import { cFunction, withoutWarnings } from '../../base/c-library.ts';
import type { Clock } from '../../base/clock.ts';
import { readIfThere } from '../../base/read-if-there.ts';

const MIB = 1024 * 1024;
/** A member is idle after this many seconds in which its event loop worked less than `IDLE_MS`. */
const IDLE_SECONDS = 5;
const IDLE_MS = 30;
/** Less growth since the last release is not worth a pause. */
const RELEASED_BYTES_MIN = 24 * MIB;
const TRIMMED_GROWTH_BYTES = 4 * MIB;
/** A forced collection blocks the event loop in proportion to the heap; V8 handles larger heaps. */
const COLLECTED_HEAP_BYTES_MAX = 64 * MIB;
/** V8 lets 64 MiB and more of dead buffers accumulate, which smaller containers cannot afford. */
const SMALL_CONTAINER_BYTES = 512 * MIB;
/** Marking more often, or a larger heap, for so little would cost too much processor time. */
const OLD_GARBAGE = { checkMs: 1_000, restMs: 5_000, growthBytes: 6 * MIB, heapBytesMax: 48 * MIB };
const PRESSURE_CHECK_MS = 20;
/** Growth of the buffers that is worth a young collection, which takes about a millisecond. */
const YOUNG_BUFFER_BYTES = 4 * MIB;
/** Buffers that grow more slowly than this, relative to the heap, wait for V8's own collection. */
const BUFFER_BYTES_PER_HEAP_BYTE = 2;
/** Buffers are checked often only while they grow. */
const YOUNG_CHECK_MS = { growing: 4, quiet: 100 };

/** From this rate of new objects on, a small young generation would be collected too often. */
const YOUNG_GROWTH = { bytesPerSecond: 24 * MIB, secondsMin: 3 };

/** Other versions may not know some of V8's flags, and would complain on standard error. */
const hasKnownFlags = process.version.startsWith('v26.');

export interface ProcessMemory {
  /** Resident memory that no file backs, which the kernel cannot reclaim. */
  anonymousBytes(): number;
  heapBytes(): number;
  /** The heap without its young generation. */
  oldBytes(): number;
  /** The sum of all objects that were ever allocated. */
  allocatedBytes(): number;
  /** Whether V8 may enlarge the young generation. */
  letYoungGrow(mayGrow: boolean): void;
  /** Buffers outside the heap, dead ones included. */
  bufferBytes(): number;
  /** The total time that the event loop has worked. */
  activeMs(): number;
  /** `plain` is a full collection; `shrink` also gives up the heap's spare pages. */
  collect(mode: 'young' | 'plain' | 'shrink'): void;
  /** A full collection that marks beside the event loop, as V8's own do. */
  collectBeside(done: () => void): void;
  /** Makes the C library return its free pages. */
  trim(): void;
}

export type Intervals = Pick<Clock, 'every' | 'monotonicMs'>;

/** A clock whose short intervals last a second while the member is idle, so that it can sleep. */
export function slowWhenIdle(memory: Pick<ProcessMemory, 'activeMs'>, clock: Clock): Intervals {
  const every = (intervalMs: number, tick: () => void): (() => void) => {
    let activeMs = memory.activeMs();
    let stopFast: (() => void) | undefined = clock.every(intervalMs, tick);
    const stopSlow = clock.every(1_000, () => {
      const before = activeMs;
      activeMs = memory.activeMs();
      if (activeMs - before >= IDLE_MS) {
        stopFast ??= clock.every(intervalMs, tick);
        return;
      }
      stopFast?.();
      stopFast = undefined;
      tick();
    });
    return () => {
      stopFast?.();
      stopSlow();
    };
  };
  return { every, monotonicMs: () => clock.monotonicMs() };
}

/** Releases memory once after each load that made the process grow. */
export function releaseWhenIdle(memory: ProcessMemory, clock: Clock): void {
  let activeMs = memory.activeMs();
  let idleSeconds = 0;
  let floorBytes = 0;
  let isTrimDue = false;
  clock.every(1_000, () => {
    const before = activeMs;
    activeMs = memory.activeMs();
    idleSeconds = activeMs - before < IDLE_MS ? idleSeconds + 1 : 0;
    if (isTrimDue) {
      isTrimDue = false;
      memory.trim();
      floorBytes = memory.anonymousBytes();
    }
    if (idleSeconds < IDLE_SECONDS) return;
    idleSeconds = 0;
    const bytes = memory.anonymousBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (bytes - floorBytes < RELEASED_BYTES_MIN) return;
    if (memory.heapBytes() <= COLLECTED_HEAP_BYTES_MAX) memory.collect('shrink');
    // V8 frees buffers on another thread, so the trim waits for the next tick.
    isTrimDue = true;
  });
}

/**
 * Makes the C library return its free pages whenever the process has grown. It would otherwise keep
 * the peak of every load for as long as the member is busy. Once a second at most, because each
 * page that is needed again costs a fault.
 */
export function trimAfterGrowth(memory: ProcessMemory, clock: Clock): void {
  let floorBytes = memory.anonymousBytes();
  clock.every(1_000, () => {
    const bytes = memory.anonymousBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (bytes - floorBytes < TRIMMED_GROWTH_BYTES) return;
    memory.trim();
    // Memory that was in use just now may be free at the next check.
    floorBytes = Math.min(memory.anonymousBytes(), floorBytes + TRIMMED_GROWTH_BYTES);
  });
}

/**
 * Collects a small old generation when it has grown, buffers included. A new load promotes many
 * requests until its code is optimized, and almost none after that, so V8 would keep them and their
 * buffers for minutes.
 */
export function collectAfterGrowth(memory: ProcessMemory, clock: Clock): void {
  const { checkMs, restMs, growthBytes, heapBytesMax } = OLD_GARBAGE;
  let floorBytes = memory.oldBytes() + memory.bufferBytes();
  let restsUntilMs = 0;
  let inARow = 0;
  clock.every(checkMs, () => {
    const oldBytes = memory.oldBytes();
    const bytes = oldBytes + memory.bufferBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (clock.monotonicMs() < restsUntilMs) return;
    inARow = bytes - floorBytes < growthBytes || oldBytes > heapBytesMax ? 0 : inARow + 1;
    if (inARow === 0) return;
    restsUntilMs = Infinity;
    memory.collectBeside(() => {
      restsUntilMs = clock.monotonicMs() + restMs;
      // A collection keeps what was made while it ran, so a much larger result gets another one.
      // What survives that too is in use, such as a cache that has filled.
      floorBytes += inARow % 2 === 1 ? growthBytes : Infinity;
      // V8 frees buffers on another thread.
      void clock.after(checkMs / 4).then(() => memory.trim());
    });
  });
}

/**
 * Frees short-lived buffers early. V8 starts a young collection when objects fill the young
 * generation, but snapshots, lists and large values make many buffers and few objects. Their growth
 * would start one full collection after another instead, at twenty times the cost.
 *
 * A load that makes objects too is left to V8. A forced collection that meets V8's background
 * marking becomes a full one, which pauses longer and discards optimized code.
 */
export function collectYoungBuffers(memory: ProcessMemory, clock: Intervals): void {
  let floorBytes = memory.bufferBytes();
  let heapFloorBytes = memory.heapBytes();
  let hasCollected = false;
  let stopFastChecks: (() => void) | undefined;
  const check = (): void => {
    const [bytes, heapBytes] = [memory.bufferBytes(), memory.heapBytes()];
    heapFloorBytes = Math.min(heapFloorBytes, heapBytes);
    floorBytes = Math.min(floorBytes, bytes);
    const allowedBytes = BUFFER_BYTES_PER_HEAP_BYTE * (heapBytes - heapFloorBytes);
    if (bytes - floorBytes < Math.max(YOUNG_BUFFER_BYTES, allowedBytes)) return;
    memory.collect('young');
    floorBytes = memory.bufferBytes();
    heapFloorBytes = memory.heapBytes();
    hasCollected = true;
    stopFastChecks ??= clock.every(YOUNG_CHECK_MS.growing, check);
  };
  clock.every(YOUNG_CHECK_MS.quiet, () => {
    check();
    if (!hasCollected) {
      stopFastChecks?.();
      stopFastChecks = undefined;
    }
    hasCollected = false;
  });
}

/**
 * Keeps V8's young generation small, except after three seconds of heavy allocation. Left alone, V8
 * grows it to 16 MiB under any load. Call this after `tuneCollector`.
 *
 * The start has already grown it, so one collection shrinks it here. That pauses the process for up
 * to 100 ms, which is harmless only because the member does not lead yet. Later it shrinks only in
 * `releaseWhenIdle`.
 */
export function growYoungUnderLoad(memory: ProcessMemory, clock: Clock): void {
  const { bytesPerSecond, secondsMin } = YOUNG_GROWTH;
  let bytes = memory.allocatedBytes();
  let busySeconds = 0;
  memory.letYoungGrow(false);
  if (memory.heapBytes() <= COLLECTED_HEAP_BYTES_MAX) memory.collect('shrink');
  clock.every(1_000, () => {
    const [before, mayGrow] = [bytes, busySeconds >= secondsMin];
    bytes = memory.allocatedBytes();
    busySeconds = bytes - before >= bytesPerSecond ? busySeconds + 1 : 0;
    if (busySeconds >= secondsMin !== mayGrow) memory.letYoungGrow(!mayGrow);
  });
}

/**
 * In a small container that is more than half full, collects whenever buffers have grown by a
 * sixteenth of the limit.
 */
export function collectUnderPressure(
  memory: ProcessMemory,
  clock: Clock,
  limitBytes: number | undefined,
): void {
  if (limitBytes === undefined || limitBytes >= SMALL_CONTAINER_BYTES) return;
  let floorBytes = Infinity;
  clock.every(PRESSURE_CHECK_MS, () => {
    const bytes = memory.bufferBytes();
    floorBytes = Math.min(floorBytes, bytes);
    if (bytes - floorBytes < limitBytes / 16 || memory.anonymousBytes() < limitBytes / 2) return;
    memory.collect('plain');
    memory.trim();
    floorBytes = memory.bufferBytes();
  });
}

/**
 * Keeps the old generation small. V8 would let it grow fourfold between collections, and would
 * create requests there once it has seen them outlive a collection, where the dead ones hold their
 * buffers. Call it when the program is loaded: V8 rejects cached code after a flag has changed.
 */
export function tuneCollector(): void {
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString('--heap-growing-percent=50');
  if (!hasKnownFlags) return;
  // Gives buffers room to grow in proportion to their size.
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  // Returns the heap's empty pages to the system after a second instead of eight.
  setFlagsFromString('--memory-pool-timeout=1');
}

/**
 * The real process. The collector and the C library are bound at first use, to keep starts fast.
 */
export class NodeMemory implements ProcessMemory {
  #gc: NodeJS.GCFunction | undefined;

  anonymousBytes(): number {
    const kib = /^RssAnon:\s+(\d+)/m.exec(readIfThere('/proc/self/status') ?? '')?.[1];
    return Number(kib ?? 0) * 1024;
  }

  heapBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  oldBytes(): number {
    const spaces = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('new'));
    return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  }

  allocatedBytes(): number {
    return hasKnownFlags ? getHeapStatistics().total_allocated_bytes : 0;
  }

  letYoungGrow(mayGrow: boolean): void {
    if (hasKnownFlags) setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
  }

  bufferBytes(): number {
    return getHeapStatistics().external_memory;
  }

  activeMs(): number {
    return performance.eventLoopUtilization().active;
  }

  collect(mode: 'young' | 'plain' | 'shrink'): void {
    if (this.#gc === undefined) {
      // While this flag is set, V8 rejects all cached code; so it is set only for this moment.
      setFlagsFromString('--expose-gc');
      this.#gc = runInNewContext('gc') as NodeJS.GCFunction;
      setFlagsFromString('--no-expose-gc');
    }
    if (mode === 'plain') this.#gc();
    else if (mode === 'young') this.#gc({ type: 'minor' });
    else this.#gc({ type: 'major', execution: 'sync', flavor: 'last-resort' });
  }

  /** Measuring is the only way to start such a collection; its result is of no use here. */
  collectBeside(done: () => void): void {
    withoutWarnings(() => measureMemory({ execution: 'eager' })).then(done, done);
  }

  trim(): void {
    cFunction('malloc_trim')?.(0n);
  }
}
