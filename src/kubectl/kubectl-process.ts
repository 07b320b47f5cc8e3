/** Runs the user's kubectl beside the plugin. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, realpathSync } from 'node:fs';
import type { Socket } from 'node:net';
import { delimiter, dirname, resolve as resolvePath } from 'node:path';
import { createInterface } from 'node:readline';
import type { DryRunResult, StreamOptions, Terminal } from './command.ts';

export type Kubectl = Pick<Terminal, 'environment' | 'isInteractive'> & {
  readonly program: string;
  /** The global flags that the plugin was given, such as `--context`. */
  readonly flags: readonly string[];
};

/** The part of `kubectl config view` that the plugin reads. */
export type ConfigView = {
  readonly 'current-context'?: string;
  readonly contexts?: readonly { name: string; context: { cluster: string; namespace?: string } }[];
  readonly clusters?: readonly {
    name: string;
    cluster: { server: string; 'proxy-url'?: string };
  }[];
};

/** A credential plugin may wait this long for a person to log in. */
export const loginTimeoutMs = 600_000;
/** A timeout is needed, because the node of a pod may be gone without closing the connection. */
const execMs = 90_000;

/**
 * A shell script that runs kubectl, and kills it and its credential plugin when this process ends,
 * even by SIGKILL. The script notices that by descriptor 3, a pipe from this process, which then
 * closes without having carried a line. Ctrl-C is ignored, because `ctl lock` still needs the
 * connection to unlock.
 */
const supervised = `trap '' INT; sockets=$1; shift
(trap '' TERM HUP; read -r _ <&3 && exit
  pkill -P $$; kill $$; [ -z "$sockets" ] || rm -rf -- "$sockets") >/dev/null 2>&1 &
exec "$@" 3<&-`;

/**
 * Matches the lines of kubectl's own log, which are dropped. They repeat errors that its responses
 * carry, and report each closed tunnel.
 */
const logLines = /^E\d{4} [\d:.]+ +\d+ \S+\] .*\n/gm;

/**
 * The kubectl to run. kubectl 1.37 sets KUBECTL_PATH to its own file, with links resolved. A
 * multi-call binary acts as kubectl only if it is called by that name, so a link named kubectl to
 * the same file is preferred.
 */
export function findKubectl({ KUBECTL_PATH: given, PATH = '' }: Kubectl['environment']): string {
  if (!given) return 'kubectl';
  const links = [dirname(given), ...PATH.split(delimiter)].map((folder) =>
    resolvePath(folder, 'kubectl'),
  );
  return links.find((link) => existsSync(link) && realpathSync(link) === given) ?? given;
}

/** The merged kubeconfig without its credentials; undefined if there is no such program. */
export function viewConfig({ program, flags, environment }: Kubectl): ConfigView | undefined {
  const limits = { timeout: 60_000, maxBuffer: 64 * 1024 * 1024 };
  const args = ['config', 'view', '--output=json', ...flags];
  const ran = spawnSync(program, args, { ...limits, env: environment, encoding: 'utf8' });
  if ((ran.error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') return undefined;
  if (ran.status !== 0) throw ran.error ?? new Error(`${program}: ${ran.stderr.trim()}`);
  return JSON.parse(ran.stdout) as ConfigView;
}

/**
 * Runs `kubectl exec`. On failure, the error is the first paragraph of its standard error, which
 * leaves out the usage text.
 */
export function exec(
  { program, flags, environment }: Kubectl,
  args: readonly string[],
  input: string,
  timeoutMs = execMs,
): Promise<string> {
  const options = { env: environment, timeout: timeoutMs };
  return new Promise((resolve, reject) => {
    const words = ['exec', '--stdin', ...flags, ...args];
    const { stdin } = execFile(program, words, options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const [said = ''] = stderr.replace(logLines, '').trim().split('\n\n');
      const why = said.replace(/^error: /i, '').replaceAll('\n', '; ');
      reject(new Error(why || `${program} exec ended with ${error.signal ?? error.code}`));
    });
    stdin?.on('error', () => {}).end(input);
  });
}

/** Runs `kubectl exec`, and yields its output only as fast as the caller consumes it. */
export async function* execStream(
  { program, flags, environment }: Kubectl,
  args: readonly string[],
  { stop, onLine }: StreamOptions,
): AsyncGenerator<Uint8Array> {
  const child = spawn(program, ['exec', ...flags, ...args], {
    env: environment,
    stdio: ['ignore', 'pipe', 'pipe'],
    signal: stop,
  });
  const closed = once(child, 'close');
  closed.catch(() => {});
  createInterface(child.stderr).on('line', onLine);
  try {
    yield* child.stdout;
    const [code, signal] = await closed;
    if (code !== 0) throw new Error(`${program} exec ended with ${signal ?? `exit code ${code}`}`);
  } finally {
    child.kill();
  }
}

export function dryRun(
  { program, flags, environment }: Kubectl,
  args: readonly string[],
  input: Uint8Array | string,
): Promise<DryRunResult> {
  const options = { env: environment, timeout: loginTimeoutMs, maxBuffer: 64 * 1024 * 1024 };
  const words = ['apply', '--dry-run=server', '--output=json', ...flags, ...args];
  return new Promise((resolve) => {
    const { stdin } = execFile(program, words, options, (error, json, stderr) => {
      const said = stderr.replace(logLines, '').trim();
      if (error === null) return resolve({ json, warnings: said });
      const ending = `${program} ended with ${error.signal ?? error.code}`;
      resolve({ json: error.killed ? '' : json, error: said.replace(/^error: /, '') || ending });
    });
    stdin?.on('error', () => {}).end(input);
  });
}

/**
 * Starts a command that serves until this process ends, and resolves to its first line, which it
 * prints once it listens. Its standard error is passed on, because logins prompt there.
 * `socketFolder` is removed when this process ends, also by a signal.
 */
export function serve(
  { program, flags, environment, isInteractive }: Kubectl,
  args: readonly ['proxy' | 'port-forward', ...string[]],
  { onEnd, socketFolder = '' }: { readonly onEnd?: () => void; readonly socketFolder?: string },
): Promise<string> {
  const command = [program, ...args, ...flags];
  const child = spawn('/bin/sh', ['-c', supervised, 'sh', socketFolder, ...command], {
    env: environment,
    stdio: [isInteractive ? 'inherit' : 'ignore', 'pipe', 'pipe', 'pipe'],
    // Its own process group, because `port-forward` handles Ctrl-C even if the signal was set to be
    // ignored.
    detached: args[0] === 'port-forward',
  });
  const [out, errors, lifeline] = child.stdio.slice(1) as [Socket, Socket, Socket];
  errors.on('data', (chunk) => process.stderr.write(String(chunk).replace(logLines, '')));
  lifeline.on('error', () => {}).resume();
  child.on('exit', () => lifeline.end('\n'));
  return new Promise((resolve, reject) => {
    const limit = AbortSignal.timeout(loginTimeoutMs);
    const giveUp = (): void => void lifeline.destroy();
    limit.addEventListener('abort', giveUp);
    out.on('data', (chunk) => {
      // Text without a newline is kubectl's own prompt for a user name.
      if (!chunk.includes('\n')) return void process.stderr.write(chunk);
      limit.removeEventListener('abort', giveUp);
      for (const handle of [child, out, errors, lifeline]) handle.unref();
      resolve(String(chunk));
    });
    child.on('error', reject).on('close', (code, signal) => {
      onEnd?.();
      reject(new Error(`${program} ${args[0]} ended with ${signal ?? `exit code ${code}`}`));
    });
  });
}
