import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { silentLog } from '../../base/log.ts';
import { LmdbBackend } from '../backend/lmdb-backend.ts';
import { nodeDisk } from '../io/node-disk.ts';
import { boundMappedStore, type MappedFiles, ProcessMappings } from './mapped-pages.ts';

const MIB = 1024 * 1024;

test('a sweep follows growth, stays within the store and its time, and spares a short memory', () => {
  const now = { resident: 30, free: 1_000, workedMs: 0 };
  const unmapped: string[] = [];
  const files: MappedFiles = {
    residentBytes: () => now.resident * MIB,
    freeMemoryBytes: () => now.free * MIB,
    store: () => ({ address: BigInt(100 * MIB), bytes: 40 * MIB }),
    unmap: ({ address, bytes }) => {
      unmapped.push(`${Number(address) / MIB}+${bytes / MIB}`);
      now.workedMs += 0.6;
      now.resident = 30;
    },
  };
  const clock = Object.assign(new ManualClock(), { monotonicMs: () => now.workedMs });
  const nextCheck = (): string[] => {
    clock.advance(250);
    return unmapped.splice(0);
  };
  boundMappedStore(files, clock);
  now.resident = 33;
  assert.deepEqual(nextCheck(), []);
  now.resident = 70;
  assert.deepEqual(nextCheck(), ['100+16', '116+16']);
  assert.deepEqual(nextCheck(), ['132+8']);
  assert.deepEqual(nextCheck(), []);
  Object.assign(now, { resident: 70, free: 39 });
  assert.deepEqual(nextCheck(), []);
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
  const mappings = new ProcessMappings();
  const store = mappings.store();
  assert.ok(store !== undefined);
  const residentBytes = process.memoryUsage.rss();
  mappings.unmap(store);
  assert.ok(process.memoryUsage.rss() < residentBytes - 10 * MIB);
  assert.ok(isWhole());
});
