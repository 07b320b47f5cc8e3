import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  areaPath,
  chartBox,
  chartPoints,
  linePath,
  minutesShown,
  roundTop,
} from './chart-shape.ts';

test('a short history is aligned to the right edge', () => {
  const points = chartPoints([0, 50, 100], 100, 100);
  assert.deepEqual(points, [
    [294, 100],
    [297, 50],
    [300, 0],
  ]);
  assert.equal(linePath(points), 'M294 100L297 50L300 0');
  assert.equal(areaPath(points), `M294 100L297 50L300 0V${chartBox.height}H294Z`);
  assert.equal(areaPath([]), '');
});

test('the time span of a chart grows with its history', () => {
  const minutes = [0, 1, 13, 14, 37, 38, 180].map((length) =>
    minutesShown(
      Array.from({ length }, () => 0),
      5_000,
    ),
  );
  assert.deepEqual(minutes, [1, 1, 1, 3, 3, 15, 15]);
});

test('the scale is a round number that holds every value', () => {
  const tops = [[], [10], [11], [240], [500], [501], [999_999]].map(roundTop);
  assert.deepEqual(tops, [10, 10, 20, 500, 500, 1_000, 1_000_000]);
});
