import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { FolderStore } from '../destination/folder-store.ts';
import type { Work } from '../work/work.ts';
import { ClaimLost, StreamClaim } from './stream-claim.ts';

test('a stalled stream learns that it lost its claim, and leaves the new one alone', async (t) => {
  const folder = mkdtempSync(`${tmpdir()}/stream-claim-`);
  t.after(() => rmSync(folder, { recursive: true }));
  const takeOn = (machine: string): Promise<StreamClaim> => {
    // Waits end at once, and the timer that answers a question never fires.
    const clock = new ManualClock();
    t.mock.method(clock, 'after', async () => {});
    const work: Partial<Work> = { store: new FolderStore(folder), clock, machine, say: () => {} };
    return StreamClaim.take(work as Work, '1');
  };
  const stalled = await takeOn('one');
  await stalled.assertHeld();
  const next = await takeOn('another');
  await assert.rejects(stalled.assertHeld(), ClaimLost);
  await stalled.release();
  await next.assertHeld();
  await next.release();
  assert.deepEqual(readdirSync(folder), []);
});
