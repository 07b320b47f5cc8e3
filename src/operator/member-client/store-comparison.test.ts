import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, observedOf } from '../../../test/support/operator/operator-fixtures.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import { Code } from '../../proto/errors.ts';
import type { MemberClient } from './member-client.ts';
import { StoreComparison } from './store-comparison.ts';

/** Returns the verdicts on the first members of three, which answer with these hashes. */
async function verdicts(
  comparison: StoreComparison,
  hashes: readonly (number | undefined)[],
  isAlarmed = true,
  /** The kinds of their stores, or the codes with which they refuse to tell. */
  kinds: readonly (string | number)[] = [],
) {
  const one = { report: { errors: isAlarmed ? ['memberID:1 alarm:CORRUPT'] : [] } };
  const all = observedOf(clusterOf({ size: 3 }), { 'main-0': one, 'main-1': one, 'main-2': one });
  const views = all.views.slice(0, hashes.length);
  const members = views.map(({ memberName }, at) => {
    const read = async ({ path }: { path: string }, { revision }: { revision: number }) => {
      const storeKind = kinds[at] ?? 'original';
      if (path.endsWith('/Origin')) {
        if (typeof storeKind === 'string') return { storeKind };
        throw Object.assign(new Error('refused'), { code: storeKind });
      }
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

const none = [undefined, undefined, undefined];
const firstAlone = ['alone', 'as-the-others', 'as-the-others'];
const goEtcd = Code.unimplemented;

for (const [name, hashes, kinds, expected] of [
  ['a copy does not outvote a member', [7, 8, 8], ['original', 'original', 'copy'], none],
  ['a copy is outvoted', [7, 8, 8], ['copy'], firstAlone],
  [
    'copies are equal if all voters are',
    [8, 8, 8],
    ['copy', 'copy'],
    Array(3).fill('as-the-others'),
  ],
  ['a copy proves nothing about its source', [8, 8, undefined], ['original', 'copy'], none],
  ['a member of 0.9 may be a copy', [7, 8, 8], ['original', 'original', ''], none],
  ['Go etcd may be a copy', [7, 8, 8], ['original', 'original', goEtcd], none],
  ['a member of 0.9 is outvoted', [7, 8, 8], [''], firstAlone],
  ['a majority decides where no member can tell', [7, 8, 8], ['', '', goEtcd], firstAlone],
  ['a failed call is no sign of an old member', [7, 8, 8], Array(3).fill(Code.unavailable), none],
] as const) {
  test(name, async () => {
    assert.deepEqual(await verdicts(new StoreComparison(), hashes, true, kinds), expected);
  });
}

test('a member that gave no hash is asked again', async () => {
  const comparison = new StoreComparison();
  assert.equal((await verdicts(comparison, [undefined, 8, 8]))[0], undefined);
  assert.equal((await verdicts(comparison, [7, 8, 8]))[0], 'alone');
});
