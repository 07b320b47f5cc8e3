import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { test } from 'node:test';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { filesOf, jobsOf } from '../suite.ts';
import { Inputs } from './inputs.ts';
import { releaseSuites } from './tier.ts';

const inputs = new Inputs(repositoryRoot);
const jobs = releaseSuites.flatMap((suite) => jobsOf(suite, repositoryRoot));

test('the release check has every test file, and no simulation that the clock ends', () => {
  const run = new Set(releaseSuites.flatMap((suite) => filesOf(suite, repositoryRoot)));
  const all = globSync('{src,test,tools}/**/*.test.ts', { cwd: repositoryRoot });
  assert.deepEqual(
    all.filter((file) => !run.has(file)),
    [],
  );
  assert.deepEqual(
    jobs.filter(({ name }) => name.includes('--minutes')),
    [],
  );
});

test("a changed README repeats the README's story, but not the others or the simulations", () => {
  const readsReadme = (words: string): boolean => {
    const job = jobs.find(({ name }) => name.includes(words));
    assert.ok(job, words);
    return inputs.of(job)('README.md');
  };
  const readers = ['e2e/install/readme', 'integration/readme', 'tools/gen.ts', 'biome'];
  const others = ['e2e/main-path', 'sim:operator', 'sim:pairs', 'sim -- '];
  assert.deepEqual([...readers, ...others].filter(readsReadme), readers);
});

test('a new seed in the list of jobs repeats no story or simulation', () => {
  const costly = jobs.filter(({ name }) => /^test\/e2e\/|--silent sim/.test(name));
  const repeated = costly.filter((job) => inputs.of(job)('test/run/release/tier.ts'));
  assert.ok(costly.length > 0);
  assert.deepEqual(repeated, []);
});

test('the simulations and the helpers of tests are found in the code of a job', () => {
  // The linters depend on every path, so they show nothing here.
  const selective = jobs.map((job) => inputs.of(job)).filter((isInput) => !isInput('a.test.ts'));
  // Other folders also have benchmarks, and helpers of jobs that depend on every path.
  const folders = /^test\/(sim|e2e|clients|against-etcd|faults|fleet)\/.*\.ts$/;
  const files = [...inputs.tree.keys()].filter((path) => folders.test(path));
  assert.deepEqual(
    files.filter((path) => !selective.some((isInput) => isInput(path))),
    [],
  );
});

test("etcd's own suites run before the simulations, and share no lane", () => {
  const upstream = releaseSuites.find(({ name }) => name === 'upstream');
  assert.deepEqual([upstream?.turn, upstream?.lanes], ['first', undefined]);
});

test('only one story with workers runs at a time', () => {
  const withWorkers = releaseSuites.filter(({ env = {} }) => 'K8S_NODES' in env);
  const lanes = new Set(withWorkers.map((suite) => suite.lanes));
  assert.deepEqual(
    Array.from(lanes, (one) => one?.length),
    [1],
  );
});

test('the stories that roll several clusters at once run alone', () => {
  for (const name of ['e2e-security', 'e2e-applications']) {
    const { turn, lanes, atOnce } = releaseSuites.find((one) => one.name === name) ?? assert.fail();
    assert.deepEqual([turn, lanes, atOnce], [undefined, undefined, undefined]);
  }
});
