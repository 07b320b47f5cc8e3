import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { type Counts, RecentHistory } from './history.ts';

function kept(start: Partial<Counts> = {}) {
  const counts = { writes: 0, reads: 0, events: 0, databaseBytes: 0, ...start };
  const clock = new ManualClock();
  const history = new RecentHistory(clock, () => ({ ...counts }));
  history.open();
  return { counts, clock, history };
}

test('totals become rates once the history is opened', () => {
  const { counts, clock, history } = kept({ writes: 1_000 });
  counts.writes += 50;
  counts.reads += 1;
  counts.databaseBytes = 4_096;
  clock.advance(5_000);
  clock.advance(5_000);
  const { writesPerSecond, readsPerSecond, databaseBytes } = history.shown();
  assert.deepEqual(writesPerSecond, [10, 0]);
  assert.deepEqual(readsPerSecond, [0.2, 0]);
  assert.deepEqual(databaseBytes, [4_096, 4_096]);
});

test('rates after a pause are averaged over the elapsed time', () => {
  const { counts, clock, history } = kept();
  clock.standStill(20_000);
  counts.writes += 200;
  clock.advance(0);
  assert.deepEqual(history.shown().writesPerSecond, [10]);
});

test('the history holds fifteen minutes, however long the member runs', () => {
  const { clock, history } = kept();
  clock.advance(24 * 60 * 60 * 1_000);
  const { stepMs, ...lists } = history.shown();
  for (const values of Object.values(lists)) assert.equal(values.length * stepMs, 15 * 60 * 1_000);
});

test('a closed history stops sampling', () => {
  const { clock, history } = kept();
  history.close();
  assert.equal(clock.timerCount, 0);
});
