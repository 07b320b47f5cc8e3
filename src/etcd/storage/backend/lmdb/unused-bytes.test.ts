import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLog } from '../../../../base/log.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { dataName, pageBytes } from './prepare-file.ts';

const secret = 'a password of a login';

/** Leaves the secret in the free memory of the process, from which lmdb takes its pages. */
function freeSecrets(): void {
  const blocks = Array.from({ length: 400 }, () => Buffer.allocUnsafeSlow(pageBytes).fill(secret));
  // Detaching frees a block at once. Its neighbours stay, so that it is not returned to the system.
  for (const block of blocks.filter((_, at) => at % 4 !== 0)) block.buffer.transfer(0);
}

test("neither the store's file nor its copy has what the process has freed", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'unused-bytes-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
  for (const valueBytes of [10, 1_500, 5_000]) {
    backend.write((txn) => {
      freeSecrets();
      for (let i = 0; i < 100; i++)
        txn.put('history', Buffer.from(`${valueBytes}/${i}`), Buffer.alloc(valueBytes));
    });
    await backend.drain();
  }
  freeSecrets();
  await backend.copyTo(join(dir, 'copy'));
  await backend.close();
  for (const folder of [dir, join(dir, 'copy')])
    assert.equal(readFileSync(join(folder, dataName)).includes(secret), false, folder);
});
