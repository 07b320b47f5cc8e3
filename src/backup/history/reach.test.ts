import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSeed } from '../../../test/support/seed.ts';
import { backup, series } from '../../../test/support/storage/backup-place.ts';
import { seededRandom } from '../../base/random.ts';
import type { Backup } from '../destination/backups.ts';
import type { Series } from '../destination/series.ts';
import { byRevision } from '../destination/series.ts';
import { coverageOf } from './coverage.ts';
import { groupIntoHistories, type History } from './histories.ts';
import {
  chainOf,
  filesOf,
  missingIn,
  plansTo,
  reachOf,
  spansWith,
  unreachableMessage,
} from './reach.ts';

const historiesOf = (backups: readonly Backup[], ...all: readonly Series[]) =>
  groupIntoHistories({ records: [], backups, series: all }, []);
const historyOf = (backups: readonly Backup[], ...all: readonly Series[]): History =>
  historiesOf(backups, ...all)[0] as History;

const whole = series(
  [1, 5],
  [
    [100, 200],
    [201, 300],
    [301, 400],
  ],
);
const torn = series(
  [1, 5],
  [
    [100, 200],
    [260, 400],
  ],
);

test('a revision is reached from the nearest backup', () => {
  const history = historyOf([backup(150, 2), backup(350, 4)], whole);
  const planTo = (revision: number): string | undefined => {
    const [plan] = plansTo(history, revision);
    return plan && [plan.backup.name, ...plan.files.map(({ first }) => first)].join(' ');
  };
  assert.equal(planTo(400), 'b350 301');
  assert.equal(planTo(255), 'b150 100 201');
  assert.equal(planTo(147), 'b150 100', 'a backup has the revisions since its last compaction');
  assert.equal(planTo(120), undefined);
  assert.equal(planTo(401), undefined);
});

test('the first revision of a series may be incomplete, so it continues no other series', () => {
  const reachWith = (first: number) =>
    reachOf(historyOf([backup(150, 2)], whole, series([6, 7], [[first, 500]])));
  assert.deepEqual(reachWith(400), [{ first: 145, last: 500 }]);
  assert.deepEqual(reachWith(401), [{ first: 145, last: 400 }]);
});

test('a backup reaches the end of its chain, however the files overlap', (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const [model = assert.fail()] = filesOf(historyOf([], whole));
  for (let round = 0; round < 200; round += 1) {
    const files = Array.from({ length: random.below(12) }, () => {
      const first = 1 + random.below(25);
      const isFirstPartial = random.below(3) === 0;
      return { ...model, first, last: first + random.below(6), isFirstPartial };
    }).toSorted(byRevision);
    const spanFrom = spansWith(files);
    for (let from = 1; from < 32; from += 1)
      assert.equal(spanFrom(backup(from, 2)).last, chainOf(files, from).at(-1)?.last ?? from);
  }
});

test('the reach of 1,000 backups looks at each of 1,000 change files only a few times', () => {
  const [model = assert.fail()] = filesOf(historyOf([], whole));
  let looks = 0;
  const files = Array.from({ length: 1_000 }, (_, at) => {
    const file = { ...model, first: 10 * at + 1, last: 10 * at + 10, isFirstPartial: false };
    const get = (_file: object, name: keyof typeof file) => {
      looks += 1;
      return file[name];
    };
    return new Proxy<typeof file>(file, { get });
  });
  const spanFrom = spansWith(files);
  for (let at = 0; at < 1_000; at += 1) assert.equal(spanFrom(backup(10 * at + 5, 2)).last, 10_000);
  assert.ok(looks < 20_000, `${looks}`);
});

test('a damaged backup reaches nothing', () => {
  const history = historyOf([backup(150, 2, { damage: 'x' })], whole);
  assert.deepEqual(plansTo(history, 200), []);
  assert.match(unreachableMessage(reachOf(history), 200), /no intact backup/);
});

test('an error names the missing revisions and the nearest reachable ones', () => {
  const history = historyOf([backup(150, 2), backup(300, 3)], torn);
  assert.deepEqual(missingIn(history), [{ first: 201, last: 294 }]);
  const words = (revision: number): string => unreachableMessage(reachOf(history), revision);
  assert.match(words(270), /revisions 201 to 294 are missing; the nearest .* are 200 and 295$/);
  assert.match(words(401), /the last one that can is 400$/);
  assert.match(words(7), /the first one that can is 145$/);
  assert.deepEqual(plansTo(history, 270), []);
});

test('coverage starts at a snapshot, and names each gap within one cluster', () => {
  const summary = (clusterId: string, damage = {}): readonly string[] => {
    const backups = [backup(150, 2), backup(300, 3), backup(610, 7, { clusterId, ...damage })];
    const later = series([6, 9], [[600, 700]], { clusterId, reason: 'compacted' });
    const { restorable, gaps } = coverageOf(historiesOf(backups, torn, later), {
      site: undefined,
      nowMs: 0,
    });
    return [
      restorable.map((one) => `${one.fromRevision}-${one.toRevision}`).join(),
      ...gaps.map((one) => `${one.fromRevision}-${one.toRevision} ${one.reason}`),
    ];
  };
  const lost = '200-295 change files are missing';
  assert.deepEqual(summary('1'), ['145-200,295-400,605-700', lost, '400-605 compacted']);
  assert.deepEqual(summary('2'), ['145-200,295-400,605-700', lost]);
  assert.deepEqual(summary('1', { damage: 'x' }), ['145-200,295-400', lost]);
});

test('the files of 0.2.0 begin a new history wherever their revisions go back', () => {
  const summary = (backups: readonly Backup[], ...more: readonly Series[]): readonly string[] =>
    historiesOf([backup(150, 2), backup(350, 4), ...backups], whole, ...more).map((one) => {
      const names = [...one.backups, ...one.series].map(({ name }) => name);
      return [...names, ...(one.parent ? [`from ${one.parent.revision}`] : [])].join(' ');
    });
  const first = 'b150 b350 s1';
  assert.deepEqual(summary([backup(450, 6)]), ['b150 b350 b450 s1']);
  assert.deepEqual(summary([backup(3, 6), backup(450, 7)]), [first, 'b3 b450']);
  assert.deepEqual(summary([backup(2, 6)], series([6, 7], [[1, 9]])), [first, 'b2 s6']);
  const restored = series([6, 7], [[350, 500]], { base: 'b350' });
  assert.deepEqual(summary([], restored), [first, 's6 from 350']);
  const ahead = series([6, 7], [[420, 500]], { reason: 'revision 400 is another one than before' });
  assert.deepEqual(summary([], ahead), [first, 's6']);
});
