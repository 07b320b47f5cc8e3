import assert from 'node:assert/strict';
import { test } from 'node:test';
import { endsEncrypted } from './unencrypted.ts';

const saved = (hour: number, revision = 5): string =>
  `2027-01-05T0${hour}0000Z-rev-${revision}.snapshot`;
const streamed = (hour: number): string =>
  `2027-01-05T000000Z.6-7.2027-01-05T0${hour}0000.000Z.jsonl`;
const [age, gz] = ['.zst.age', '.gz'];

test('a destination is encrypted by its newest snapshot, or by changes after that', () => {
  for (const [expected, ...names] of [
    [false],
    [false, 'notes.zst.age', saved(1)],
    [true, saved(2) + age, saved(1)],
    [false, saved(2), saved(1) + age],
    [true, saved(1, 10) + age, saved(1, 9)],
    [true, saved(1), streamed(2) + age],
    [true, saved(1) + age, streamed(2) + gz],
    [false, saved(1) + age, streamed(2) + age, saved(3)],
  ] as const) {
    const stored = names.map((name) => ({ name, bytes: 1, modifiedMs: 0 }));
    assert.equal(endsEncrypted(stored), expected, names.join());
  }
});
