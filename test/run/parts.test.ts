import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/processes/peers.ts';
import { isPassedOn } from './environment.ts';
import { cleanCommit, closingLine, longSuitesByPart, nightlySuites, parts } from './parts.ts';
import { filesOf } from './suite.ts';
import { ciSuites, longSuites, testSuites } from './tiers.ts';

const namesOf = (all: readonly { name: string }[]): string[] => all.map(({ name }) => name);
const short = namesOf([...testSuites, ...ciSuites]);
const inParts = Object.values(longSuitesByPart).flat();
const suites = parts.flatMap((part) => part.suites);

test('every suite is in exactly one part, or is nightly and has its claim kept by a part', () => {
  assert.deepEqual(namesOf(parts[0]?.suites ?? []), short);
  assert.deepEqual([...inParts, ...Object.keys(nightlySuites)].sort(), namesOf(longSuites).sort());
  for (const keeper of Object.values(nightlySuites).flat())
    assert.ok([...short, ...inParts].includes(keeper), keeper);
});

test("the parts run every test file but the soak's own checks and the repairs by hand", () => {
  const run = new Set(suites.flatMap((suite) => filesOf(suite, repositoryRoot)));
  const all = globSync('{src,test,tools}/**/*.test.ts', { cwd: repositoryRoot });
  assert.deepEqual(all.filter((file) => !run.has(file)).sort(), [
    'test/e2e/by-hand/losses-by-hand.test.ts',
    'test/faults/soak/verdict.test.ts',
  ]);
});

test('no simulation of a part is ended by the clock', () => {
  const commands = suites.flatMap((suite) => suite.commands ?? []).join('\n');
  assert.match(commands, /sim -- --from 100800 --seeds 200/);
  assert.doesNotMatch(commands, /--minutes/);
});

test('stories run one at a time, in the parts for which the hosted workflow installs kind', () => {
  for (const { name, suites: own } of parts) {
    for (const story of own.filter(({ through }) => through === 'test/e2e/run.sh')) {
      assert.match(name, /^(quick$|k8s-)/);
      assert.equal(story.atOnce ?? 1, 1, story.name);
    }
  }
});

test('only a whole pass on one clean commit gives the line for a tag', () => {
  const commits = { commitBefore: 'a1', commitAfter: 'a1' };
  const ran = { hasPassed: true, hasSkipped: false, ...commits, seconds: 90 };
  assert.equal(closingLine('data', ran), 'data passed at a1 in 1.5 minutes');
  for (const change of [
    { hasPassed: false },
    { hasSkipped: true },
    { commitAfter: 'b2' },
    { commitAfter: undefined },
    { commitBefore: undefined, commitAfter: undefined },
  ])
    assert.doesNotMatch(closingLine('data', { ...ran, ...change }), /passed at/);
});

test('a checkout with a new file is no clean commit', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'parts-'));
  const commit = 'git -c user.name=a -c user.email=a@b commit -q --allow-empty -m a';
  spawnSync('sh', ['-c', `git init -q; ${commit}`], { cwd: folder.path });
  assert.match(cleanCommit(folder.path) ?? '', /^[\da-f]{12}$/);
  writeFileSync(join(folder.path, 'new.ts'), '');
  assert.equal(cleanCommit(folder.path), undefined);
});

test("the caller's counts, seeds and filters do not reach a part", () => {
  const names = ['PATH', 'GOPROXY', 'ROUNDS', 'SEED', 'ONLY', 'KUBECONFIG', 'NODE_OPTIONS'];
  assert.deepEqual(names.filter(isPassedOn), ['PATH', 'GOPROXY']);
});

test('the runner lists the parts, and refuses an unknown one or a piece of one', () => {
  const release = (...args: readonly string[]) =>
    spawnSync(process.execPath, ['test/run/run.ts', '--release', ...args], {
      cwd: repositoryRoot,
      env: { ...process.env, ROUNDS: '1' },
      encoding: 'utf8',
    });
  const { stdout, stderr } = release('--list');
  assert.deepEqual(stdout.match(/^\S+/gm), namesOf(parts));
  assert.match(stderr, /ignores ROUNDS=1/);
  assert.match(release('--list', 'unit').stderr, /no part unit; there are: quick /);
  assert.match(release('--list', '--only=src').stderr, /takes only the names of parts/);
});
