import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import { Pace } from './pace.ts';

function setUp(): { clock: ManualClock; pace: Pace; yields: () => number; write: () => void } {
  const clock = new ManualClock();
  let writes = 7;
  let yields = 0;
  const pace = new Pace({
    clock,
    yieldToLoop: async () => void (yields += 1),
    writes: () => writes,
    restPerWork: 2,
    restMsMax: 20,
  });
  return { clock, pace, yields: () => yields, write: () => void (writes += 1) };
}

/** Measures the rest, in milliseconds, after a step that took `workMs`. */
async function restAfter(clock: ManualClock, pace: Pace, workMs: number): Promise<number> {
  clock.advance(workMs);
  let isOver = false;
  void pace.rest().then(() => (isOver = true));
  for (let restMs = 0; restMs <= 100; restMs += 1) {
    await turns(5);
    if (isOver) return restMs;
    clock.advance(1);
  }
  throw new Error('it never ends');
}

void test('background work only yields while no client writes', async () => {
  const { clock, pace, yields } = setUp();
  assert.equal(await restAfter(clock, pace, 5), 0);
  assert.equal(await restAfter(clock, pace, 500), 0);
  assert.equal(yields(), 2);
});

void test('background work rests in proportion to its duration while clients write', async () => {
  const { clock, pace, yields, write } = setUp();
  write();
  assert.equal(await restAfter(clock, pace, 3), 6);
  assert.equal(await restAfter(clock, pace, 0), 1);
  write();
  assert.equal(await restAfter(clock, pace, 90), 20);
  assert.equal(yields(), 0);
});

void test('throttling ends shortly after the last write', async () => {
  const { clock, pace, yields, write } = setUp();
  write();
  assert.equal(await restAfter(clock, pace, 1), 2);
  assert.equal(await restAfter(clock, pace, 101), 0);
  assert.equal(yields(), 1);
});

void test('time before a step begins does not count as work', async () => {
  const { clock, pace, write } = setUp();
  write();
  clock.advance(50);
  pace.begin();
  assert.equal(await restAfter(clock, pace, 4), 8);
});

test('a pause is not counted as work, and each earlier rest shortens one pause', async (t) => {
  const clock = new ManualClock();
  let [nowMs, writes] = [0, 0];
  const rests: number[] = [];
  t.mock.method(clock, 'monotonicMs', () => nowMs);
  t.mock.method(clock, 'after', (ms: number) => {
    rests.push(ms);
    nowMs += ms;
    return Promise.resolve();
  });
  const yieldToLoop = (): Promise<void> => Promise.resolve();
  const pace = new Pace({
    clock,
    yieldToLoop,
    writes: () => writes++,
    restPerWork: 2,
    restMsMax: 50,
  });
  const pause = (): Promise<void> => pace.pause(10, (ms) => clock.after(ms));
  for (let batch = 0; batch < 3; batch += 1) {
    nowMs += 3;
    await pause();
    await pace.rest();
  }
  assert.deepEqual(rests.splice(0), [10, 6, 4, 6, 4, 6]);
  nowMs += 9;
  await pace.rest();
  for (let batch = 0; batch < 4; batch += 1) await pause();
  assert.deepEqual(rests, [18, 0, 0, 6, 10]);
});
