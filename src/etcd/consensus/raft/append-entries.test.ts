import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exchange, logOf, memberOf } from '../../../../test/support/raft/raft-network.ts';
import { MessageType } from '../../../proto/generated/raftpb.ts';

test('news of a commit gets no answer, unless it is repeated or comes from a new leader', () => {
  const member = memberOf({ voters: [1n, 2n, 3n] });
  const type = MessageType.MsgApp;
  const answersTo = (leader: bigint, term: number, commit: number): number[] =>
    exchange(member, leader, term, { type, index: 2, logTerm: 2, commit }).map((m) => m.index);
  assert.equal(exchange(member, 2n, 2, { type, entries: logOf(2, 2) }).length, 1);
  assert.deepEqual(answersTo(2n, 2, 1), []);
  assert.equal(member.raft.commitIndex, 1);
  assert.deepEqual(answersTo(2n, 2, 1), [2]);
  assert.deepEqual(answersTo(3n, 3, 2), [2]);
});
