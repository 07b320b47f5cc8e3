import assert from 'node:assert/strict';
import { test } from 'node:test';
import { put, RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { concatBytes, utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { limits } from '../../config/limits.ts';
import { internalClient } from '../../scheduling/job.ts';

const { KV, Watch } = methods;
const range = { key: utf8Bytes('k'), rangeEnd: utf8Bytes('l') };
const options = { prevKv: true, noPut: false, noDelete: false, progressNotify: false };

/** Returns what the watchers get. With `readMs`, their client takes that long for a response. */
function watch(member: RpcMember, { count = 1, readMs = 0, startRevision = 0 }): string[] {
  const got: string[] = [];
  const stream = member.hub.openStream({
    client: internalClient,
    send: (_revision, start, rest) => {
      const { events, canceled } = Watch.Watch.decodeResponse(concatBytes([start, rest]));
      for (const { kv, prevKv } of events) got.push(`${prevKv?.modRevision}>${kv?.modRevision}`);
      if (canceled) got.push('canceled');
      return readMs === 0 || events.length === 0;
    },
    drained: () => member.clock.after(readMs),
    fail: assert.fail,
  });
  for (let i = 0; i < count; i += 1)
    stream.create({ ...range, ...options, startRevision, watchId: 0n, fragment: false });
  return got;
}

async function writeAndCompact(member: RpcMember, puts: number): Promise<void> {
  for (let i = 0; i < puts; i += 1) await put(member, 'k', 'v');
  await member.ask(KV.Compact, { revision: member.revision });
}

const finishedCompactions = (member: RpcMember): number =>
  member.machine.state.store.compactionHashes().length;

for (const [what, settings] of [
  ['beyond the fan-out', { count: limits.watchFanOutMax + 1 }],
  ['in a large fan-out', { count: 2 * limits.watchFanOutMax + 1 }],
  ['whose stream is full for a moment', { count: 1, readMs: 1_000 }],
] as const) {
  test(`a watcher ${what} gets its events although they are compacted`, async () => {
    const member = new RpcMember();
    await put(member, 'k', 'v');
    const got = watch(member, settings);
    await writeAndCompact(member, 3);
    const late = watch(member, { startRevision: 4 });
    while (member.hub.counts.catchingUp > 0) await member.elapse(100);
    await member.elapse(100);
    assert.deepEqual(new Set(got), new Set(['2>3', '3>4', '4>5']));
    assert.equal(got.length, 3 * settings.count);
    assert.deepEqual(late, ['canceled']);
    assert.equal(finishedCompactions(member), 1);
  });
}

test('a watcher that gets a large revision in slices outlives a compaction', async () => {
  const member = new RpcMember({ flags: ['--quota-backend-bytes=1000000000'] });
  for (let i = 0; i < 6; i += 1) await put(member, `k${i}`, 'v'.repeat(1_000_000));
  const got = watch(member, {});
  await member.ask(KV.DeleteRange, range);
  await writeAndCompact(member, 2);
  for (let second = 0; second < 5; second += 1) await member.elapse(1_000);
  assert.deepEqual(got.slice(5), ['7>8', 'undefined>9', '9>10']);
});

for (const [what, readMs, heldSeconds] of [
  ['does not read', 40_000, 10],
  ['reads too slowly', 5_000, 30],
] as const) {
  test(`a client that ${what} holds a compaction back for ${heldSeconds} s`, async () => {
    const member = new RpcMember();
    const got = watch(member, { readMs });
    await writeAndCompact(member, 50);
    for (let second = 1; second <= 45; second += 1) {
      await member.elapse(1_000);
      assert.equal(finishedCompactions(member), second < heldSeconds ? 0 : 1, `at ${second} s`);
    }
    assert.equal(got.at(-1), 'canceled');
  });
}
