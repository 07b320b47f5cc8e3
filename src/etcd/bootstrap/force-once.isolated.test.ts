import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLog } from '../../base/log.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { Wal } from '../storage/wal/wal.ts';
import { recordForceToken, shouldForceNewCluster } from './force-once.ts';

async function withDataDir(body: (dir: DataDir) => Promise<void>): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'force-once-'));
  try {
    const dir = new DataDir(root, '');
    await nodeDisk.makeDir(join(root, 'member'));
    await body(dir);
  } finally {
    rmSync(root, { recursive: true });
  }
}

async function makeLog(dir: DataDir): Promise<void> {
  await (await Wal.create(dir.wal, new Uint8Array(1), nodeDisk, { segmentBytes: 4096 })).close();
}

test('each word counts once, and every copy stays as it was', async () => {
  await withDataDir(async (dir) => {
    await makeLog(dir);
    const file = join(dir.root, 'member', 'some');
    const kept = (word: string): string => {
      return readFileSync(join(dir.root, `before-recovery-${word}`, 'member', 'some'), 'utf8');
    };
    writeFileSync(file, 'first');
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), true);
    // After a crash before the note, the start forces again and keeps the first copy.
    writeFileSync(file, 'changed');
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), true);
    await recordForceToken(dir, 'a');
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), false);
    assert.equal(await shouldForceNewCluster(dir, 'b', silentLog), true);
    assert.deepEqual([kept('a'), kept('b')], ['first', 'changed']);
  });
});

test('an unfinished copy is made again', async () => {
  await withDataDir(async (dir) => {
    await makeLog(dir);
    await nodeDisk.makeDir(join(dir.root, 'before-recovery-a.tmp', 'member', 'half'));
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), true);
    assert.deepEqual(readdirSync(join(dir.root, 'before-recovery-a', 'member')), ['wal']);
  });
});

test('an empty directory is not forced, and a path is rejected as the word', async () => {
  await withDataDir(async (dir) => {
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), false);
    assert.deepEqual(readdirSync(dir.root), ['member']);
    await makeLog(dir);
    await assert.rejects(shouldForceNewCluster(dir, '../a', silentLog), /a word of letters/);
  });
});

test('without room for the copy nothing is forced, and the word still counts later', async (t) => {
  await withDataDir(async (dir) => {
    await makeLog(dir);
    const full = { ...(await fs.statfs(dir.root)), bfree: 0, bavail: 0 };
    t.mock.method(fs, 'statfs', async () => full);
    syncBuiltinESMExports();
    const refusal = await shouldForceNewCluster(dir, 'a', silentLog).catch(String);
    t.mock.restoreAll();
    syncBuiltinESMExports();
    assert.match(String(refusal), /no room for a copy of the data: .* and 0 are free/);
    assert.deepEqual(readdirSync(dir.root), ['member']);
    assert.equal(await shouldForceNewCluster(dir, 'a', silentLog), true);
  });
});
