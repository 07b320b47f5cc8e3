import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatGoDuration } from '../../../base/text/go-values.ts';
import { timeText } from './request-text.ts';

test('durations are written as Go writes them', () => {
  const texts = [0, 0.000_001, 0.0175, 102.3, 1_500, 60_000, 123_500, 3_723_000].map(
    formatGoDuration,
  );
  assert.equal(formatGoDuration(102.123_456_789), '102.123457ms');
  assert.deepEqual(texts, ['0s', '1ns', '17.5µs', '102.3ms', '1.5s', '1m0s', '2m3.5s', '1h2m3s']);
});

test('timestamps have microseconds', () => {
  assert.equal(timeText(1_000.25), '1970-01-01T00:00:01.000250Z');
});
