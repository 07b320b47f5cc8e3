import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fstatSync, mkdirSync, openSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { reconcileLimits } from '../core/limits.ts';
import type { ObservedPod } from '../core/observed.ts';
import { lastExitReason } from '../core/pod-state.ts';
import { lastOutput } from './last-output.ts';
import {
  maybeRunningProcess,
  stopRecordedProcess,
  TERM_GRACE_MS,
  writeProcessRecord,
} from './process-record.ts';

/** How to start a member's process. */
export type ProcessPlan = {
  readonly memberName: string;
  readonly templateHash: string;
  /**
   * The token of a quorum recovery. A new token restarts the process, as a new template (image,
   * options and pod settings) does.
   */
  readonly recovery?: string | undefined;
  readonly command: string;
  readonly args: readonly string[];
  /** The arguments of an optional init step, which must succeed once before the member starts. */
  readonly first?: readonly string[] | undefined;
  /** Variables to set, unless the user's environment already has them. */
  readonly env?: Readonly<Record<string, string>>;
  readonly logFile: string;
  /**
   * The file that names the running process. If this supervisor is killed, the next supervisor
   * finds the process there.
   */
  readonly recordFile: string;
};

export type SupervisorOptions = {
  readonly clock: Clock;
  /** Called when the process starts or exits. */
  readonly onChange: () => void;
  /** Reports an event to the user. */
  readonly onEvent: (message: string) => void;
};

/**
 * The restart delay lets the other members fail over first, because a start occupies a core for a
 * second. It doubles after each quick exit.
 */
const RESTART_MS = { first: 500, longest: 5_000 };
/** A process that ran this long has recovered, and its restart delay is reset. */
const HEALTHY_MS = 10_000;

/**
 * The environment for child processes, without ETCDCTL_ variables. Those would contradict the flags
 * that name the source cluster of a replica.
 */
export function inheritedEnvironment(): NodeJS.ProcessEnv {
  const all = Object.entries(process.env);
  return Object.fromEntries(all.filter(([name]) => !name.startsWith('ETCDCTL_')));
}

/**
 * Keeps one member's process running, as a kubelet keeps a container: restarts it when it dies,
 * stops it with SIGTERM first. Its life is what an ObservedPod describes. A process that an
 * earlier supervisor left behind is ended before a new one starts.
 *
 *   (leftover ends) → (its first step) → running ⇄ waiting to restart
 *                                          └──────→ stopped
 */
export class Supervisor {
  readonly #options: SupervisorOptions;
  #plan: ProcessPlan;
  #child: ChildProcess | undefined;
  /** The plan with which the current or last process started. */
  #running: ProcessPlan;
  #startedMs = 0;
  #runId = 0;
  #restarts = 0;
  #failures = 0;
  /** When the current series of exits began. */
  #failingSinceMs = 0;
  #ended: { reason: string; exitCode: number } | undefined;
  #lastOutput = '';
  /** Where the running process's part of the log begins. */
  #logStart = 0;
  /** Whether the current or last process is the init step. */
  #isFirst = false;
  #hasDoneFirst = false;
  #firstSinceMs: number | undefined;
  #wanted = true;
  #isReady = false;
  readonly #starting: Promise<void> | undefined;
  readonly #stopping = new AbortController();

  constructor(plan: ProcessPlan, options: SupervisorOptions) {
    this.#plan = plan;
    this.#options = options;
    this.#running = plan;
    const leftover = maybeRunningProcess(plan.recordFile);
    if (leftover === undefined) this.#start();
    else this.#starting = this.#replace(leftover);
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Records the latest readiness result. */
  setReady(isReady: boolean): void {
    this.#isReady = isReady && this.#child !== undefined;
  }

  /** Takes a plan for the next start, without restarting the process. */
  replan(plan: ProcessPlan): void {
    this.#plan = plan;
  }

  /** Takes a plan; a changed template restarts the process gracefully. */
  async update(plan: ProcessPlan): Promise<void> {
    const before = this.#plan;
    this.#plan = plan;
    await this.#starting;
    const isNewRecovery = plan.recovery !== undefined && plan.recovery !== this.#running.recovery;
    const isOtherStep = this.#isFirst && String(before.first) !== String(plan.first);
    const isSame =
      this.#running.templateHash === plan.templateHash && !isNewRecovery && !isOtherStep;
    if (isSame) return;
    this.#firstSinceMs = undefined;
    await this.#terminate();
    this.#failures = 0;
  }

  async stop(): Promise<void> {
    this.#wanted = false;
    await this.#starting;
    await this.#terminate();
    this.#stopping.abort();
  }

  /** Kills the process without a graceful shutdown. */
  kill(): void {
    this.#wanted = false;
    this.#child?.kill('SIGKILL');
  }

  observed(): ObservedPod {
    const { memberName } = this.#plan;
    return {
      memberName,
      uid: `${memberName}-${this.#runId}`,
      name: memberName,
      templateHash: this.#running.templateHash,
      revision: '',
      isReady: this.#isReady,
      container: this.#container(),
      message: '',
      restartCount: this.#restarts,
      lastOutput: this.#lastOutput,
      lastEnd: this.#ended?.reason ?? '',
      ...(this.#failures >= reconcileLimits.crashRestartsMin && {
        crashingSinceMs: this.#failingSinceMs,
      }),
      ...(this.#isFirst && { restoringSinceMs: this.#firstSinceMs }),
      isFounder: false,
      isGated: false,
      isBeingDeleted: !this.#wanted,
      endsByMs: undefined,
      nodeName: 'localhost',
      isNodeGone: false,
    };
  }

  #container(): ObservedPod['container'] {
    if (this.#child === undefined)
      return this.#ended
        ? { state: 'terminated', ...this.#ended }
        : { state: 'waiting', reason: 'Starting' };
    return this.#isFirst
      ? { state: 'waiting', reason: 'Restoring' }
      : { state: 'running', startedMs: this.#startedMs };
  }

  #start(): void {
    mkdirSync(dirname(this.#plan.logFile), { recursive: true, mode: 0o700 });
    const log = openSync(this.#plan.logFile, 'a', 0o600);
    this.#logStart = fstatSync(log).size;
    const { first, args } = this.#plan;
    this.#isFirst = first !== undefined && !this.#hasDoneFirst;
    const child = spawn(this.#plan.command, [...(this.#isFirst ? (first ?? []) : args)], {
      // The pipe is never written to: the member stops when we die and the kernel closes our end.
      stdio: ['pipe', log, log],
      // Only `etcd-ts up` notifies the service manager; single members must not.
      env: {
        ...this.#plan.env,
        ...inheritedEnvironment(),
        ETCDTS_STOP_WITH_STDIN: '1',
        NOTIFY_SOCKET: '',
      },
      // The member gets its own process group, so that Ctrl-C in the terminal reaches only `etcd-ts
      // up`, which then stops the members in order.
      detached: true,
    });
    closeSync(log);
    this.#child = child;
    this.#runId = child.pid ?? this.#runId + 1;
    this.#running = this.#plan;
    this.#startedMs = this.#options.clock.wallMs();
    this.#firstSinceMs ??= this.#startedMs;
    child.stdin?.on('error', () => {}); // Its exit is reported separately.
    child.once('error', ({ message }) =>
      this.#exited(child, { reason: message, exitCode: 127 }, false),
    );
    child.once('exit', (code, signal) => {
      if (this.#isFirst && code === 0 && this.#child === child && this.#wanted) {
        this.#hasDoneFirst = true;
        this.#start();
        return;
      }
      const reason = signal ?? `exit code ${String(code)}`;
      this.#exited(child, { reason, exitCode: code ?? 128 }, signal === null);
    });
    if (child.pid !== undefined) writeProcessRecord(this.#plan.recordFile, child.pid);
    this.#options.onChange();
  }

  /**
   * `hasExitMessage` is false after a signal, because the last output then does not explain the
   * exit.
   */
  #exited(
    child: ChildProcess,
    ended: { readonly reason: string; readonly exitCode: number },
    hasExitMessage: boolean,
  ): void {
    if (this.#child !== child) return;
    this.#child = undefined;
    this.#isReady = false;
    this.#ended = ended;
    this.#lastOutput = hasExitMessage ? lastOutput(this.#plan.logFile, this.#logStart) : '';
    // Notify first, because a failover may be waiting for this.
    this.#options.onChange();
    rmSync(this.#plan.recordFile, { force: true });
    if (!this.#wanted) return;
    if (this.#options.clock.wallMs() - this.#startedMs >= HEALTHY_MS) this.#failures = 0;
    const waitMs = Math.min(RESTART_MS.first * 2 ** this.#failures, RESTART_MS.longest);
    if (this.#failures === 0) this.#failingSinceMs = this.#options.clock.wallMs();
    this.#failures += 1;
    const { memberName, logFile } = this.#plan;
    const pid = this.#runId;
    const why = [ended.reason, lastExitReason({ ...this.observed(), lastEnd: '' })].filter(Boolean);
    const message = `${memberName} (pid ${pid}) ended: ${why.join(': ')}; its log is ${logFile}`;
    this.#options.onEvent(message);
    this.#options.clock.after(waitMs, this.#stopping.signal).then(
      () => {
        if (!this.#wanted || this.#child !== undefined) return;
        this.#restarts += 1;
        this.#start();
      },
      () => undefined, // Stopped meanwhile.
    );
  }

  async #replace(leftover: number): Promise<void> {
    const { clock, onEvent } = this.#options;
    onEvent(`${this.#plan.memberName}: stopping process ${leftover} of an earlier run`);
    await stopRecordedProcess(this.#plan.recordFile, clock);
    if (this.#wanted) this.#start();
  }

  async #terminate(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill('SIGTERM');
    const abort = new AbortController();
    const killer = this.#options.clock.after(TERM_GRACE_MS, abort.signal).then(
      () => child.kill('SIGKILL'),
      () => undefined,
    );
    await exited;
    abort.abort();
    await killer;
  }
}
