import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { testSeed } from '../../../../../test/support/seed.ts';
import { emptyBytes, utf8Bytes } from '../../../../base/bytes.ts';
import { yieldToLoop } from '../../../../base/end-of-turn.ts';
import { silentLog } from '../../../../base/log.ts';
import { seededRandom } from '../../../../base/random.ts';
import { limits } from '../../../config/limits.ts';
import { Findings } from '../../../db/damage/findings.ts';
import { LmdbFile } from '../../../db/damage/lmdb-file.ts';
import { checkStructure } from '../../../db/damage/lmdb-structure.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { backendKeyBytesMax, buckets, type WriteTxn } from '../backend.ts';
import { writeCheckpoint } from '../lmdb/checkpoint-file.ts';
import { LmdbBackend } from '../lmdb/lmdb-backend.ts';
import { newestMeta, writeLastPage } from '../lmdb/lmdb-page.ts';
import { checkpointName, dataName, metaBytes, pageBytes } from '../lmdb/prepare-file.ts';
import { TreeBuilder } from './tree-builder.ts';

const seed = testSeed();
const root = mkdtempSync(`${tmpdir()}/packed-copy-`);
after(() => rmSync(root, { recursive: true }));

const openAt = (dir: string) => LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
const numbered = (at: number): Uint8Array => utf8Bytes(String(1e6 + at));

async function newStore(fill: (txn: WriteTxn) => void): Promise<string> {
  const dir = mkdtempSync(`${root}/`);
  const backend = await openAt(dir);
  backend.write(fill);
  await backend.close();
  return dir;
}

function contents(backend: LmdbBackend): string[] {
  return buckets.flatMap((bucket) =>
    Array.from(backend.latest.range(bucket, emptyBytes, undefined), (entry) =>
      [bucket, ...entry.map((bytes) => hash('sha1', bytes))].join(),
    ),
  );
}

function findingsIn(dir: string): string[] {
  const file = new LmdbFile(`${dir}/${dataName}`);
  const findings = new Findings();
  checkStructure(file, file.metas[0] ?? assert.fail('no meta page'), findings);
  file.close();
  return findings.described.map(({ kind }) => kind);
}

async function assertCopies(dir: string): Promise<void> {
  const original = await openAt(dir);
  await original.copyTo(`${dir}-copy`);
  assert.deepEqual(findingsIn(`${dir}-copy`), []);
  const copy = await openAt(`${dir}-copy`);
  assert.deepEqual(contents(copy), contents(original));
  await Promise.all([original.close(), copy.close()]);
}

test(`a copy has every entry of every bucket, of any length (seed ${seed})`, async () => {
  const random = seededRandom(seed);
  const upTo = (...bounds: number[]): number =>
    random.below(bounds[random.below(bounds.length)] as number);
  const bytesOf = (length: number): Buffer => Buffer.alloc(length, `${random.below(2 ** 32)}`);
  const dir = await newStore((txn) => {
    for (const bucket of buckets) {
      for (let i = upTo(2, 30, 300); i > 0; i--) {
        const key = bytesOf(1 + upTo(30, 30, backendKeyBytesMax));
        txn.put(bucket, key, bytesOf(upTo(1, 100, 2_200, 2_200, 20_000)));
      }
    }
  });
  await assertCopies(dir);
});

test('a leaked page does not block a copy, and is not in it', async () => {
  const dir = await newStore((txn) => {
    for (let i = 0; i < 100; i++) txn.put('history', numbered(i), new Uint8Array(1_000));
  });
  const file = Buffer.concat([readFileSync(`${dir}/${dataName}`), Buffer.alloc(pageBytes, 1)]);
  const { slot, lastPage } = newestMeta(file);
  writeLastPage(file, slot, lastPage + 1);
  writeFileSync(`${dir}/${dataName}`, file);
  const metaPages = file.subarray(0, metaBytes);
  await writeCheckpoint(nodeDisk, dir, checkpointName, { isWhole: true, metaPages });
  assert.deepEqual(findingsIn(dir), ['leaked']);
  await assertCopies(dir);
});

test('a damaged page fails the copy, and is named', async () => {
  const dir = await newStore((txn) => {
    for (let i = 0; i < 100; i++) txn.put('history', numbered(i), Buffer.alloc(1_000, `<${i}>`));
  });
  const file = readFileSync(`${dir}/${dataName}`);
  const page = Math.floor(file.indexOf('<50>') / pageBytes);
  writeFileSync(`${dir}/${dataName}`, file.fill(0, page * pageBytes, (page + 1) * pageBytes));
  const backend = await openAt(dir);
  await assert.rejects(backend.copyTo(`${dir}-copy`), new RegExp(`is damaged: page ${page}:`));
  await backend.close();
});

test('one turn of the event loop copies one step, of small or of large entries', async (t) => {
  const { entriesMax, bytesMax } = limits.copyStep;
  const large = new Uint8Array(bytesMax / 8);
  const backend = await openAt(
    await newStore((txn) => {
      for (let i = 0; i < 3 * entriesMax; i++) txn.append('index', numbered(i), emptyBytes);
      for (let i = 0; i < 24; i++) txn.append('history', numbered(i), large);
    }),
  );
  const { mock: added } = t.mock.method(TreeBuilder.prototype, 'add');
  const { mock: copiedNodes } = t.mock.method(TreeBuilder.prototype, 'copyNode');
  let isRunning = true;
  const copied = backend.copyTo(`${root}/stepped`).finally(() => (isRunning = false));
  const turns: { entries: number; bytes: number }[] = [];
  while (isRunning) {
    await yieldToLoop();
    const lengths = added.calls.map(({ arguments: [, , , , start, end] }) => end - start);
    const entries = lengths.length + copiedNodes.callCount();
    turns.push({ entries, bytes: lengths.reduce((sum, one) => sum + one, 0) });
    added.resetCalls();
    copiedNodes.resetCalls();
  }
  await copied;
  await backend.close();
  const most = (name: 'entries' | 'bytes'): number =>
    turns.reduce((max, turn) => Math.max(max, turn[name]), 0);
  // The test's own turn may fall on either side of the copy's.
  assert.ok(most('entries') >= entriesMax && most('entries') <= 2 * entriesMax);
  assert.ok(most('bytes') >= bytesMax && most('bytes') < 3 * bytesMax);
});
