import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/processes/peers.ts';
import { narrowTo } from './only.ts';
import type { Suite } from './suite.ts';

const suites: readonly Suite[] = [
  {
    name: 'one',

    files: ['src/etcd/state/{lease,alarm}/*.test.ts'],
    commands: ['false'],
  },
  { name: 'two', files: ['src/etcd/state/watch/watch.test.ts'] },
];

function selected(list: string) {
  const found = narrowTo(list, suites);
  if ('problem' in found) return found.problem;
  return found.suites.map(({ name, files = [], commands = [] }) => [name, ...commands, ...files]);
}

test('a folder selects its files, however it is written, and no command or other suite', () => {
  const files = globSync('src/etcd/state/lease/*.test.ts', { cwd: repositoryRoot }).sort();
  for (const path of [
    'src/etcd/state/lease',
    './src/etcd/state/lease/',
    join(repositoryRoot, 'src/etcd/state/lease'),
  ])
    assert.deepEqual(selected(path), [['one', ...files]]);
  assert.deepEqual(selected('src/etcd/state/watch/watch.test.ts, src/etcd/state/lease'), [
    ['one', ...files],
    ['two', 'src/etcd/state/watch/watch.test.ts'],
  ]);
});

test('a path that selects nothing is refused, also beside one that does', () => {
  assert.match(String(selected('src/et')), /^there is no test in src\/et: give/);
  assert.match(String(selected('src/etcd/state/lease,lease')), /^there is no test in lease:/);
  assert.match(String(selected(' , ')), /^name a folder/);
  assert.match(String(selected('test/faults/fuzz')), /other suites: "\.ci\/run --long fuzz"$/);
});

test('a file of any tier runs in its own suite, alone', () => {
  for (const [suite, file] of [
    ['seeds', 'src/etcd/storage/backend/lmdb/lmdb-backend.seeds.test.ts'],
    ['fuzz', 'test/faults/fuzz/json.test.ts'],
  ] as const)
    assert.deepEqual(selected(file), [[suite, file]]);
});

test("a note names the suites with the rest of a folder's tests", () => {
  const found = narrowTo('src/etcd/state/watch', suites);
  assert.ok('notes' in found);
  assert.match(found.notes.join(), /1 test file; more are in other suites: "\.ci\/run unit/);
});

test('the runner fails without running anything if nothing matches', () => {
  const args = ['test/run/run.ts', 'test', '--only=src/nowhere'];
  const ran = spawnSync(process.execPath, args, { cwd: repositoryRoot, encoding: 'utf8' });
  assert.deepEqual([ran.status, ran.stdout], [1, '']);
  assert.match(ran.stderr, /there is no test in src\/nowhere/);
});
