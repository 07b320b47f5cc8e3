import assert from 'node:assert/strict';
import test from 'node:test';
import { readWholeFile } from '../../../src/etcd/storage/file-system/disk.ts';
import { MemoryDisk } from './memory-disk.ts';

/** A file of two durable sectors, after an overwrite of the second has failed to sync. */
async function afterFailedSync(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const file = await disk.open('/f', 'create');
  await disk.syncDir('/');
  await file.writeDurably(Buffer.alloc(1_024, 'a'), 0);
  disk.failSync(1);
  await assert.rejects(file.writeDurably(Buffer.alloc(512, 'b'), 512), { code: 'EIO' });
  disk.kill();
  return disk;
}

async function letterAt(disk: MemoryDisk, position: number): Promise<string> {
  return String.fromCharCode((await readWholeFile(disk, '/f'))[position] ?? 0);
}

test('after a failed sync the cache shows what the disk lacks, and a sync does not mend it', async () => {
  const disk = await afterFailedSync();
  assert.equal(await letterAt(disk, 600), 'b');
  const file = await disk.open('/f', 'write');
  await file.write(Buffer.alloc(512, 'c'), 0);
  await file.sync();
  disk.remount();
  assert.equal(await letterAt(disk, 0), 'c');
  assert.equal(await letterAt(disk, 600), 'a');
});

test('after a failed sync, writing the same bytes again brings them to the disk', async () => {
  const disk = await afterFailedSync();
  const file = await disk.open('/f', 'write');
  await file.writeDurably(Buffer.alloc(512, 'b'), 512);
  disk.crash();
  assert.equal(await letterAt(disk, 600), 'b');
});
