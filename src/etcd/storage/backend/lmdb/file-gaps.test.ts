import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { utf8Bytes } from '../../../../base/bytes.ts';
import { silentLog } from '../../../../base/log.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { decodeCheckpoint, encodeCheckpoint, pageCountOf } from './checkpoint-file.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { pageBytes } from './prepare-file.ts';

const sectorBytes = 512;

/** Allocates pages at the end of the file and frees some in the same transaction. */
function leaveGaps(backend: LmdbBackend, round: number): void {
  const key = (i: number): Uint8Array => utf8Bytes(`key-${round}-${i}`);
  backend.write((txn) => {
    for (let i = 0; i < 200; i++) txn.put('index', key(i), Buffer.alloc(i % 3 === 0 ? 9_000 : 300));
    for (let i = 0; i < 200; i += 2) txn.delete('index', key(i));
  });
}

function gapPagesOf(path: string): number {
  const { size, blocks } = statSync(path);
  return Math.max(0, size - blocks * sectorBytes) / pageBytes;
}

function emptyPagesOf(path: string): number {
  const pages = readFileSync(path);
  const empty = Buffer.alloc(pageBytes);
  let count = 0;
  for (let at = 0; at < pages.length; at += pageBytes) {
    if (empty.compare(pages, at, at + pageBytes) === 0) count += 1;
  }
  return count;
}

async function withStore(work: (dir: string) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'etcdts-gaps-'));
  try {
    await work(dir);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

/** Writes a sparse file that leaves all-zero pages unallocated. */
async function writeAnew(path: string, bytes: Uint8Array): Promise<void> {
  await nodeDisk.remove(path);
  const file = await nodeDisk.open(path, 'create');
  for (let at = 0; at < bytes.length; at += pageBytes) {
    const page = bytes.subarray(at, at + pageBytes);
    if (page.some((byte) => byte !== 0)) await file.write(page, at);
  }
  await file.close();
}

const open = (dir: string): Promise<LmdbBackend> =>
  LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });

test('a checkpoint leaves no page of the file unallocated', async () => {
  await withStore(async (dir) => {
    const path = join(dir, 'state.lmdb');
    const backend = await open(dir);
    // The second case needs more than one batch of pages.
    for (const rounds of [3, 40]) {
      for (let round = 0; round < rounds; round++) leaveGaps(backend, 100 * rounds + round);
      assert.ok(emptyPagesOf(path) > 0, 'lmdb left no gap: nothing was tested');
      await backend.checkpoint();
      assert.equal(gapPagesOf(path), 0);
      const checkpoint = decodeCheckpoint(readFileSync(join(dir, 'checkpoint')));
      assert.ok(checkpoint.isWhole && checkpoint.metaPages !== undefined);
      assert.equal(pageCountOf(checkpoint.metaPages) * pageBytes, backend.sizeBytes());
    }
    await backend.close();
  });
});

test('a store of version 0.1.0, which has gaps, loses them at its first checkpoint', async () => {
  await withStore(async (dir) => {
    const path = join(dir, 'state.lmdb');
    const older = await open(dir);
    leaveGaps(older, 1);
    await older.close();
    // Version 0.1.0 did not mark the file as whole and left unwritten pages unallocated.
    const { metaPages } = decodeCheckpoint(readFileSync(join(dir, 'checkpoint')));
    await writeAnew(join(dir, 'checkpoint'), encodeCheckpoint({ isWhole: false, metaPages }));
    await writeAnew(path, readFileSync(path));
    assert.ok(emptyPagesOf(path) > 0, 'there is no gap: nothing was tested');
    const backend = await open(dir);
    await backend.checkpoint();
    assert.equal(gapPagesOf(path), 0);
    await backend.close();
  });
});
