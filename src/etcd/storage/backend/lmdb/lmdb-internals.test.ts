/** Holds the real lmdb against those points of docs/internals/lmdb.md that no other test shows. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { silentLog } from '../../../../base/log.ts';
import { cFunction } from '../../../../base/system/c-library.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { buckets } from '../backend.ts';
import { ChunkPool, PendingWrites } from '../write-behind/pending-writes.ts';
import { FileTables } from './file-cursor.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { prepareOpen } from './lmdb-open.ts';
import {
  bodyBytes,
  newestMeta,
  nodeBytesMax,
  nodeHeadBytes,
  overflowPagesFor,
  transactionOf,
} from './lmdb-page.ts';
import { dataName, pageBytes } from './prepare-file.ts';

const key = Buffer.from('ky');

async function openStore(t: TestContext): Promise<{ backend: LmdbBackend; path: string }> {
  const dir = fs.mkdtempSync(`${tmpdir()}/etcdts-lmdb-internals-`);
  const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });
  t.after(async () => {
    await backend.close();
    fs.rmSync(dir, { recursive: true });
  });
  return { backend, path: `${dir}/${dataName}` };
}

function tablesIn(path: string): FileTables {
  const file = fs.readFileSync(path);
  return new FileTables(newestMeta(file), (target, at, length, position) =>
    file.copy(target, at, position, position + length),
  );
}

test('a value takes the overflow pages that we compute', async (t) => {
  const { backend, path } = await openStore(t);
  const pagesFor = (valueBytes: number): number => {
    backend.write((txn) => txn.put('index', key, Buffer.alloc(valueBytes)));
    return tablesIn(path).rootOf('index').overflowPages;
  };
  const inLeafBytesMax = nodeBytesMax - nodeHeadBytes - key.length;
  assert.equal(pagesFor(inLeafBytesMax), 0);
  for (const bytes of [inLeafBytesMax + 1, bodyBytes, bodyBytes + 1, bodyBytes + pageBytes + 1]) {
    assert.equal(pagesFor(bytes), overflowPagesFor(bytes), `${bytes} bytes`);
  }
});

test('a page names the transaction that wrote it', async (t) => {
  const { backend, path } = await openStore(t);
  backend.write((txn) => txn.put('history', key, key));
  backend.write((txn) => txn.put('index', key, key));
  const [file, tables] = [fs.readFileSync(path), tablesIn(path)];
  const writers = (['history', 'index'] as const).map((bucket) =>
    transactionOf(file.subarray((tables.rootOf(bucket).page as number) * pageBytes)),
  );
  const { transaction } = newestMeta(file);
  assert.deepEqual(writers, [transaction - 1, transaction]);
});

test('the reported sizes are those of the file', async (t) => {
  const { backend, path } = await openStore(t);
  backend.write((txn) => {
    for (let i = 0; i < 20; i++) txn.put('index', Buffer.of(i), Buffer.alloc(200 * i));
  });
  const tables = tablesIn(path);
  let usedPages = 2;
  for (const bucket of buckets) {
    const { branchPages, leafPages, overflowPages } = tables.rootOf(bucket);
    usedPages += branchPages + leafPages + overflowPages;
  }
  assert.equal(backend.sizeInUseBytes(), usedPages * pageBytes);
  assert.equal(backend.sizeBytes(), (newestMeta(fs.readFileSync(path)).lastPage + 1) * pageBytes);
  assert.equal(backend.latest.count('index', Buffer.of(), undefined), 20);
});

test('reads start no timer, and see each commit', async (t) => {
  const { backend } = await openStore(t);
  const timers = t.mock.method(globalThis, 'setTimeout');
  const read = () => backend.latest.get('index', key)?.[0];
  assert.equal(read(), undefined);
  backend.write((txn) => txn.put('index', key, Buffer.of(1)));
  assert.equal(read(), 1);
  const pin = backend.pin();
  const writes = new PendingWrites(new ChunkPool(0));
  writes.set('index', key, Buffer.of(2));
  const committed = backend.commit([writes]);
  read();
  await committed;
  assert.deepEqual([read(), pin.get('index', key)?.[0]], [2, 1]);
  pin.close();
  await backend.checkpoint();
  assert.equal(read(), 2);
  assert.equal(timers.mock.callCount(), 0);
  assert.equal(globalThis.setTimeout, timers);
});

test('the lock file fits the room that we allocate', async (t) => {
  const { path } = await openStore(t);
  prepareOpen(`${path}.unopened`, {});
  assert.equal(fs.statSync(`${path}-lock`).size, fs.statSync(`${path}.unopened-lock`).size);
});

test('transactions leave the lock file alone', async (t) => {
  if (process.platform !== 'linux' || cFunction('mmap') === undefined) {
    return t.skip("needs Linux's /proc and the C library");
  }
  const { backend, path } = await openStore(t);
  const before = fs.readFileSync(`${path}-lock`);
  backend.write((txn) => txn.put('index', key, key));
  backend.pin().close();
  assert.ok(before.equals(fs.readFileSync(`${path}-lock`)));
});
