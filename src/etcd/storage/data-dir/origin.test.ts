import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLog } from '../../../base/log.ts';
import { systemRandom } from '../../../base/random.ts';
import type { Disk } from '../file-system/disk.ts';
import { nodeDisk } from '../file-system/node-disk.ts';
import { Wal } from '../wal/wal.ts';
import { DataDir } from './data-dir.ts';
import { noOrigin, type OriginOptions, openOrigin, writeOrigin } from './origin.ts';

test('an origin lasts through restarts, and never through a new beginning', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'origin-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const [dir, folder] = [new DataDir(root, ''), join(root, 'member')];
  mkdirSync(folder);
  const start = (more: Partial<OriginOptions> = {}) => {
    const options = { dir, disk: nodeDisk, isJoining: false, isForced: false, revision: 7 };
    return openOrigin({ ...options, random: systemRandom, log: silentLog, ...more });
  };
  assert.equal((await start({ isJoining: true })).kind, 'unknown');
  const [unfinished, founded] = [await start(), await start()];
  assert.equal(founded.kind, 'founded');
  assert.notEqual(founded.id, unfinished.id, 'without a log the data begins anew');
  await (await Wal.create(dir.wal, Uint8Array.of(), nodeDisk, { segmentBytes: 4_096 })).close();
  assert.deepEqual(await start(), founded);

  const { id, ...forced } = await start({ isForced: true });
  assert.deepEqual(forced, { kind: 'forced', source: founded.id, revision: 7, bumpedRevision: 0 });
  assert.notEqual(id, founded.id);

  await writeOrigin(nodeDisk, folder, { ...noOrigin, kind: 'restored', source: '0001abcd' });
  const restored = await start();
  assert.match(`${restored.id} ${restored.source}`, /^[0-9a-f]{16} 0001abcd$/);

  const noSpace = Object.assign(new Error('full'), { code: 'ENOSPC' });
  const full: Disk = { ...nodeDisk, rename: () => Promise.reject(noSpace) };
  assert.deepEqual(await start({ isForced: true, disk: full }), noOrigin);
  assert.notEqual((await start()).id, restored.id);

  writeFileSync(join(folder, 'origin'), '{"id":');
  assert.equal((await start()).kind, 'unknown');
});
