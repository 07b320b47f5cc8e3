/** One member process: the current etcd-ts, a released one, or Go etcd. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeSync } from 'node:fs';
import { patienceMs, until } from '../until.ts';
import { etcdTs } from './launcher.ts';
import { peerProgram } from './peers.ts';
import { releasedProgram } from './released.ts';

/** `etcd-ts-0.8.0` is that release. */
export type ServerKind = 'etcd-ts' | `etcd-ts-${string}` | 'etcd' | `etcd-3.${4 | 5 | 6}`;

/** What the suites test; `SERVER=etcd` runs them on Go etcd, which proves the suites themselves. */
export const kindUnderTest: ServerKind = process.env['SERVER'] === 'etcd' ? 'etcd' : 'etcd-ts';

export type MemberConfig = {
  readonly kind: ServerKind;
  readonly name: string;
  readonly dataDir: string;
  readonly logPath: string;
  readonly clientPort: number;
  /** The port of a proxy, which the member advertises to clients instead of its own. */
  readonly advertisedPort?: number | undefined;
  readonly peerPort: number;
  readonly flags: readonly string[];
  /** A wrapper command, such as a shell that sets a limit first. */
  readonly runBy?: readonly [string, ...string[]] | undefined;
  /** Uses https on both ports, with the certificates given in `flags`. */
  readonly isSecured?: boolean;
  /** The `bin/etcd-ts` of another installation than the one under test. */
  readonly launcher?: string | undefined;
};

const readyWords = 'ready to serve client requests';

/** Children that must not outlive this process, whatever ends it. */
const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => process.exit(1));
}

export class MemberProcess {
  readonly config: MemberConfig;
  #child: ChildProcess | undefined;
  #exited: Promise<string> = Promise.resolve('never started');
  #ready: Promise<void> = Promise.resolve();
  /** The signal or code of the last exit. A member that a signal ends logs nothing. */
  #end: string | undefined;

  constructor(config: MemberConfig) {
    this.config = config;
  }

  get name(): string {
    return this.config.name;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.config.clientPort}`;
  }

  get clientUrl(): string {
    return `${this.#scheme}://${this.endpoint}`;
  }

  get advertisedUrl(): string {
    const { clientPort, advertisedPort = clientPort } = this.config;
    return `${this.#scheme}://127.0.0.1:${advertisedPort}`;
  }

  get peerUrl(): string {
    return `${this.#scheme}://127.0.0.1:${this.config.peerPort}`;
  }

  get #scheme(): string {
    return this.config.isSecured === true ? 'https' : 'http';
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Starts the process on its data directory; `ready` tells when it serves. */
  start(initialCluster: string, state: 'new' | 'existing'): void {
    if (this.#child !== undefined) throw new Error(`${this.name} is running`);
    const [program, args] = commandOf(this, initialCluster, state);
    const [first, ...rest] = [...(this.config.runBy ?? []), program, ...args];
    const child = spawn(first, rest, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { PATH: process.env['PATH'] ?? '', HOME: process.env['HOME'] ?? '' },
    });
    this.#child = child;
    this.#end = undefined;
    running.add(child);
    this.#exited = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message));
      // By `close` the pipes are drained, so the log is complete.
      child.once('close', (code, signal) => resolve(signal ?? `code ${code}`));
    }).then((how) => {
      running.delete(child);
      if (this.#child === child) [this.#child, this.#end] = [undefined, how as string];
      return how as string;
    });
    this.#ready = this.#watchOutput(child);
    this.#ready.catch(() => {}); // ready() reports the failure.
  }

  /** Resolves when the process serves; rejects when it ends or takes longer than `timeoutMs`. */
  async ready(timeoutMs = patienceMs): Promise<void> {
    const timeout = AbortSignal.timeout(timeoutMs);
    const late = new Promise<never>((_, reject) => {
      timeout.addEventListener('abort', () =>
        reject(new Error(`${this.name} is not ready after ${timeoutMs} ms\n${this.logTail()}`)),
      );
    });
    await Promise.race([this.#ready, late]);
  }

  /** Sends the signal and, unless it only pauses or resumes, waits for the end; says how it ended. */
  async kill(signal: NodeJS.Signals): Promise<string> {
    const child = this.#child;
    if (child === undefined) return 'not running';
    child.kill(signal);
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') return signal;
    return await this.#exited;
  }

  /** Shuts down gracefully, and kills the process after ten seconds. */
  async stop(): Promise<string> {
    const child = this.#child;
    if (child === undefined) return 'not running';
    const timer = setTimeout(() => child.kill('SIGKILL'), 10_000);
    child.kill('SIGCONT');
    const how = await this.kill('SIGTERM');
    clearTimeout(timer);
    return how;
  }

  /** Resolves with the exit code or signal once the process has ended. */
  exited(): Promise<string> {
    return this.#exited;
  }

  logText(): string {
    return existsSync(this.config.logPath) ? readFileSync(this.config.logPath, 'utf8') : '';
  }

  /** Waits for a log line, which may arrive after the response that it describes. */
  async logs(words: RegExp): Promise<void> {
    await until(`${this.name} logs ${words}`, () => {
      if (words.test(this.logText())) return true;
      throw new Error(this.logTail());
    });
  }

  logTail(lines = 15): string {
    const text = this.logText().trimEnd().split('\n').slice(-lines).join('\n');
    const end = this.#end === undefined ? '' : `, ended by ${this.#end}`;
    return `--- log of ${this.name} (${this.config.kind}${end})\n${text}`;
  }

  /** Copies output to the log file before inspecting it. Resolves on the "ready to serve" line. */
  #watchOutput(child: ChildProcess): Promise<void> {
    const log = openSync(this.config.logPath, 'a');
    return new Promise((resolve, reject) => {
      let seen = '';
      const onChunk = (chunk: Buffer): void => {
        writeSync(log, chunk);
        if (seen === readyWords) return;
        seen += chunk.toString();
        if (!seen.includes(readyWords)) return;
        seen = readyWords;
        resolve();
      };
      child.stdout?.on('data', onChunk);
      child.stderr?.on('data', onChunk);
      // After `close` the pipes are empty, so the log's tail is whole.
      child.once('close', () => {
        closeSync(log);
        reject(new Error(`${this.name} ended\n${seen.slice(-4000)}`));
      });
    });
  }
}

function commandOf(
  member: MemberProcess,
  initialCluster: string,
  state: string,
): readonly [string, readonly string[]] {
  const { kind, name, dataDir, flags } = member.config;
  const args = [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${member.clientUrl}`,
    `--advertise-client-urls=${member.advertisedUrl}`,
    `--listen-peer-urls=${member.peerUrl}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
    `--initial-cluster=${initialCluster}`,
    `--initial-cluster-state=${state}`,
    ...flags,
  ];
  if (kind === 'etcd' || kind === 'etcd-3.4' || kind === 'etcd-3.5' || kind === 'etcd-3.6') {
    return [peerProgram(kind), args];
  }
  if (kind !== 'etcd-ts') {
    return [releasedProgram(kind.slice('etcd-ts-'.length)), ['server', ...args]];
  }
  return [member.config.launcher ?? etcdTs, ['server', ...args]];
}
