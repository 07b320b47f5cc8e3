import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { nodeDisk } from '../file-system/node-disk.ts';
import { CopiedStore } from './copied-store.ts';
import { DataDir } from './data-dir.ts';

test('a store is a copy from each snapshot until it is found equal, across restarts', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'copied-store-'));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'member'));
  const dir = new DataDir(root, '');
  let path = dir.statePath(0);
  const open = () => CopiedStore.open(dir, nodeDisk, () => path);
  const running = await open();
  const indexes = async () => [running.index, (await open()).index];
  assert.deepEqual(await indexes(), [undefined, undefined]);
  path = dir.outlinePath(26);
  assert.deepEqual(await indexes(), [26, 26]);
  path = dir.statePath(26);
  await running.foundEqual(26);
  assert.deepEqual(await indexes(), [undefined, undefined]);
  // A defragmentation copies the member's own store.
  path += '-00000001';
  assert.deepEqual(await indexes(), [undefined, undefined]);
  writeFileSync(join(root, 'member/compared-state'), '2\0');
  assert.equal((await open()).index, 26);
  path = dir.statePath(40);
  await running.foundEqual(26);
  assert.deepEqual(await indexes(), [40, 40]);
});
