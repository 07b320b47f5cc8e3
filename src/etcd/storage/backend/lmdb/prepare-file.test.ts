import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { MemoryDisk } from '../../../../../test/support/storage/memory-disk.ts';
import { utf8Bytes } from '../../../../base/bytes.ts';
import { silentLog } from '../../../../base/log.ts';
import type { Disk } from '../../file-system/disk.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { checkpointName, dataName, prepareFile } from './prepare-file.ts';

const key = utf8Bytes('key');

/** A cleanly closed store with one key. */
async function closedStore(t: TestContext, isSynced: boolean): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'etcdts-prepare-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced });
  backend.write((txn) => txn.put('index', key, Buffer.alloc(100_000)));
  await backend.close();
  return dir;
}

/** Mimics the kernel, which reports an earlier write failure once and marks the pages clean. */
function failingOnce(): Disk {
  let hasFailed = false;
  return {
    ...bound(nodeDisk),
    open: async (path, mode) => {
      const file = await nodeDisk.open(path, mode);
      if (!path.endsWith('state.lmdb')) return file;
      const sync = async (): Promise<void> => {
        if (hasFailed) return await file.sync();
        hasFailed = true;
        throw new Error('EIO: i/o error, fdatasync');
      };
      return {
        sync,
        size: () => file.size(),
        read: (into, position) => file.read(into, position),
        write: (bytes, position) => file.write(bytes, position),
        writeDurably: (bytes, position) => file.writeDurably(bytes, position),
        truncate: (size) => file.truncate(size),
        close: () => file.close(),
      };
    },
  };
}

function bound(disk: Disk): Disk {
  return {
    list: (path) => disk.list(path),
    exists: (path) => disk.exists(path),
    makeDir: (path) => disk.makeDir(path),
    remove: (path) => disk.remove(path),
    removeDir: (path) => disk.removeDir(path),
    rename: (from, to) => disk.rename(from, to),
    syncDir: (path) => disk.syncDir(path),
    lock: (path) => disk.lock(path),
    open: (path, mode) => disk.open(path, mode),
  };
}

test('an earlier process’s failed write after a checkpoint is harmless', async (t) => {
  const dir = await closedStore(t, true);
  const backend = await LmdbBackend.open({ dir, disk: failingOnce(), log: silentLog });
  assert.equal(backend.latest.get('index', key)?.length, 100_000);
  await backend.close();
});

test('the end of a checkpoint is rewritten in case the disk acknowledged but lost it', async (t) => {
  const dir = await closedStore(t, true);
  const data = readFileSync(join(dir, dataName));
  const disk = new MemoryDisk();
  await disk.makeDir('/store');
  disk.place(`/store/${checkpointName}`, readFileSync(join(dir, checkpointName)));
  disk.place(`/store/${dataName}`, Buffer.from(data).fill(0, data.length - 50_000));
  const file = await disk.open(`/store/${dataName}`, 'write');
  await file.write(data, 0);
  disk.lieAtSync(1);
  await file.sync();
  disk.kill();
  await prepareFile({ dir: '/store', disk, log: silentLog });
  disk.remount();
  assert.ok(data.equals(disk.contents(`/store/${dataName}`)));
});

test('a store that was filled without syncs is refused when one of its writes failed', async (t) => {
  const dir = await closedStore(t, false);
  const opened = LmdbBackend.open({ dir, disk: failingOnce(), log: silentLog });
  await assert.rejects(opened, /EIO/u);
});

test('a file shorter than its checkpoint is rejected with recovery advice', async (t) => {
  const dir = await closedStore(t, true);
  truncateSync(join(dir, 'state.lmdb'), 20 * 4096);
  const opened = LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
  await assert.rejects(opened, /state\.lmdb has 81920 bytes, its checkpoint needs .* again/u);
});
