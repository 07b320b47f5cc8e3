import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StepSize } from './step-size.ts';

test('steps double while they are full and quick, and fall to a quarter after a slow one', () => {
  const size = new StepSize({ min: 4, max: 64, quickMs: 10 });
  const after = (count: number, ms: number): number => {
    size.took(count, ms);
    return size.count;
  };
  assert.deepEqual([after(4, 9), after(8, 0), after(1, 0), after(16, 1)], [8, 16, 16, 32]);
  assert.deepEqual([after(32, 1), after(64, 1), after(64, 10), after(8, 500)], [64, 64, 16, 4]);
});
