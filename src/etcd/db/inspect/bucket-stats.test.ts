import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import {
  decodeRangeResponse,
  type InternalRaftRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { exportBuckets } from '../../state/apply/state-transfer.ts';
import { bucketStats, hashKvOfBuckets } from './bucket-stats.ts';

function randomRequest(random: Random, revision: number): InternalRaftRequestInit {
  const key = utf8Bytes(`k${random.below(12)}`);
  switch (random.below(12)) {
    case 0:
      return { compaction: { revision: random.below(revision + 1), physical: true } };
    case 1:
      return { deleteRange: { key, rangeEnd: utf8Bytes('k5') } };
    case 2:
    case 3:
      return { deleteRange: { key } };
    default:
      return { put: { key, value: utf8Bytes(`value ${random.below(1000)}`) } };
  }
}

test('figures computed from the buckets match those of a running member', async (t) => {
  const seed = testSeed();
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  for (let round = 0; round < 8; round += 1) {
    const backend = new MemoryBackend();
    const machine = new StateMachine(backend);
    for (let i = random.below(80); i >= 0; i -= 1) {
      const { currentRevision } = machine.state.store;
      const applied = machine.apply(randomRequest(random, currentRevision));
      await applied.compaction?.done;
    }
    // Restart, because a running member answers with the cached hashes of recent compactions.
    await machine.restart();
    const { store } = machine.state;
    const pin = backend.pin();
    const source = exportBuckets(pin);
    const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), countOnly: true };
    const live = machine.apply({ range: everything });
    assert.equal(live.outcome.kind, 'answer');
    const { count } = decodeRangeResponse(live.outcome.body);
    assert.equal(bucketStats(source).totalKey, count);
    for (let revision = 0; revision <= store.currentRevision + 1; revision += 1) {
      const expected = await store.hashKv(revision).catch((error: Error) => error.message);
      let found: unknown;
      try {
        found = hashKvOfBuckets(source, revision);
      } catch (error) {
        found = `etcdserver: ${(error as Error).message}`;
      }
      if (typeof expected === 'string') assert.equal(found, expected);
      else {
        const { hash, compactRevision, hashRevision } = expected;
        assert.deepEqual(found, { hash, hashRevision, compactRevision }, `revision ${revision}`);
      }
    }
    pin.close();
  }
});
