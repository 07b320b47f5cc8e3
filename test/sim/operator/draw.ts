import { crc32 } from 'node:zlib';
import { type Random, seededRandom } from '../../../src/base/random.ts';

export function chance(random: Random, percent: number): boolean {
  return random.below(1_000) < percent * 10;
}

export function pick<T>(random: Random, all: readonly T[]): T {
  return all[random.below(all.length)] as T;
}

/**
 * Starts its sequence anew at each call of the operator, from the seed, the time and the call. So
 * an operator that adds, drops or reorders calls meets the same faults in all the others.
 */
export class KeyedRandom implements Random {
  readonly #seed: number;
  #sequence: Random;
  #nowMs = 0;
  /** How often each call was made in this tick. */
  readonly #counts = new Map<string, number>();

  constructor(seed: number) {
    this.#seed = seed;
    this.#sequence = seededRandom(seed);
  }

  startAt(nowMs: number, call: string): void {
    if (nowMs !== this.#nowMs) this.#counts.clear();
    this.#nowMs = nowMs;
    const count = this.#counts.get(call) ?? 0;
    this.#counts.set(call, count + 1);
    this.#sequence = seededRandom(crc32(`${this.#seed} ${nowMs} ${call} ${count}`));
  }

  below(limit: number): number {
    return this.#sequence.below(limit);
  }
}
