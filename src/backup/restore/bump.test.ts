import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backup, hour, series } from '../../../test/support/storage/backup-place.ts';
import { exactRevisionLimit, revisionAt, revisionBump } from '../../base/revision-bump.ts';
import { groupIntoHistories } from '../history/histories.ts';
import { bumpFor, termFor } from './bump.ts';

const noon = Date.parse(hour(12));
type Saved = readonly [revision: number, atMs: number];

function start(saved: readonly Saved[], revision: number, nowMs: number | undefined, from = 0) {
  const backups = saved.map(([stored, atMs], at) =>
    backup(stored, 0, { savedAt: new Date(atMs).toISOString(), history: `000${at + 1}aaaa` }),
  );
  const all = groupIntoHistories({ records: [], backups, series: [] }, []);
  const { amount, warnings } = bumpFor(all, revision, { amount: revisionBump, from, nowMs });
  return { at: revision + amount, warning: warnings.join() };
}

test('a restore that does not count time adds the fixed amount, from --bump-from if that is later', () => {
  assert.deepEqual(start([[7, noon]], 7, undefined), { at: revisionBump + 7, warning: '' });
  assert.equal(start([[7, noon]], 7, undefined, 90).at, revisionBump + 90);
  const later = start([[3e12, noon]], 7, undefined);
  assert.equal(later.at, revisionBump + 7);
  assert.match(later.warning, /--bump-from=3000000000000/);
});

test('two rebuilds from one backup are 100,000 revisions apart for each second between them', () => {
  for (const revision of [7, revisionAt(noon) + 5 * revisionBump]) {
    const [first, second] = [3_000, 5_000].map((ms) =>
      start([[revision, noon]], revision, noon + ms),
    );
    assert.equal((second?.at ?? 0) - (first?.at ?? 0), 200_000);
    assert.ok((first?.at ?? 0) >= revision + revisionBump + 300_000);
    assert.deepEqual([first?.warning, second?.warning], ['', '']);
  }
});

test('a restore of an older backup passes a chain of restores, even one that stored nothing', () => {
  const saved: Saved[] = [[7, noon]];
  const first = start(saved, 7, noon + 1_000).at;
  saved.push([first + 50, noon + 2_000]);
  const unsaved = start(saved, first + 50, noon + 3_000).at;
  assert.ok(start(saved, 7, noon + 4_000).at >= unsaved + 100_000);
});

test('a rebuild passes a recovery that came after the last backup', () => {
  for (const revision of [7, start([], 7, noon).at]) {
    const recovered = revision + revisionBump + 500;
    assert.ok(start([[revision, noon]], revision, noon + 1_000).at > recovered);
  }
});

test('the end of a stream counts like a backup', () => {
  const high = 2 * revisionAt(noon);
  const found = { records: [], backups: [], series: [series([1, 2], [[high, high + 9]])] };
  const request = { amount: revisionBump, from: 0, nowMs: Date.parse(hour(3)) };
  const { amount } = bumpFor(groupIntoHistories(found, []), 7, request);
  assert.equal(7 + amount, high + 9 + 3_600 * 100_000 + revisionBump);
});

for (const year of [1970, 2099]) {
  test(`a clock that says ${year} gives the fixed bump and a warning`, () => {
    const { at, warning } = start(
      [
        [7, noon],
        [4e12, noon],
      ],
      7,
      Date.UTC(year, 0),
    );
    assert.equal(at, 4e12 + revisionBump);
    assert.match(warning, new RegExp(`^the clock says ${year}.*restart all clients$`));
  });

  test(`a backup that is dated ${year} does not use up the range`, () => {
    const { at, warning } = start([[7, Date.UTC(year, 0)]], 7, noon);
    assert.ok(at - revisionAt(noon) - revisionBump <= 7);
    assert.equal(warning, '');
  });
}

test("a clock that is behind a restored cluster's backup is a warning", () => {
  const revision = start([], 7, noon).at;
  const { at, warning } = start([[revision, noon]], revision, noon - 3_600_000);
  assert.equal(at, revision + revisionBump);
  assert.match(warning, /before a backup's time/);
});

test('a rebuild every day until 2050 stays below the limit', () => {
  let last: Saved = [7, noon];
  for (let nowMs = noon; nowMs < Date.UTC(2050, 0); nowMs += 86_400_000) {
    const { at, warning } = start([last], last[0], nowMs);
    assert.ok(at > last[0] && warning === '', warning);
    last = [at + 1_000, nowMs + 60_000];
  }
  assert.ok(last[0] < exactRevisionLimit);
});

test('near the limit time stops counting, and a revision past it is still bumped', () => {
  const near = start([[8.99e13, noon]], 8.99e13, noon + 365 * 86_400_000);
  assert.equal(near.at, 9e13 + revisionBump);
  assert.match(near.warning, /too high to grow with time/);
  const past = start([[2e14, noon]], 2e14, noon);
  assert.equal(past.at, 2e14 + revisionBump);
  assert.match(past.warning, /more than 14 digits/);
  assert.ok(start([[2e14, noon]], 7, noon).at < exactRevisionLimit);
});

test('the term is above every stored one, and rises with a bump that counts time', () => {
  const mark = { revision: 7, term: 5_000, indexAhead: 0, origins: {} };
  const all = groupIntoHistories(
    { records: [], backups: [backup(7, 0, { mark })], series: [] },
    [],
  );
  assert.equal(termFor(all, 7), 6_000);
  assert.equal(termFor(all, revisionAt(noon + 60_000)) - termFor(all, revisionAt(noon)), 6);
  assert.ok(termFor(all, exactRevisionLimit) < 2 ** 31);
});
