/** lmdb's list of free pages, when it is long and scattered. A fault here can end the process. */
import assert from 'node:assert/strict';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { rounds } from '../../../../../test/support/rounds.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { assertSoundPages } from '../../../../../test/support/storage/sound-pages.ts';
import { emptyBytes, utf8Bytes } from '../../../../base/bytes.ts';
import { systemClock } from '../../../../base/clock.ts';
import { silentLog } from '../../../../base/log.ts';
import { seededRandom } from '../../../../base/random.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import type { PinnedRead } from '../backend.ts';
import { WriteBehindBackend } from '../write-behind/write-behind.ts';
import { decodeCheckpoint } from './checkpoint-file.ts';
import { pagesWrittenBetween } from './free-list.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { newestMeta } from './lmdb-page.ts';
import { checkpointName, dataName, pageBytes } from './prepare-file.ts';

/** Two of these values fill a page. */
const [keys, valueBytes] = [8_000, 1_500];

const openAt = (dir: string) =>
  LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });

function put(backend: LmdbBackend, count: number, pick: (at: number) => number, bytes: number) {
  backend.write((txn) => {
    for (let at = 0; at < count; at += 1)
      txn.put('index', utf8Bytes(String(1e6 + pick(at))), new Uint8Array(bytes));
  });
}

/** Checks the last commit, and the last checkpoint, which later commits must leave alone. */
function assertSound(dir: string): void {
  assertSoundPages(dir);
  assertSoundPages(dir, decodeCheckpoint(readFileSync(`${dir}/${checkpointName}`)).metaPages);
}

function folder(t: TestContext): string {
  const dir = mkdtempSync(`${tmpdir()}/etcdts-free-list-`);
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Mixes small and scattered writes with checkpoints, restarts and defragmentations. */
async function churn(t: TestContext, seed: number, steps: number): Promise<void> {
  const base = folder(t);
  const random = seededRandom(seed);
  const anyKey = () => random.below(keys);
  let dir = `${base}/first`;
  let backend = await openAt(dir);
  put(backend, keys, (at) => at, valueBytes);
  await backend.checkpoint();
  for (let step = 0; step < steps; step += 1) {
    const draw = random.below(20);
    if (draw < 7) put(backend, 1 + random.below(10), anyKey, valueBytes);
    else if (draw < 10) put(backend, 1_500, anyKey, valueBytes);
    // No run of free pages is long enough for this value.
    else if (draw < 13) put(backend, 1, () => keys, 200_000 + random.below(200_000));
    else if (draw < 17) {
      assertSound(dir);
      await backend.checkpoint();
    } else {
      const next = draw < 19 ? dir : `${base}/${step}`;
      if (next !== dir) await backend.copyTo(next);
      await backend.close();
      if (next !== dir) rmSync(dir, { recursive: true });
      dir = next;
      backend = await openAt(dir);
    }
  }
  await backend.close();
}

// This seed aborted in `mdb_freelist_save` when the binding kept its list between commits.
test('a commit survives a search that reaches the oldest free page', (t) => churn(t, 6, 60));

function remove(backend: LmdbBackend, count: number, pick: (at: number) => number) {
  for (let first = 0; first < count; first += 200) {
    backend.write((txn) => {
      for (let at = first; at < Math.min(count, first + 200); at += 1)
        txn.delete('index', utf8Bytes(String(1e6 + pick(at))));
    });
  }
}

/** Frees every second of 4,000 pages, and later the others: no record has two neighbours. */
async function freeInTurns(backend: LmdbBackend, between: () => void): Promise<void> {
  put(backend, 4_000, (at) => at, 3_000);
  remove(backend, 2_000, (at) => 2 * at);
  between();
  remove(backend, 2_000, (at) => 2 * at + 1);
  put(backend, 1, () => keys, 1);
  await backend.checkpoint();
}

test('neighbours that were freed at different times take large values', async (t) => {
  const dir = folder(t);
  const backend = await openAt(dir);
  await freeInTurns(backend, () => {});
  const sizeBytes = backend.sizeBytes();
  for (let i = 0; i < 100; i++) put(backend, 1, () => i, 100_000);
  assert.ok(backend.sizeBytes() - sizeBytes < 2e6, 'at least 8 of the 10 MB found free pages');
  assertSound(dir);
  await backend.close();
});

test('a large value finds a long run behind newer, short ones', async (t) => {
  const dir = folder(t);
  const below = await openAt(dir);
  put(below, 8_000, (at) => at, 3_000);
  remove(below, 1_000, (at) => at);
  remove(below, 3_000, (at) => 2_000 + 2 * at);
  const backend = new WriteBehindBackend(below, systemClock);
  const commit = async (value: Uint8Array): Promise<void> => {
    backend.write((txn) => txn.put('meta', utf8Bytes('value'), value));
    await backend.checkpoint();
  };
  for (let i = 0; i < 10; i++) await commit(emptyBytes);
  const sizeBytes = below.sizeBytes();
  await commit(new Uint8Array(500_000));
  assert.equal(below.sizeBytes(), sizeBytes);
  assertSound(dir);
  await backend.close();
});

test('a transaction loads only the newest records', async (t) => {
  const dir = folder(t);
  const first = await openAt(dir);
  put(first, 5_000, (at) => at, 3_000);
  remove(first, 500, (at) => at);
  remove(first, 2_000, (at) => 1_000 + 2 * at);
  await first.close();
  // A store that has not grown since it was opened does not sort its list.
  const backend = await openAt(dir);
  const sizeBytes = backend.sizeBytes();
  put(backend, 1, () => keys, 500_000);
  assert.ok(backend.sizeBytes() >= sizeBytes + 500_000, 'the old, long run is not found');
  await backend.close();
});

test('the pages of a pin stay out of a sorted list until it is closed', async (t) => {
  const dir = folder(t);
  const backend = await openAt(dir);
  const pins: PinnedRead[] = [];
  await freeInTurns(backend, () => pins.push(backend.pin()));
  const pin = pins[0] ?? assert.fail();
  const large = Buffer.alloc(100_000, 'x');
  const putLarge = (first: number): void => {
    for (let i = first; i < first + 50; i++)
      backend.write((txn) => txn.put('meta', Buffer.of(i), large));
    assertSound(dir);
  };
  putLarge(0);
  const values = Array.from(pin.range('index', emptyBytes, undefined), ([, value]) => value);
  assert.equal(values.filter((value) => Buffer.alloc(3_000).equals(value)).length, 2_000);
  pin.close();
  const sizeBytes = backend.sizeBytes();
  putLarge(50);
  assert.ok(backend.sizeBytes() - sizeBytes < 2.5e6, 'half of the 5 MB found free pages');
  await backend.close();
});

const seed = testSeed();
test(`every page stays either used or free (seed ${seed})`, (t) => churn(t, seed, rounds(40)));

test('the free list tells which pages the commits after a checkpoint have written', async (t) => {
  const dir = folder(t);
  const random = seededRandom(1);
  const backend = await openAt(dir);
  const fd = openSync(`${dir}/${dataName}`, 'r');
  put(backend, keys, (at) => at, valueBytes);
  for (const count of [1_500, 1_500, 20, 200, 20]) {
    await backend.checkpoint();
    const before = readFileSync(`${dir}/${dataName}`);
    for (let commit = 0; commit < 3; commit += 1)
      put(backend, count, () => random.below(keys), valueBytes);
    const after = readFileSync(`${dir}/${dataName}`);
    const isTold = pagesWrittenBetween(fd, newestMeta(before), newestMeta(after));
    const pageOf = (file: Buffer, at: number) =>
      file.subarray(at * pageBytes, (at + 1) * pageBytes);
    const pages = [...isTold.keys()].slice(2);
    const written = pages.filter((at) => !pageOf(before, at).equals(pageOf(after, at)));
    assert.deepEqual(
      written.filter((at) => isTold[at] === 0),
      [],
    );
    // Each page that is told in vain wastes a turn on a slow disk.
    const toldCount = pages.filter((at) => isTold[at] === 1).length;
    assert.ok(toldCount <= 1.2 * written.length, `${toldCount} told, ${written.length} written`);
  }
  closeSync(fd);
  await backend.close();
});
