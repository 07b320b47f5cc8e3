import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryShare } from './memory-share.ts';

test('a limit shrinks only in a container that is too small for it', () => {
  assert.deepEqual(
    [0, 256, 1_024, 2 ** 64].map((memory) => memoryShare(64, 1 / 8, memory)),
    [64, 32, 64, 64],
  );
});
