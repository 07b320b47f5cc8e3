import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backup, hour, series } from '../../../test/support/storage/backup-place.ts';
import type { Backup } from '../destination/backups.ts';
import type { HistoryRecord } from '../destination/record.ts';
import type { Series } from '../destination/series.ts';
import type { Store } from '../destination/store.ts';
import type { Work } from '../work/work.ts';
import { groupIntoHistories } from './histories.ts';
import { type KeepRules, prunable, remove } from './retention.ts';

type State = 'saved' | 'verified' | 'damaged' | 'gone';

/** One backup an hour up to noon, at revisions 1, 2 and so on. */
function backups(...states: readonly State[]): readonly Backup[] {
  return states.map((state, at) => {
    const proof = state === 'verified' ? { verifiedAt: hour(12) } : {};
    const damage = state === 'damaged' ? { damage: 'x' } : {};
    const one = backup(at + 1, 13 - states.length + at, { ...proof, ...damage });
    return { ...one, isWhole: state !== 'gone' };
  });
}

type More = { readonly series?: readonly Series[]; readonly records?: readonly HistoryRecord[] };

function gone(from: readonly Backup[], given: Partial<KeepRules>, more: More = {}): string {
  const histories = groupIntoHistories({ backups: from, series: [], records: [], ...more }, []);
  const rules = { clusterId: '1', keep: 0, keepWithinMs: 0, nowMs: Date.parse(hour(12)), ...given };
  const removal = prunable(histories, rules);
  return [...removal.backups.map(({ name }) => name), ...removal.changes].join(' ');
}

test('backups outside both the count and the age limit are removed', () => {
  const four = backups('saved', 'saved', 'saved', 'saved');
  assert.equal(gone(four, { keep: 2 }), 'b1 b2');
  assert.equal(gone(four, { keep: 1, keepWithinMs: 3_600_000 }), 'b1 b2');
  assert.equal(gone(four, { keep: 1, keepWithinMs: 7_200_000 }), 'b1');
  assert.equal(gone(four, { keep: 9 }), '');
});

test('with a stream, the last intact backup before the window stays, and the changes after it', () => {
  const streamed = (to: number) => ({
    series: [
      series(
        [8, to],
        [
          [1, 1],
          [2, 2],
          [3, 3],
          [4, 4],
        ],
      ),
    ],
  });
  const within = { keepWithinMs: 5_400_000 };
  assert.equal(gone(backups('saved', 'saved', 'saved', 'saved'), within, streamed(12)), 'b1 s8.1');
  assert.equal(gone(backups('saved', 'damaged', 'saved', 'saved'), within, streamed(12)), 'b2');
  assert.equal(gone(backups('saved', 'saved', 'saved', 'saved'), within), 'b1 b2');
});

test('backups of members that differ do not displace the last one before them', () => {
  const differing = [2, 3, 4].map((at) => backup(at, 8 + at, { comparison: 'different' }));
  assert.equal(gone([backup(1, 9), ...differing], { keep: 2 }), 'b2');
});

test('a damaged backup does not count as one of those to keep', () => {
  assert.equal(gone(backups('saved', 'saved', 'damaged', 'gone'), { keep: 2 }), 'b3 b4');
  assert.equal(gone(backups('saved', 'saved', 'damaged', 'saved'), { keep: 2 }), 'b1 b3');
});

test('the newest intact and the newest verified backup are always kept', () => {
  const states = ['saved', 'verified', 'damaged', 'gone'] as const;
  for (const three of states.flatMap((a) => states.flatMap((b) => states.map((c) => [a, b, c])))) {
    for (const keep of [0, 1, 2, 3]) {
      const removed = gone(backups(...three), { keep });
      for (const wanted of [/verified/, /saved|verified/]) {
        const newest = three.findLastIndex((state) => wanted.test(state));
        assert.ok(!removed.includes(`b${newest + 1}`), `${three.join()}, keep ${keep}: ${removed}`);
      }
    }
  }
});

const [first, second] = [{ history: '0001aaaa' }, { history: '0002aaaa' }];

test('revisions give the order, and the backup just made stays', () => {
  const three = [backup(10, 9, first), backup(20, 8, first), backup(30, 7, first)];
  assert.equal(gone(three, { keep: 1 }), 'b10 b20');
  assert.equal(gone(three, { keep: 1, made: 'b10' }), 'b20');
});

test('a history keeps its last good backup unless a newer one contains it', () => {
  const all = [
    backup(10, 1, first),
    backup(20, 2, first),
    backup(30, 3, second),
    backup(40, 4, second),
  ];
  const restoredAt = (revision: number): More => {
    const record = { format: 1, id: second.history, clusterId: '1', began: 'restored' } as const;
    return {
      records: [{ ...record, parent: { ...first, revision }, replaces: { [first.history]: 20 } }],
    };
  };
  assert.equal(gone(all, { keep: 2 }, restoredAt(20)), 'b10 b20');
  assert.equal(gone(all, { keep: 3 }, restoredAt(20)), 'b10');
  assert.equal(gone(all, { keep: 2 }, restoredAt(19)), 'b10');
  assert.equal(gone(all, { keep: 2 }), '', 'a cluster that began empty displaces nothing');
});

test('changes before the oldest backup go, except the file that the stream resumes from', () => {
  const more = {
    series: [
      series([1, 2], [[100, 200]]),
      series(
        [3, 5],
        [
          [250, 320],
          [321, 500],
        ],
      ),
    ],
  };
  assert.equal(gone([backup(150, 2), backup(450, 4)], { keep: 2 }, more), '');
  assert.equal(gone([backup(450, 4)], { keep: 1 }, more), 's1.100 s1.stream s3.250');
  assert.equal(gone([backup(510, 6)], { keep: 1 }, more), 's1.100 s1.stream s3.250');
  assert.equal(gone([], { keep: 1 }, more), '');
});

test('a prune needs no room', async () => {
  const files = new Set(['b1.json', 'b1.snapshot', 'b2.json', 'b2.snapshot']);
  const store: Partial<Store> = {
    location: '',
    create: () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })),
    list: () => Promise.resolve([]),
    remove: (name) => Promise.resolve(void files.delete(name)),
  };
  const found = { backups: backups('saved', 'saved'), series: [], records: [] };
  const catalog = {
    histories: groupIntoHistories(found, []),
    nextNumber: 2,
    orphans: [],
    leftovers: [],
  };
  const removal = prunable(catalog.histories, {
    clusterId: '1',
    keep: 1,
    keepWithinMs: 0,
    nowMs: 0,
  });
  const work = { store, stop: new AbortController().signal } as Work;
  for await (const name of remove(work, catalog, removal)) assert.equal(name, 'b1.snapshot');
  assert.deepEqual([...files], ['b2.json', 'b2.snapshot']);
});
