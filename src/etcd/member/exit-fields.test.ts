import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { type ExitReason, exitError } from '../../base/reports/exit-reason.ts';
import { exitFields } from './exit-fields.ts';

const coded = (code: string | number): Error => Object.assign(new Error('failed'), { code });
const damageAfter = (cause: Error): Error => exitError('DamagedData', 'unreadable', { cause });

const rows: readonly (readonly [string, unknown, ExitReason])[] = [
  ['a cause with a code', new Error('outer', { cause: exitError('NoData', 'inner') }), 'NoData'],
  ["lmdb's code for a missing page", new Error('outer', { cause: coded(-30_797) }), 'DamagedData'],
  ["lmdb's code for a full map", coded(-30_792), 'Other'],
  ['a check that found no file', damageAfter(coded('ENOENT')), 'DamagedData'],
  ['a check that could not read the disk', damageAfter(coded('EIO')), 'DamagedData'],
  ['a check that a full disk interrupted', damageAfter(coded('ENOSPC')), 'Other'],
  ['a check without permission', damageAfter(coded('EACCES')), 'Other'],
  ['an I/O error outside a check', coded('EIO'), 'Other'],
  ['a message alone', new Error('MDB_CORRUPTED: has already been bootstrapped'), 'Other'],
];

for (const [name, error, reason] of rows) {
  test(`the exit reason of ${name} is ${reason}`, () => {
    assert.deepEqual(exitFields(error), { error, 'exit-reason': reason });
  });
}

test("three of lmdb's own errors mean damage", () => {
  const { nativeAddon } = createRequire(import.meta.url)('lmdb') as {
    nativeAddon: { lmdbError(status: number): void };
  };
  const names: string[] = [];
  // lmdb numbers its errors upwards from here.
  for (let status = -30_799; status < -30_700; status++) {
    try {
      nativeAddon.lmdbError(status);
    } catch (error) {
      if (exitFields(error)['exit-reason'] !== 'DamagedData') continue;
      names.push((error as Error).message.replace(/:.*/s, ''));
    }
  }
  assert.deepEqual(names, ['MDB_PAGE_NOTFOUND', 'MDB_CORRUPTED', 'MDB_INVALID']);
});
