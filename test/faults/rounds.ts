import type { TestContext } from 'node:test';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { testSeed } from '../support/seed.ts';

/** How often each scenario is repeated: once in `.ci/run`, more in the long tier. */
export const faultRounds = Number(process.env['FAULT_ROUNDS'] ?? 1);

const seed = testSeed();

/** Chooses moments and victims; `SEED=…` repeats a run. */
export function faultRandom(t: TestContext): Random {
  t.diagnostic(`SEED=${seed}`);
  return seededRandom(seed);
}
