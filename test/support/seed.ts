import { randomInt } from 'node:crypto';

/**
 * The seed of a random test: `SEED=…` repeats a run. The test prints it. `.ci/run` sets
 * DEFAULT_SEED instead, because a simulation of many seeds runs only the one that SEED names.
 */
export function testSeed(fallback = randomInt(2 ** 30)): number {
  return Number(process.env['SEED'] ?? process.env['DEFAULT_SEED'] ?? fallback);
}
