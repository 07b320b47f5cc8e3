/** What a suite is, and how its files and commands are run side by side. */
import { globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { type Job, type JobResult, runJob, type Surroundings } from './job.ts';
import { together } from './reporter.ts';
import type { Tool } from './tools.ts';
import type { SuiteResult } from './verdict.ts';

export type Suite = {
  readonly name: string;
  /** What a pass means, as `.ci/run --list` prints it. */
  readonly shows?: string;
  /** Patterns of test files, which begin in this order: name the longest first. `!` leaves out. */
  readonly files?: readonly string[];
  /** Names a file's process. Files with the same name share one; by default each has its own. */
  readonly processOf?: (file: string) => string;
  /** Shell commands, each one test. */
  readonly commands?: readonly string[];
  /** A script that runs node with the arguments given to it, in surroundings that it makes. */
  readonly through?: string;
  /** Settings of this form of the suite. The caller's own variables win. */
  readonly env?: Readonly<Record<string, string>>;
  /** The jobs that run at once; 1 unless given. */
  readonly atOnce?: number;
  /** What the release check runs in place of these fields. */
  readonly inRelease?: Pick<Suite, 'commands' | 'files' | 'env'>;
  readonly tools?: readonly Tool[];
  /** Says why the suite cannot run on this machine, if it cannot. */
  readonly missing?: () => string | false;
};

/** Only the name starts a line, because the hosted workflow drops the indented ones. */
export function describeSuite({ name, shows = '', env = {}, missing }: Suite): string {
  const settings = Object.entries(env)
    .filter(([variable]) => variable !== 'NODE_COMPILE_CACHE')
    .map(([variable, value]) => `${variable}=${value}`);
  const why = missing?.();
  const lines = [...shows.split(/\n */), settings.join(' '), why && `It cannot run here: ${why}`];
  return [name, ...lines.filter(Boolean)].join('\n    ');
}

/** The folder that stands for a file's module. The server's modules lie within its layers. */
export function moduleOf(file: string): string {
  const depth = /^src\/etcd\/(api|consensus|state|storage)\//.test(file) ? 4 : 3;
  return dirname(file).split('/').slice(0, depth).join('/');
}

/** A name or pattern asks for those of its suites that can run here, or for all if none can. */
export function suitesAskedFor(pattern: string, tier: readonly Suite[]): readonly string[] {
  const matching = tier.filter(({ name }) => matchesGlob(name, pattern));
  const runnable = matching.filter((suite) => !suite.missing?.());
  return (runnable.length > 0 ? runnable : matching).map(({ name }) => name);
}

export function filesOf({ files = [] }: Suite, root: string): readonly string[] {
  const matches = (pattern: string): readonly string[] => {
    const found = globSync(pattern, { cwd: root }).sort();
    if (found.length === 0) throw new Error(`no test file matches ${pattern}`);
    return found;
  };
  const left = new Set(files.flatMap((one) => (one.startsWith('!') ? matches(one.slice(1)) : [])));
  const taken = new Set(files.flatMap((one) => (one.startsWith('!') ? [] : matches(one))));
  return [...taken].filter((file) => !left.has(file));
}

/** Leaves each job's output and `times.tsv` in the folder for logs. */
export async function runSuite(
  suite: Suite,
  around: Surroundings,
  ended: (result: JobResult) => void,
): Promise<SuiteResult> {
  const startMs = performance.now();
  const { name, atOnce = 1 } = suite;
  const why = suite.missing?.() ?? false;
  if (why !== false) {
    const outcomes = [{ kind: 'skipped', name, why, seconds: 0 } as const];
    const job = { name, outcomes, wallSeconds: 0, processorSeconds: 0, logPath: '' };
    return { name, jobs: [job], wallSeconds: 0 };
  }
  rmSync(around.logs, { recursive: true, force: true });
  mkdirSync(around.logs, { recursive: true });
  const waiting = jobsOf(suite, around.root).values();
  const env = { ...suite.env, ...around.env };
  const jobs: JobResult[] = [];
  const lane = async (): Promise<void> => {
    for (const job of waiting) {
      const result = await runJob(job, { ...around, env });
      jobs.push(result);
      ended(result);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, lane));
  const rows = jobs.map(
    (job) => `${job.processorSeconds.toFixed(2)}\t${job.wallSeconds.toFixed(2)}\t${job.name}\n`,
  );
  writeFileSync(join(around.logs, 'times.tsv'), `processor\twall\tfile\n${rows.join('')}`);
  return { name, jobs, wallSeconds: (performance.now() - startMs) / 1_000 };
}

export function jobsOf(suite: Suite, root: string): readonly Job[] {
  const program = suite.through ?? process.execPath;
  const processes = Map.groupBy(filesOf(suite, root), suite.processOf ?? ((file) => file));
  return [
    ...(suite.commands ?? []).map((name) => ({
      name,
      program: 'sh',
      args: ['-c', name],
      isNodeTest: false,
    })),
    ...[...processes].map(([name, files]) => ({
      name,
      program,
      args: files[0] === name ? files : [together, ...files],
      isNodeTest: true,
    })),
  ];
}
