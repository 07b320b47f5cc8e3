import { randomInt } from 'node:crypto';

/** The seed of a random test: `SEED=…` repeats a run. The test prints it. */
export function testSeed(fallback = randomInt(2 ** 30)): number {
  return Number(process.env['SEED'] ?? fallback);
}
