import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { silentLog } from '../../../base/log.ts';
import { clientOf } from '../../telemetry/calls/client.ts';
import { Contention } from './contention.ts';

test('the log and a later report name who waited and who caused it, for an hour', () => {
  const clock = new ManualClock();
  const lines: unknown[] = [];
  const contention = new Contention(clock, {
    ...silentLog,
    warn: (_message, fields) => lines.push(fields),
  });
  const [ann, bob] = [clientOf('ann', 'a:1'), clientOf('bob', 'b:1')];
  contention.used('writes', ann, 900);
  for (const ms of [20, 300, 200]) contention.waited('writes', bob, ms);
  const cause = { 'waited-ms': 300, 'heaviest-client': 'ann@a' };
  assert.deepEqual(lines, [{ resource: 'writes', client: 'bob@b', remote: 'b:1', ...cause }]);
  clock.advance(3_000_000);
  contention.refused('writes', ann);
  assert.deepEqual(contention.report().map(Object.values), [
    ['ann@a', 'writes', 900, 0, 0, 1],
    ['bob@b', 'writes', 0, 520, 300, 0],
  ]);
  assert.deepEqual(contention.totals.writes, { waitedMs: 520, longWaits: 2, refused: 1 });
  clock.advance(3_600_000);
  assert.deepEqual(contention.report(), []);
});
