import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../test/support/manual-clock.ts';
import { inBatches } from './in-batches.ts';

/** The batches that a slow consumer gets of the numbers below `count`, and how they end. */
async function consume(count: number, failure?: Error): Promise<unknown[]> {
  async function* numbers(): AsyncGenerator<number> {
    for (let i = 0; i < count; i += 1) {
      await turns(1);
      yield i;
    }
    if (failure !== undefined) throw failure;
  }
  const seen: unknown[] = [];
  try {
    for await (const batch of inBatches(numbers(), () => 10, 30)) {
      seen.push(batch);
      await turns();
    }
  } catch (error) {
    seen.push(error);
  }
  return seen;
}

test('the first item comes alone, and those that arrive meanwhile in bounded batches', async () => {
  assert.deepEqual(await consume(9), [[0], [1, 2, 3], [4, 5, 6], [7, 8]]);
  assert.deepEqual(await consume(0), []);
});

test('a failure comes after the items before it', async () => {
  const failure = new Error('broken');
  assert.deepEqual(await consume(3, failure), [[0], [1, 2], failure]);
});
