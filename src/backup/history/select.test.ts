import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backup } from '../../../test/support/storage/backup-place.ts';
import type { HistoryRecord } from '../destination/record.ts';
import type { Work } from '../work/work.ts';
import { groupIntoHistories } from './histories.ts';
import { type Choosing, select, type Wanted } from './select.ts';

const work = {
  store: { location: 'backups/' },
  clock: { wallMs: () => 0 },
  say: () => {},
} as unknown as Work;
const [first, second, third] = ['0001aaaa', '0002bbbb', '0003cccc'] as const;

/** Each history is a new cluster's, restored from the end of the one before. */
function choose(ends: readonly number[], wanted: Wanted, more: Partial<Choosing> = {}) {
  const ids = [first, second, third].slice(0, ends.length);
  const records = ids.map((id, at): HistoryRecord => {
    const before = ids.slice(0, at).map((earlier, n) => [earlier, ends[n] ?? 0] as const);
    const [history, revision = 0] = before.at(-1) ?? [];
    const began = history
      ? { began: 'restored', parent: { history, revision } }
      : { began: 'founded' };
    return {
      format: 1,
      id,
      clusterId: `c${at + 1}`,
      replaces: Object.fromEntries(before),
      ...began,
    };
  });
  const backups = records.map(({ id: history, clusterId }, at) =>
    backup(ends[at] ?? 0, at, { history, clusterId }),
  );
  const histories = groupIntoHistories({ records, backups, series: [] }, []);
  return select(
    { ...work, ...more },
    { histories, nextNumber: 4, orphans: [], leftovers: [] },
    wanted,
  );
}

const latest = { kind: 'latest' } as const;

for (const [how, wanted] of [
  ['its ID', { point: latest, history: first }],
  ["its cluster's ID", { point: latest, clusterId: 'c1' }],
  ['one of its backups', { point: latest, name: 'b10' }],
  ['its ID, for the newest snapshot', { point: { kind: 'snapshot' }, history: first }],
] as const) {
  test(`a history that is chosen by ${how} names the last one after it`, async () => {
    const { history, later, warnings } = await choose([10, 20, 30], wanted);
    assert.deepEqual([history.id, later?.id], [first, third]);
    assert.deepEqual(warnings, [
      `history ${third} of cluster c3 is later, up to its revision 30: ` +
        `etcd-ts backup restore backups/ --history=${third} --latest`,
    ]);
  });
}

for (const [when, ends, wanted] of [
  ['the last history is chosen', [10, 20, 30], { point: latest, history: third }],
  ['none is chosen in one line of them', [10, 20, 30], { point: latest }],
  ['there is only one history', [10], { point: latest }],
  ['the later cluster was never written to', [10, 1], { point: latest, history: first }],
  ['one snapshot is asked for', [10, 20], { point: { kind: 'snapshot' }, name: 'b10' }],
  [
    'a revision is asked for',
    [10, 20],
    { point: { kind: 'revision', revision: 10 }, history: first },
  ],
] as const) {
  test(`no later history is named if ${when}`, async () => {
    const { later, warnings } = await choose(ends, wanted);
    assert.deepEqual([later, warnings.filter((one) => one.includes('is later'))], [undefined, []]);
  });
}

test('a refusal for a rewind or an export offers flags, and no restore of the whole cluster', async () => {
  const wanted: Wanted = { point: { kind: 'revision', revision: 10 } };
  const offered = (text: RegExp) => ({ message: text });
  await assert.rejects(
    choose([10, 20], wanted),
    offered(/\n {4}etcd-ts backup restore backups\/ --history/),
  );
  await assert.rejects(
    choose([10, 20], wanted, { choiceText: (flags) => flags }),
    offered(/\n {4}--history=0002bbbb --to-revision=10$/m),
  );
});
