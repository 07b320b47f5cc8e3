/** Runs suites of tests, each even after a failure, and ends with one line of counts. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join, matchesGlob } from 'node:path';
import { parseArgs } from 'node:util';
import { repositoryRoot } from '../support/processes/peers.ts';
import { isPassedOn } from './environment.ts';
import { type JobResult, lastLines } from './job.ts';
import { narrowTo } from './only.ts';
import { cleanCommit, closingLine, type Part, parts } from './parts.ts';
import { givenSettings, wrongSetting } from './settings.ts';
import { allowedSkips } from './stories.ts';
import { describeSuite, runSuite, type Suite, suitesAskedFor } from './suite.ts';
import { ciSuites, longSuites, testSuites } from './tiers.ts';
import { type Tool, tools } from './tools.ts';
import { closingLines, counts, type Finding, judge, type SuiteResult } from './verdict.ts';

type Results = {
  readonly suites: SuiteResult[];
  readonly findings: Finding[];
  readonly seconds: number;
};

/** A quicker job that passes gets no line of its own. */
const toldAfterSeconds = 5;
const endingSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

const usage = `usage: .ci/run [SUITE…]          all suites of continuous integration, or these
       .ci/run --long [SUITE…]   all suites of the long tier, or these
       .ci/run [--long] --list   their names, what each shows, and its settings
       .ci/run --only PATH …     only that test file or folder, or several: a,b
       .ci/run --release [PART…] all parts of the release check, or these; --list names them

A name may be a pattern, such as 'e2e-*'. "test" stands for the suites of "make test", and "ci" for
the others. docs/internals/testing.md has the methods, and how to repeat a failure.`;

const { values: flags, positionals: names } = commandLine();
if (flags.release) dropSettings();
/** TEST_RESULTS names a file for the results, which a later run counts with `--after FILE`. */
const { TEST_RESULTS: resultsPath, ...inherited } = process.env;
const isStrict = flags.release || inherited['CI'] === 'true';
const groups = new Map([
  ['test', testSuites],
  ['ci', ciSuites],
]);
const tier = flags.long ? longSuites : [...testSuites, ...ciSuites];
const interrupted = new AbortController();
if (flags.help) console.log(usage);
else if (flags.release) await checkRelease(names.length === 0 ? parts : names.flatMap(partsNamed));
else await runTier(names.length === 0 ? tier : [...new Set(names.flatMap(suitesNamed))]);

async function runTier(named: readonly Suite[]): Promise<void> {
  const chosen = flags.only === undefined ? named : narrowed(flags.only, named);
  if (flags.list) for (const suite of chosen) console.log(describeSuite(suite));
  else if (!hasPassed(await run(chosen, flags.long ? 'long' : ''))) process.exitCode = 1;
}

async function checkRelease(chosen: readonly Part[]): Promise<void> {
  if (flags.long || flags.only !== undefined || flags.after !== undefined)
    refuse('--release takes only the names of parts, and --list');
  if (flags.list) return console.log(chosen.map(describeSuite).join('\n'));
  const lines: string[] = [];
  for (const { name, suites } of chosen) {
    const commitBefore = cleanCommit(repositoryRoot);
    const results = await run(suites, join('release', name));
    if (!hasPassed(results)) process.exitCode = 1;
    const line = closingLine(name, {
      hasPassed: hasPassed(results),
      hasSkipped: results.findings.some(({ kind }) => kind === 'skipped'),
      commitBefore,
      commitAfter: cleanCommit(repositoryRoot),
      seconds: results.suites.reduce((sum, { wallSeconds }) => sum + wallSeconds, 0),
    });
    lines.push(line);
    console.log(lines.join('\n'));
    if (interrupted.signal.aborted) break;
  }
}

/** Suites and tools read this process's own variables too, such as KUBECONFIG. */
function dropSettings(): void {
  const dropped = Object.entries(process.env).filter(([name]) => !isPassedOn(name));
  const ignored = givenSettings(Object.fromEntries(dropped));
  if (ignored.length > 0) console.error(`=== the release check ignores ${ignored.join(' ')}`);
  for (const [name] of dropped) delete process.env[name];
}

function commandLine() {
  const flag = { type: 'boolean', default: false } as const;
  const options = {
    long: flag,
    release: flag,
    list: flag,
    help: { ...flag, short: 'h' },
    after: { type: 'string' },
    only: { type: 'string' },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return refuse(`${(error as Error).message.split('. ')[0]}\n${usage}`);
  }
}

function refuse(why: string): never {
  console.error(why);
  return process.exit(1);
}

function narrowed(paths: string, named: readonly Suite[]): readonly Suite[] {
  const found = narrowTo(paths, named);
  if ('problem' in found) refuse(found.problem);
  for (const line of found.notes) console.log(`=== ${line}`);
  return found.suites;
}

function suitesNamed(pattern: string): readonly Suite[] {
  const group = flags.long ? undefined : groups.get(pattern);
  if (group !== undefined) return group;
  const found = tier.filter(({ name }) => matchesGlob(name, pattern));
  if (found.length > 0) return found;
  const isIn = (suites: readonly Suite[]) => suites.some(({ name }) => matchesGlob(name, pattern));
  if (isIn(longSuites)) refuse(`${pattern} is in the long tier: .ci/run --long ${pattern}`);
  if (isIn([...testSuites, ...ciSuites])) refuse(`${pattern} is not long: .ci/run ${pattern}`);
  return refuse(`no suite ${pattern}; there are: ${tier.map(({ name }) => name).join(' ')}`);
}

function partsNamed(pattern: string): readonly Part[] {
  const found = parts.filter(({ name }) => matchesGlob(name, pattern));
  const all = parts.map(({ name }) => name).join(' ');
  return found.length > 0 ? found : refuse(`no part ${pattern}; there are: ${all}`);
}

/** The logs go to `folder` in .cache/test. */
async function run(suites: readonly Suite[], folder: string): Promise<Results> {
  const startMs = performance.now();
  const wrong = wrongSetting(inherited);
  if (wrong !== undefined) refuse(wrong);
  const given = givenSettings(inherited);
  if (given.length > 0) console.log(`=== with ${given.join(' ')}`);
  const { env, unbuilt } = buildTools(suites.filter((suite) => !suite.missing?.()));
  // Builds block the event loop, so only a signal without a handler can end them.
  const interrupt = (signal: string): void => interrupted.abort(signal);
  for (const signal of endingSignals) process.on(signal, interrupt);
  const results = earlierResults();
  const seconds = (): number => results.seconds + (performance.now() - startMs) / 1_000;
  // Only a hang reaches these limits. They let the other suites run, and the last line be written.
  const all = flags.long || flags.release ? [] : limit('CI_MINUTES', 85, seconds());
  for (const suite of suites) {
    console.log(`=== ${suite.name}`);
    const logs = join(repositoryRoot, '.cache/test', folder, suite.name);
    const signal = AbortSignal.any([interrupted.signal, ...all, ...limit('SUITE_MINUTES', 45)]);
    const lacking = suite.tools?.find((tool) => unbuilt.has(tool));
    const broken = lacking && AbortSignal.abort(`the tool ${lacking} was not built; see above`);
    const around = { root: repositoryRoot, logs, env, signal: broken ?? signal };
    const result = await runSuite(suite, around, tell);
    const isAskedByName = names.some((name) => suitesAskedFor(name, tier).includes(suite.name));
    const found = judge(result, { isStrict, isAskedByName, allowedSkips });
    results.suites.push(result);
    results.findings.push(...found);
    console.log(`=== ${suite.name}: ${counts(found)} in ${result.wallSeconds.toFixed(0)} s`);
    if (interrupted.signal.aborted) break;
  }
  for (const signal of endingSignals) process.off(signal, interrupt);
  if (resultsPath !== undefined) {
    writeFileSync(resultsPath, JSON.stringify({ ...results, seconds: seconds() }));
  }
  for (const line of closingLines(results.suites, results.findings, seconds())) console.log(line);
  return results;
}

function hasPassed({ findings }: Results): boolean {
  return !interrupted.signal.aborted && findings.every(({ kind }) => kind !== 'failed');
}

function earlierResults(): Results {
  if (flags.after === undefined) return { suites: [], findings: [], seconds: 0 };
  if (existsSync(flags.after)) return JSON.parse(readFileSync(flags.after, 'utf8')) as Results;
  const [name, why] = ['test', 'it ended without results; see above'];
  const finding = { kind: 'failed', name, why, seconds: 0, suite: name, file: name } as const;
  return { suites: [], findings: [finding], seconds: 0 };
}

function buildTools(suites: readonly Suite[]): { env: NodeJS.ProcessEnv; unbuilt: Set<Tool> } {
  const folders = [dirname(process.execPath), join(repositoryRoot, 'node_modules/.bin')];
  const env = { ...inherited, PATH: [...folders, inherited['PATH']].join(delimiter) };
  const unbuilt = new Set<Tool>();
  for (const tool of new Set(suites.flatMap((suite) => suite.tools ?? []))) {
    const startMs = performance.now();
    try {
      Object.assign(env, tools[tool](env));
      console.log(`=== tool ${tool}: ${((performance.now() - startMs) / 1_000).toFixed(0)} s`);
    } catch (error) {
      console.log(`=== tool ${tool}: ${String(error)}`);
      unbuilt.add(tool);
    }
  }
  return { env, unbuilt };
}

/** At a terminal there is no limit unless the variable sets one. */
function limit(variable: string, minutesInCi: number, spentSeconds = 0): readonly AbortSignal[] {
  if (!isStrict && inherited[variable] === undefined) return [];
  const minutes = Number(inherited[variable] ?? minutesInCi);
  const over = new AbortController();
  const end = (): void => over.abort(`over ${minutes} minutes (${variable})`);
  setTimeout(end, Math.max(0, 1_000 * (60 * minutes - spentSeconds))).unref();
  return [over.signal];
}

function tell({ name, outcomes, wallSeconds, logPath }: JobResult): void {
  const hasFailed = outcomes.some(({ kind }) => kind === 'failed');
  if (!hasFailed && wallSeconds < toldAfterSeconds) return;
  console.log(
    `${hasFailed ? '✖' : '✔'} ${name}: ${counts(outcomes)} in ${wallSeconds.toFixed(0)} s`,
  );
  if (hasFailed && wallSeconds > 0.01)
    console.log(`${lastLines(logPath, 80)}\n(all of it: ${logPath})`);
}
