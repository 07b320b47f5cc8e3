import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Member } from '../../state/membership/member.ts';
import { type ClusterSample, RecentEvents } from './recent-events.ts';

const member = (id: bigint, name = `m${id}`): Member => ({
  id,
  name,
  peerUrls: [],
  clientUrls: [],
  isLearner: false,
});
const calm: ClusterSample = {
  atMs: 1,
  leader: 1n,
  term: 2,
  members: [member(1n), member(2n), member(3n)],
  silent: new Set(),
  alarms: [],
};

/** The events reported for the change from the first state to the second. */
function told(before: Partial<ClusterSample>, now: Partial<ClusterSample>): readonly string[] {
  const events = new RecentEvents();
  events.look({ ...calm, ...before });
  events.look({ ...calm, ...now });
  return events.list.map(({ text }) => text).reverse();
}

test('each change is a sentence', () => {
  const silent = new Set([3n]);
  assert.deepEqual(told({}, {}), []);
  assert.deepEqual(told({}, { silent }), ['m3 stopped answering']);
  assert.deepEqual(told({ silent }, {}), ['m3 answers']);
  assert.deepEqual(told({}, { leader: 0n, term: 3 }), ['no leader, m1 was the last']);
  assert.deepEqual(told({}, { leader: 2n, term: 3 }), ['m2 leads, term 3']);
  const more = [...calm.members, member(0xabcn, '')];
  assert.deepEqual(told({}, { members: more }), ['abc was added']);
  assert.deepEqual(told({ members: more }, {}), ['abc was removed']);
  assert.deepEqual(told({}, { alarms: ['NOSPACE of m1'] }), ['alarm NOSPACE of m1']);
  assert.deepEqual(told({ alarms: ['NOSPACE of m1'] }, {}), ['cleared alarm NOSPACE of m1']);
});

test('the last twenty are kept, the newest first', () => {
  const events = new RecentEvents();
  for (let term = 1; term <= 100; term += 1) {
    events.look({ ...calm, atMs: term, leader: BigInt(1 + (term % 2)), term });
  }
  assert.equal(events.list.length, 20);
  assert.deepEqual(events.list[0], { atMs: 100, text: 'm1 leads, term 100' });
});
