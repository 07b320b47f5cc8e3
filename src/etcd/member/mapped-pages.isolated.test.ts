import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLog } from '../../base/log.ts';
import { LmdbBackend } from '../storage/backend/lmdb/lmdb-backend.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type MappedFiles, processMappings, StoreUnmapper } from './mapped-pages.ts';

const MIB = 1024 * 1024;

test('a step stays within the store and its time, and does nothing where memory is short', () => {
  const now = { free: 1_000, workedMs: 0 };
  const unmapped: string[] = [];
  const files: MappedFiles = {
    freeMemoryBytes: () => now.free * MIB,
    store: () => ({ address: BigInt(100 * MIB), bytes: 40 * MIB }),
    unmap: ({ address, bytes }) => {
      unmapped.push(`${Number(address) / MIB}+${bytes / MIB}`);
      now.workedMs += 0.6;
    },
  };
  const unmapper = new StoreUnmapper(files, { monotonicMs: () => now.workedMs });
  const step = (): unknown[] => {
    unmapper.step();
    return [...unmapped.splice(0), unmapper.isUnderWay];
  };
  assert.deepEqual(step(), ['100+16', '116+16', true]);
  assert.deepEqual(step(), ['132+8', false]);
  assert.deepEqual(step(), ['100+16', '116+16', true]);
  now.free = 39;
  assert.deepEqual(step(), [false]);
});

const skip = process.platform === 'linux' ? false : 'only Linux unmaps';

test('an unmapped store keeps its contents, unsynced ones too', { skip }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'mapped pages-'));
  const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
  t.after(async () => {
    await backend.close();
    rmSync(dir, { recursive: true });
  });
  const values = Array.from({ length: 250 }, (_, i) => Buffer.alloc(MIB / 10, i));
  backend.write((txn) => {
    for (const value of values) txn.put('index', value.subarray(0, 1), value);
  });
  const isWhole = (): boolean =>
    values.every((value) =>
      value.equals(backend.latest.get('index', value.subarray(0, 1)) ?? Buffer.of()),
    );
  assert.ok(isWhole());
  const store = processMappings.store();
  assert.ok(store !== undefined);
  const residentBytes = process.memoryUsage.rss();
  processMappings.unmap(store);
  assert.ok(process.memoryUsage.rss() < residentBytes - 10 * MIB);
  assert.ok(isWhole());
});
