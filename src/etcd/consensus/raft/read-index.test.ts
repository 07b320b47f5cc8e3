import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exchange, memberOf } from '../../../../test/support/raft/raft-network.ts';
import {
  ConfChangeType,
  decodeConfChange,
  encodeConfChange,
  MessageType,
} from '../../../proto/generated/raftpb.ts';

const { MsgAppResp, MsgHeartbeat, MsgPreVoteResp, MsgReadIndex, MsgReadIndexResp, MsgVoteResp } =
  MessageType;
const term = 2;

/** Member 1 leads the voters 1 to 3 and the learner 4. Only member 2 has its first entry. */
function leader() {
  const member = memberOf({ voters: [1n, 2n, 3n], learners: [4n], term: term - 1 });
  member.raft.campaign();
  exchange(member, 2n, term, { type: MsgPreVoteResp });
  exchange(member, 2n, term, { type: MsgVoteResp });
  exchange(member, 2n, term, { type: MsgAppResp, index: member.raft.lastIndex });
  assert.equal(member.raft.commitIndex, 1);
  return member;
}

function answersTo(member: ReturnType<typeof leader>, from: bigint, logTerm: number) {
  const entries = [{ type: 0, term: 0, index: 0, data: Uint8Array.of(1) } as const];
  const sent = exchange(member, from, 0, { type: MsgReadIndex, logTerm, entries });
  return sent.filter(({ type }) => type === MsgReadIndexResp);
}

test('a voter that names the term is answered at once, with the commit that it may take', () => {
  const told = (from: bigint) => answersTo(leader(), from, term).map((m) => [m.index, m.commit]);
  assert.deepEqual([told(2n), told(3n)], [[[1, 1]], [[1, 0]]]);
});

for (const [who, from, logTerm] of [
  ['Go etcd or 0.8.0, which name no term,', 2n, 0],
  ['a voter of another term', 2n, term - 1],
  ['a learner', 4n, term],
  ['a stranger', 9n, term],
] as const) {
  test(`a read of ${who} waits for a heartbeat's answer`, () => {
    const member = leader();
    assert.deepEqual(answersTo(member, from, logTerm), []);
    member.raft.tick();
    member.settle();
    const { context } = member.takeOutbox().find(({ type }) => type === MsgHeartbeat) ?? {};
    assert.ok(context !== undefined);
    const sent = exchange(member, 3n, term, { type: MessageType.MsgHeartbeatResp, context });
    const answers = sent.filter(({ type }) => type === MsgReadIndexResp);
    const commit = from === 2n && logTerm !== 0 ? 1 : 0;
    assert.deepEqual(
      answers.map((m) => [m.to, m.index, m.commit]),
      [[from, 1, commit]],
    );
  });
}

test('a leader that has removed itself is no quorum with one follower', () => {
  const member = leader();
  const change = encodeConfChange({ type: ConfChangeType.ConfChangeRemoveNode, nodeId: 1n });
  member.raft.applyConfChange(decodeConfChange(change));
  assert.deepEqual(answersTo(member, 2n, term), []);
});
