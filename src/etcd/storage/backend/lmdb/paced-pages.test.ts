import assert from 'node:assert/strict';
import test from 'node:test';
import { ManualClock, turns } from '../../../../../test/support/manual-clock.ts';
import { slowShare } from '../../../../../test/support/storage/slow-share.ts';
import { DiskShare } from '../../file-system/disk-share.ts';
import type { FileRange } from '../../file-system/range-writeback.ts';
import { pacePages, probePages } from './paced-pages.ts';

const mib = 1024 * 1024;
const scattered = (count: number) => Uint8Array.from({ length: 2 * count }, (_, at) => at % 2);

/** Paces the pages beside a log that writes `bytes` every `everyMs`, until `writesMax`. */
async function pace(
  isWritten: Uint8Array,
  { bytes = 2_000, everyMs = 25, spreadMs = 8_000, writesMax = Number.POSITIVE_INFINITY },
) {
  const clock = new ManualClock(0);
  const share = slowShare(clock);
  const portions: (readonly FileRange[])[] = [];
  let isDone = false;
  const write = async (ranges: readonly FileRange[]) => void portions.push(ranges);
  const pacing = { share, spreadMs: () => spreadMs, fileBytes: () => 0, write };
  void pacePages(isWritten, pacing).then(() => (isDone = true));
  await turns(1);
  for (let writes = 0; !isDone; writes += 1) {
    clock.advance(everyMs);
    if (writes < writesMax) share.logWriteEnded(bytes);
    await turns(1);
  }
  const sentBytes = portions.flat().reduce((sum, range) => sum + range.bytes, 0);
  const requestsMax = Math.max(...portions.map((ranges) => ranges.length));
  return { portions, sentBytes, requestsMax, ms: clock.monotonicMs(), logged: share.loggedBytes };
}

test('few pages are spread evenly, one for a write of the log', async () => {
  const { sentBytes, requestsMax, ms } = await pace(scattered(100), {});
  assert.deepEqual([sentBytes, requestsMax], [100 * 4_096, 1]);
  assert.ok(ms > 7_800 && ms <= 8_000, `${ms} ms`);
});

test('a disk that is behind the time gets no larger portions', async () => {
  const { sentBytes, requestsMax, ms } = await pace(scattered(1_000), { everyMs: 100 });
  assert.deepEqual([sentBytes, requestsMax, ms], [1_000 * 4_096, 4, 25_000]);
});

test('a busy log cannot starve the pages: all are sent within 12 MiB of it', async () => {
  const { sentBytes, logged } = await pace(scattered(5_000), { bytes: mib / 4, everyMs: 1 });
  assert.equal(sentBytes, 5_000 * 4_096);
  assert.ok(logged <= 12 * mib, `${logged} bytes`);
});

test('large values are sent at twice the rate of the log, in whole ranges', async () => {
  const isWritten = new Uint8Array(2_048).fill(1);
  const { portions, requestsMax, logged } = await pace(isWritten, { bytes: mib / 2 });
  assert.deepEqual([portions.length, requestsMax, logged], [8, 1, 4 * mib]);
});

test('pages that somebody waits for also use the gaps between the writes of the log', async () => {
  const { sentBytes, requestsMax, ms } = await pace(scattered(100), { spreadMs: 0 });
  assert.deepEqual([sentBytes, requestsMax, ms], [100 * 4_096, 4, 0]);
});

test('once the log is quiet, the rest goes without pauses, but still in small portions', async () => {
  const { sentBytes, requestsMax, ms } = await pace(scattered(100), { writesMax: 4 });
  assert.deepEqual([sentBytes, requestsMax], [100 * 4_096, 4]);
  assert.ok(ms <= 100 + 750, `${ms} ms`);
});

/** Probes a disk that takes this many requests a second. */
async function probed(pages: number, perSecond: number) {
  const clock = new ManualClock(0);
  const share = new DiskShare(clock, () => clock.monotonicMs());
  let sent = 0;
  const write = async ({ length }: readonly FileRange[]) => {
    sent += length;
    clock.advance((length / perSecond) * 1_000);
  };
  await probePages(scattered(pages), { share, write });
  return { clock, share, result: { sent, isSlow: share.isSlow, needsProbe: share.needsProbe } };
}

for (const [what, pages, perSecond, expected] of [
  ['stops early on 120 writes', 1_000, 120, { sent: 16, isSlow: true, needsProbe: false }],
  ['finds 500 writes slow', 1_000, 500, { sent: 64, isSlow: true, needsProbe: false }],
  ['finds 3,000 writes fast', 1_000, 3_000, { sent: 128, isSlow: false, needsProbe: false }],
  ['proves nothing with few pages', 127, 120, { sent: 0, isSlow: false, needsProbe: true }],
] as const) {
  test(`a probe ${what}, and is due again after ten minutes`, async () => {
    const { clock, share, result } = await probed(pages, perSecond);
    assert.deepEqual(result, expected);
    clock.advance(600_001);
    assert.deepEqual([share.isSlow, share.needsProbe], [false, true]);
  });
}
