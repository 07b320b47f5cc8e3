import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import type { Work } from '../work.ts';
import type { Revision } from './change-feed.ts';
import { ChangesWriter } from './changes-writer.ts';
import { ClaimLost } from './stream-claim.ts';

test('a writer that has lost its claim releases the feed that waits for room', async (t) => {
  const writer = new ChangesWriter({
    work: { clock: new ManualClock() } as Partial<Work> as Work,
    ...{ clusterId: '1', series: 's', holdMs: 0, mergeEveryFiles: 10, troubled: () => {} },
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
