/** Large writes get segments without zeros, which grow with each write. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { loggingDisk } from '../../../../test/support/storage/logging-disk.ts';
import { newDisk } from '../../../../test/support/storage/wal-history.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { silentLog } from '../../../base/log.ts';
import { WalLossError } from './replay.ts';
import { Wal } from './wal.ts';

const dir = '/member/wal';
const options = { segmentBytes: 65_536, fillStepBytes: 2_048, largeWriteBytes: 2_000 };
const [small, large] = [100, 4_000];

async function newLog() {
  const [memory, lines] = [await newDisk(), [] as string[]];
  const disk = loggingDisk(memory, lines);
  const wal = await Wal.create(dir, new Uint8Array([8, 1]), disk, options);
  let index = 0;
  const append = async (bytes: number, count = 1): Promise<void> => {
    for (let i = 0; i < count; i += 1) {
      const data = Buffer.alloc(bytes, 1);
      await wal.append([{ type: 0, term: 1, index: ++index, data }], undefined, true);
      await yieldToLoop();
    }
  };
  const last = async () =>
    `${dir}/${(await memory.list(dir)).findLast((name) => name.endsWith('.wal'))}`;
  const lastBytes = async () => await (await memory.open(await last(), 'read')).size();
  /** Appends until the next segment has begun. */
  const rotate = async (bytes: number): Promise<void> => {
    for (const first = await last(); (await last()) === first; ) await append(bytes);
  };
  const reopen = async () => {
    await wal.close();
    lines.length = 0;
    return await Wal.open(dir, { index: 0, term: 0 }, disk, silentLog, options);
  };
  return { wal, memory, lines, append, last, lastBytes, rotate, reopen };
}

test('the disk gets each byte of large writes once', async () => {
  const { lines, append, rotate } = await newLog();
  await rotate(large);
  lines.length = 0;
  await append(large, 100);
  const sizes = [...lines.join('\n').matchAll(/ (\d+) bytes at/g)].map(([, size]) => Number(size));
  assert.ok(sizes.reduce((sum, size) => sum + size) < 1.05 * 100 * large);
});

test('small writes get a filled segment, also with a large one among them', async () => {
  const { append, rotate, lastBytes } = await newLog();
  await append(small, 100);
  await append(large);
  await rotate(small);
  assert.equal(await lastBytes(), options.segmentBytes);
});

test('small writes after large ones rarely make the file grow, and then get filled ones', async () => {
  const { append, rotate, lastBytes } = await newLog();
  await rotate(large);
  await append(small, 10);
  const sizes = new Set<number>();
  for (let i = 0; i < 100; i += 1) sizes.add(await append(small).then(lastBytes));
  assert.ok(sizes.size < 10, `${sizes.size} sizes`);
  await rotate(small);
  assert.equal(await lastBytes(), options.segmentBytes);
});

test('a volume that is nearly full gets a filled segment for large writes too', async () => {
  const { wal, rotate, lastBytes } = await newLog();
  await wal.releaseUnneeded();
  await rotate(large);
  assert.equal(await lastBytes(), options.segmentBytes);
  await rotate(large);
  assert.ok((await lastBytes()) < large, 'the volume has room again');
});

test('a start copies a file that has grown, because its last write may have failed', async () => {
  const { append, rotate, lines, reopen, last } = await newLog();
  await rotate(large);
  await append(large, 3);
  await reopen();
  assert.ok(lines.includes(`rename ${await last()}.tmp ${await last()}`));
});

test('no failed write leaves a grown file with the size of a filled one', async () => {
  let exactEnds = 0;
  for (let missing = 0; missing <= 64; missing += 8) {
    const { wal, memory, lines, append, rotate, lastBytes } = await newLog();
    await rotate(large);
    await rotate(large);
    const bytes = options.segmentBytes - (await lastBytes()) - missing;
    // Where zeros must come first, it is their write that fails.
    memory.failSync(1);
    lines.length = 0;
    await assert.rejects(append(bytes));
    exactEnds += Number(lines.some((line) => line.endsWith(`8 bytes at ${options.segmentBytes}`)));
    assert.notEqual(await lastBytes(), options.segmentBytes);
    await wal.close();
  }
  assert.equal(exactEnds, 1);
});

test('a hole in a file that has grown is not taken for a torn write', async () => {
  const { memory, append, rotate, reopen, last } = await newLog();
  await rotate(large);
  await append(large, 3);
  memory.contents(await last()).fill(0, 5_120, 5_632);
  await assert.rejects(reopen(), WalLossError);
});
