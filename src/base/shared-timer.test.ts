import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../test/support/manual-clock.ts';
import { everyShared } from './shared-timer.ts';

/** Starts a task, and returns the times of its runs. */
function runsOf(clock: ManualClock, everyMs: number) {
  const times: number[] = [];
  return { times, stop: everyShared(clock, everyMs, () => times.push(clock.monotonicMs())) };
}

test('periods that are multiples of one share its timer, whichever starts first', () => {
  const clock = new ManualClock(0);
  const slow = runsOf(clock, 1_000);
  clock.advance(230);
  const fast = runsOf(clock, 100);
  clock.advance(40);
  const middle = runsOf(clock, 500);
  assert.equal(clock.timerCount, 1);
  clock.advance(1_800);
  assert.deepEqual(
    fast.times,
    Array.from({ length: 18 }, (_, at) => 330 + 100 * at),
  );
  assert.deepEqual(middle.times, [730, 1_230, 1_730]);
  assert.deepEqual(slow.times, [1_030, 2_030]);
  for (const { stop } of [fast, middle, slow]) stop();
  assert.equal(clock.timerCount, 0);
});

test('any other period keeps its own time', () => {
  const clock = new ManualClock(0);
  const [heartbeats, leases] = [runsOf(clock, 300), runsOf(clock, 500)];
  clock.advance(1_000);
  assert.deepEqual(
    [heartbeats.times, leases.times],
    [
      [300, 600, 900],
      [500, 1_000],
    ],
  );
});

test('late steps delay a slower task by one of them at most', () => {
  const clock = new ManualClock(0);
  runsOf(clock, 100);
  const slow = runsOf(clock, 1_000);
  clock.standStill(5_000);
  clock.advance(0);
  assert.deepEqual(slow.times, [5_000]);
});

test('a task that another one stops or starts does not run in that step', () => {
  const clock = new ManualClock(0);
  let started: readonly number[] | undefined;
  everyShared(clock, 100, () => {
    stopped.stop();
    started ??= runsOf(clock, 100).times;
  });
  const stopped = runsOf(clock, 100);
  clock.advance(200);
  assert.deepEqual([stopped.times, started], [[], [200]]);
});

test('an exact task never moves to a faster timer, whichever starts first', () => {
  const clock = new ManualClock(0);
  const times: number[] = [];
  const startExact = () =>
    everyShared(clock, 300, () => times.push(clock.monotonicMs()), { isExact: true });
  const stopFirst = startExact();
  clock.advance(30);
  runsOf(clock, 100);
  clock.advance(320);
  stopFirst();
  startExact();
  clock.advance(300);
  assert.deepEqual(times, [300, 650]);
});
