import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { copyFile } from './copy-file.ts';
import { readWholeFile } from './disk.ts';
import { nodeDisk } from './node-disk.ts';

test('a copy includes bytes that were only in the page cache, even after a remount', async () => {
  const disk = new MemoryDisk();
  const bytes = Buffer.alloc(2_500_000, 7);
  disk.place('/log', new Uint8Array(bytes.length));
  const file = await disk.open('/log', 'write');
  await file.write(bytes, 0);
  disk.failSync(1);
  await assert.rejects(file.sync(), /EIO/);
  disk.kill();
  await copyFile(disk, '/log', '/copy');
  disk.remount();
  assert.deepEqual(Buffer.from(await readWholeFile(disk, '/copy')), bytes);
  assert.notDeepEqual(Buffer.from(await readWholeFile(disk, '/log')), bytes);
});

test('a copy replaces an existing file, whatever the sizes', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'copy-file-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (const size of [0, 1, 1024 * 1024, 3_000_001]) {
    const bytes = Buffer.from(Array.from({ length: size }, (_, i) => (i * 31) % 251));
    writeFileSync(join(dir, 'from'), bytes);
    await copyFile(nodeDisk, join(dir, 'from'), join(dir, 'to'));
    assert.ok(readFileSync(join(dir, 'to')).equals(bytes), `${size} bytes`);
  }
});
