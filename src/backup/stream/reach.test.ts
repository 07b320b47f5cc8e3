import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Backup } from '../backups.ts';
import { coverageOf } from './coverage.ts';
import { dispensableFiles } from './old-changes.ts';
import { reachable, routesTo, unreachableWords } from './reach.ts';
import type { Series } from './series.ts';

const hour = (h: number): string => `2026-12-23T${String(h).padStart(2, '0')}:00:00Z`;

function backup(revision: number, savedAt: string, more: Partial<Backup['note']> = {}): Backup {
  const figures = { revision, hash: 1, compactRevision: revision - 5, keys: 1, bytes: 1 };
  const of = { clusterId: '1', member: 'm', version: '3.7.0', sha256: '' };
  const note = { format: 1 as const, savedAt, ...of, ...figures, ...more };
  return { name: `b${revision}`, note, isWhole: true };
}

function series(startedAt: string, completeAt: string, ...spans: [number, number][]): Series {
  const firstRevision = spans[0]?.[0] ?? 1;
  const about = { clusterId: '1', startedAt, firstRevision, base: '', reason: '' };
  const files = spans.map(([first, last]) => {
    const name = `${startedAt}.${first}`;
    return { name, first, last, toMs: Date.parse(completeAt), bytes: 1 };
  });
  const note = { format: 1 as const, ...about, completeAt, completeRevision: 1 };
  return { name: startedAt, note, files };
}

const former = series(hour(1), hour(5), [100, 200], [201, 300], [301, 400]);
/** The same cluster's series after a restore to revision 250. */
const present = series(hour(6), hour(9), [250, 320], [321, 500]);
const kept = {
  backups: [backup(150, hour(2)), backup(350, hour(4)), backup(260, hour(6)), backup(450, hour(8))],
  series: [former, present],
};

const routeTo = (revision: number): string =>
  routesTo(kept, revision)
    .slice(0, 1)
    .map((route) => `${route.backup.name} ${route.files.map(({ first }) => first).join(' ')}`)
    .join('');

test('a revision is reached by the newest history, from its nearest backup', () => {
  assert.equal(routeTo(500), 'b450 321');
  assert.equal(routeTo(400), 'b260 250 321');
  assert.equal(routeTo(255), 'b150 100 201');
  assert.equal(routeTo(200), 'b150 100');
  assert.equal(routeTo(147), 'b150 ', 'a backup has the revisions since its last compaction');
  assert.equal(routeTo(120), '');
  assert.equal(routeTo(501), '');
});

test('a damaged backup reaches nothing', () => {
  const damaged = backup(150, hour(2), { damage: 'x' });
  assert.deepEqual(routesTo({ backups: [damaged], series: [former] }, 200), []);
  assert.match(unreachableWords({ backups: [damaged], series: [former] }, 200), /no sound backup/);
});

test('an error names the missing revisions and the nearest reachable ones', () => {
  const gap = series(hour(1), hour(5), [100, 200], [260, 400]);
  const at = { backups: [backup(150, hour(2)), backup(300, hour(3))], series: [gap] };
  assert.deepEqual(reachable(at), [
    { first: 145, last: 200 },
    { first: 295, last: 400 },
  ]);
  const words = unreachableWords(at, 270);
  assert.match(words, /revisions 201 to 294 are missing; the nearest .* are 200 and 295$/);
  assert.match(unreachableWords(at, 401), /the last one that can is 400$/);
  assert.match(unreachableWords(at, 7), /the first one that can is 145$/);
  assert.deepEqual(routesTo(at, 270), []);
});

test('changes that follow no kept backup are pruned', () => {
  const names = (...backups: Backup[]) => dispensableFiles([former, present], backups);
  assert.deepEqual(names(backup(450, hour(8))), [
    ...former.files.map(({ name }) => name),
    `${former.name}.stream`,
    `${present.name}.250`,
  ]);
  assert.deepEqual(names(backup(210, hour(3))), [`${former.name}.100`]);
  assert.deepEqual(names(backup(150, hour(2)), backup(450, hour(8))), [`${present.name}.250`]);
});

test('a backup that is ahead of the stream prunes all changes except the last file', () => {
  assert.deepEqual(dispensableFiles([present], [backup(510, hour(9))]), [`${present.name}.250`]);
});

test('coverage starts at a snapshot, and names each gap within one cluster', () => {
  const torn = series(hour(1), hour(5), [100, 200], [260, 400]);
  const later = series(hour(6), hour(9), [600, 700]);
  const backups = [backup(150, hour(2)), backup(300, hour(3))];
  const summary = (clusterId: string, damage = {}): readonly string[] => {
    const { restorable, gaps } = coverageOf(
      [...backups, backup(610, hour(6), { clusterId, ...damage })],
      [torn, { ...later, note: { ...later.note, clusterId, reason: 'compacted' } }],
    );
    return [
      restorable.map((one) => `${one.fromRevision}-${one.toRevision}`).join(),
      ...gaps.map((one) => `${one.fromRevision}-${one.toRevision} ${one.reason}`),
    ];
  };
  const lost = '200-300 change files are missing';
  assert.deepEqual(summary('1'), ['150-200,300-400,610-700', lost, '400-610 compacted']);
  assert.deepEqual(summary('2'), ['150-200,300-400,610-700', lost]);
  assert.deepEqual(summary('1', { damage: 'x' }), ['150-200,300-400', lost]);
});
