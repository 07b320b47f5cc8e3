import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import {
  decodeObserveResponse,
  encodeObserveResponse,
  type ObserveResponseInit,
} from '../../proto/generated/etcdtspb.ts';
import type { MemberClient } from './member-client.ts';
import { ServingReports } from './serving-reports.ts';

const leads = { role: 'leader', leaderId: 1n, term: 2 };
const outageOf = (cause: string, token = 'secret') => ({ outage: { cause, token } });

/** Returns the calls of one second, as `member:method`. */
async function callsFor(reports: readonly ObserveResponseInit[], hasQuorum = true) {
  const clock = new ManualClock();
  const calls: string[] = [];
  let members = reports.map((report, at) => {
    const read = async (method: { path: string }, request: object) => {
      calls.push(`${at}:${method.path.split('/').at(-1)}:${Object.values(request).join()}`);
      if (!hasQuorum) throw new Error('deadline exceeded');
      return {};
    };
    const last = decodeObserveResponse(encodeObserveResponse({ heartbeatMillis: 100, ...report }));
    return { member: { read: read as MemberClient['read'] }, last };
  });
  const serving = new ServingReports(clock, () => members);
  serving.wake();
  serving.wake();
  for (let tick = 0; tick < 10; tick += 1) {
    await turns(2);
    clock.advance(100);
  }
  members = [];
  clock.advance(300);
  await turns(2);
  assert.equal(clock.timerCount, 0, 'nothing runs once the streams are closed');
  return calls;
}

for (const cause of ['NoLeader', 'Unheard']) {
  test(`a member with the outage ${cause} hears of each proof that the leader serves`, async () => {
    const round = ['0:MemberList:true', '2:ReportServing:secret,1'];
    assert.deepEqual(await callsFor([leads, {}, outageOf(cause)]), Array(4).fill(round).flat());
  });
}

test('a leader that cannot prove its quorum is not reported', async () => {
  const calls = await callsFor([leads, {}, outageOf('NoLeader')], false);
  assert.deepEqual(calls, Array(4).fill('0:MemberList:true'));
});

test('the leader of the newest term is asked, because a dead one still seems to lead', async () => {
  const calls = await callsFor([leads, { ...leads, leaderId: 2n, term: 3 }, outageOf('NoLeader')]);
  assert.deepEqual(calls.slice(0, 2), ['1:MemberList:true', '2:ReportServing:secret,2']);
});

for (const [when, reports] of [
  ['no member leads', [outageOf('NoLeader'), outageOf('NoLeader')]],
  ['the leader has an outage', [{ ...leads, ...outageOf('CommitStalled') }, outageOf('NoLeader')]],
  ['a disk hangs', [leads, outageOf('LogStalled')]],
  ['the member does not drain', [leads, outageOf('NoLeader', '')]],
  ['the member is a learner', [leads, { ...outageOf('NoLeader'), isLearner: true }]],
] as const) {
  test(`no call is made if ${when}`, async () => {
    assert.deepEqual(await callsFor(reports), []);
  });
}
