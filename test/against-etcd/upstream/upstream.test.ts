/**
 * `make upstream`: etcd's own suites, with etcd-ts as their server and etcd's etcdctl and etcdutl.
 * A test must pass unless expected-failures.txt lists it, and then it must fail or skip itself.
 * ONLY is a pattern of names. SERVER=etcd runs Go etcd instead, to compare.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { mkdtempDisposable, open } from 'node:fs/promises';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { etcdTs } from '../../support/processes/launcher.ts';
import { kindUnderTest } from '../../support/processes/member-process.ts';
import { peerProgram, repositoryRoot } from '../../support/processes/peers.ts';
import { outcomeOf } from '../../support/text/go-test-outcome.ts';

const built = join(repositoryRoot, '.cache/upstream');
const only = new RegExp(process.env['ONLY'] ?? '');
const list = readFileSync(join(import.meta.dirname, 'expected-failures.txt'), 'utf8');
const expectedFailures = new Set(list.match(/^\w+\/\w+(?= |$)/gm));
/** A test with such a subtest must pass without it, and counts as skipped. */
const subtestsNotRun = new Map(
  Array.from(list.matchAll(/^(\w+\/\w+)\/(\S+) \(not run\)/gm), ([, name = '', sub]) => [
    name,
    sub,
  ]),
);
const notRun = new Set(list.match(/^\S+(?= \(not run\))/gm));
const hanging = new Set(list.match(/^\S+(?= \(hangs\))/gm));
/** These measure latencies, or run etcdctl 1,000 times in 30 s, so nothing runs beside them. */
const isTimed = (name: string): boolean => /WatchDelay|TinySnapshotCatchupEntries/.test(name);
const skip = !existsSync(join(built, 'sources')) && 'needs Go: run "make upstream"';
/** The tests use fixed ports, and a failed one can leave its members running. */
const isolated = [
  '--net',
  '--pid',
  '--mount-proc',
  '--kill-child',
  'sh',
  '-c',
  'ip link set lo up && "$0" "$@"',
];

// One cluster for each core: many tests have only 10 s, which includes the start of their members.
test("etcd's own suites", { skip, concurrency: availableParallelism() }, async (t) => {
  const programs = linkPrograms(t);
  const names = ['common', 'e2e'].flatMap(testsOf);
  assert.deepEqual(
    [...expectedFailures, ...subtestsNotRun.keys()].filter((name) => !names.includes(name)),
    [],
    'no such tests',
  );
  const counts = { passed: 0, failed: 0, skipped: 0 };
  const check = async (name: string): Promise<void> => {
    const log = join(built, 'logs', `${name.replace('/', '-')}.log`);
    const outcome = notRun.has(name) ? 'skipped' : await run(name, programs, log);
    counts[outcome === 'passed' && subtestsNotRun.has(name) ? 'skipped' : outcome] += 1;
    if (!expectedFailures.has(name)) assert.equal(outcome, 'passed', `it ${outcome}: see ${log}`);
    else assert.notEqual(outcome, 'passed', 'it passes: remove it from expected-failures.txt');
  };
  mkdirSync(join(built, 'logs'), { recursive: true });
  const chosen = names.filter((name) => only.test(name));
  assert(chosen.length > 0, 'ONLY matches no test');
  const start = (name: string) => t.test(name, () => check(name));
  await Promise.all(chosen.filter((name) => !isTimed(name)).map(start));
  for (const name of chosen.filter(isTimed)) await start(name);
  const { passed, failed, skipped } = counts;
  t.diagnostic(`of ${chosen.length} tests, ${passed} pass, ${failed} fail and ${skipped} skip`);
});

/** Returns the folder in which the suites find their programs. */
function linkPrograms(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'upstream-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const programs = {
    etcd: kindUnderTest === 'etcd-ts' ? etcdTs : peerProgram('etcd'),
    'etcd-last-release': peerProgram('etcd-3.6'),
    etcdctl: peerProgram('etcdctl'),
    etcdutl: peerProgram('etcdutl'),
  };
  for (const [name, path] of Object.entries(programs)) symlinkSync(path, join(folder, name));
  return folder;
}

function testsOf(suite: string): readonly string[] {
  const text = execFileSync(join(built, `${suite}.test`), ['-test.list=.'], { encoding: 'utf8' });
  return (text.match(/^Test\w+/gm) ?? []).map((name) => `${suite}/${name}`);
}

async function run(fullName: string, programs: string, logPath: string) {
  const [suite = '', name = ''] = fullName.split('/');
  await using log = await open(logPath, 'w');
  await using data = await mkdtempDisposable(join(tmpdir(), 'upstream-'));
  // Some listed tests wait for ever for a line of etcd's log.
  const listedTimeout = hanging.has(fullName) ? '20s' : '90s';
  const timeout = expectedFailures.has(fullName) ? listedTimeout : '10m';
  const flags = [`-test.run=^${name}$`, '-test.v', `-test.timeout=${timeout}`];
  const subtest = subtestsNotRun.get(fullName);
  if (subtest !== undefined) flags.push(`-test.skip=^${name}$/^${subtest}$`);
  const command = [join(built, `${suite}.test`), `-bin-dir=${programs}`, ...flags];
  const child = spawn('unshare', [...isolated, ...command], {
    cwd: join(built, 'sources', suite),
    env: { PATH: process.env['PATH'], TMPDIR: data.path, E2E_TEST_MINIMAL: 'true' },
    stdio: ['ignore', log.fd, log.fd],
  });
  await once(child, 'exit');
  // The exit code also fails a test that passes, but does not wait for its server's end.
  return outcomeOf(name, readFileSync(logPath, 'utf8'));
}
