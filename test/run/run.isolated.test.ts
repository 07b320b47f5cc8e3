/** The runner's promises: no file is forgotten, and neither a skip nor a hang passes for a proof. */
import assert from 'node:assert/strict';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { repositoryRoot } from '../support/processes/peers.ts';
import { until } from '../support/until.ts';
import { wrongSetting } from './settings.ts';
import { allowedSkips } from './stories.ts';
import { describeSuite, filesOf, runSuite, type Suite, suitesAskedFor } from './suite.ts';
import { ciSuites, longSuites, testSuites } from './tiers.ts';
import { closingLines, counts, judge, type Rules } from './verdict.ts';

const lenient: Rules = { isStrict: false, isAskedByName: false, allowedSkips: [] };
const strict: Rules = { ...lenient, isStrict: true };
const passing = "test('holds', () => {});";
const skipping = "test('compares', { skip: 'needs etcd' }, () => {});";

/** Runs a suite of these test files in a folder of its own. */
function run(t: TestContext, sources: Record<string, string>, more: Partial<Suite> = {}) {
  const root = mkdtempSync(join(tmpdir(), 'run-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  for (const [name, source] of Object.entries(sources)) {
    writeFileSync(join(root, name), `import { describe, test } from 'node:test';\n${source}`);
  }
  const limit = new AbortController();
  const env = { PATH: process.env['PATH'] };
  const around = { root, logs: join(root, 'logs'), env, signal: limit.signal };
  const suite = { name: 'sample', files: Object.keys(sources), ...more };
  return { root, limit, done: runSuite(suite, around, () => {}) };
}

test('every test file belongs to a tier', () => {
  const suites = [...testSuites, ...ciSuites, ...longSuites];
  const run = new Set(suites.flatMap((suite) => filesOf(suite, repositoryRoot)));
  const all = globSync('{src,test,tools}/**/*.test.ts', { cwd: repositoryRoot });
  assert.deepEqual(
    all.filter((file) => !run.has(file)),
    [],
  );
  for (const { file } of allowedSkips) assert.ok(run.has(file), file);
});

test('the list describes exactly the suites, and only their names start a line', () => {
  for (const suites of [[...testSuites, ...ciSuites], longSuites]) {
    const lines = suites.flatMap((suite) => describeSuite(suite).split('\n'));
    assert.deepEqual(
      lines.filter((line) => !line.startsWith(' ')),
      suites.map(({ name }) => name),
    );
    for (const { name, shows } of suites) assert.ok(shows, name);
  }
});

test("a test's folder names its suite, unless it is a unit test", () => {
  const all = [...testSuites, ...ciSuites, ...longSuites];
  const unitTests = all
    .filter(({ name }) => name === 'unit' || name === 'seeds')
    .flatMap((suite) => filesOf(suite, repositoryRoot));
  for (const suite of all) {
    const folder = suite.name.replace(/^e2e-([\d.]+|ipv6)$/, 'platform').replace('e2e-', '');
    const own = filesOf(suite, repositoryRoot).filter((file) => !unitTests.includes(file));
    for (const file of own) assert.equal(file.split('/').at(-2), folder, file);
  }
});

test('`make test` needs no tool but the bundle', () => {
  assert.deepEqual(
    testSuites.flatMap(({ tools = [] }) => tools),
    ['bundle'],
  );
});

test('a skip is counted, and under CI fails unless its file and reason are listed', async (t) => {
  const result = await run(t, { 'a.mjs': passing + skipping }).done;
  const allowing = (file: string, why: string): string =>
    counts(judge(result, { ...strict, allowedSkips: [{ file, why, because: '' }] }));
  assert.equal(counts(judge(result, lenient)), '1 passed, 0 failed, 1 skipped');
  assert.equal(counts(judge(result, strict)), '1 passed, 1 failed, 0 skipped');
  assert.equal(allowing('a.mjs', 'needs etcd'), '1 passed, 0 failed, 1 skipped');
  assert.equal(allowing('a.mjs', 'needs root'), '1 passed, 1 failed, 0 skipped');
  assert.equal(allowing('b.mjs', 'needs etcd'), '1 passed, 1 failed, 0 skipped');
  const lines = closingLines([result], judge(result, strict), 1);
  assert.match(lines.join('\n'), /a\.mjs: compares\n +skipped: needs etcd\n/);
  assert.equal(lines.at(-1), '1 passed, 1 failed, 0 skipped');
});

test('a count that would run no round is refused', () => {
  for (const ROUNDS of ['', '0', 'ten', '-1'])
    assert.match(wrongSetting({ ROUNDS }) ?? '', /^ROUNDS/);
  assert.equal(wrongSetting({ ROUNDS: '0.5', OPS: '100000' }), undefined);
});

test('every way to leave a test out is seen', async (t) => {
  const source = `test('at run time', (t) => t.skip());
    test('to do', { todo: true }, () => { throw new Error('not yet'); });
    describe('a group', { skip: true }, () => { ${passing} });
    describe('a group of skips', () => { ${skipping} });`;
  const result = await run(t, { 'a.mjs': source }).done;
  assert.equal(counts(judge(result, lenient)), '0 passed, 0 failed, 4 skipped');
});

test('a suite that ran nothing fails under CI and when it is named, whatever is listed', async (t) => {
  const result = await run(t, { 'a.mjs': skipping }).done;
  const allowedSkips = [{ file: 'a.mjs', why: 'needs etcd', because: '' }];
  for (const rules of [
    { ...strict, allowedSkips },
    { ...lenient, isAskedByName: true },
  ]) {
    assert.equal(judge(result, rules).at(-1)?.why, 'the suite ran nothing');
  }
  const refused = await run(t, { 'a.mjs': passing }, { missing: () => 'needs root' }).done;
  assert.equal(counts(judge(refused, lenient)), '0 passed, 0 failed, 1 skipped');
  assert.equal(counts(judge(refused, strict)), '0 passed, 1 failed, 0 skipped');
});

test('a pattern leaves out the suites that cannot run here, but never all of them', () => {
  const tier = [{ name: 'e2e-tls' }, { name: 'e2e-disks', missing: () => 'needs root' }];
  assert.deepEqual(
    ['e2e-*', 'e2e-d*', 'e2e-disks'].map((pattern) => suitesAskedFor(pattern, tier)),
    [['e2e-tls'], ['e2e-disks'], ['e2e-disks']],
  );
});

test('a file fails if it has no test, cannot be loaded, or exits before its end', async (t) => {
  const sources = {
    'empty.mjs': '',
    'broken.mjs': "throw new Error('no such module');",
    'exits.mjs': `${passing} test('leaves', () => process.exit(0)); ${passing}`,
    'crashes.mjs': `${passing} process.on('exit', () => (process.exitCode = 3));`,
    'fails.mjs':
      "test('claims', () => { throw new Error('outer', { cause: new Error('inner') }); });",
  };
  const findings = judge(await run(t, sources, { atOnce: 5 }).done, lenient);
  const why = (name: string): string =>
    findings.find(({ file, kind }) => file === name && kind === 'failed')?.why ?? 'it passed';
  assert.match(why('empty.mjs'), /^the file has no test/);
  assert.match(why('broken.mjs'), /no such module/);
  assert.match(why('exits.mjs'), /before its tests did/);
  assert.match(why('crashes.mjs'), /^exit 3/);
  assert.equal(why('fails.mjs'), 'outer\nbecause inner');
});

test('files that share a process keep their own hooks and verdicts', async (t) => {
  const sources = {
    'hooks.mjs': `globalThis.calls = ''; ${passing}
      test.beforeEach(() => (calls += 'each ')); test.after(() => (calls += 'after'));`,
    'empty.mjs': '',
    'broken.mjs': "throw new Error('no such module');",
    'awaits.mjs': `await new Promise(setImmediate); ${passing}`,
    'fails.mjs': "const seen = calls; test('claims', () => { throw new Error(seen); });",
    'hook-fails.mjs': `${passing} test.after(() => { throw new Error('left over'); });`,
    'skips.mjs': skipping,
  };
  const result = await run(t, sources, { processOf: () => 'all' }).done;
  assert.deepEqual(
    judge(result, lenient).map(({ file, kind, why }) => [file, kind, why.slice(0, 20)]),
    [
      ['hooks.mjs', 'passed', ''],
      ['empty.mjs', 'failed', 'the file has no test'],
      ['broken.mjs', 'failed', 'no such module'],
      ['awaits.mjs', 'passed', ''],
      ['fails.mjs', 'failed', 'each after'],
      ['hook-fails.mjs', 'passed', ''],
      ['hook-fails.mjs', 'failed', 'left over'],
      ['skips.mjs', 'skipped', 'needs etcd'],
    ],
  );
});

test('a shared process fails if one file ends it, or throws after its tests', async (t) => {
  for (const body of ['process.exit(0)', 'void setImmediate(() => { throw new Error(); })']) {
    const sources = { 'a.mjs': `test('a', () => ${body});`, 'b.mjs': passing };
    const result = await run(t, sources, { processOf: () => 'all' }).done;
    assert.match(counts(judge(result, lenient)), / 1 failed/, body);
  }
});

test('a command is one test, and its processor time is recorded', async (t) => {
  const busy = `${process.execPath} -e 'while (process.cpuUsage().user < 200000);'`;
  const { root, done } = run(t, {}, { commands: [busy, 'echo refused; exit 2'] });
  const result = await done;
  assert.deepEqual(
    judge(result, strict).map(({ why }) => why),
    ['', 'exit 2\nrefused'],
  );
  assert.ok((result.jobs[0]?.processorSeconds ?? 0) >= 0.15);
  assert.equal(readFileSync(join(root, 'logs/times.tsv'), 'utf8').split('\n').length, 4);
});

test('at the limit a job is ended with its processes, and those that wait fail', async (t) => {
  const commands = ['sleep 600 & echo $! >pid.tmp; mv pid.tmp pid; wait', 'true'];
  const { root, limit, done } = run(t, {}, { commands });
  await until('the job runs', () => existsSync(join(root, 'pid')));
  limit.abort('too long');
  const whys = judge(await done, lenient).map(({ why }) => why.split('\n')[0]);
  assert.deepEqual(whys, ['ended: too long', 'not begun: too long']);
  const path = `/proc/${readFileSync(join(root, 'pid'), 'utf8').trim()}/cmdline`;
  // A process that has ended but is not reaped has no command line.
  await until('its child is gone', () => !existsSync(path) || readFileSync(path).length === 0);
});
