import assert from 'node:assert/strict';
import test from 'node:test';
import { turns } from '../../../test/support/manual-clock.ts';
import type { Clock } from '../../base/clock.ts';
import { systemTurns } from '../../base/end-of-turn.ts';
import { silentLog } from '../../base/log.ts';
import { seededRandom } from '../../base/random.ts';
import { type Entry, type Message, MessageType } from '../../proto/generated/raftpb.ts';
import { ConsensusLoop } from './loop.ts';
import { Proposals } from './proposals.ts';
import { etcdRaftConfig } from './raft/config.ts';
import { buildMessage } from './raft/message.ts';
import { Raft } from './raft/raft.ts';

const heartbeatMs = 100;

/** Member 1 of three. The test answers for the other two. */
class LonelyMember {
  readonly loop: ConsensusLoop;
  readonly sent: Message[] = [];
  #nowMs = 0;
  #onTick: () => void = () => {};

  constructor() {
    const clock: Clock = {
      wallMs: () => this.#nowMs,
      monotonicMs: () => this.#nowMs,
      after: () => new Promise(() => {}),
      timeout: () => new AbortController().signal,
      every: (_, run) => {
        this.#onTick = run;
        return () => {};
      },
    };
    const random = seededRandom(1);
    const confState = {
      voters: [1n, 2n, 3n],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    const raft = new Raft(
      etcdRaftConfig({ id: 1n, electionTicks: 10, heartbeatTicks: 1, preVote: false, random }),
      {
        hardState: { term: 0, vote: 0n, commit: 0 },
        confState,
        snapshotIndex: 0,
        snapshotTerm: 0,
        entries: [],
        appliedIndex: 0,
      },
    );
    const machine = {
      appliedIndex: 0,
      apply: (entries: readonly Entry[]): number => {
        machine.appliedIndex = entries.at(-1)?.index ?? machine.appliedIndex;
        return machine.appliedIndex;
      },
      room: () => undefined,
      readAhead: () => undefined,
    };
    this.loop = new ConsensusLoop({
      memberId: 1n,
      clusterId: 9n,
      raft,
      wal: { append: () => Promise.resolve() },
      peers: { send: (messages) => void this.sent.push(...messages) },
      clock,
      log: silentLog,
      proposals: new Proposals({
        memberId: 1n,
        clock,
        timeoutMs: 7_000,
        pendingMax: 10,
        pendingBytesMax: 1_000,
      }),
      machine,
      snapshots: {
        install: () => Promise.resolve(),
        send: () => {},
        appended: () => {},
        isBacklogFull: false,
      },
      turns: systemTurns,
      owner: {
        members: () => [],
        isLearner: () => false,
        softStateChanged: () => {},
        fail: (error) => assert.fail(error),
      },
      heartbeatMs,
      electionTimeoutMs: 1_000,
      requestTimeoutMs: 7_000,
      requestBytesMax: 1_000,
      prefersRevokes: false,
    });
    this.loop.start();
  }

  /** Advances the time with a single tick at the end, as after a pause. */
  async tickAfter(ms: number): Promise<void> {
    this.#nowMs += ms;
    this.#onTick();
    await turns(4);
  }

  async hear(type: number, more: Partial<Message> = {}): Promise<void> {
    const { term } = this.loop.status();
    this.loop.step(buildMessage({ type, to: 1n, ...more }, 2n, more.term ?? term));
    await turns(4);
  }

  async lead(): Promise<void> {
    this.loop.forgetLeader({ leaderId: 0n, term: 0, campaign: true });
    await turns(4);
    await this.hear(MessageType.MsgVoteResp);
    await this.hear(MessageType.MsgAppResp, { index: 1 });
    assert.equal(this.loop.status().role, 'leader');
    assert.equal(this.loop.status().appliedIndex, 1);
  }
}

test('a leader that ticks on time needs no quorum check', async () => {
  const member = new LonelyMember();
  await member.lead();
  for (let i = 0; i < 5; i += 1) await member.tickAfter(heartbeatMs);
  assert.equal(await member.loop.ensureLeadership(), true);
  await member.loop.stop();
});

test('a leader that hears no quorum asks one before its successor’s grace for leases ends', async () => {
  const member = new LonelyMember();
  await member.lead();
  const certain: boolean[] = [];
  for (let tick = 1; tick <= 19; tick += 1) {
    if (tick <= 10) await member.hear(MessageType.MsgHeartbeatResp);
    await member.tickAfter(heartbeatMs);
    certain.push(member.loop.hasLeaderLease(tick * heartbeatMs));
  }
  assert.equal(member.loop.status().role, 'leader');
  assert.equal(certain.indexOf(false) + 1, 17);
  await member.loop.stop();
});

test('after a pause a leader asks a quorum, also when its first tick came before any message', async () => {
  const member = new LonelyMember();
  await member.lead();
  await member.tickAfter(3_000);
  const asked = member.loop.ensureLeadership();
  let isAnswered = false;
  void asked.then(() => (isAnswered = true));
  await turns(4);
  assert.equal(isAnswered, false, 'it may have been deposed meanwhile');
  await member.hear(MessageType.MsgHeartbeat, { term: 5 });
  assert.equal(member.loop.status().role, 'follower');
  await member.loop.stop();
  assert.equal(await asked, false);
});

test('a leader that a quorum confirmed after its pause is trusted again', async () => {
  const member = new LonelyMember();
  await member.lead();
  await member.tickAfter(3_000);
  const asked = member.loop.ensureLeadership();
  await turns(4);
  const question = member.sent.findLast(
    ({ type, context }) => type === MessageType.MsgHeartbeat && context.length > 0,
  );
  assert.ok(question !== undefined);
  await member.hear(MessageType.MsgHeartbeatResp, { context: question.context });
  assert.equal(await asked, true);
  await member.tickAfter(heartbeatMs);
  assert.equal(await member.loop.ensureLeadership(), true);
  await member.loop.stop();
});
