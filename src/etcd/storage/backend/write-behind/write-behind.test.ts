import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { ManualClock, turns } from '../../../../../test/support/manual-clock.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { backendContract } from '../../../../../test/support/storage/backend-contract.ts';
import { MemoryBackend } from '../../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes as b, utf8Text } from '../../../../base/bytes.ts';
import { silentLog } from '../../../../base/log.ts';
import { type Random, seededRandom } from '../../../../base/random.ts';
import { limits } from '../../../config/limits.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import type { Bucket, Changes, ReadTxn, WriteTxn } from '../backend.ts';
import { countPartially } from '../backend.ts';
import { LmdbBackend } from '../lmdb/lmdb-backend.ts';
import { partialMark } from './commit-parts.ts';
import { WriteBehindBackend } from './write-behind.ts';

const base = mkdtempSync(`${tmpdir()}/etcdts-behind-`);
after(() => rmSync(base, { recursive: true, force: true }));
let next = 0;

function openLmdb(): Promise<LmdbBackend> {
  const dir = `${base}/${next++}`;
  return LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
}

backendContract(
  'write-behind on memory',
  async () => new WriteBehindBackend(new MemoryBackend(), new ManualClock()),
);
backendContract(
  'write-behind on lmdb',
  async () => new WriteBehindBackend(await openLmdb(), new ManualClock()),
);

test('pins are bounded and leave a reader slot for checkpoints', async () => {
  const backend = new WriteBehindBackend(await openLmdb(), new ManualClock());
  const pins = [];
  const write = async (i: number): Promise<void> => {
    backend.write((txn) => txn.put('meta', b('key'), b(`${i}`)));
    await backend.drain();
  };
  for (let i = 0; i < limits.storePinsMax; i++) {
    // Write between pins, because pins of the same state may share a reader slot.
    await write(i);
    pins.push(backend.pin());
  }
  await write(-1);
  assert.throws(() => backend.pin(), /too many requests/);
  await backend.checkpoint();
  assert.equal(utf8Text(pins[7]?.get('meta', b('key')) as Uint8Array), '7');
  for (const pin of pins) pin.close();
  backend.pin().close();
  await backend.close();
});

/** A store whose commits are completed or failed by the test. */
class HeldBackend extends MemoryBackend {
  held: { end: () => Promise<void>; fail: (error: Error) => void } | undefined;
  commits = 0;

  override commit(parts: Iterable<Changes>, isWhole = true): Promise<void> {
    assert.equal(this.held, undefined, 'one commit at a time');
    this.commits += 1;
    return new Promise((resolve, reject) => {
      const end = async (): Promise<void> => {
        this.held = undefined;
        await super.commit(parts, isWhole);
        resolve();
        await turns(2);
      };
      const fail = (error: Error): void => {
        this.held = undefined;
        reject(error);
      };
      this.held = { end, fail };
    });
  }
}

function setUp(): { below: HeldBackend; clock: ManualClock; backend: WriteBehindBackend } {
  const below = new HeldBackend();
  const clock = new ManualClock();
  return { below, clock, backend: new WriteBehindBackend(below, clock) };
}

const buckets: readonly Bucket[] = ['index', 'history', 'meta'];

function contents(txn: ReadTxn): string {
  return buckets
    .flatMap((bucket) =>
      [...txn.range(bucket, b(''), undefined)].map(
        ([key, value]) => `${bucket}/${utf8Text(key)}=${utf8Text(value)}`,
      ),
    )
    .join(' ');
}

/** A transaction that also records its own number. */
function scribble(seed: number, number: number): (txn: WriteTxn) => void {
  return (txn) => {
    const random = seededRandom(seed + number);
    txn.put('meta', b('n'), b(String(number)));
    txn.append('history', b(String(number).padStart(6, '0')), b('h'.repeat(random.below(50))));
    for (let i = random.below(6); i > 0; i--) {
      const key = b(`k${random.below(30)}`);
      if (random.below(3) === 0) txn.delete('index', key);
      else txn.put('index', key, b(`v${random.below(1_000)}`));
    }
  };
}

void test('writes are committed after a delay or once enough are pending', async () => {
  const { below, clock, backend } = setUp();
  backend.write((txn) => txn.put('meta', b('a'), b('1')));
  await turns();
  assert.equal(below.commits, 0);
  clock.advance(limits.pendingWriteMs);
  await turns();
  assert.equal(below.commits, 1);
  await below.held?.end();
  assert.equal(contents(below.latest), 'meta/a=1');
  backend.write((txn) => txn.put('index', b('k'), Buffer.alloc(limits.commit.keysBytes)));
  assert.equal(below.commits, 2);
});

const largeRecord = Buffer.alloc(limits.commit.historyBytes);

/** A transaction with enough history for a commit of its own. */
function writeLarge(backend: WriteBehindBackend, number: number): void {
  backend.write((txn) => {
    txn.append('history', Uint8Array.of(number), largeRecord);
    txn.put('meta', b('n'), Uint8Array.of(number));
  });
}

/** The last history key, the number in `meta`, and the mark of a partial state. */
function progressOf(txn: ReadTxn): (number | undefined)[] {
  const [last] = txn.range('history', b(''), undefined, { reverse: true, limit: 1 });
  return [last?.[0][0], txn.get('meta', b('n'))?.[0], partialMark(txn)?.[0]];
}

void test('history is committed ahead of the keys, and the store is marked until they follow', async () => {
  const { below, backend } = setUp();
  const commit = async (start: () => unknown): Promise<(number | undefined)[]> => {
    start();
    await below.held?.end();
    return progressOf(below.latest);
  };
  await commit(() => writeLarge(backend, 1));
  assert.deepEqual(await commit(() => backend.drain()), [1, 1, undefined]);
  assert.deepEqual(await commit(() => writeLarge(backend, 2)), [2, 1, 1]);
  assert.deepEqual(await commit(() => writeLarge(backend, 3)), [3, 1, 1]);
  assert.deepEqual(backend.read(progressOf).slice(0, 2), [3, 3]);
  assert.deepEqual(await commit(() => backend.drain()), [3, 3, undefined]);
});

void test('checkpoints and pins never see part of a transaction, however commits fall', async () => {
  const seed = testSeed();
  console.log(`checkpoints seed ${seed}`);
  const random = seededRandom(seed);
  const below = await openLmdb();
  const dir = `${base}/${next - 1}`;
  const backend = new WriteBehindBackend(below, new ManualClock());
  const keysEach = limits.commit.partChangesMax + 1;
  const checkWhole = (txn: ReadTxn): number => {
    const [history = 0, meta = 0] = progressOf(txn);
    assert.equal(history, meta);
    const values = [...txn.range('index', b(''), undefined)].map(([, value]) => value[0]);
    assert.deepEqual([...new Set(values)], meta === 0 ? [] : [meta]);
    return meta;
  };
  let isWriting = true;
  let written = 0;
  const write = async (): Promise<void> => {
    for (; written < 40; await turns(1 + random.below(20))) {
      await backend.room();
      written += 1;
      backend.write((txn) => {
        txn.append('history', Uint8Array.of(written), largeRecord);
        for (let i = 0; i < keysEach; i++) txn.put('index', b(`k${i}`), Uint8Array.of(written));
        txn.put('meta', b('n'), Uint8Array.of(written));
      });
      if (random.below(4) > 0) continue;
      const pin = backend.pin();
      assert.equal(checkWhole(pin), written);
      pin.close();
    }
    isWriting = false;
  };
  const checkpoints = async (): Promise<void> => {
    for (let copies = 0; isWriting; copies += 1) {
      await turns(random.below(60));
      const promised = written;
      // The second call falls into the first, and has to wait for it.
      await Promise.all([backend.checkpoint(), turns(5).then(() => backend.checkpoint())]);
      const copy = `${dir}-${copies}`;
      cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('-lock') });
      const opened = await LmdbBackend.open({ dir: copy, disk: nodeDisk, log: silentLog });
      assert.equal(partialMark(opened.latest), undefined);
      assert.ok(checkWhole(opened.latest) >= promised);
      await opened.close();
      rmSync(copy, { recursive: true });
    }
  };
  await Promise.all([write(), checkpoints()]);
  await backend.close();
});

void test('a large commit goes in bounded parts, with each part of the index in key order', async () => {
  const below = new MemoryBackend();
  const parts: string[][] = [];
  const commit = below.commit.bind(below);
  below.commit = (given, isWhole) => {
    function* watched(): Iterable<Changes> {
      for (const part of given) {
        const changes: string[] = [];
        part.forEach(({ bucket, key, keyStart, keyLength }) => {
          changes.push(`${bucket}/${key.toString('utf8', keyStart, keyStart + keyLength)}`);
        });
        parts.push(changes);
        yield part;
      }
    }
    return commit(watched(), isWhole);
  };
  const backend = new WriteBehindBackend(below, new ManualClock());
  const { partChangesMax } = limits.commit;
  const keys = Array.from({ length: 2 * partChangesMax }, (_, i) => `k${(i * 7_919) % 10_007}`);
  backend.write((txn) => {
    txn.put('meta', b('n'), b('1'));
    for (const key of keys) txn.put('index', b(key), b(''));
    txn.append('history', b('h'), b(''));
  });
  await backend.drain();
  const index = keys.toSorted().map((key) => `index/${key}`);
  assert.deepEqual(parts.flat(), [
    'local/partial',
    'history/h',
    ...index,
    'meta/n',
    'local/partial',
  ]);
  assert.deepEqual(
    parts.map(({ length }) => length),
    [partChangesMax, partChangesMax, 4],
  );
});

void test('a range over pending writes triggers an early commit', () => {
  const { below, backend } = setUp();
  backend.write((txn) => txn.put('index', b('a'), b('1')));
  backend.read((txn) => txn.count('index', b(''), undefined));
  backend.write((txn) => txn.put('index', b('b'), b('1')));
  assert.equal(below.commits, 1);
});

void test('a range without pending writes goes straight to the underlying store', () => {
  const { below, backend } = setUp();
  backend.write((txn) => {
    for (const key of ['m', 'b', 'x']) txn.put('index', b(key), b('1'));
  });
  const keysIn = (from: string, to: string): string[] =>
    backend.read((txn) => [...txn.range('index', b(from), b(to))].map(([key]) => utf8Text(key)));
  assert.deepEqual(keysIn('c', 'm'), []);
  assert.deepEqual(keysIn('y', 'z'), []);
  assert.equal(
    backend.read((txn) => txn.count('history', b(''), undefined)),
    0,
  );
  backend.write((txn) => txn.put('index', b('c'), b('1')));
  assert.equal(below.commits, 0, 'nothing was merged');
  assert.deepEqual(keysIn('c', 'n'), ['c', 'm']);
  backend.write((txn) => txn.put('index', b('d'), b('1')));
  assert.equal(below.commits, 1);
});

void test('a checkpoint includes all earlier writes', async () => {
  const { below, backend } = setUp();
  backend.write((txn) => txn.put('meta', b('a'), b('1')));
  const first = backend.checkpoint();
  backend.write((txn) => txn.put('meta', b('a'), b('2')));
  await below.held?.end();
  await first;
  assert.equal(contents(below.afterPowerLoss().latest), 'meta/a=1');
});

void test('a failed commit refuses writes, room and checkpoints, and reads go on', async () => {
  const { below, clock, backend } = setUp();
  backend.write((txn) => txn.put('meta', b('a'), b('1')));
  clock.advance(limits.pendingWriteMs);
  await turns();
  const failed = backend.checkpoint();
  below.held?.fail(new Error('no space'));
  await assert.rejects(failed, /no space/);
  assert.throws(() => backend.write((txn) => txn.put('meta', b('a'), b('2'))), /no space/);
  await assert.rejects(backend.room() ?? Promise.resolve(), /no space/);
  await assert.rejects(backend.checkpoint(), /no space/);
  assert.equal(backend.read(contents), 'meta/a=1');
  await backend.close();
  assert.equal(contents(below.afterKill().latest), '');
});

void test('backpressure applies once too many bytes are pending', async () => {
  const { below, backend } = setUp();
  const large = Buffer.alloc(limits.pendingBacklogBytesMax / 2 - 100);
  assert.equal(backend.room(), undefined);
  for (let i = 0; i < 3; i++) backend.write((txn) => txn.put('meta', b(`k${i}`), large));
  const room = backend.room();
  assert.notEqual(room, undefined);
  await below.held?.end();
  await room;
  assert.equal(backend.room(), undefined);
});

void test('draining commits at once and waits for it', async () => {
  const { below, backend } = setUp();
  await backend.drain();
  assert.equal(below.commits, 0, 'nothing waits');
  backend.write((txn) => txn.put('meta', b('a'), b('1')));
  const drained = backend.drain();
  await turns();
  assert.equal(below.commits, 1);
  assert.equal(contents(below.afterKill().latest), '');
  await below.held?.end();
  await drained;
  assert.equal(contents(below.afterKill().latest), 'meta/a=1');
});

/**
 * At every step: reads and pins see every write as if there were no layers, and a crash leaves what
 * some earlier transaction left, never less than the last finished commit.
 */
void test('it equals a store without layers at every step, and a crash leaves a prefix', async () => {
  const seed = testSeed();
  console.log(`write-behind seed ${seed}`);
  const random = seededRandom(seed);
  const { below, clock, backend } = setUp();
  const twin = new MemoryBackend();
  const after: string[] = [''];
  let committedAtLeast = 0;
  let committing = 0;
  const pins: { pin: ReturnType<WriteBehindBackend['pin']>; expected: string }[] = [];
  for (let step = 0; step < 400; step++) {
    switch (random.below(8)) {
      case 0:
        if (below.held === undefined) clock.advance(limits.pendingWriteMs);
        await turns(2);
        break;
      case 1:
        if (below.held !== undefined) {
          await below.held.end();
          committedAtLeast = committing;
        }
        break;
      case 2:
        if (pins.length < 4) pins.push({ pin: backend.pin(), expected: contents(twin.latest) });
        break;
      case 3:
        pins.splice(random.below(4), 1)[0]?.pin.close();
        break;
      case 4: {
        const fails = scribble(seed + step, 999_999);
        const planned = (txn: WriteTxn): void => {
          fails(txn);
          throw new Error('planned');
        };
        assert.throws(() => backend.write(planned), /planned/);
        break;
      }
      default: {
        const number = after.length;
        const write = scribble(seed, number);
        twin.write(write);
        backend.write(write);
        after.push(contents(twin.latest));
      }
    }
    if (below.held === undefined) committing = after.length - 1;
    const current = after.at(-1) as string;
    assert.equal(backend.read(contents), current);
    for (const { pin, expected } of pins) assert.equal(contents(pin), expected);
    backend.read((txn) => compareRanges(txn, twin.latest, random));
    const left = after.indexOf(contents(below.afterKill().latest));
    assert.ok(left >= committedAtLeast, `a crash leaves transaction ${left}`);
  }
  const drained = backend.close();
  for (let i = 0; i < 3; i++) {
    await turns(2);
    await below.held?.end();
  }
  await drained;
  assert.equal(contents(below.afterPowerLoss().latest), after.at(-1));
});

function compareRanges(found: ReadTxn, expected: ReadTxn, random: Random): void {
  const [from, to] = [b(`k${random.below(30)}`), b(`k${random.below(30)}`)];
  assert.equal(found.count('index', from, to), expected.count('index', from, to));
  const { count, next } = countPartially(found, 'index', from, to, 40);
  assert.equal(count, expected.count('index', from, next ?? to));
  const options = { reverse: random.below(2) === 0, limit: random.below(5) };
  const list = (txn: ReadTxn): string[] =>
    [...txn.range('index', from, to, options)].map(
      ([key, value]) => utf8Text(key) + utf8Text(value),
    );
  assert.deepEqual(list(found), list(expected));
  const value = (txn: ReadTxn): string => utf8Text(txn.get('index', from) ?? b('-'));
  assert.equal(value(found), value(expected));
}

void test('a small memory limit applies backpressure earlier', async () => {
  for (const memoryBytes of [0, 128 * 1024 * 1024]) {
    const backend = new WriteBehindBackend(new MemoryBackend(), new ManualClock(), { memoryBytes });
    backend.write((txn) => txn.put('history', Uint8Array.of(1), new Uint8Array(5 * 1024 * 1024)));
    assert.equal(backend.room() !== undefined, memoryBytes > 0);
    await backend.close();
  }
});

void test('values of every size read from lmdb are not overwritten by later reads', async () => {
  const below = await openLmdb();
  const sizes = [0, 300, 1, 5_000, 64, 15_000, 40_000, 300, 1_500_000, 7];
  const values = sizes.map((size, i) => Buffer.alloc(size, i + 1));
  below.write((txn) => {
    for (const [i, value] of values.entries()) txn.put('history', Uint8Array.of(i), value);
  });
  const backend = new WriteBehindBackend(below, new ManualClock());
  const pin = backend.pin();
  const latest = backend.read((txn) => txn);
  // The second pass over `latest` is served from the cache.
  const results = [pin, latest, latest].flatMap((txn) => [
    [...txn.range('history', Uint8Array.of(0), undefined)].map(([, value]) => value),
    values.map((_, i) => txn.get('history', Uint8Array.of(i))),
  ]);
  pin.close();
  await backend.close();
  for (const result of results)
    assert.deepEqual(
      result.map((value) => value && Buffer.from(value)),
      values,
    );
});
