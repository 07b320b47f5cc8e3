import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { type Log, silentLog } from '../../base/log.ts';
import { type RewrittenMember, rewriteOldStore } from './store-rewrite.ts';

const mib = 1024 * 1024;
const usual = {
  isOld: true,
  rank: 0,
  inUseMib: 160,
  freeMib: 392,
  isReceiving: false,
  fails: false,
};

function start(given: Partial<typeof usual> = {}) {
  const facts = { ...usual, ...given };
  const [clock, stopping] = [new ManualClock(0), new AbortController()];
  const [warnings, copiedAtSeconds]: [string[], number[]] = [[], []];
  const log: Log = { ...silentLog, warn: (words) => void warnings.push(words) };
  const member: RewrittenMember = {
    quotaBytes: 1_000 * mib,
    lacksChecksums: () => facts.isOld,
    rank: () => facts.rank,
    inUseBytes: () => facts.inUseMib * mib,
    freeBytes: async () => facts.freeMib * mib,
    isReceiving: async () => facts.isReceiving,
    defragment: async () => {
      copiedAtSeconds.push(clock.monotonicMs() / 1_000);
      if (facts.fails) throw new Error('the copy was abandoned');
      facts.isOld = false;
    },
  };
  const ended = rewriteOldStore(member, clock, log, stopping.signal);
  const pass = async (seconds: number): Promise<void> => {
    for (let passed = 0; passed < seconds; passed += 1) {
      clock.advance(1_000);
      await turns(1);
    }
  };
  return { facts, clock, stopping, warnings, copiedAtSeconds, ended, pass };
}

test('a store of this release is left alone', async () => {
  const { ended, copiedAtSeconds } = start({ isOld: false });
  await ended;
  assert.deepEqual(copiedAtSeconds, []);
});

test('members that start together take turns, and each copies once', async () => {
  const members = [0, 1, 2].map((rank) => start({ rank }));
  await Promise.all(members.map(({ pass }) => pass(100)));
  assert.deepEqual(
    members.map(({ copiedAtSeconds }) => copiedAtSeconds),
    [[3], [17], [30]],
  );
});

for (const [what, given, warningCount] of [
  ['a volume without room', { freeMib: 391 }, 1],
  ['a store near its quota', { inUseMib: 901, freeMib: 9_000 }, 1],
  ["a leader's snapshot", { isReceiving: true }, 0],
] as const) {
  test(`the rewrite waits for ${what}`, async () => {
    const { facts, pass, warnings, copiedAtSeconds } = start(given);
    await pass(100);
    assert.deepEqual([copiedAtSeconds, warnings.length], [[], warningCount]);
    Object.assign(facts, usual);
    await pass(10);
    assert.deepEqual(copiedAtSeconds, [103]);
  });
}

test('another defragmentation or a stop ends the wait', async () => {
  const [replaced, stopped] = [start({ freeMib: 1 }), start()];
  await replaced.pass(5);
  Object.assign(replaced.facts, usual, { isOld: false });
  stopped.stopping.abort();
  await Promise.all([replaced.pass(10), replaced.ended, stopped.ended]);
  assert.deepEqual([replaced.copiedAtSeconds, stopped.copiedAtSeconds], [[], []]);
});

test('a copy that fails is repeated less and less often', async () => {
  const { pass, copiedAtSeconds } = start({ fails: true });
  await pass(500);
  assert.deepEqual(copiedAtSeconds, [3, 63, 183, 423]);
});
