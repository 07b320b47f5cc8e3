import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { type Log, silentLog } from '../../../base/log.ts';
import { checkDataDirKind, StartRefusal } from './data-dir-kind.ts';

/** Returns `ok` or the exit code and message, followed by the names that caused warnings. */
async function check(...names: readonly string[]): Promise<readonly string[]> {
  const disk = new MemoryDisk();
  for (const name of names) await disk.makeDir(`/data/${name}`);
  const warned: string[] = [];
  const log: Log = {
    ...silentLog,
    warn: (_words, fields) => void warned.push(String(fields?.['filename'])),
  };
  try {
    await checkDataDirKind(disk, '/data', log);
    return ['ok', ...warned];
  } catch (error) {
    assert.ok(error instanceof StartRefusal);
    return [`${error.exitCode} ${error.message}`, ...warned];
  }
}

test('a member’s directory or a missing one is accepted; unknown files are reported', async () => {
  assert.deepEqual(await check(), ['ok']);
  assert.deepEqual(await check('member'), ['ok']);
  assert.deepEqual(await check('member', 'snapshot', 'log'), ['ok', 'log', 'snapshot']);
});

test('the directory of a v2 proxy is refused, alone and beside a member’s', async () => {
  assert.deepEqual(await check('proxy'), ['2 v2 http proxy has already been deprecated in 3.6']);
  assert.deepEqual(await check('proxy', 'member'), [
    '1 invalid datadir; both member and proxy directories exist',
  ]);
});
