import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { ended } from '../../../../test/support/member/ended.ts';
import { type LogFields, silentLog } from '../../../base/log.ts';
import {
  Code,
  EtcdError,
  LoadingError,
  MemoryLimitError,
  responseTooLarge,
  StatusError,
} from '../../../proto/errors.ts';
import { Endings, endedFor } from './endings.ts';

test('every ending is counted, and a flood of one reason is logged only now and then', () => {
  const clock = new ManualClock();
  const lines: (LogFields | undefined)[] = [];
  const endings = new Endings({ ...silentLog, warn: (_, fields) => lines.push(fields) }, clock);
  for (let i = 0; i < 1_000; i += 1) endings.report('frame-flood', { remote: 'a' });
  endings.report('late-body', { remote: 'b' });
  clock.advance(10_000);
  for (let i = 0; i < 2; i += 1) endings.report('frame-flood', { remote: 'a' });
  const flood = { reason: 'frame-flood', remote: 'a' };
  const other = { reason: 'late-body', remote: 'b' };
  assert.deepEqual(lines, [flood, flood, flood, other, { ...flood, repeated: 997 }, flood]);
  assert.deepEqual(ended(endings), { 'frame-flood': 1_002, 'late-body': 1 });
});

test("a call's error is reported only if the member chose it", () => {
  const inLock = (cause: Error) => Object.assign(new StatusError(Code.unknown, ''), { cause });
  for (const [error, reason] of [
    [new EtcdError('RequestTooManyRequests'), 'too-many-requests'],
    [endedFor('too-much-open', new EtcdError('RequestTooManyRequests')), 'too-much-open'],
    [new EtcdError('RequestTooLarge'), 'request-too-large'],
    [new EtcdError('TimeoutDueToLeaderFail'), 'request-timeout'],
    [inLock(new EtcdError('Timeout')), 'request-timeout'],
    [new EtcdError('NoLeader'), 'no-leader'],
    [new LoadingError(), 'loading-snapshot'],
    [new MemoryLimitError(1, 1), 'response-too-large'],
    [responseTooLarge(2, 1), 'response-too-large'],
    [new EtcdError('PermissionDenied'), undefined],
    [new EtcdError('NoSpace'), undefined],
    [new EtcdError('Canceled'), undefined],
    [new StatusError(Code.deadlineExceeded, 'context deadline exceeded'), undefined],
  ] as const) {
    const endings = new Endings();
    endings.callFailed(error, '/path', 'remote');
    assert.deepEqual(ended(endings), reason === undefined ? {} : { [reason]: 1 }, error.message);
  }
});
