import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import type { Revision } from '../../client/change-feed.ts';
import type { Work } from '../work/work.ts';
import { ChangesWriter } from './changes-writer.ts';
import { ClaimLost } from './stream-claim.ts';

test('a writer that has lost its claim releases the feed that waits for room', async (t) => {
  const writer = new ChangesWriter({
    work: { clock: new ManualClock() } as Partial<Work> as Work,
    clusterId: '1',
    series: 's',
    holdMs: 0,
    mergeEveryFiles: 10,
    troubled: () => {},
    ttlsOf: async () => new Map(),
    recordAccess: async () => {},
    assertHeld: () => Promise.reject(new ClaimLost()),
  });
  const change = { key: Buffer.of(1), value: Buffer.alloc(20 * 2 ** 20), lease: 0n };
  const added = t.mock.fn();
  void writer.add({ revision: 2, changes: [change] } as unknown as Revision).then(added);
  await turns();
  assert.equal(added.mock.callCount(), 0);
  await assert.rejects(writer.run(t.signal), ClaimLost);
  await turns();
  assert.equal(added.mock.callCount(), 1);
});

test('the users are recorded before the keys that were written under them', async (t) => {
  const recorded = Promise.withResolvers<void>();
  const [write, recordAccess] = [
    t.mock.fn(async () => {}),
    t.mock.fn<(revision: number) => Promise<void>>(() => recorded.promise),
  ];
  const work = { clock: new ManualClock(), store: { write }, encryption: { recipients: [] } };
  const writer = new ChangesWriter({
    work: work as unknown as Work,
    clusterId: '1',
    series: 's',
    holdMs: 0,
    mergeEveryFiles: 10,
    troubled: () => {},
    ttlsOf: async () => new Map(),
    recordAccess,
    assertHeld: async () => {},
  });
  for (const revision of [2, 3]) await writer.add({ revision, changes: [], atMs: 0, isOld: false });
  writer.close();
  const running = writer.run(t.signal);
  await turns();
  assert.deepEqual([recordAccess.mock.calls[0]?.arguments, write.mock.callCount()], [[3], 0]);
  recorded.resolve();
  await running;
  assert.equal(write.mock.callCount(), 1);
});
