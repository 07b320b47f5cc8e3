/** The release check's promises, on a small repository whose jobs write down that they ran. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { until } from '../../support/until.ts';
import { type CheckOptions, checkRelease } from './check.ts';
import { git } from './inputs.ts';

/** Each of `scripts` is a job. */
function repository(t: TestContext, scripts: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'release-check-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const append = (path: string, text = '\n'): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    appendFileSync(join(root, path), text);
  };
  const commit = (): void => {
    git(root, 'add', '.');
    git(root, '-c', 'user.name=a', '-c', 'user.email=a@b', 'commit', '--no-gpg-sign', '-qm', 'a');
  };
  git(root, 'init', '-q');
  append('.gitignore', '.cache');
  for (const path of ['src/store.ts', 'README.md', '.cache/ran']) append(path);
  for (const [name, script] of Object.entries(scripts))
    append(`test/${name}.sh`, `printf ${name} >>.cache/ran\n${script}\n`);
  commit();
  const check = async (options: Partial<CheckOptions> = {}) => {
    const lines: string[] = [];
    const hasVerdict = () => existsSync(join(root, '.cache/release-check/verdict.txt'));
    const hadVerdict = hasVerdict();
    writeFileSync(join(root, '.cache/ran'), '');
    const hasPassed = await checkRelease({
      root,
      suites: [{ name: 'all', commands: Object.keys(scripts).map((name) => `sh test/${name}.sh`) }],
      isPartial: false,
      isStatusOnly: false,
      env: process.env,
      signal: t.signal,
      print: (line) => lines.push(line),
      ...options,
    });
    const ran = readFileSync(join(root, '.cache/ran'), 'utf8');
    assert.equal(hasVerdict(), options.isStatusOnly ? hadVerdict : hasPassed && !options.isPartial);
    return { summary: `ran [${ran}], ${hasPassed ? 'green' : 'red'}`, text: lines.join('\n') };
  };
  return { root, append, commit, check };
}

test('a source file that is changed, added, made executable or removed makes all records stale', async (t) => {
  const { root, append, commit, check } = repository(t, { a: '', b: '' });
  assert.ok((await check()).text.endsWith(`check passed for ${git(root, 'rev-parse', 'HEAD')}`));
  assert.equal((await check()).summary, 'ran [], green');
  for (const change of [
    () => append('src/store.ts'),
    () => append('src/new.ts'),
    () => chmodSync(join(root, 'src/new.ts'), 0o755),
    () => rmSync(join(root, 'src/store.ts')),
  ]) {
    change();
    commit();
    assert.equal((await check({ isStatusOnly: true })).summary, 'ran [], red');
    assert.equal((await check()).summary, 'ran [ab], green');
  }
});

test('a document or test file repeats only the jobs that read it, also through a helper', async (t) => {
  const scripts = {
    a: '# See README.md.',
    b: 'sh test/help.sh',
    c: 'cat src/store.test.ts',
    d: 'git ls-files',
  };
  const { append, commit, check } = repository(t, scripts);
  append('test/help.sh', 'cat README.md');
  for (const [path, expected] of [
    ['src/store.test.ts', 'abcd'],
    ['README.md', 'bd'],
    ['src/store.test.ts', 'cd'],
    ['test/help.sh', 'abcd'],
  ] as const) {
    append(path);
    commit();
    assert.equal((await check()).summary, `ran [${expected}], green`);
  }
});

test('an interrupted run resumes with the job that it was in', async (t) => {
  const b = '[ -e .cache/begun ] || { touch .cache/begun; sleep 600; }';
  const { root, check } = repository(t, { a: '', b, c: '' });
  const interrupted = new AbortController();
  const first = check({ signal: interrupted.signal });
  await until('the second job runs', () => existsSync(join(root, '.cache/begun')));
  interrupted.abort('SIGINT');
  assert.match((await first).text, /1 of 3 jobs passed, 0 failed, 2 left\nno verdict/);
  assert.equal((await check()).summary, 'ran [bc], green');
});

test('suites with the same lanes run side by side, and no two jobs share a lane', async (t) => {
  const meet = (other: string) => `until [ -e .cache/${other} ]; do sleep 0.05; done`;
  const inLane = (work: string) => `set -e; mkdir .cache/$LANE; ${work}; rmdir .cache/$LANE`;
  const scripts = {
    a: inLane(`touch .cache/a; ${meet('b')}`),
    b: inLane(`touch .cache/b; ${meet('c')}`),
    c: inLane('[ "$SUITE" = c ]; touch .cache/c'),
  };
  const lanes = [{ LANE: 'one' }, { LANE: 'two' }];
  const suites = Object.keys(scripts).map((name) => ({
    name,
    commands: [`sh test/${name}.sh`],
    env: { SUITE: name },
    lanes,
  }));
  assert.match((await repository(t, scripts).check({ suites })).summary, /ran \[(ab|ba)c\], green/);
});

test('a background suite runs beside the others at low priority, but after a first one', async (t) => {
  const scripts = {
    a: 'until [ -e .cache/b ]; do sleep 0.05; done; touch .cache/a',
    b: 'set -e; [ -e .cache/c ]; [ "$(nice)" = 19 ]; touch .cache/b; until [ -e .cache/a ]; do sleep 0.05; done',
    c: 'touch .cache/c',
  };
  const suites = [
    { name: 'a', commands: ['sh test/a.sh'] },
    { name: 'b', commands: ['sh test/b.sh'], turn: 'background' },
    { name: 'c', commands: ['sh test/c.sh'], turn: 'first' },
  ] as const;
  assert.match((await repository(t, scripts).check({ suites })).summary, /ran \[c(ab|ba)\], green/);
});

test('suites that run together meet in different lanes, and end before the others begin', async (t) => {
  const meet = (own: string, other: string) =>
    `touch .cache/${own}; until [ -e .cache/${other} ]; do sleep 0.05; done`;
  const scripts = { a: '', b: meet('b', 'c'), c: meet('c', 'b') };
  const suites = [
    { name: 'a', commands: ['sh test/a.sh'] },
    { name: 'b', commands: ['sh test/b.sh'], turn: 'together' },
    { name: 'c', commands: ['sh test/c.sh'], turn: 'together' },
  ] as const;
  assert.match((await repository(t, scripts).check({ suites })).summary, /ran \[(bc|cb)a\], green/);
});

test('a failure stands until it is retried with a reason, which every later verdict quotes', async (t) => {
  const { append, check } = repository(t, { a: '[ -e .cache/lucky ]', b: '' });
  assert.match((await check()).text, /release check failed for \w+$/);
  append('.cache/lucky');
  assert.equal((await check()).summary, 'ran [], red');
  assert.equal((await check({ retryReason: 'a full disk' })).summary, 'ran [a], green');
  assert.match((await check()).text, /tried again: a full disk\n.*only after failing$/s);
});

test("a job's notes of passed tests reach its next attempt, but only on the same inputs", async (t) => {
  const note = 'cat "$PASSED_TESTS" >>.cache/ran; printf + >>"$PASSED_TESTS"';
  const { root, append, check } = repository(t, { a: `${note}; sh .cache/also; false` });
  const retry = async () => (await check({ retryReason: 'a full disk' })).summary;
  assert.deepEqual([await retry(), await retry()], ['ran [a], red', 'ran [a+], red']);
  append('.cache/also', 'echo >>src/store.ts');
  assert.equal(await retry(), 'ran [a++], red');
  git(root, 'checkout', '-q', '.');
  assert.equal(await retry(), 'ran [a], red');
});

test('a skipped test, or a suite that cannot run, leaves the commit without a verdict', async (t) => {
  const { append, commit, check } = repository(t, {});
  append('a.mjs', "import test from 'node:test'; test('a'); test('b', { skip: 'needs etcd' });");
  commit();
  const suite = { name: 'all', files: ['a.mjs'] };
  const unable = { ...suite, missing: () => 'needs root' };
  assert.match((await check({ suites: [unable] })).text, /needs root.*no verdict: jobs are left/s);
  assert.match((await check({ suites: [suite] })).text, /needs etcd.*no verdict: jobs are left/s);
});

test('some suites, or uncommitted changes, give records but no verdict', async (t) => {
  const { append, commit, check } = repository(t, { a: '' });
  append('src/new.ts');
  assert.match((await check({ isPartial: true })).text, /no verdict: only some/);
  assert.match((await check()).text, /no verdict: the checkout has uncommitted/);
  commit();
  assert.equal((await check()).summary, 'ran [], green');
});

test('a job gets no record if its inputs change while it runs', async (t) => {
  const { root, check } = repository(t, { a: 'echo >>src/store.ts', b: '' });
  assert.match((await check()).text, /stopped: src\/store.ts has changed.*0 of 2 jobs passed/s);
  git(root, 'checkout', '-q', '.');
  assert.match((await check({ isStatusOnly: true })).text, /0 of 2 jobs passed/);
});

test("the caller's variables do not reach a job, and other tools make its record stale", async (t) => {
  const { check } = repository(t, { a: '[ "$ROUNDS$SEED$NODE_OPTIONS$UNHEARD_OF" = 4 ]' });
  const suites = [{ name: 'all', commands: ['sh test/a.sh'], env: { ROUNDS: '4' } }];
  const env = {
    ...process.env,
    ROUNDS: '1',
    SEED: '1',
    NODE_OPTIONS: '--test-only',
    UNHEARD_OF: '1',
  };
  assert.equal((await check({ suites, env })).summary, 'ran [a], green');
  const otherPeers = { ...env, ETCD_PEERS_DIR: 'elsewhere' };
  assert.equal((await check({ suites, env: otherPeers })).summary, 'ran [a], green');
});
