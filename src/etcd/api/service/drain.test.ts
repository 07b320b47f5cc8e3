import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { silentLog } from '../../../base/log.ts';
import { Drain } from './drain.ts';

test('a member is unready before its clients reconnect, and ready again if it stays', async () => {
  const clock = new ManualClock();
  const drain = new Drain(3_000, clock, silentLog);
  const seen: string[] = [];
  drain.dismissClients = () => void seen.push('dismissed');
  void Promise.all([drain.run(), drain.run()]).then(() => seen.push('answered'));
  for (const ms of [4_999, 1, 500, 15_000]) {
    clock.advance(ms);
    await turns();
    seen.push(drain.isUnready ? 'unready' : 'ready');
  }
  assert.deepEqual(seen, ['unready', 'dismissed', 'unready', 'answered', 'unready', 'ready']);
});

test('a member without a shutdown delay answers at once, and stays ready', async () => {
  const drain = new Drain(0, new ManualClock(), silentLog);
  await drain.run();
  assert.equal(drain.isUnready, false);
});
