import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { systemClock } from '../../base/clock.ts';
import { isRunning, type ProcessIdentity } from '../../base/system/process-identity.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { printable } from '../../base/text/printable.ts';
import { readOnlyFlags } from '../../command-line/read-flags.ts';
import { maybeLock, ownerOf } from './directory-lock.ts';
import { maybeRecorded, stopProcess } from './process-record.ts';
import type { RunFacts } from './status-file.ts';
import { dirFlag } from './up-arguments.ts';

export const downUsage = `usage: etcd-ts down [--dir DIR]

Stops what "etcd-ts up" runs in a directory, with or without -d, and waits for its end.
The data stays.

  --dir DIR   the directory given to "etcd-ts up" (default: .etcd-ts)
`;

/**
 * How long `etcd-ts up` may take to stop. It gives the members 8 s to hand over and exit before it
 * kills them, first for the followers and then for the leader.
 */
const STOP_MS_MAX = 60_000;
const POLL_MS = 50;
/**
 * The longest time between `etcd-ts up` taking the directory's lock and writing its first status.
 */
const START_MS_MAX = 5_000;

/** `etcd-ts down`. Returns the exit code. */
export async function runDown(argv: readonly string[]): Promise<number> {
  if (argv.includes('-h') || argv.includes('--help')) {
    process.stdout.write(downUsage);
    return 0;
  }
  const dir = dirOf(argv);
  if (dir === undefined) {
    process.stderr.write(
      `etcd-ts down: ${argv.join(' ')}: only --dir DIR is understood\n\n${downUsage}`,
    );
    return 2;
  }
  const { exitCode, message } = await stopRun(dir);
  (exitCode === 0 ? process.stdout : process.stderr).write(`etcd-ts down: ${printable(message)}\n`);
  return exitCode;
}

function dirOf(argv: readonly string[]): string | undefined {
  const read = readOnlyFlags([dirFlag], argv);
  if ('kind' in read || read.typed('dir').length > 1 || read.text('dir') === '') return undefined;
  return resolve(read.text('dir'));
}

type Outcome = { readonly exitCode: number; readonly message: string };

/**
 * Stops only the `etcd-ts up` that holds the directory. The lock proves that it is running, and the
 * status file identifies it by process id and start time.
 */
async function stopRun(dir: string): Promise<Outcome> {
  if (!existsSync(join(dir, 'up.lock'))) return { exitCode: 0, message: `nothing runs in ${dir}` };
  const untilMs = systemClock.monotonicMs() + START_MS_MAX;
  for (;;) {
    const lock = maybeLock(dir);
    try {
      if (lock !== undefined) return await stopLeftovers(dir);
    } finally {
      lock?.release();
    }
    const run: Run | undefined = maybeRecorded(join(dir, 'status.json'));
    if (run !== undefined && isRunning(run) === true) return await stopUp(dir, run);
    // An `etcd-ts up` that has just taken the lock is about to write its status.
    if (systemClock.monotonicMs() > untilMs) break;
    await systemClock.after(POLL_MS);
  }
  const message =
    `an "etcd-ts up" runs in ${dir}, probably process ${ownerOf(dir)}, which cannot be proved: ` +
    'stop it where it was started';
  return { exitCode: 1, message };
}

/** The fields of status.json, of which an older version wrote fewer. */
type Run = ProcessIdentity & Partial<RunFacts> & { readonly members?: readonly unknown[] };

async function stopUp(dir: string, run: Run): Promise<Outcome> {
  const { pid, cluster = '', members = [], command = '', folder = '' } = run;
  if (!(await hasEnded(run))) {
    const message = `process ${pid} was told to stop and still runs; its log is in ${dir}`;
    return { exitCode: 1, message };
  }
  const count = members.length === 1 ? 'its member' : `${members.length} members`;
  const message =
    `stopped ${cluster} (process ${pid} and ${count}); its data stays in ${dir}; ` +
    `to resume: ${folder === process.cwd() ? '' : `cd ${inShell(folder)} && `}${command}`;
  return { exitCode: 0, message };
}

/** Signals and awaits the members of a killed `etcd-ts up`, which are already exiting. */
async function stopLeftovers(dir: string): Promise<Outcome> {
  const leftovers = readdirSync(dir)
    .filter((name) => name.endsWith('.pid'))
    .flatMap((name) => maybeRecorded(join(dir, name)) ?? [])
    .filter((process) => isRunning(process) === true);
  const haveEnded = await Promise.all(leftovers.map(hasEnded));
  if (leftovers.length === 0) return { exitCode: 0, message: `nothing runs in ${dir}` };
  const pids = leftovers.map(({ pid }) => pid).join(', ');
  return haveEnded.every(Boolean)
    ? { exitCode: 0, message: `stopped the leftovers of a killed "etcd-ts up": process ${pids}` }
    : { exitCode: 1, message: `still running after the stop signal: one of the processes ${pids}` };
}

function hasEnded(running: ProcessIdentity): Promise<boolean> {
  return stopProcess(running, 'SIGTERM', STOP_MS_MAX, systemClock);
}
