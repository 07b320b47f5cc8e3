import type { Random } from '../../../src/base/random.ts';

export function chance(random: Random, percent: number): boolean {
  return random.below(1_000) < percent * 10;
}

export function pick<T>(random: Random, all: readonly T[]): T {
  return all[random.below(all.length)] as T;
}
