import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { memberOf } from '../../../test/support/raft/raft-network.ts';
import { silentLog } from '../../base/log.ts';
import { MessageType } from '../../proto/generated/raftpb.ts';
import { LeaderFailureDetector } from './leader-failure-detector.ts';
import { buildMessage } from './raft/message.ts';
import { SuspicionTimeout } from './suspicion-timeout.ts';

/** Member 1, which has just heard its leader, member 2. */
function follower(askedMs = 250) {
  const clock = new ManualClock();
  const { raft } = memberOf({ voters: [1n, 2n, 3n] });
  const watch = new LeaderFailureDetector({
    raft,
    clock,
    log: silentLog,
    heartbeatMs: 100,
    electionTimeoutMs: 1_000,
    cpus: 1,
    handIn: (input) => input(),
    stopping: new AbortController().signal,
  });
  clock.every(100, () => watch.tick(clock.monotonicMs()));
  const hear = (type: MessageType = MessageType.MsgHeartbeat, from = 2n, term = 5): void => {
    const message = buildMessage({ type, to: 1n, rejectHint: askedMs }, from, term);
    raft.step(message);
    watch.heard(message);
  };
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 5) {
      clock.advance(5);
      await turns(1);
    }
  };
  hear();
  return { clock, raft, watch, hear, pass };
}

for (const askedMs of [250, 600]) {
  test(`a leader that asks for ${askedMs} ms is suspected after that silence`, async () => {
    const { raft, watch, pass } = follower(askedMs);
    await pass(askedMs);
    assert.equal(raft.suspectsLeader, false);
    await pass(10);
    assert.equal(raft.suspectsLeader, true);
    assert.deepEqual(watch.suspected, { refused: 0, silent: 1 });
  });
}

test('a leader that asks for no timeout, as Go etcd, is suspected only when it is gone', async () => {
  const { raft, watch, pass } = follower(0);
  await pass(900);
  watch.refused(3n);
  assert.equal(raft.suspectsLeader, false);
  watch.refused(2n);
  assert.equal(raft.suspectsLeader, true);
});

test('the last message of a dead leader does not save it', async () => {
  const { raft, watch, hear, pass } = follower();
  watch.refused(2n);
  hear();
  assert.equal(raft.suspectsLeader, false);
  await pass(30);
  assert.equal(raft.suspectsLeader, true);
});

test("a member's own stall is not the leader's silence", async () => {
  const { clock, watch, pass } = follower();
  clock.standStill(5_000);
  await pass(50);
  assert.equal(watch.suspected.silent, 0);
});

test('a pause that cost the leader its office causes no second election', async () => {
  const { watch, hear, pass } = follower();
  await pass(400);
  hear(MessageType.MsgHeartbeat, 3n, 6);
  assert.deepEqual(watch.forgotten, { refused: 0, silent: 1 });
  hear(MessageType.MsgHeartbeat, 2n, 5);
  assert.equal(watch.suspicionTimeoutMs, 600);
});

test('the suspicion timeout grows with delays and a CPU limit, shrinks again, and ignores outages', () => {
  const timeout = new SuspicionTimeout(100, 1_000);
  timeout.sawInterval(3_000, 0);
  timeout.sawPause(3_000, 0);
  assert.equal(timeout.grantedMs(0, 0), 250);
  assert.equal(timeout.askedMs(0.5, 0), 500);
  timeout.sawInterval(150, 0);
  assert.equal(timeout.grantedMs(0, 0), 400);
  assert.equal(timeout.grantedMs(0, 5_000), 250);
});
