/**
 * A few seeds for `make test`; the files simulation.seeds.test.ts have the rest. A run throws its
 * finding.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSeed } from '../../test/sim/operator/run.ts';
import { runTakeover } from '../../test/sim/operator/takeover-run.ts';

test('in two seeds the cluster is never endangered, its status is true, and it converges', async () => {
  for (const seed of [1, 2]) assert.notEqual((await runSeed(seed)).length, 0);
});

test('in one seed a takeover ends on one side', async () => {
  assert.match([...(await runTakeover(1))].join(), /Finished|GivenBack/);
});
