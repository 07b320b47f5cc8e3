/** What a member tells of a replica beside its keys: the lag, and the flags that it lacks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes as b, emptyBytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import {
  type ChangeInit,
  decodeReplicaRecord,
  type StepInit,
} from '../../../proto/generated/replicapb.ts';
import { lagMsOf, whyNotFollowing } from '../../../proto/replica-text.ts';

const { Replay, ReplicaState, Promote } = methods.Replica;
const [sourceId, startMs, hourMs] = [7n, 1e12, 3_600_000];

function newReplica(flags: readonly string[] = [], seededMs = startMs) {
  const member = new RpcMember({ flags });
  const seeded = { ...decodeReplicaRecord(emptyBytes), sourceId, seededMs };
  member.backend.write((txn) => member.machine.state.replica.store(txn, seeded));
  const replay = (step: StepInit) => member.ask(Replay, { sourceId, steps: [step] });
  const record = async () => (await member.ask(ReplicaState, {})).record ?? assert.fail();
  const next = (): number => member.machine.state.store.currentRevision + 1;
  return {
    member,
    replay,
    record,
    /** Puts create their keys unless they say otherwise. */
    write: (changes: readonly ChangeInit[]) => {
      const created = { version: 1, createRevision: next() };
      return replay({
        revision: { revision: next(), changes: changes.map((one) => ({ ...created, ...one })) },
      });
    },
    lacking: async () => (await record()).flagAdvice.map((text) => /--[\w-]+/.exec(text)?.[0]),
  };
}

test('the lag and the silence show, whichever clock is wrong', async () => {
  for (const [followerMs, readerMs] of [
    [0, 0],
    [2 * hourMs, 0],
    [0, -2 * hourMs],
  ] as const) {
    const { member, replay, record } = newReplica();
    const atMs = startMs + followerMs + 5_000;
    await replay({ report: { atMs, completeMs: atMs - 4_000 } });
    assert.equal(whyNotFollowing(await record(), startMs + readerMs + 5_000), undefined);
    member.clock.advance(60_000);
    const nowMs = startMs + readerMs + 65_000;
    assert.equal(lagMsOf(await record(), nowMs), 64_000);
    assert.match(whyNotFollowing(await record(), nowMs) ?? '', /no follower has reported/);
  }
});

test('a report by the right clock keeps the lag of a wrong one, and not its time', async () => {
  const { replay, record } = newReplica();
  const wrongMs = startMs + 2 * hourMs;
  await replay({ report: { atMs: wrongMs, completeMs: wrongMs - 9_000 } });
  for (const laterMs of [1_000, 2_000]) await replay({ report: { atMs: startMs + laterMs } });
  assert.equal(lagMsOf(await record(), startMs + 2_000), 10_000);
});

test('a seed by a clock that is ahead hides no lag', async () => {
  const { replay, record } = newReplica([], startMs + 2 * hourMs);
  for (const laterMs of [0, 8_000]) await replay({ report: { atMs: startMs + laterMs } });
  assert.equal(lagMsOf(await record(), startMs + 8_000), 8_000);
});

test("a slow follower does not take another's progress back", async () => {
  const { replay, record } = newReplica();
  await replay({ report: { atMs: startMs + 9_000, completeMs: startMs + 8_000 } });
  await replay({ report: { atMs: startMs + 9_500, completeMs: startMs + 1_000 } });
  assert.equal((await record()).report?.completeMs, startMs + 8_000);
});

const small = ['--max-request-bytes=1000', '--max-txn-ops=4'];
const puts = (prefix: string, count: number, valueBytes = 0): ChangeInit[] =>
  Array.from({ length: count }, (_, at) => ({
    key: b(prefix + at),
    value: new Uint8Array(valueBytes),
  }));

test('a request beyond a limit is named until the promotion', async () => {
  const { member, write, lacking } = newReplica(small);
  await write(puts('a', 2, 600));
  assert.deepEqual(await lacking(), ['--max-request-bytes']);
  await write(puts('b', 5));
  await write(puts('c', 1));
  assert.deepEqual(await lacking(), ['--max-request-bytes', '--max-txn-ops']);
  await member.ask(Promote, { promotion: { isForced: true } });
  assert.deepEqual(await lacking(), []);
});

test('a range of deletions is one operation, and a kept value is in no request', async () => {
  const { member, write, lacking } = newReplica(small);
  const [first, second] = [puts('a', 4, 200), puts('b', 4, 200)];
  for (const some of [first, second]) await write(some);
  const kept = (some: ChangeInit[], createRevision: number) =>
    some.map((one) => ({ ...one, version: 2, createRevision }));
  await write([...kept(first.slice(0, 1), 2), ...kept(second.slice(0, 3), 3)]);
  await write([...puts('c', 1, 900), ...kept(first.slice(1), 2)]);
  const deletions = [...first, ...second].map(({ key }) => ({ key, isDeleted: true }));
  await write([...deletions, ...puts('d', 3)]);
  assert.deepEqual([member.machine.state.store.currentRevision, await lacking()], [6, []]);
});

test('a compacted source is named, unless the members or kube-apiserver will compact', async () => {
  for (const [flags, key, expected] of [
    [[], 'a', ['--auto-compaction-retention']],
    [['--auto-compaction-retention=1h'], 'a', []],
    [[], 'compact_rev_key', []],
  ] as const) {
    const { write, replay, lacking } = newReplica(flags);
    await write([{ key: b(key) }]);
    assert.deepEqual(await lacking(), []);
    await replay({ compaction: { revision: 2 } });
    assert.deepEqual(await lacking(), expected);
  }
});
