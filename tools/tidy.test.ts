import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkFolderCycles, checkSource, codeOnly, parseImports, tidyRepository } from './tidy.ts';

test('the repository follows its rules', () => {
  assert.deepEqual(tidyRepository(join(import.meta.dirname, '..')), []);
});

test('raft may not import consensus, node or a clock, except a type of base', () => {
  const source = [
    "import { Consensus } from '../consensus.ts';",
    "import { readFileSync } from 'node:fs';",
    "import { systemClock } from '../../../base/clock.ts';",
    "import type { Random } from '../../../base/random.ts';",
    "import { assert } from '../../../base/assert.ts';",
  ].join('\n');
  assert.deepEqual(checkSource('src/etcd/consensus/raft/raft.ts', source), [
    'src/etcd/consensus/raft/raft.ts:1: src/etcd/consensus/raft/ must not import src/etcd/consensus/consensus.ts',
    'src/etcd/consensus/raft/raft.ts:2: src/etcd/consensus/raft/ must not import node:fs',
    'src/etcd/consensus/raft/raft.ts:3: src/etcd/consensus/raft/ must not import src/base/clock.ts',
  ]);
});

test('a folder of the backups imports no higher layer, no command, and nothing of ctl', () => {
  const complaint = (file: string, target: string) =>
    checkSource(`src/backup/${file}`, `import type { A } from '${target}';`).join();
  assert.match(complaint('history/a.ts', '../restore/restore.ts'), /is in a higher layer/);
  assert.match(complaint('stream/a.ts', '../list.ts'), /is in a higher layer/);
  assert.match(complaint('list.ts', '../ctl/catalog.ts'), /must not import/);
  assert.match(complaint('new/a.ts', '../work/work.ts'), /no layer/);
  assert.equal(complaint('restore/a.ts', '../history/select.ts'), '');
});

test('a folder of the server imports no higher layer, and none imports the offline commands', () => {
  const complaint = (file: string, target: string) =>
    checkSource(`src/etcd/${file}`, `import type { A } from '${target}';`).join();
  assert.match(complaint('state/a.ts', '../bootstrap/boot.ts'), /is in a higher layer/);
  assert.match(complaint('config/a.ts', '../transport/listen.ts'), /is in a higher layer/);
  assert.match(complaint('member/a.ts', '../db/db.ts'), /must not import/);
  assert.match(complaint('consensus/a.ts', './leader/leader-tasks.ts'), /must not import/);
  assert.match(complaint('new/a.ts', '../config/limits.ts'), /no import rule|no layer/);
  assert.equal(complaint('bootstrap/a.ts', '../state/live-state.ts'), '');
  const sources = new Map([
    ['src/etcd/state/a.ts', "import '../transport/a.ts';"],
    ['src/etcd/transport/b.ts', "import '../state/b.ts';"],
  ]);
  assert.match(checkFolderCycles(sources, 'src/etcd').join(), /a cycle of imports/);
});

test('only the program imports the composition root', () => {
  const source = "import { RunningMember } from '../member/running-member.ts';\n";
  assert.equal(checkSource('src/etcd/member/auth.ts', source).length, 1);
  assert.deepEqual(checkSource('src/etcd/main.ts', source.replace('../', './')), []);
});

test('a clock, a timer, randomness and the console are seen outside edge files only', () => {
  for (const effect of [
    'const now = Date.now();',
    'setTimeout(run, 1);',
    'const dice = Math.random();',
    "console.log('x');",
    'const level = process.env.LEVEL;',
  ]) {
    assert.equal(checkSource('src/etcd/state/watch/watch-hub.ts', effect).length, 1, effect);
  }
  assert.deepEqual(checkSource('src/base/clock.ts', 'const now = Date.now();'), []);
});

test('words in comments and strings are no effects', () => {
  assert.deepEqual(checkSource('src/etcd/state/mvcc/store.ts', '// Date.now() is banned'), []);
  assert.deepEqual(
    checkSource('src/etcd/state/mvcc/store.ts', "const text = 'Math.random()';"),
    [],
  );
  assert.equal(codeOnly('a /* b\nc */ d').split('\n').length, 2);
});

test('imports are found over several lines, with their kind', () => {
  const source =
    "import {\n  a,\n  b,\n} from './x.ts';\nexport type { C } from './c.ts';\nimport './d.ts';";
  assert.deepEqual(parseImports(source), [
    { line: 1, specifier: './x.ts', typeOnly: false },
    { line: 5, specifier: './c.ts', typeOnly: true },
    { line: 6, specifier: './d.ts', typeOnly: false },
  ]);
});

test('wide lines, empty names and capital letters are refused', () => {
  assert.equal(checkSource('test/support/wide.ts', `// ${'a '.repeat(60)}`).length, 1);
  assert.equal(checkSource('src/etcd/storage/wal/utils.ts', '').length, 1);
  assert.equal(checkSource('test/support/Bad.ts', '').length, 1);
});

test('no feature imports the runner or a platform, and the runner imports no feature', () => {
  const complaints = (path: string, target: string) =>
    checkSource(`src/operator/${path}`, `import type { A } from '${target}';\n`).length;
  for (const above of ['runner/runner.ts', 'kubernetes/a.ts', 'local/a.ts', 'reconcile.ts']) {
    assert.equal(complaints('features/tls/feature.ts', `../../${above}`), 1, above);
    assert.equal(complaints('features/tls/io/a.ts', `../../../${above}`), 1, above);
  }
  for (const floor of ['runner', 'member-client', 'kubernetes-client'])
    assert.equal(complaints(`${floor}/a.ts`, '../features/tls/a.ts'), 1, floor);
  assert.equal(complaints('features/tls/feature.ts', './io/a.ts'), 0);
  assert.equal(complaints('features/tls/a.ts', './io/a.ts'), 1);
});

test('the operator’s core imports no feature, and features form no cycle', () => {
  const importing = (path: string) => `import type { A } from '${path}';`;
  for (const floor of ['api', 'resources', 'core']) {
    const complaints = checkSource(`src/operator/${floor}/a.ts`, importing('../features/tls/a.ts'));
    assert.match(complaints.join(), /must not import/);
  }
  const sources = new Map([['src/operator/features/tls/a.ts', importing('../users/a.ts')]]);
  assert.deepEqual(checkFolderCycles(sources, 'src/operator/features'), []);
  sources.set('src/operator/features/users/io/b.ts', importing('../../tls/b.ts'));
  assert.match(
    checkFolderCycles(sources, 'src/operator/features').join(),
    /a cycle of imports: tls, users/,
  );
});
