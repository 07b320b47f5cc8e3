import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { printable, printableLines } from '../../base/text/printable.ts';
import { lastOutput } from './last-output.ts';
import type { StartupResult } from './startup-check.ts';
import { downCommand, type UpOptions, upArguments } from './up-arguments.ts';

/** Receives the output of `etcd-ts up -d`. */
const OUTPUT_FILE = 'output.log';

/**
 * `etcd-ts up -d`: restarts the program in its own session, so that it outlives the terminal.
 * Returns the exit code once the cluster serves or has failed. `text` is the manifest, which may
 * have come from a pipe.
 */
export async function runInBackground(options: UpOptions, text: string): Promise<number> {
  const { dir, file } = options;
  const isFile = file !== '-' && statSync(file).isFile();
  const isNew = !existsSync(dir);
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const outputFile = join(dir, OUTPUT_FILE);
  const output = openSync(outputFile, 'a', 0o600);
  const start = statSync(outputFile).size;
  const child = spawnUp({ ...options, file: isFile ? file : '-', isDetached: false }, output);
  closeSync(output);
  child.stdin?.on('error', () => undefined); // The child exited first and reports why.
  child.stdin?.end(isFile ? '' : text);
  const answer = await firstAnswer(child);
  if (answer.kind === 'serves') {
    process.stdout.write(servingText(answer, options, child.pid));
    return 0;
  }
  // The terminal has written ^C.
  if (answer.kind === 'ended' && answer.isAsked && process.stderr.isTTY) process.stderr.write('\n');
  const said = answer.kind === 'fails' ? failingText(answer, child.pid) : endText(answer);
  process.stderr.write(`etcd-ts up: ${printableLines(said)}\n`);
  // Remove the new directory, since the next attempt may use another one.
  if (isNew && !existsSync(join(dir, 'up-state.json'))) rmSync(dir, { recursive: true });
  else if (answer.kind === 'fails') process.stderr.write(`its logs are in ${dir}\n`);
  return 1;

  function endText({ isAsked }: Ended): string {
    if (isAsked) return 'stopped before it served';
    return (
      lastOutput(outputFile, start).trim().replace('etcd-ts up: ', '') || 'it exited without output'
    );
  }
}

function spawnUp(options: UpOptions, output: number): ChildProcess {
  const own = [...process.execArgv, process.argv[1] ?? ''];
  return spawn(process.execPath, [...own, ...upArguments(options, process.cwd())], {
    detached: true,
    stdio: ['pipe', output, output, 'ipc'],
  });
}

type Ended = { readonly kind: 'ended'; readonly isAsked: boolean };

/** Waits for the child's startup result. Ctrl-C during the wait stops the child. */
async function firstAnswer(child: ChildProcess): Promise<StartupResult | Ended> {
  let isAsked = false;
  const stop = (): void => {
    isAsked = true;
    child.kill('SIGTERM');
  };
  process.on('SIGINT', stop).on('SIGTERM', stop);
  const ended = new Promise<Ended>((resolve) => {
    const end = (): void => resolve({ kind: 'ended', isAsked });
    child.once('error', end).once('exit', end);
  });
  const told = new Promise<StartupResult>((resolve) => {
    child.once('message', (message) => resolve(message as StartupResult));
  });
  const answer = await Promise.race([told, ended]);
  if (answer.kind === 'fails' && answer.isOver) await ended;
  process.off('SIGINT', stop).off('SIGTERM', stop);
  return answer;
}

function servingText(
  { ready, clients, command, problems = [] }: StartupResult & { readonly kind: 'serves' },
  { dir }: UpOptions,
  pid: number | undefined,
): string {
  return (
    `${ready} members ready, clients: ${clients}\n` +
    `to use it: ${command}\n` +
    problems.map((problem) => `${printable(problem)}\n`).join('') +
    `runs in the background (process ${pid}) with data and logs in ${dir}\n` +
    `to stop it: ${downCommand(dir, process.cwd())}\n`
  );
}

function failingText(
  { cause, isOver }: StartupResult & { readonly kind: 'fails' },
  pid: number | undefined,
): string {
  const state = isOver ? 'it is stopped' : `process ${pid} keeps trying`;
  return `the cluster does not serve, ${state}:\n${cause}`;
}
