import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { turns } from '../../test/support/manual-clock.ts';
import { nodeDisk } from '../etcd/storage/file-system/node-disk.ts';
import { claimFolder, removeLeftovers, temporaryPrefix } from './temporary-folder.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

test('a claimed folder stays claimed after garbage collection', async (t) => {
  const temporary = mkdtempSync(join(tmpdir(), 'embedded-folder-'));
  t.after(() => rmSync(temporary, { recursive: true }));
  const folder = (name: string): string => {
    const path = join(temporary, temporaryPrefix + name);
    mkdirSync(join(path, 'member'), { recursive: true });
    return path;
  };
  await claimFolder(nodeDisk, folder('claimed'));
  writeFileSync(join(folder('left'), 'owner'), '');
  writeFileSync(join(folder('other'), 'owner'), '');
  symlinkSync(folder('claimed'), join(temporary, `${temporaryPrefix}link`));
  for (let i = 0; i < 5; i += 1) {
    collectGarbage();
    await turns(1);
  }
  await removeLeftovers(nodeDisk, temporary, 0);
  const left = readdirSync(temporary).map((name) => name.slice(temporaryPrefix.length));
  assert.deepEqual(left.sort(), ['claimed', 'link']);
  assert.ok(readdirSync(folder('claimed')).includes('member'));
});
