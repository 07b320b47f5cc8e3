import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Change, Line, noData, snapshotOf } from '../../../../test/sim/backup/line.ts';
import { foundInFiles } from '../../../../test/support/storage/found-in-files.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { silentLog } from '../../../base/log.ts';
import { noProgress } from '../../../base/progress.ts';
import { findPrefixKeys } from './prefix-keys.ts';
import { defaultMember, restoreSnapshot } from './restore.ts';

/** Each change is one revision. */
function dataOf(changes: readonly Change[]) {
  const about = { number: 1, clusterId: 1n, began: 'founded', data: noData } as const;
  const line = new Line({ ...about, states: new Map() }, 0);
  for (const change of changes) line.write([change], 0);
  return line.data;
}

/** `/a` puts that key, and `-/a` deletes it. */
function find(prefix: string, ...names: readonly string[]) {
  const { entries } = dataOf(
    names.map((key) => (key.startsWith('-') ? { key: key.slice(1) } : { key, value: 'x' })),
  );
  const keys = findPrefixKeys({ entries: () => entries }, undefined, utf8Bytes(prefix));
  return { ...keys, kept: entries.flatMap((entry, at) => (keys.has(entry) ? [at] : [])) };
}

test('only the last record of each live key of the prefix is kept', () => {
  const names = ['/a/1', '/a/2', '/b/1', '/a/1', '-/a/2', '/a/3', '-/a/3', '/a/3', '/a', '/a0'];
  const { count, kept } = find('/a/', ...names);
  assert.deepEqual([count, kept], [2, [3, 7]]);
  assert.equal(find('/a/', '/a/1', '-/a/1').count, 0);
});

test('a prefix has neighbours only if live keys go on both with and without a slash', () => {
  for (const [prefix, names, expected] of [
    ['/a', ['/a/1', '/ab/1'], true],
    ['/a', ['/a/1', '/a', '/b/1'], false],
    ['/a', ['/a/1', '/ab/1', '-/ab/1'], false],
    ['a-', ['a-1', 'a-2/x'], false],
    ['/a/', ['/a/1', '/a//2'], false],
  ] as const) {
    assert.equal(find(prefix, ...names).hasNeighbours, expected, names.join());
  }
});

test('no other data is on the disk at any moment of a move, so a kill leaves none', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'prefix-keys-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const data = dataOf(
    [10, 900, 9_000].flatMap((size) => [
      { key: `/a/${size}`, value: 'HIDDEN'.repeat(size) },
      { key: `/b/HIDDEN${size}`, value: 'HIDDEN'.repeat(size) },
      { key: `/a/${size}`, value: 'MOVED'.repeat(size) },
    ]),
  );
  const [path, dataDir] = [join(dir, 'snapshot'), join(dir, 'data')];
  writeFileSync(path, snapshotOf(data));
  const keys = findPrefixKeys({ entries: () => data.entries }, undefined, utf8Bytes('/a/'));
  let isDone = false;
  const from = {
    historyId: '',
    revision: 1,
    history: undefined,
    moved: { keys, fromClusterId: '1' },
  };
  const restoring = restoreSnapshot(
    path,
    { member: defaultMember, dataDir, bump: 1_000, from },
    { log: silentLog, progress: noProgress },
  ).finally(() => (isDone = true));
  const [whileStaged, onDisk] = [new Set<string>(), () => foundInFiles(dataDir, /HIDDEN|MOVED/g)];
  for (; !isDone; await yieldToLoop()) {
    if (!existsSync(join(dataDir, 'member.tmp'))) continue;
    try {
      for (const word of onDisk()) whileStaged.add(word);
    } catch (error) {
      // Another thread renames files meanwhile.
      assert.equal((error as NodeJS.ErrnoException).code, 'ENOENT');
    }
  }
  await restoring;
  assert.deepEqual([[...whileStaged], onDisk()], [['MOVED'], ['MOVED']]);
});
