import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sim } from '../sim-process.ts';
import { plannedSteps, stepFaults } from './steps.ts';

/** Together they reach all that is asserted. After a change, other seeds may be needed for that. */
const seeds = [8, 9, 16, 17, 24, 28, 29];

const rare = [
  'planned promotion',
  'forced promotion',
  'promotion refused: SourceAhead',
  'stop after a gap',
  'late put reported',
  'waiting watch compacted',
  'expiry after the promotion',
  'snapshot of a replica',
  'replay between slices',
  'right withdrawn on the replica',
];

async function run(seed: number): Promise<string> {
  const { code, said } = await sim('--replica', '--from', seed, '--seeds', 1);
  assert.equal(code, 0, said);
  return said;
}

test('a replica keeps every promise, with faults at every method of a promotion', async () => {
  const said = (await Promise.all(seeds.map(run))).join('');
  for (const step of Object.keys(plannedSteps)) assert.ok(said.includes(`\tat ${step}: `), step);
  for (const fault of stepFaults) assert.ok(said.includes(`: ${fault}\n`), fault);
  for (const what of rare) assert.ok(said.includes(`\t${what}\n`), what);
});
