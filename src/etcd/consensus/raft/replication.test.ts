import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exchange, networkOf } from '../../../../test/support/raft/raft-network.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';

const { MsgHeartbeatResp, MsgAppResp } = MessageType;

/** A leader with ten entries of 1,000 bytes that member 3 lacks. */
function withBacklog(state: 'probe' | 'replicate') {
  const network = networkOf(3, { maxMessageBytes: 1_000, maxInflightBytes: 3_000 });
  const leader = network.elect(1n);
  const match = leader.raft.lastIndex;
  network.isolate(3n);
  for (let i = 0; i < 10; i += 1) network.propose(1n, 'x'.repeat(1_000));
  if (state === 'probe') leader.raft.reportUnreachable(3n);
  const answer = (type: MessageType, index = 0): number[] =>
    sizesOf(exchange(leader, 3n, leader.raft.term, { type, index }));
  return { network, raft: leader.raft, match, answer };
}

const sizesOf = (sent: readonly Message[]): number[] => sent.map(({ entries }) => entries.length);

test('heartbeats do not queue copies of a probe that is still on its way', () => {
  const { match, answer } = withBacklog('probe');
  assert.deepEqual(
    [1, 2, 3].map(() => answer(MsgHeartbeatResp)),
    [[1], [0], [0]],
  );
  assert.deepEqual(answer(MsgAppResp, match + 1), [1, 1, 1]);
});

test('the answer to an empty probe resumes replication if the first probe was lost', () => {
  const { match, answer } = withBacklog('probe');
  assert.deepEqual(
    [1, 2].map(() => answer(MsgHeartbeatResp)),
    [[1], [0]],
  );
  assert.deepEqual(answer(MsgAppResp, match), [1, 1, 1]);
});

test('a follower is sent a window of bytes, and more as it acknowledges them', () => {
  const { raft, match, answer } = withBacklog('replicate');
  assert.equal(raft.sentIndex, match + 3);
  assert.deepEqual(answer(MsgAppResp, match + 2), [1, 1]);
  assert.equal(raft.sentIndex, match + 5);
});

test('a follower holds the log back until it has been silent for an election timeout', () => {
  const { network, raft, match } = withBacklog('replicate');
  network.tick(10);
  assert.equal(raft.sentIndex, match + 3);
  network.tick(10);
  assert.equal(raft.sentIndex, raft.lastIndex);
});
