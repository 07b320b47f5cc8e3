import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hour, series } from '../../../test/support/storage/backup-place.ts';
import { type AccessFile, accessFileName, accessFilesIn } from '../destination/access-names.ts';
import { changesFilesIn, type Series } from '../destination/series.ts';
import { type AccessPoint, accessAt, lostAccessIn, prunableAccess } from './access-points.ts';

/** Its auth revision is ten times its number, and it counts from that hour. */
function file(number: number, first: number, last: number, more: Partial<AccessFile> = {}) {
  const fields = {
    series: '2026-12-23T000000Z',
    number,
    first,
    last,
    fromMs: Date.parse(hour(number)),
    authRevision: 10 * number,
    isEnabled: true,
    hasPasswords: true,
    ...more,
  };
  return { ...fields, name: accessFileName(fields, false) };
}

function seriesWith(
  access: readonly AccessFile[],
  firstRevision = 1,
  named = access.at(-1),
): Series {
  const check = { checkedAt: hour(12), checkedRevision: 99, file: named?.name };
  return { ...series([0, 12], [[firstRevision, 99]], { access: check }), access };
}

/** The chosen record's number, with `!` if it also beats a later snapshot. */
function chosen(all: readonly Series[], point?: AccessPoint): string {
  const found = accessAt(all, point);
  return found === undefined ? 'none' : `${found.file.number}${found.isExact ? '!' : ''}`;
}

test('a name gives back its fields, and is never taken for a file of changes', () => {
  for (const one of [file(3, 5, 8), file(4, 8, 8, { hasPasswords: false, isEnabled: false })]) {
    const name = accessFileName(one, true);
    assert.deepEqual(accessFilesIn([one, { name }]), [one, { ...one, name }]);
    assert.deepEqual(changesFilesIn([{ name: one.name, bytes: 1, modifiedMs: 0 }]), []);
  }
});

test('a change counts for every revision that may have been written after it', () => {
  const all = [seriesWith([file(1, 5, 5), file(2, 10, 14), file(3, 20, 20)], 5)];
  const at = (revision: number): string => chosen(all, { revision });
  assert.deepEqual([4, 5, 10, 11, 19, 20].map(at), ['none', '1!', '1!', '2!', '2!', '3']);
  assert.equal(chosen(all), '3');
});

test('among the changes at one revision, the time decides', () => {
  const all = [seriesWith([file(1, 5, 5), file(2, 5, 5), file(3, 5, 5)], 5)];
  const at = (h: number, revision = 5) => chosen(all, { revision, atMs: Date.parse(hour(h)) });
  assert.deepEqual([at(0), at(1), at(2), at(9)], ['none', '1!', '2!', '3']);
  // A wrong clock gives no key older rules, and no record of a later revision.
  assert.deepEqual([at(0, 6), at(9, 4)], ['3', 'none']);
});

test('the version orders the records of several series, and enabling is a change', () => {
  const on = seriesWith([file(1, 5, 5, { authRevision: 7 })]);
  const off = seriesWith([file(1, 5, 5, { authRevision: 7, isEnabled: false })]);
  for (const all of [
    [on, off],
    [off, on],
  ])
    assert.equal(accessAt(all, undefined)?.series, on);
});

test('passwords that are stored later complete their own version, and undo no later one', () => {
  const rights = { hasPasswords: false };
  const late = file(3, 30, 30, { authRevision: 10 });
  const all = [seriesWith([file(1, 5, 5, rights), file(2, 9, 9, rights), late])];
  assert.deepEqual([chosen(all, { revision: 6 }), chosen(all)], ['3!', '2']);
});

test('a lost record is reported, and the one before it never takes its place', () => {
  const [one, two, three] = [file(1, 5, 5), file(2, 10, 10), file(3, 20, 20)];
  const withGap = seriesWith([one, three]);
  assert.equal(chosen([withGap], { revision: 15 }), '3');
  assert.deepEqual(lostAccessIn(withGap), [`the record before ${three.name}`]);
  const withoutLast = seriesWith([one, two], 1, three);
  assert.equal(chosen([withoutLast]), '3');
  assert.deepEqual(lostAccessIn(withoutLast), [three.name]);
  assert.deepEqual(lostAccessIn(seriesWith([two, three])), []);
});

test('pruning keeps the record in effect, and the last passwords before it', () => {
  const files = [
    file(1, 5, 5),
    file(2, 8, 8),
    file(3, 9, 9, { hasPasswords: false }),
    file(4, 20, 20),
  ];
  const count = (revision: number): number => prunableAccess(files, revision).length;
  assert.deepEqual([5, 8, 9, 20, 21].map(count), [0, 0, 1, 1, 3]);
});
