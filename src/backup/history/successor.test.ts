import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backup } from '../../../test/support/storage/backup-place.ts';
import { emptyHistory, type History, withItem } from './histories.ts';
import { successorOf } from './successor.ts';

/** A history with one backup at `end`. `from` is its parent's number and the branch point. */
function history(n: number, clusterId: string, end: number, from?: readonly [number, number]) {
  const idOf = (number: number) => `000${number}aaaa`;
  const parent = from && { history: idOf(from[0]), revision: from[1] };
  const record = { format: 1, id: idOf(n), clusterId, began: 'restored' } as const;
  const replaces = from ? { [idOf(from[0])]: from[1] } : {};
  return withItem(emptyHistory({ ...record, replaces, ...(parent && { parent }) }), backup(end, n));
}

const first = history(1, 'c1', 10);
const rebuilt = history(2, 'c2', 1_020, [1, 10]);
const recovered = history(2, 'c1', 1_020, [1, 10]);

const rows: readonly (readonly [string, readonly History[], number, History | undefined])[] = [
  ['a rebuild from their revision', [first, rebuilt], 10, rebuilt],
  ['a rebuild from a later revision', [first, rebuilt], 8, rebuilt],
  ['a recovery that left them behind', [first, recovered], 10, recovered],
  ['a rebuild that lacks their last write', [first, rebuilt], 11, undefined],
  ['their own history, even if it went further', [first], 8, undefined],
  ['their own history after a recovery', [first, recovered], 1_015, undefined],
  [
    'their own, forced without a bump or a write',
    [first, history(2, 'c1', 10, [1, 10])],
    10,
    undefined,
  ],
  ['a history that was given up', [first, { ...rebuilt, givenUpMs: 1 }], 10, undefined],
  ['a cluster that began empty', [first, history(2, 'c2', 99)], 10, undefined],
  ["another cluster's rebuild", [history(1, 'c7', 10), rebuilt], 10, undefined],
  ['an empty destination', [], 10, undefined],
];
for (const [what, all, revision, expected] of rows) {
  test(`${what} is ${expected ? 'a' : 'no'} successor of a cluster's volumes`, () => {
    assert.equal(successorOf(all, 'c1', revision), expected);
  });
}

test('the successor is the end of a line of rebuilds', () => {
  const third = history(3, 'c3', 2_030, [2, 1_020]);
  assert.equal(successorOf([first, rebuilt, third], 'c1', 10), third);
});
