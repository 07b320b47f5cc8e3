import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { emptyBytes } from '../../../../base/bytes.ts';
import { type Cursor, IterableCursor, visitEntries } from '../../../../base/cursor.ts';
import { silentLog } from '../../../../base/log.ts';
import { type Random, seededRandom } from '../../../../base/random.ts';
import { historyKey } from '../../../state/mvcc/revision.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { type Backend, cursorsOf, type ReadTxn } from '../backend.ts';
import { WriteBehindBackend } from '../write-behind/write-behind.ts';
import { FileCursor, FileTables } from './file-cursor.ts';
import { FileTxn } from './file-txn.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { dataName, pageBytes } from './prepare-file.ts';

async function openStore(t: TestContext): Promise<{ backend: Backend; path: string }> {
  const dir = mkdtempSync(`${tmpdir()}/etcdts-cursor-`);
  const below = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });
  const backend = new WriteBehindBackend(below, new ManualClock());
  t.after(async () => {
    await backend.close();
    rmSync(dir, { recursive: true });
  });
  return { backend, path: `${dir}/${dataName}` };
}

function readAll(cursor: Cursor): Buffer[] {
  const found: Buffer[] = [];
  while (cursor.next()) {
    const value = Buffer.alloc(cursor.valueBytes);
    const middle = value.length >> 1;
    cursor.copyValue(value, middle, middle, value.length);
    cursor.copyValue(value, 0, 0, middle);
    found.push(Buffer.from(cursor.key), value);
  }
  return found;
}

/** Stops after every third entry. */
function visitAll(cursor: Cursor): Buffer[] {
  const found: Buffer[] = [];
  const visit = (bytes: Buffer, key: number, value: number, end: number): boolean => {
    found.push(Buffer.from(bytes.subarray(key, value)), Buffer.from(bytes.subarray(value, end)));
    return found.length % 6 !== 0;
  };
  for (let steps = 1; visitEntries(cursor, visit); steps++) assert.equal(found.length, 6 * steps);
  return found;
}

function drawKey(random: Random): Buffer {
  const number = random.below(400);
  return Buffer.from(`${number}`.padEnd(number, '.'));
}

/** The revisions lie on both sides of 2^32. */
function drawRevision(random: Random): Buffer {
  return historyKey(2 ** 32 - 150 + 3 * random.below(100), random.below(3));
}

/** Long keys make the tree deep; long values need overflow pages. */
function change(backend: Backend, random: Random, draw = drawKey): void {
  backend.write((txn) => {
    for (let i = 0; i < 60; i++) {
      const key = draw(random);
      const bytes = random.below(random.below(4) === 0 ? 10_000 : 100);
      if (random.below(4) === 0) txn.delete('history', key);
      else txn.put('history', key, Buffer.alloc(bytes, `${random.below(1e9)}`));
    }
  });
}

test('a cursor shows the pinned moment, whatever is pending, committing or written later', async (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const { backend } = await openStore(t);
  for (let round = 0; round < 12; round++) {
    change(backend, random);
    const committing = round % 2 === 1 ? backend.drain() : undefined;
    change(backend, random);
    if (round % 3 === 2) await backend.drain();
    const pin = backend.pin();
    const opening = cursorsOf(pin, round % 4 < 2 ? 'read' : 'mapped');
    const expected = readAll(new IterableCursor(pin.range('history', emptyBytes, undefined)));
    for (let later = 0; later < 3; later++) {
      change(backend, random);
      await Promise.all([committing, backend.checkpoint()]);
    }
    const open = await opening;
    assert.deepEqual(readAll(open('history')), expected);
    assert.deepEqual(visitAll(open('history')), expected);
    assert.deepEqual(readAll(open('alarm')), []);
    pin.close();
  }
});

for (const isMapped of [true, false]) {
  test(`a commit reads as its pin does, by ${isMapped ? 'the mapping' : 'read(2)'}`, async (t) => {
    const seed = testSeed();
    t.diagnostic(`SEED=${seed}`);
    const random = seededRandom(seed);
    const { backend } = await openStore(t);
    for (let round = 0; round < 12; round++) {
      // Without a pin, lmdb reuses the pages that the last round has kept.
      for (let i = 0; i < 2; i++)
        await backend.checkpoint().then(() => change(backend, random, drawRevision));
      const pin = backend.pin();
      const commit = await pin.laterCommit?.();
      assert.ok(commit);
      assert.equal(commit.mapping !== undefined, process.platform === 'linux');
      change(backend, random, drawRevision);
      await backend.checkpoint();
      const file = new FileTxn(isMapped ? commit : { ...commit, mapping: undefined });
      for (let i = 0; i < 20; i++) {
        const [from, to] = [drawRevision(random), i === 0 ? undefined : drawRevision(random)];
        const read = (txn: ReadTxn): Buffer =>
          Buffer.concat([
            txn.get('history', from) ?? from,
            ...[...txn.range('history', from, to)].flat(),
          ]);
        assert.ok(read(file).equals(read(pin)));
      }
      file.close();
      pin.close();
      assert.equal(await pin.laterCommit?.(), undefined);
    }
  });
}

test('a cursor fails on a damaged page, and reads nothing once its pin is closed', async (t) => {
  const { backend, path } = await openStore(t);
  const marker = randomBytes(16);
  backend.write((txn) => txn.put('history', Buffer.from('key'), marker));
  await backend.drain();
  const pin = backend.pin();
  const open = await cursorsOf(pin);
  const file = readFileSync(path);
  const page = Math.floor(file.indexOf(marker) / pageBytes);
  writeFileSync(path, file.fill(0, page * pageBytes, (page + 1) * pageBytes), { flag: 'r+' });
  assert.throws(() => readAll(open('history')), new RegExp(`damaged: page ${page}:`));
  pin.close();
  assert.throws(() => readAll(open('history')), /replaced or closed/);
});

test('a cursor does not touch the mapping once its pin is closed', async (t) => {
  const { backend } = await openStore(t);
  backend.write((txn) => txn.put('history', Buffer.from('key'), emptyBytes));
  await backend.drain();
  const pin = backend.pin();
  const open = await cursorsOf(pin, 'mapped');
  pin.close();
  assert.throws(() => readAll(open('history')), /replaced or closed/);
});

test('a cursor fails if its table has more or fewer entries than its root says', async (t) => {
  const { backend } = await openStore(t);
  backend.write((txn) => {
    for (const main of [2, 3]) txn.put('history', historyKey(main, 0), emptyBytes);
  });
  const pin = backend.pin();
  const commit = await pin.laterCommit?.();
  assert.ok(commit);
  const tables = new FileTables(commit.meta, (...where) => readSync(commit.fd, ...where));
  const read = (entries: number) =>
    readAll(new FileCursor(tables, { ...tables.rootOf('history'), entries }));
  assert.doesNotThrow(() => read(2));
  for (const entries of [1, 3]) assert.throws(() => read(entries), /does not match its count/);
  pin.close();
});
