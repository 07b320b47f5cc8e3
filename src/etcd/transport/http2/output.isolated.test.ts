import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { borrowBuffer, lendUntil } from '../../../base/buffers/lent-buffers.ts';
import { seededRandom } from '../../../base/random.ts';
import { limits } from '../../config/limits.ts';
import { Output, OutputBlocks } from './output.ts';

/** A socket that copies written bytes only when the test lets it accept them. */
class SlowSocket extends Duplex {
  readonly taken: Buffer[] = [];
  #given: Uint8Array[] = [];
  #done: (() => void) | undefined;
  isFast = false;

  override _read(): void {}

  override _write(chunk: Uint8Array, _: string, done: () => void): void {
    this.#give([chunk], done);
  }

  override _writev(chunks: { chunk: Uint8Array }[], done: () => void): void {
    this.#give(
      chunks.map(({ chunk }) => chunk),
      done,
    );
  }

  takeAll(): void {
    const done = this.#done;
    this.taken.push(...this.#given.map((bytes) => Buffer.from(bytes)));
    this.#given = [];
    this.#done = undefined;
    done?.();
  }

  #give(chunks: Uint8Array[], done: () => void): void {
    this.#given = chunks;
    this.#done = done;
    if (this.isFast) this.takeAll();
  }
}

/** A pool that counts the blocks it allocates. */
class CountedBlocks extends OutputBlocks {
  readonly made = new Set<Buffer>();

  override take(bytes: number): Buffer {
    const block = super.take(bytes);
    this.made.add(block);
    return block;
  }
}

test('a lent buffer is reused only after the socket has taken its bytes', async () => {
  const socket = new SlowSocket();
  const output = new Output(socket, new OutputBlocks());
  const buffer = borrowBuffer();
  const [first, last] = [buffer.subarray(0, 5_000), buffer.subarray(5_000, 5_010)];
  lendUntil(last, buffer);
  output.reference(first);
  output.chunkEnded(first);
  output.append(last);
  output.chunkEnded(last);
  output.reclaim();
  assert.ok(borrowBuffer() !== buffer);
  output.flush();
  assert.ok(borrowBuffer() !== buffer);
  socket.takeAll();
  await turns(1);
  output.reclaim();
  assert.ok(borrowBuffer() === buffer);
  output.reclaim();
  assert.ok(borrowBuffer() !== buffer);
});

test('sockets that share a block pool each get their own bytes, however slow they are', async () => {
  const seed = testSeed();
  console.log(`output seed ${seed}`);
  const random = seededRandom(seed);
  const blocks = new CountedBlocks();
  const sides = Array.from({ length: 4 }, () => {
    const socket = new SlowSocket();
    return { socket, output: new Output(socket, blocks), said: [] as Buffer[] };
  });
  for (let step = 0; step < 4_000; step++) {
    const { socket, output, said } = sides[random.below(4)] as (typeof sides)[number];
    const length = random.below(20) === 0 ? random.below(100_000) : random.below(3_000);
    const bytes = Buffer.alloc(length, step & 0xff);
    if (random.below(10) === 0) output.reference(bytes);
    else output.append(bytes);
    said.push(bytes);
    if (random.below(3) === 0) output.flush();
    if (random.below(4) === 0) socket.isFast = random.below(2) === 0;
    if (random.below(3) === 0) socket.takeAll();
    if (random.below(8) === 0) output.reclaim();
    if (random.below(16) === 0) await turns(1);
  }
  for (const { socket, output, said } of sides) {
    output.flush();
    socket.isFast = true;
    while (socket.writableLength > 0) {
      socket.takeAll();
      await turns(1);
    }
    assert.ok(Buffer.concat(said).equals(Buffer.concat(socket.taken)));
    assert.equal(output.unsentBytes, 0);
  }
});

test('the blocks of a slow socket are reused once they are sent', async () => {
  const blocks = new CountedBlocks();
  const socket = new SlowSocket();
  const output = new Output(socket, blocks);
  const bytes = Buffer.alloc(10_000);
  for (let round = 0; round < 200; round++) {
    for (let i = 0; i < 20; i++) output.append(bytes);
    output.flush();
    socket.takeAll();
    await turns(1);
    socket.takeAll();
    await turns(1);
  }
  assert.ok(blocks.made.size <= 12, `${blocks.made.size} blocks`);
});

test('small writes share one block, however long the socket takes', () => {
  const blocks = new CountedBlocks();
  const output = new Output(new SlowSocket(), blocks);
  for (let i = 0; i < 100; i++) {
    output.append(Buffer.alloc(100));
    output.flush();
  }
  assert.equal(blocks.made.size, 1);
});

test('reclaim frees a block that the socket finished sending without a drain event', () => {
  const blocks = new OutputBlocks();
  const socket = new SlowSocket();
  const output = new Output(socket, blocks);
  let drains = 0;
  socket.on('drain', () => drains++);
  output.append(Buffer.alloc(100));
  output.flush();
  output.reclaim();
  assert.equal(blocks.freeCount, 0);
  socket.takeAll();
  output.reclaim();
  assert.deepEqual([blocks.freeCount, drains], [1, 0]);
});

test('a closed socket gets no writes, and its bytes are no longer counted', () => {
  const socket = new SlowSocket();
  const output = new Output(socket, new OutputBlocks());
  output.append(Buffer.alloc(100));
  socket.destroy();
  output.flush();
  assert.equal(output.unsentBytes, 0);
  assert.deepEqual(socket.taken, []);
});

test('the pool keeps blocks while they are in use, then shrinks to a small reserve', () => {
  const { max, kept } = limits.http2FreeBlocks;
  const blocks = new OutputBlocks();
  const useAtOnce = (count: number): void => {
    for (const block of Array.from({ length: count }, () => blocks.take(1))) blocks.give(block);
  };
  useAtOnce(2 * max);
  assert.equal(blocks.freeCount, max);
  for (let i = 0; i < 3; i++) {
    blocks.trim();
    useAtOnce(max);
  }
  assert.equal(blocks.freeCount, max);
  blocks.trim();
  useAtOnce(max - 10);
  blocks.trim();
  assert.equal(blocks.freeCount, max - 10);
  blocks.trim();
  assert.equal(blocks.freeCount, kept);
});
