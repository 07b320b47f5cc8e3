import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes as b, emptyBytes } from '../../../base/bytes.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import type { InternalRaftRequestInit } from '../../../proto/generated/etcdserverpb.ts';
import { HashedSpans } from './hashed-spans.ts';
import { KvHasher } from './kv-hasher.ts';
import { historyKey } from './revision.ts';

const seed = testSeed();

function filled(rereadsHistory: boolean): StateMachine {
  const machine = new StateMachine(new MemoryBackend(), { rereadsHistory });
  for (let i = 0; i < 100; i++) machine.apply({ put: { key: b(`k${i}`), value: b('v') } });
  return machine;
}

function drawWrite(random: Random): InternalRaftRequestInit {
  const first = random.below(random.below(2) === 0 ? 5 : 100);
  const put = (i: number) => ({ key: b(`k${first + i}`), value: b('v'.repeat(random.below(99))) });
  if (random.below(4) === 0) return { deleteRange: { key: put(0).key } };
  if (random.below(8) > 0) return { put: put(0) };
  return { txn: { success: Array.from({ length: 12 }, (_, i) => ({ requestPut: put(i) })) } };
}

function contentsOf({ state: { backend, store } }: StateMachine): unknown {
  const keys = (['history', 'index', 'graves'] as const).map((bucket) =>
    backend.read((txn) => [...txn.range(bucket, emptyBytes, undefined)].map(([key]) => key.join())),
  );
  return [keys, store.compactionHashes()];
}

test(`a compaction that skips spans deletes and hashes as one that reads all (seed ${seed})`, async () => {
  const random = seededRandom(seed);
  const both = [filled(false), filled(true)] as const;
  const { store } = both[0].state;
  for (let round = 0; round < rounds(20); round++) {
    for (let left = random.below(round % 20 === 9 ? 200 : 8); left > 0; left--) {
      const write = drawWrite(random);
      for (const machine of both) machine.apply(write);
    }
    // Sometimes a second compaction waits behind the first.
    const first = store.currentRevision - 1 - random.below(4);
    const done = (random.below(5) === 0 ? [first, first + 1] : [first]).flatMap((revision) =>
      both.map(async (machine) => machine.apply({ compaction: { revision } }).compaction?.done),
    );
    await Promise.all(done);
    assert.deepEqual(contentsOf(both[0]), contentsOf(both[1]));
  }
});

test('a compaction reads an unchanged record again only for the corruption check', async () => {
  const hashOf = async (rereadsHistory: boolean, isDamaged: boolean) => {
    const machine = filled(rereadsHistory);
    const { backend, store } = machine.state;
    for (const revision of [99, 100, 101]) {
      if (isDamaged && revision === 101)
        backend.write((txn) => txn.delete('history', historyKey(50, 0)));
      await machine.apply({ compaction: { revision } }).compaction?.done;
    }
    return store.compactionHashes().at(-1)?.hash;
  };
  assert.equal(await hashOf(false, true), await hashOf(false, false));
  assert.notEqual(await hashOf(true, true), await hashOf(true, false));
});

test('spans stay few, and together have the hash of their records', () => {
  const [direct, whole, joined] = [new KvHasher(), new KvHasher(), new KvHasher()];
  const kept = new HashedSpans(whole, 4);
  for (let main = 1; main < 500; main++) {
    const keyValue = Buffer.alloc(main % 100 === 0 ? 70_000 : main, main);
    direct.record(main, 0, false, keyValue);
    kept.record(main, 0, keyValue);
    assert.ok(kept.spans.length <= 4);
  }
  kept.close(500);
  for (const span of kept.spans) joined.append(span);
  assert.deepEqual([whole.sum(), joined.sum()], [direct.sum(), direct.sum()]);
});
