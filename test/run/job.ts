/** Runs one test file or command in a process group of its own, and measures what it cost. */
import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { lastLine, type Outcome } from './reporter.ts';

export type Job = {
  /** The file's or folder's path, or the command's words. */
  readonly name: string;
  readonly program: string;
  readonly args: readonly string[];
  /** True if the program takes node's arguments. Any other is one test, judged by its exit code. */
  readonly isNodeTest: boolean;
};

export type JobResult = {
  readonly name: string;
  readonly outcomes: readonly Outcome[];
  readonly wallSeconds: number;
  /** Of the job and all processes that it waited for; a lab's pods are not among them. */
  readonly processorSeconds: number;
  readonly logPath: string;
};

export type Surroundings = {
  readonly root: string;
  /** The folder for the jobs' output. */
  readonly logs: string;
  readonly env: NodeJS.ProcessEnv;
  /** Ends running jobs, and fails those that have not begun. Its reason says why. */
  readonly signal: AbortSignal;
};

/** A job that is ended may save its diagnosis and take its Kubernetes down first. */
const graceMs = 90_000;
export const compiledFolder = join(import.meta.dirname, '../../.cache/compiled');
const reporter = join(import.meta.dirname, 'reporter.ts');
/**
 * Stripping and compiling its imports costs a test file about a second, so tests share that code.
 * NODE_COMPILE_CACHE would also reach the programs under test.
 */
const compileCache = `--import=data:text/javascript,${encodeURIComponent(
  `process.getBuiltinModule('module').enableCompileCache(${JSON.stringify(compiledFolder)})`,
)}`;
/** The trap lets the shell outlive a SIGTERM to the group, so that it waits for the job's end. */
const timed = 'trap : TERM; "$@"; code=$?; times >"$0"; exit $code';

export async function runJob(job: Job, around: Surroundings): Promise<JobResult> {
  const stem = join(around.logs, job.name.replaceAll(/[^\w.-]+/g, '-'));
  const [logPath, reportPath, timesPath] = [`${stem}.log`, `${stem}.jsonl`, `${stem}.times`];
  const nodeFlags = [
    compileCache,
    '--test-reporter=spec',
    '--test-reporter-destination=stdout',
    `--test-reporter=${reporter}`,
    `--test-reporter-destination=${reportPath}`,
  ];
  const words = [timesPath, job.program, ...(job.isNodeTest ? nodeFlags : []), ...job.args];
  const startMs = performance.now();
  const ended = await runGroup(['-c', timed, ...words], logPath, around);
  const wallSeconds = (performance.now() - startMs) / 1_000;
  const { outcomes, isWhole } = readReport(reportPath);
  const whole = { name: job.name, seconds: wallSeconds };
  const isCut = job.isNodeTest && (!isWhole || outcomes.length === 0);
  const trouble =
    ended ?? (isCut ? 'the file has no test, or ended before its tests did' : undefined);
  const isExplained = isWhole && outcomes.some(({ kind }) => kind === 'failed');
  if (trouble !== undefined && !isExplained) {
    outcomes.push({ ...whole, kind: 'failed', why: `${trouble}\n${lastLines(logPath, 25)}` });
  } else if (!job.isNodeTest) {
    outcomes.push({ ...whole, kind: 'passed', why: '' });
  }
  const times = [...take(timesPath).matchAll(/(\d+)m([\d.]+)s/g)];
  const processorSeconds = times.reduce((sum, [, m, s]) => sum + 60 * Number(m) + Number(s), 0);
  return { name: job.name, outcomes, wallSeconds, processorSeconds, logPath };
}

function readReport(path: string): { outcomes: Outcome[]; isWhole: boolean } {
  // What follows the last newline is cut.
  const lines = take(path).split('\n').slice(0, -1);
  const outcomes = lines
    .filter((line) => line !== lastLine)
    .map((line) => JSON.parse(line) as Outcome);
  return { outcomes, isWhole: lines.at(-1) === lastLine };
}

export function lastLines(path: string, count: number): string {
  return readFileSync(path, 'utf8').trimEnd().split('\n').slice(-count).join('\n');
}

/** Returns what went wrong, if anything did. No process of the group is left afterwards. */
async function runGroup(
  args: readonly string[],
  logPath: string,
  { root, env, signal }: Surroundings,
): Promise<string | undefined> {
  const log = openSync(logPath, 'w');
  if (signal.aborted) {
    closeSync(log);
    return `not begun: ${signal.reason}`;
  }
  const child = spawn('sh', args, { cwd: root, env, detached: true, stdio: ['ignore', log, log] });
  closeSync(log);
  let killing: NodeJS.Timeout | undefined;
  const end = (): void => {
    signalGroup(child.pid, 'SIGTERM');
    killing = setTimeout(signalGroup, graceMs, child.pid, 'SIGKILL');
  };
  signal.addEventListener('abort', end);
  const trouble = await new Promise<string | undefined>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (code, how) => resolve(code === 0 ? undefined : (how ?? `exit ${code}`)));
  });
  signal.removeEventListener('abort', end);
  clearTimeout(killing);
  signalGroup(child.pid, 'SIGKILL');
  return killing === undefined ? trouble : `ended: ${signal.reason}`;
}

function signalGroup(leader: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (leader !== undefined) process.kill(-leader, signal);
  } catch {
    // The group is empty.
  }
}

function take(path: string): string {
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  rmSync(path, { force: true });
  return text;
}
