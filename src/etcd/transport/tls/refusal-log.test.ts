import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { type LogFields, silentLog } from '../../../base/log.ts';
import { limits } from '../../config/limits.ts';
import { RefusalLog } from './refusal-log.ts';

test('a repeated refusal is logged periodically, a new one at once', () => {
  const lines: LogFields[] = [];
  const clock = new ManualClock();
  const log = {
    ...silentLog,
    warn: (_: string, fields: LogFields = {}) => void lines.push(fields),
  };
  const refusals = new RefusalLog(log, clock);
  const tell = (address: string, reason: string): void => refusals.tell('no', address, reason, {});
  for (let time = 0; time < 3; time += 1) tell('a', 'expired');
  tell('b', 'expired');
  tell('a', 'unknown');
  clock.advance(limits.refusalLogIntervalMs);
  tell('a', 'expired');
  assert.deepEqual(lines, [
    { error: 'expired' },
    { error: 'expired' },
    { error: 'unknown' },
    { error: 'expired', repeated: 2 },
  ]);
});

test('the number of remembered refusals is bounded', () => {
  let lines = 0;
  const log = { ...silentLog, warn: () => void (lines += 1) };
  const refusals = new RefusalLog(log, new ManualClock());
  const last = limits.refusalsRememberedMax;
  for (let at = 0; at <= last; at += 1) refusals.tell('no', String(at), 'x', {});
  refusals.tell('no', String(last), 'x', {});
  refusals.tell('no', '0', 'x', {});
  assert.equal(lines, last + 2);
});
