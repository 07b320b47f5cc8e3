/** A few seeds for `make test`; sim.seeds.test.ts has the rest. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../support/seed.ts';
import { sim } from './sim-process.ts';

const first = testSeed() % 10 ** 8;

test(`3 seeds from ${first} keep every promise, and the last tells the same story alone`, async () => {
  const runs = [
    await sim('--from', first, '--seeds', 3),
    await sim('--from', first + 2, '--seeds', 1),
  ];
  for (const { code, said } of runs) assert.equal(code, 0, said);
  const [third, alone] = runs.map(({ said }) => /SHA-256: (\w+)/.exec(said)?.[1]);
  assert.ok(third !== undefined);
  assert.equal(alone, third);
});

test(`2 seeds of backups from ${first} restore what was asked for, or refuse`, async () => {
  const { code, said } = await sim('--backups', '--from', first, '--seeds', 2);
  assert.equal(code, 0, said);
});
