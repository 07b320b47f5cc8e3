import assert from 'node:assert/strict';
import { test } from 'node:test';
import { spaceFor } from './volume-space.ts';

test('reserved blocks count as free only for root on ext4', () => {
  const ext4 = { type: 0xef53, bsize: 1, blocks: 1_000_000, bfree: 54_096, bavail: 0 };
  const btrfs = { ...ext4, type: 0x9123683e };
  assert.equal(spaceFor(ext4, true).freeBytes, 50_000);
  assert.equal(spaceFor({ ...ext4, bfree: 4_000 }, true).freeBytes, 0);
  assert.equal(spaceFor(ext4, false).freeBytes, 0);
  assert.equal(spaceFor(btrfs, true).freeBytes, 0);
});

test('blocks count in their fragment size, not in the size of a transfer', () => {
  const virtiofs = { type: 0, bsize: 2 ** 20, frsize: 4_096, blocks: 512, bfree: 256, bavail: 256 };
  assert.deepEqual(spaceFor(virtiofs, false), { freeBytes: 2 ** 20, totalBytes: 2 ** 21 });
});
