import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { testSeed } from '../../../../../test/support/seed.ts';
import { emptyBytes } from '../../../../base/bytes.ts';
import { silentLog } from '../../../../base/log.ts';
import { seededRandom } from '../../../../base/random.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { FileCursor, FileTables } from '../lmdb/file-cursor.ts';
import { LmdbBackend } from '../lmdb/lmdb-backend.ts';
import { newestMeta } from '../lmdb/lmdb-page.ts';
import { dataName, pageBytes } from '../lmdb/prepare-file.ts';
import { TreePrefetch } from './tree-prefetch.ts';

const seed = testSeed();
const random = seededRandom(seed);
const dir = mkdtempSync(`${tmpdir()}/tree-prefetch-`);
after(() => rmSync(dir, { recursive: true }));

/** Long keys make a deep tree of few entries. Every fourth value has pages of its own. */
const keys = Array.from({ length: 2_000 }, (_, i) => Buffer.from(`${10_000 + i}`.padEnd(300, '.')));
const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });
backend.write((txn) => {
  for (const key of keys.toSorted(() => random.below(3) - 1)) {
    txn.put('index', key, Buffer.alloc(random.below(4) === 0 ? 2_000 + random.below(9_000) : 50));
  }
});
await backend.close();
const file = readFileSync(`${dir}/${dataName}`);
const tables = new FileTables(newestMeta(file), (target, at, length, position) =>
  file.copy(target, at, position, position + length),
);
const root = tables.rootOf('index');

/** A prefetch that fails if it reads a page that it has not loaded. */
function newPrefetch(bytes = file): { prefetch: TreePrefetch; loaded: Set<number> } {
  const loaded = new Set<number>();
  const prefetch = new TreePrefetch(
    {
      load: async (runs) => {
        for (const { page, count } of runs) for (let i = 0; i < count; i++) loaded.add(page + i);
      },
      read: (target, page) => {
        assert.ok(loaded.has(page), `page ${page} is read on the event loop`);
        bytes.copy(target, 0, page * pageBytes);
      },
    },
    root,
  );
  return { prefetch, loaded };
}

/** The pages that reading `count` entries from this key on touches. */
function pagesOf(from: Uint8Array, count: number): number[] {
  const pages: number[] = [];
  const noted = new FileTables(newestMeta(file), (target, at, length, position) => {
    // A cursor reads beyond the page that it needs. A value's read starts after its page's header.
    const end = position % pageBytes === 0 ? position + 1 : position + length;
    for (let page = Math.floor(position / pageBytes); page * pageBytes < end; page++)
      pages.push(page);
    return file.copy(target, at, position, end === position + 1 ? position + pageBytes : end);
  });
  pages.length = 0;
  const cursor = new FileCursor(noted, root, { from, to: undefined });
  for (let i = 0; i < count && cursor.next(); i++) {
    cursor.copyValue(Buffer.alloc(cursor.valueBytes), 0, 0, cursor.valueBytes);
  }
  return pages;
}

const sorted = (pages: Iterable<number>): number[] => [...new Set(pages)].sort((a, b) => a - b);

test(`a prefetch of keys loads exactly the pages that their reads touch (SEED=${seed})`, async () => {
  assert.ok(root.depth >= 3);
  const some = Array.from({ length: 50 }, () => keys[random.below(keys.length)] as Buffer);
  const { prefetch, loaded } = newPrefetch();
  await prefetch.keys(some);
  assert.deepEqual(sorted(loaded), sorted(some.flatMap((key) => pagesOf(key, 1))));
});

test(`a prefetch of a range loads its entries, and little else (SEED=${seed})`, async () => {
  for (let round = 0; round < 50; round++) {
    const [first, entriesMax] = [random.below(keys.length), 1 + random.below(300)];
    const end = Math.min(first + 1 + random.below(400), keys.length);
    const [from, entries] = [keys[first] as Buffer, Math.min(entriesMax, end - first)];
    const { prefetch, loaded } = newPrefetch();
    const done = await prefetch.range({ from, to: keys[end], entriesMax, bytesMax: Infinity });
    assert.equal(done.entries, entries);
    assert.deepEqual(done.next, first + entries < end ? keys[first + entries] : undefined);
    const needed = sorted(pagesOf(from, entries));
    assert.deepEqual(
      needed.filter((page) => !loaded.has(page)),
      [],
    );
    assert.ok(loaded.size <= 1.5 * needed.length + 6, `${loaded.size} pages for ${needed.length}`);
  }
});

test('a prefetch ends with an error where its pages have been reused', async () => {
  const { prefetch } = newPrefetch(Buffer.alloc(file.length, 1));
  await assert.rejects(prefetch.keys(keys), /reused/);
  const all = { from: emptyBytes, to: undefined, entriesMax: Infinity, bytesMax: Infinity };
  await assert.rejects(prefetch.range(all), /reused/);
});
