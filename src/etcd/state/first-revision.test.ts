import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../test/support/storage/memory-backend.ts';
import { readFirstRevision, recordFirstRevision } from './first-revision.ts';

test('the first revision is fixed before the first leader and never changes', async () => {
  const backend = new MemoryBackend();
  await recordFirstRevision({ backend, store: { currentRevision: 12 } }, { hasSeenNoLeader: true });
  await recordFirstRevision(
    { backend, store: { currentRevision: 99 } },
    { hasSeenNoLeader: false },
  );
  assert.equal(backend.read(readFirstRevision), 12);
  assert.equal(backend.afterPowerLoss().read(readFirstRevision), 12);
});

test('a restored store forgets the first revision of the former cluster', async () => {
  const backend = new MemoryBackend();
  for (const currentRevision of [12, 99]) {
    await recordFirstRevision({ backend, store: { currentRevision } }, { hasSeenNoLeader: true });
  }
  assert.equal(backend.read(readFirstRevision), 99);
});

test('a member that joins is told the first revision, or has none', async () => {
  const state = { backend: new MemoryBackend(), store: { currentRevision: 1 } };
  await recordFirstRevision(state, { hasSeenNoLeader: false });
  assert.equal(state.backend.read(readFirstRevision), undefined);
  await recordFirstRevision(state, { hasSeenNoLeader: false, firstRevision: 12 });
  assert.equal(state.backend.read(readFirstRevision), 12);
});
