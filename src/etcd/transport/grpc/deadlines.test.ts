import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { Deadlines, type Expiring } from './deadlines.ts';

function callDue(deadlineMs: number, fired: number[]): Expiring {
  return { deadlineMs, expired: () => fired.push(deadlineMs) };
}

test('calls expire in time, earlier ones first, whatever order they came in', async () => {
  const clock = new ManualClock();
  const deadlines = new Deadlines(clock);
  const fired: number[] = [];
  for (const ms of [500, 100, 300]) deadlines.add(callDue(clock.monotonicMs() + ms, fired));
  const start = clock.monotonicMs();
  for (const [advance, expected] of [
    [99, []],
    [11, [100]],
    [200, [100, 300]],
    [500, [100, 300, 500]],
  ] as const) {
    clock.advance(advance);
    await turns(1);
    assert.deepEqual(
      fired.map((ms) => ms - start),
      expected,
    );
  }
});

test('a removed call does not expire, and one without deadline never does', async () => {
  const clock = new ManualClock();
  const deadlines = new Deadlines(clock);
  const fired: number[] = [];
  const left = callDue(clock.monotonicMs() + 50, fired);
  deadlines.add(left);
  deadlines.add(callDue(Number.POSITIVE_INFINITY, fired));
  deadlines.remove(left);
  clock.advance(1_000_000);
  await turns(1);
  assert.deepEqual(fired, []);
});

test('a step of the wall clock does not move deadlines', async () => {
  for (const stepMs of [-3_600_000, 3_600_000]) {
    const clock = new ManualClock();
    const deadlines = new Deadlines(clock);
    const fired: number[] = [];
    deadlines.add(callDue(clock.monotonicMs() + 500, fired));
    clock.wallSkewMs = stepMs;
    deadlines.add(callDue(clock.monotonicMs() + 100, fired));
    clock.advance(110);
    await turns(1);
    assert.equal(fired.length, 1);
    clock.advance(400);
    await turns(1);
    assert.equal(fired.length, 2);
  }
});
