/**
 * Decides when a member returns memory to the system. V8 collects garbage only while the program
 * allocates and ignores a container's limit for buffers, and the C library keeps what V8 frees.
 * docs/adr/0030-memory-controller.md has what each rule saves.
 *
 * Most rules act when a size has outgrown its floor: its lowest value since the rule last acted.
 */
const MIB = 1024 * 1024;

export type MemorySample = {
  readonly nowMs: number;
  /** The total time that the event loop has worked. */
  readonly activeMs: number;
  readonly limitBytes: number | undefined;
  /** Resident memory that no file backs, which the kernel cannot reclaim. */
  readonly anonymousBytes: number;
  /** Resident pages of mapped files: the store and the program. */
  readonly mappedBytes: number;
  readonly heapBytes: number;
  /** The heap without its young generation. */
  readonly oldBytes: number;
  /** Buffers outside the heap, dead ones included. */
  readonly bufferBytes: number;
  /** The sum of all objects that were ever allocated. */
  readonly allocatedBytes: number;
  /** Whether a `collect-in-background` is still running. */
  readonly isCollecting: boolean;
  /** Whether the last `unmap-store` stopped before the end of the store. */
  readonly isUnmapping: boolean;
};

export type Activity = Pick<MemorySample, 'nowMs' | 'activeMs' | 'limitBytes'>;

export type MemoryAction =
  | 'collect-young'
  /** A full collection that pauses the event loop. */
  | 'collect'
  /** Several full collections, which also give up the heap's spare pages. Too slow for a leader. */
  | 'shrink-heap'
  | 'collect-in-background'
  /** Makes the C library return its free pages. */
  | 'trim'
  | 'unmap-store'
  | 'let-young-grow'
  | 'hold-young';

type State = {
  /** The last sample that the rules in `eachSecond` saw. */
  lastSecond: MemorySample;
  /** When the current second began. It is later than `lastSecond` if samples were skipped. */
  secondStart: Activity;
  idleSeconds: number;
  /** How many samples may be left out while the member stays idle. */
  skipsLeft: number;
  lastActivity: Activity;
  /** Whether the event loop worked little in the last second. */
  isLoadLight: boolean;
  heavySeconds: number;
  idleFloorBytes: number;
  trimFloorBytes: number;
  isTrimDue: boolean;
  oldFloorBytes: number;
  /**
   * `collectOld` runs up to two background collections in a row. This is the one that it started
   * last.
   */
  oldRound: 'none' | 'first' | 'second';
  oldRestsUntilMs: number;
  bufferFloorBytes: number;
  heapFloorBytes: number;
  buffersGrowUntilMs: number;
  pressureFloorBytes: number;
  mappedFloorBytes: number;
  unmapRestsUntilMs: number;
};

export type MemoryState = Readonly<State>;

export type MemoryDecision = {
  readonly sample: MemorySample;
  readonly state: MemoryState;
  readonly actions: readonly MemoryAction[];
  readonly nextSampleMs: number;
};

/** A rule changes only the copy of the state that `decide` has made. */
type Rule = (state: State, sample: MemorySample) => readonly MemoryAction[];

const SAMPLE_MS = { growingBuffers: 4, pressure: 20, busy: 100, idle: 1_000 };
/** A timer of a second can fire a little early. */
const SECOND_MS_MIN = 950;
/** A forced collection blocks the event loop in proportion to the heap; V8 handles larger heaps. */
export const shrunkHeapBytesMax = 64 * MIB;
/**
 * A second counts as idle with less than `activeMs` of work. After `seconds` of those, memory is
 * released if it has grown by `growthBytes`; less is not worth a collection.
 */
const IDLE = { activeMs: 30, seconds: 5, growthBytes: 24 * MIB };
/**
 * How many samples an idle member skips. It still takes some, because another thread can allocate
 * while the event loop is idle.
 */
const IDLE_SKIPS = 9;
const LIGHT_LOAD_ACTIVE_MS = 250;
const TRIMMED_GROWTH_BYTES = 4 * MIB;
/**
 * Collecting more often, or with a larger heap, would cost too much processor time for what it
 * frees.
 */
const OLD = { restMs: 5_000, growthBytes: 6 * MIB, heapBytesMax: 48 * MIB };
/** A young collection takes about a millisecond. */
const BUFFERS = { growthBytes: 4 * MIB, bytesPerHeapByte: 2 };
/** From this rate of new objects on, a small young generation would be collected too often. */
const HEAVY = { bytesPerSecond: 24 * MIB, seconds: 3 };
/** V8 lets 64 MiB and more of dead buffers accumulate, which smaller containers cannot afford. */
const SMALL_CONTAINER_BYTES = 512 * MIB;
const MAPPED = { restMs: 250, growthBytes: 4 * MIB };

/** While the member starts, only the rules that keep it within its limit apply. */
const rules: Record<'always' | 'started' | 'eachSecond', readonly Rule[]> = {
  always: [collectBuffers, collectUnderPressure],
  started: [unmapStore],
  // `trim` comes first, so that it runs a second after a collection. V8 frees memory on another
  // thread, which needs that time.
  eachSecond: [trim, releaseWhenIdle, collectOld, sizeYoung],
};

export function firstState(sample: MemorySample): MemoryState {
  return {
    lastSecond: sample,
    secondStart: sample,
    idleSeconds: 0,
    skipsLeft: 0,
    lastActivity: sample,
    isLoadLight: false,
    heavySeconds: 0,
    idleFloorBytes: 0,
    trimFloorBytes: sample.anonymousBytes,
    isTrimDue: false,
    oldFloorBytes: sample.oldBytes + sample.bufferBytes,
    oldRound: 'none',
    oldRestsUntilMs: 0,
    bufferFloorBytes: sample.bufferBytes,
    heapFloorBytes: sample.heapBytes,
    buffersGrowUntilMs: 0,
    pressureFloorBytes: sample.bufferBytes,
    mappedFloorBytes: sample.mappedBytes,
    unmapRestsUntilMs: 0,
  };
}

export function decide(
  before: MemoryState,
  sample: MemorySample,
  phase: 'starting' | 'started',
): MemoryDecision {
  const state = { ...before };
  const apply = (some: readonly Rule[]) => some.flatMap((rule) => rule(state, sample));
  const actions = apply(rules.always);
  if (phase === 'started') actions.push(...apply(rules.started));
  if (phase === 'started' && sample.nowMs - state.secondStart.nowMs >= SECOND_MS_MIN) {
    const activeMs = rateOf('activeMs', state.secondStart, sample);
    state.isLoadLight = activeMs < LIGHT_LOAD_ACTIVE_MS;
    state.idleSeconds = activeMs < IDLE.activeMs ? state.idleSeconds + 1 : 0;
    actions.push(...apply(rules.eachSecond));
    state.lastSecond = sample;
    state.secondStart = sample;
  }
  const nextMs = nextSampleMs(state, sample);
  const hasWork =
    actions.length > 0 || state.isTrimDue || sample.isCollecting || sample.isUnmapping;
  const mayRest = state.idleSeconds >= IDLE.seconds && nextMs >= SAMPLE_MS.busy && !hasWork;
  state.skipsLeft = mayRest ? IDLE_SKIPS : 0;
  state.lastActivity = sample;
  return { sample, state, actions, nextSampleMs: nextMs };
}

/**
 * Returns the state after a skipped sample, or undefined if the sample must be taken because the
 * member has worked or the memory limit has changed.
 */
export function stateAfterRest(state: MemoryState, now: Activity): MemoryState | undefined {
  const { lastActivity: last, secondStart, skipsLeft } = state;
  const isIdle = rateOf('activeMs', last, now) < IDLE.activeMs;
  if (skipsLeft === 0 || !isIdle || now.limitBytes !== last.limitBytes) return undefined;
  // A new second begins even while samples are skipped. Otherwise the rate of a load that starts
  // would be averaged over the idle time before it.
  const isSecondOver = now.nowMs - secondStart.nowMs >= SECOND_MS_MIN;
  return {
    ...state,
    skipsLeft: skipsLeft - 1,
    lastActivity: now,
    secondStart: isSecondOver ? now : secondStart,
  };
}

/**
 * The sizes that the actions have left become the new floors. `after` is a sample from right after
 * the actions.
 */
export function stateAfter(
  { sample, state, actions }: MemoryDecision,
  after: MemorySample,
): MemoryState {
  const next = { ...state };
  if (actions.includes('collect-young')) {
    next.bufferFloorBytes = after.bufferBytes;
    next.heapFloorBytes = after.heapBytes;
  }
  if (actions.includes('collect')) next.pressureFloorBytes = after.bufferBytes;
  // If unmapping took several steps, the pages of the earlier steps may have been mapped again, so
  // the result is not a valid floor.
  if (actions.includes('unmap-store') && !sample.isUnmapping && !after.isUnmapping)
    next.mappedFloorBytes = after.mappedBytes;
  return next;
}

function nextSampleMs(state: MemoryState, sample: MemorySample): number {
  if (sample.nowMs < state.buffersGrowUntilMs) return SAMPLE_MS.growingBuffers;
  if (isUnderPressure(sample)) return SAMPLE_MS.pressure;
  if (state.isLoadLight && hasRoom(sample)) return SAMPLE_MS.idle;
  const isSmall = (sample.limitBytes ?? Infinity) < SMALL_CONTAINER_BYTES;
  return state.idleSeconds === 0 || isSmall ? SAMPLE_MS.busy : SAMPLE_MS.idle;
}

type Timed<Total extends string> = Readonly<Record<Total | 'nowMs', number>>;

/** The increase of a total per second. */
function rateOf<Total extends string>(total: Total, from: Timed<Total>, to: Timed<Total>): number {
  return ((to[total] - from[total]) * 1_000) / (to.nowMs - from.nowMs);
}

/** Far below its limit, a member spends no processor time on saving memory while it works. */
function hasRoom({ limitBytes = Infinity, anonymousBytes }: MemorySample): boolean {
  return limitBytes >= SMALL_CONTAINER_BYTES && anonymousBytes < limitBytes / 4;
}

function isUnderPressure({ limitBytes = Infinity, anonymousBytes }: MemorySample): boolean {
  return limitBytes < SMALL_CONTAINER_BYTES && anonymousBytes >= limitBytes / 2;
}

/**
 * Frees short-lived buffers early. V8 starts a young collection when objects fill the young
 * generation, but snapshots, lists and large values make many buffers and few objects. Under a
 * heavy load this saves processor time too, because the buffers' pages are used again.
 *
 * A load that makes objects too is left to V8. A forced collection that meets V8's background
 * marking becomes a full one, which pauses longer and discards optimized code.
 */
function collectBuffers(state: State, sample: MemorySample): readonly MemoryAction[] {
  state.bufferFloorBytes = Math.min(state.bufferFloorBytes, sample.bufferBytes);
  state.heapFloorBytes = Math.min(state.heapFloorBytes, sample.heapBytes);
  if (state.isLoadLight && hasRoom(sample)) return [];
  const allowedBytes = BUFFERS.bytesPerHeapByte * (sample.heapBytes - state.heapFloorBytes);
  const growthBytes = sample.bufferBytes - state.bufferFloorBytes;
  if (growthBytes < Math.max(BUFFERS.growthBytes, allowedBytes)) return [];
  state.buffersGrowUntilMs = sample.nowMs + 2 * SAMPLE_MS.busy;
  return ['collect-young'];
}

/** In a small container that is half full, buffers may grow by a sixteenth of the limit. */
function collectUnderPressure(state: State, sample: MemorySample): readonly MemoryAction[] {
  const { bufferBytes, limitBytes = Infinity } = sample;
  state.pressureFloorBytes = Math.min(state.pressureFloorBytes, bufferBytes);
  const hasGrown = bufferBytes - state.pressureFloorBytes >= limitBytes / 16;
  return hasGrown && isUnderPressure(sample) ? ['collect', 'trim'] : [];
}

/** Keeps the store's pages out of a container's working set, by which the kubelet evicts. */
function unmapStore(state: State, sample: MemorySample): readonly MemoryAction[] {
  state.mappedFloorBytes = Math.min(state.mappedFloorBytes, sample.mappedBytes);
  const hasGrown = sample.mappedBytes - state.mappedFloorBytes >= MAPPED.growthBytes;
  if (sample.nowMs < state.unmapRestsUntilMs || !(hasGrown || sample.isUnmapping)) return [];
  state.unmapRestsUntilMs = sample.nowMs + MAPPED.restMs;
  return ['unmap-store'];
}

/**
 * Trims after a collection and after growth. The C library would otherwise keep the peak of every
 * load. Once a second is enough, because each page that is needed again costs a fault.
 */
function trim(state: State, sample: MemorySample): readonly MemoryAction[] {
  state.trimFloorBytes = Math.min(state.trimFloorBytes, sample.anonymousBytes);
  const hasGrown = sample.anonymousBytes - state.trimFloorBytes >= TRIMMED_GROWTH_BYTES;
  // The floor rises in steps, because memory that is in use now may be free in a second.
  if (hasGrown) state.trimFloorBytes += TRIMMED_GROWTH_BYTES;
  const isDue = state.isTrimDue && !sample.isCollecting;
  if (isDue) state.isTrimDue = false;
  return (hasGrown && !hasRoom(sample)) || isDue ? ['trim'] : [];
}

/**
 * Releases memory once after each load that made the process grow. It must not pause the member:
 * the followers of an idle leader are quick to suspect that it is dead.
 */
function releaseWhenIdle(state: State, sample: MemorySample): readonly MemoryAction[] {
  state.idleFloorBytes = Math.min(state.idleFloorBytes, sample.anonymousBytes);
  const hasGrown = sample.anonymousBytes - state.idleFloorBytes >= IDLE.growthBytes;
  if (state.idleSeconds < IDLE.seconds || !hasGrown) return [];
  state.idleFloorBytes = sample.anonymousBytes;
  state.isTrimDue = true;
  return sample.heapBytes <= shrunkHeapBytesMax ? ['collect-in-background'] : [];
}

/**
 * Collects a small old generation when it has grown, counting buffers too. A new load promotes many
 * requests to the old generation until its code is optimized, and almost none after that. So V8
 * would keep those requests and their buffers for minutes.
 *
 * A collection keeps whatever was allocated while it ran, so a second collection follows if the
 * result is still much larger. What survives both is in use, such as a cache that has filled.
 */
function collectOld(state: State, sample: MemorySample): readonly MemoryAction[] {
  if (sample.isCollecting) {
    state.oldRestsUntilMs = sample.nowMs + OLD.restMs;
    return [];
  }
  const bytes = sample.oldBytes + sample.bufferBytes;
  state.oldFloorBytes = state.oldRound === 'second' ? bytes : Math.min(state.oldFloorBytes, bytes);
  if (state.oldRound === 'second') state.oldRound = 'none';
  if (sample.nowMs < state.oldRestsUntilMs) return [];
  const isWorthIt = sample.oldBytes <= OLD.heapBytesMax && !hasRoom(sample);
  if (bytes - state.oldFloorBytes < OLD.growthBytes || !isWorthIt) {
    state.oldRound = 'none';
    return [];
  }
  state.oldRound = state.oldRound === 'none' ? 'first' : 'second';
  state.oldFloorBytes += OLD.growthBytes;
  state.oldRestsUntilMs = sample.nowMs + OLD.restMs;
  state.isTrimDue = true;
  return ['collect-in-background'];
}

/**
 * Lets V8's young generation grow only while a heavy load lasts. Left alone, V8 grows it to 16 MiB
 * under any load.
 */
function sizeYoung(state: State, sample: MemorySample): readonly MemoryAction[] {
  const couldGrow = state.heavySeconds >= HEAVY.seconds;
  const isHeavy = rateOf('allocatedBytes', state.lastSecond, sample) >= HEAVY.bytesPerSecond;
  state.heavySeconds = isHeavy ? state.heavySeconds + 1 : 0;
  const mayGrow = state.heavySeconds >= HEAVY.seconds;
  if (mayGrow === couldGrow) return [];
  return [mayGrow ? 'let-young-grow' : 'hold-young'];
}
