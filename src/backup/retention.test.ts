import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Backup } from './backups.ts';
import { dispensable } from './retention.ts';

const dayMs = 24 * 3_600_000;
const nowMs = Date.parse('2026-12-21T08:00:00Z');

type State = 'saved' | 'verified' | 'damaged' | 'gone';

/** Creates one backup per day up to today, oldest first. */
function backups(...states: readonly State[]): readonly Backup[] {
  return states.map((state, at) => {
    const savedAt = new Date(nowMs - (states.length - 1 - at) * dayMs).toISOString();
    const rest = { version: '3.7.0', revision: 1, hash: 1, compactRevision: -1, keys: 1, bytes: 1 };
    const note = { format: 1, savedAt, clusterId: '1', member: 'm', sha256: '', ...rest } as const;
    const proof = state === 'verified' ? { verifiedAt: savedAt } : {};
    const damage = state === 'damaged' ? { damage: 'x' } : {};
    return { name: String(at), note: { ...note, ...proof, ...damage }, isWhole: state !== 'gone' };
  });
}

function gone(from: readonly Backup[], keep: number, days: number): string {
  const rules = { keep, keepWithinMs: days * dayMs, nowMs };
  return dispensable(from, rules)
    .map(({ name }) => name)
    .join('');
}

test('backups outside both the count and the age limit are removed', () => {
  const four = backups('saved', 'saved', 'saved', 'saved');
  assert.equal(gone(four, 2, 0), '01');
  assert.equal(gone(four, 1, 1), '01');
  assert.equal(gone(four, 1, 2), '0');
  assert.equal(gone(four, 9, 0), '');
});

test('a damaged backup does not count as one of those to keep', () => {
  assert.equal(gone(backups('saved', 'saved', 'damaged', 'gone'), 2, -1), '23');
  assert.equal(gone(backups('saved', 'saved', 'damaged', 'saved'), 2, 0), '02');
});

test('the newest intact and the newest verified backup are always kept', () => {
  const states = ['saved', 'verified', 'damaged', 'gone'] as const;
  for (const a of states)
    for (const b of states)
      for (const c of states)
        for (const keep of [0, 1, 2, 3]) {
          const three = backups(a, b, c);
          const removed = gone(three, keep, -1);
          const kept = three.filter(({ name }) => !removed.includes(name));
          const left = kept.map(({ name }) => [a, b, c][Number(name)]);
          const what = `${a} ${b} ${c}, keep ${keep}: removed ${removed}`;
          const had = (...wanted: readonly State[]): boolean =>
            [a, b, c].some((state) => wanted.includes(state));
          if (had('verified')) assert.ok(left.includes('verified'), what);
          const newest = [a, b, c].findLastIndex((state) => /saved|verified/.test(state));
          if (newest !== -1) assert.ok(!removed.includes(String(newest)), what);
        }
});
