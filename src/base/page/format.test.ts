import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countText, durationText, listText, rateText } from './format.ts';

test('numbers and times are formatted for reading', () => {
  assert.equal(countText(1_284_031), '1,284,031');
  assert.deepEqual([0, 0.24, 9.96, 1_589.4].map(rateText), ['0', '0.2', '10', '1,589']);
  const times = [0, 60_000, 150_000, 3_600_000, 5 * 86_400_000].map(durationText);
  assert.deepEqual(times, ['', '1 minute', '2 minutes', '1 hour', '5 days']);
  assert.deepEqual([[], ['a'], ['a', 'b'], ['a', 'b', 'c']].map(listText), [
    '',
    'a',
    'a and b',
    'a, b and c',
  ]);
});
