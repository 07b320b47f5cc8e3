import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, observedOf } from '../../../test/support/operator/operator-fixtures.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { MemberClient } from './member-client.ts';
import { StoreComparison } from './store-comparison.ts';

/** Returns the verdicts on the first members of three, which answer with these hashes. */
async function verdicts(
  comparison: StoreComparison,
  hashes: readonly (number | undefined)[],
  isAlarmed = true,
) {
  const one = { report: { errors: isAlarmed ? ['memberID:1 alarm:CORRUPT'] : [] } };
  const all = observedOf(clusterOf({ size: 3 }), { 'main-0': one, 'main-1': one, 'main-2': one });
  const views = all.views.slice(0, hashes.length);
  const members = views.map(({ memberName }, at) => {
    const read = async (_: unknown, { revision }: { revision: number }) => {
      if (hashes[at] === undefined) throw new Error('no answer');
      // The members have compacted at their revision, and kept a hash from before any damage.
      return { compactRevision: 0, hashRevision: 9, hash: revision === 0 ? hashes[at] : 1 };
    };
    return { memberName, client: { read } as unknown as MemberClient };
  });
  comparison.follow(members, views);
  await yieldToLoop();
  const judged = comparison.follow(members, views);
  await yieldToLoop();
  return judged.map((view) => view.kind === 'reported' && view.report.store);
}

test('a store that differed from a quorum still differs when that quorum is gone', async () => {
  const comparison = new StoreComparison();
  assert.deepEqual(await verdicts(comparison, [7, 8, 8]), [
    'alone',
    'as-the-others',
    'as-the-others',
  ]);
  assert.deepEqual(await verdicts(comparison, [7, 8]), ['alone', 'as-the-others']);
  assert.deepEqual(await verdicts(comparison, [7]), ['alone']);
  assert.deepEqual(new Set(await verdicts(comparison, [8, 8, 8])), new Set(['as-the-others']));
  assert.deepEqual(await verdicts(comparison, [8], false), [undefined]);
});

test('two stores that differ give no verdict', async () => {
  assert.deepEqual(await verdicts(new StoreComparison(), [7, 8]), [undefined, undefined]);
});

test('a member that gave no hash is asked again', async () => {
  const comparison = new StoreComparison();
  assert.equal((await verdicts(comparison, [undefined, 8, 8]))[0], undefined);
  assert.equal((await verdicts(comparison, [7, 8, 8]))[0], 'alone');
});
