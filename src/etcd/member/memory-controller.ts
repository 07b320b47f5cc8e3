import type { Log } from '../../base/log.ts';
import { everyShared, type TimerClock } from '../../base/shared-timer.ts';
import {
  type Activity,
  decide,
  firstState,
  type MemoryAction,
  type MemorySample,
  type MemoryState,
  shrunkHeapBytesMax,
  stateAfter,
  stateAfterRest,
} from './memory-rules.ts';

export interface ControlledMemory {
  sample(): MemorySample;
  /** The part of a sample that costs next to nothing. */
  activity(): Activity;
  perform(action: MemoryAction): void;
  /**
   * Sets V8's flags. V8 rejects cached code after that, so call this only once all of the program
   * has been loaded.
   */
  tuneCollector(): void;
}

const sharedMsMin = 1_000;

/** Samples the process on one timer, and does what memory-rules.ts decides. */
export class MemoryController {
  readonly #memory: ControlledMemory;
  readonly #clock: TimerClock;
  readonly #log: Log;
  #phase: 'starting' | 'started' = 'starting';
  #state: MemoryState;
  #limitBytes: number | undefined;
  #timer: { readonly everyMs: number; readonly stop: () => void } | undefined;

  constructor(memory: ControlledMemory, clock: TimerClock, log: Log) {
    this.#memory = memory;
    this.#clock = clock;
    this.#log = log;
    const sample = memory.sample();
    this.#state = firstState(sample);
    this.#limitBytes = sample.limitBytes;
    this.#step();
  }

  /**
   * Startup has grown V8's young generation, so a collection shrinks it here. That pauses the
   * process for up to 100 ms, which is harmless only because the member does not lead yet.
   */
  memberStarted(): void {
    const memory = this.#memory;
    memory.tuneCollector();
    memory.perform('hold-young');
    if (memory.sample().heapBytes <= shrunkHeapBytesMax) memory.perform('shrink-heap');
    this.#state = firstState(memory.sample());
    this.#phase = 'started';
  }

  #step(): void {
    const sample = this.#memory.sample();
    this.#reportNewLimit(sample.limitBytes);
    const decision = decide(this.#state, sample, this.#phase);
    const { state, actions, nextSampleMs: everyMs } = decision;
    for (const action of actions) this.#memory.perform(action);
    this.#state = actions.length === 0 ? state : stateAfter(decision, this.#memory.sample());
    if (everyMs === this.#timer?.everyMs) return;
    this.#timer?.stop();
    const run = (): void => this.#stepUnlessResting();
    // A short interval gets its own timer. A shared timer would keep that interval for its other
    // tasks after the load is over.
    const stop =
      everyMs < sharedMsMin
        ? this.#clock.every(everyMs, run)
        : everyShared(this.#clock, everyMs, run);
    this.#timer = { everyMs, stop };
  }

  #stepUnlessResting(): void {
    const rested = stateAfterRest(this.#state, this.#memory.activity());
    if (rested) this.#state = rested;
    else this.#step();
  }

  #reportNewLimit(limitBytes: number | undefined): void {
    if (limitBytes === this.#limitBytes) return;
    this.#log.warn(
      'the memory limit has changed; restart the member to resize its heap and caches',
      {
        'memory-limit-bytes': limitBytes ?? 0,
        'previous-limit-bytes': this.#limitBytes ?? 0,
      },
    );
    this.#limitBytes = limitBytes;
  }
}
