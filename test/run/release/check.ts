/** Runs the jobs that have no result for their present inputs, and gives the verdict for a commit. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Job, lastLines, runJob } from '../job.ts';
import type { Lanes, Suite } from '../suite.ts';
import { type Tool, tools } from '../tools.ts';
import { counts } from '../verdict.ts';
import { describeTools, isPassedOn } from './environment.ts';
import { changedPaths, git, Inputs, isInputOfAll, readTree } from './inputs.ts';
import {
  addAttempt,
  hasFailed,
  type JobRecord,
  readRecords,
  recordsFolder,
  stateOf,
} from './records.ts';
import { progress, reportLines } from './report.ts';

export type CheckOptions = {
  readonly root: string;
  readonly suites: readonly Suite[];
  /** True if `suites` are only some of the release's. There is no verdict then. */
  readonly isPartial: boolean;
  readonly isStatusOnly: boolean;
  /** A job that has failed on its present inputs runs again only with a reason. */
  readonly retryReason?: string | undefined;
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
};

type PreparedJob = { readonly record: JobRecord; readonly env: NodeJS.ProcessEnv };

/** Only a hang reaches this. */
const jobMinutesMax = 60;
/** On a busy machine, a job in the background can wait more than an hour for a processor. */
const backgroundMinutesMax = 240;

/** Returns whether everything that was asked for has passed. */
export async function checkRelease(options: CheckOptions): Promise<boolean> {
  const { root, suites, print } = options;
  const verdictPath = join(root, recordsFolder, 'verdict.txt');
  if (!options.isStatusOnly) await new Run(options).finish();
  // The checkout may have changed during the run, so the verdict reads it again.
  const toolsText = describeTools(options.env);
  const records = readRecords(root, suites, new Inputs(root), toolsText);
  const { hasPassed, line } = verdictOf(records, options);
  const text = [`with ${toolsText}`, ...reportLines(records), line].join('\n');
  print(text);
  if (options.isStatusOnly) return hasPassed;
  if (!hasPassed) rmSync(verdictPath, { force: true });
  else if (!options.isPartial) writeFileSync(verdictPath, `Release check\n\n${text}\n`);
  return hasPassed;
}

/** tools/release.sh looks for the line of a pass in the tag's message. */
function verdictOf(records: readonly JobRecord[], { root, isPartial }: CheckOptions) {
  const isComplete = records.every((record) => stateOf(record) === 'passed');
  const refused = (line: string) => ({ hasPassed: false, line });
  if (isPartial)
    return { hasPassed: isComplete, line: 'no verdict: only some suites were asked for' };
  if (git(root, 'status', '--porcelain', '--untracked-files=normal') !== '')
    return refused(
      'no verdict: the checkout has uncommitted changes; committing them repeats no job',
    );
  const commit = git(root, 'rev-parse', 'HEAD');
  if (records.some((record) => stateOf(record) === 'failed'))
    return refused(`release check failed for ${commit}`);
  if (!isComplete) return refused('no verdict: jobs are left; "make release-check" resumes');
  const retried = records.filter(({ attempts }) => attempts.some(hasFailed)).length;
  const reservation = retried > 0 ? `, but ${retried} of its jobs only after failing` : '';
  return { hasPassed: true, line: `release check passed for ${commit}${reservation}` };
}

/** Linux weighs a job's session as a whole, so that is lowered too. The job must be a command. */
function withLowPriority(job: Job): Job {
  const script = '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 19 "$@"';
  return { ...job, program: 'sh', args: ['-c', script, 'sh', job.program, ...job.args] };
}

/** A suite without `lanes` has `atOnce` of its own. */
function byLanes(all: readonly JobRecord[]) {
  return Array.from(Map.groupBy(all, ({ suite }) => suite.lanes ?? suite).values(), (records) => {
    const { atOnce = 1, lanes } = (records[0] as JobRecord).suite;
    return { records, lanes: lanes ?? Array.from({ length: atOnce }, () => ({})) };
  });
}

class Run {
  readonly #options: CheckOptions;
  readonly #inputs: Inputs;
  readonly #records: readonly JobRecord[];
  readonly #built = new Map<Tool, NodeJS.ProcessEnv>();
  readonly #outdated = new AbortController();
  readonly #stopped: AbortSignal;

  constructor(options: CheckOptions) {
    const { root, suites, env, signal } = options;
    this.#options = options;
    this.#inputs = new Inputs(root);
    this.#records = readRecords(root, suites, this.#inputs, describeTools(env));
    this.#stopped = AbortSignal.any([signal, this.#outdated.signal]);
  }

  async finish(): Promise<void> {
    const { print, retryReason } = this.#options;
    const startMs = performance.now();
    const dueStates = retryReason ? ['left', 'failed'] : ['left'];
    const due = this.#records.filter((record) => dueStates.includes(stateOf(record)));
    const turns = Object.groupBy(due, ({ suite }) => suite.turn ?? 'others');
    await this.#runInOrder(turns.first);
    await Promise.all([
      this.#runTogether(turns.together).then(() => this.#runInOrder(turns.others)),
      this.#runInOrder(turns.background),
    ]);
    if (this.#stopped.aborted) print(`=== stopped: ${this.#stopped.reason}`);
    print(`=== this run took ${((performance.now() - startMs) / 60_000).toFixed(1)} minutes`);
  }

  async #runInOrder(all: readonly JobRecord[] = []): Promise<void> {
    for (const { records, lanes } of byLanes(all))
      await this.#runAll(await this.#prepareAll(records), lanes);
  }

  /** All tools are built first, so that no build slows a test. */
  async #runTogether(all: readonly JobRecord[] = []): Promise<void> {
    const groups = [];
    for (const { records, lanes } of byLanes(all))
      groups.push({ jobs: await this.#prepareAll(records), lanes });
    await Promise.all(groups.map(({ jobs, lanes }) => this.#runAll(jobs, lanes)));
  }

  /** Builds the tools of these jobs' suites, and returns the jobs that can run. */
  async #prepareAll(all: readonly JobRecord[]): Promise<readonly PreparedJob[]> {
    const { print } = this.#options;
    const jobs: PreparedJob[] = [];
    for (const [suite, records] of Map.groupBy(all, (record) => record.suite)) {
      if (this.#stopped.aborted) break;
      print(`=== ${suite.name}: ${records.length} to run (${progress(this.#records)})`);
      const env = this.#prepare(suite);
      // Builds block the event loop, so a signal that came during one is only handled now.
      await sleep(1);
      if (typeof env === 'string') print(`=== ${suite.name} cannot run: ${env}`);
      else jobs.push(...records.map((record) => ({ record, env })));
    }
    return jobs;
  }

  /**
   * Returns the suite's variables, or why it cannot run. It gets those of its own tools only, so a
   * resumed run gives it the same ones.
   */
  #prepare(suite: Suite): NodeJS.ProcessEnv | string {
    const missing = suite.missing?.();
    if (missing) return missing;
    const given = Object.entries(this.#options.env);
    const env = Object.fromEntries(given.filter(([name]) => isPassedOn(name)));
    for (const tool of suite.tools ?? []) {
      try {
        const variables: NodeJS.ProcessEnv = this.#built.get(tool) ?? tools[tool](env);
        // A PATH extends that of the suite's earlier tools, so it fits no other suite.
        if (!('PATH' in variables)) this.#built.set(tool, variables);
        Object.assign(env, variables);
      } catch (error) {
        return `the tool ${tool} was not built: ${String(error)}`;
      }
    }
    return { ...env, ...suite.env };
  }

  async #runAll(jobs: readonly PreparedJob[], lanes: Lanes): Promise<void> {
    const waiting = jobs.values();
    const run = async (lane: Lanes[number]): Promise<void> => {
      for (const { record, env } of waiting) {
        if (this.#stopped.aborted || !this.#isCurrent(record)) continue;
        await this.#attempt(record, { ...env, ...lane });
      }
    };
    await Promise.all(lanes.map(run));
  }

  async #attempt(record: JobRecord, env: NodeJS.ProcessEnv): Promise<void> {
    const { root, print } = this.#options;
    const logs = join(record.folder, String(record.attempts.length + 1));
    rmSync(logs, { recursive: true, force: true });
    mkdirSync(logs, { recursive: true });
    if ((record.suite.atOnce ?? 1) === 1) print(`▶ ${record.job.name}: ${relative(root, logs)}`);
    const hung = new AbortController();
    const isBackground = record.suite.turn === 'background';
    const minutes = isBackground ? backgroundMinutesMax : jobMinutesMax;
    const timer = setTimeout(() => hung.abort(`over ${minutes} minutes`), minutes * 60_000);
    const signal = AbortSignal.any([this.#stopped, hung.signal]);
    const job = isBackground ? withLowPriority(record.job) : record.job;
    // A job of many independent tests may note here which have passed, for its later attempts.
    const passed = join(record.folder, 'passed');
    const result = await runJob(job, { root, logs, env: { ...env, PASSED_TESTS: passed }, signal });
    clearTimeout(timer);
    if (!this.#isCurrent(record)) return rmSync(passed, { force: true });
    if (this.#stopped.aborted) return;
    const retryReason = stateOf(record) === 'failed' ? this.#options.retryReason : undefined;
    addAttempt(record, { ...result, logPath: relative(root, result.logPath), retryReason });
    if (hasFailed(result)) print(lastLines(result.logPath, 80));
    const mark = stateOf(record) === 'passed' ? '✔' : '✖';
    const left = this.#records.filter((other) => stateOf(other) === 'left').length;
    const seconds = result.wallSeconds.toFixed(0);
    print(`${mark} ${result.name}: ${counts(result.outcomes)} in ${seconds} s; jobs left: ${left}`);
  }

  /** A change that outdates every job, and the bundle and image with them, also stops the run. */
  #isCurrent({ job, isInput }: JobRecord): boolean {
    const changed = changedPaths(this.#inputs.tree, readTree(this.#options.root)).filter(isInput);
    if (changed.length === 0) return true;
    const why = `${changed.find(isInputOfAll) ?? changed[0]} has changed since the run began`;
    this.#options.print(`${job.name} gets no result: ${why}`);
    if (changed.some(isInputOfAll)) this.#outdated.abort(why);
    return false;
  }
}
