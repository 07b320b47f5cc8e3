import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../test/support/manual-clock.ts';
import { yieldToLoop } from '../base/end-of-turn.ts';
import { answerRequests } from './requested-promotion.ts';
import type { Sides } from './sides.ts';

test('the record is read often only in the first half minute without a revision', async () => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  let reads = 0;
  const replica = { revision: 1, record: {}, refresh: async () => void (reads += 1) };
  const answering = answerRequests({ replica, clock, stop: stop.signal } as unknown as Sides);
  const readsIn = async (seconds: number, revisionsPerLook: number): Promise<number> => {
    reads = 0;
    for (let look = 0; look < 10 * seconds; look += 1) {
      replica.revision += revisionsPerLook;
      clock.advance(100);
      await yieldToLoop();
    }
    return reads;
  };
  assert.equal(await readsIn(60, 1), 0);
  assert.equal(await readsIn(29, 0), 290);
  await readsIn(1, 0);
  assert.equal(await readsIn(60, 0), 0);
  stop.abort();
  await answering;
});
