import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { restoreTimeoutSeconds, seedOf } from '../api/cluster/restore.ts';
import type { TrialAction } from '../core/action.ts';
import type { ObservedTrial } from '../core/observed/restore.ts';
import { fullRestoreError } from '../core/pod-state.ts';
import { restoreHash } from '../resources/founder-restore.ts';
import { fetchArguments } from './local-backup.ts';
import { stopRecordedProcess, writeProcessRecord } from './process-record.ts';
import { inheritedEnvironment } from './supervisor.ts';

/** How much of a failed process's output is reported. */
const OUTPUT_MAX = 2_048;
/** A longer timer would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export type LocalTrialOptions = {
  readonly dir: string;
  readonly program: readonly string[];
  readonly clock: Clock;
  readonly onChange: () => void;
};

/**
 * Runs a trial restore, which tests a backup in a temporary folder, as a local process in place of
 * a Kubernetes Job. The result is not persisted, so the next `etcd-ts up` tries again.
 */
export class LocalTrial {
  readonly #options: LocalTrialOptions;
  #child: ChildProcess | undefined;
  observed: ObservedTrial | undefined;

  constructor(options: LocalTrialOptions) {
    this.#options = options;
  }

  async execute(action: TrialAction): Promise<void> {
    await this.end();
    if (action.kind === 'end-trial') return;
    const [command = '', ...leading] = this.#options.program;
    const args = [...leading, ...fetchArguments(action.source), `--data-dir=${this.#folder}`];
    const seconds = restoreTimeoutSeconds(action.source);
    const timeout = Math.min(seconds * 1_000, TIMER_MS_MAX);
    // Detached, so that Ctrl-C reaches only this process, which then stops the child.
    const child = spawn(command, args, {
      stdio: ['ignore', 'ignore', 'pipe'],
      // With this variable, the child's error messages name the manifest's fields instead of flags.
      env: { ...inheritedEnvironment(), ETCD_TS_RESTORE_TRIAL: 'true' },
      detached: true,
      timeout,
      killSignal: 'SIGKILL',
    });
    this.#child = child;
    if (child.pid !== undefined) writeProcessRecord(this.#recordFile, child.pid);
    let output = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-OUTPUT_MAX);
    });
    const about = { uid: `${child.pid}`, hash: restoreHash(action.source), isBeingDeleted: false };
    this.observed = { ...about, state: 'running', message: '' };
    const ended = (isGood: boolean, why: string): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      rmSync(this.#recordFile, { force: true });
      this.#removeFolder();
      const field = seedOf(action.source)
        ? 'spec.replica.source'
        : 'spec.restore (--latest is "latest: true" there)';
      const message = `${why}; edit ${field}, or restart etcd-ts up to retry it unchanged`;
      this.observed = isGood
        ? { ...about, state: 'passed', message: '' }
        : { ...about, state: 'failed', message };
      this.#options.onChange();
    };
    child.once('error', ({ message }) => ended(false, message));
    child.once('close', (code, signal) => {
      const late = child.killed ? `not done within spec.restore.timeout (${seconds} s)` : '';
      ended(
        code === 0,
        late ||
          fullRestoreError(output).replace(/^Error: /, '') ||
          `it ended with ${signal ?? code}`,
      );
    });
  }

  /** Stops the trial, or one left by a killed `etcd-ts up`, and discards its output. */
  async end(): Promise<void> {
    this.#child = undefined;
    this.observed = undefined;
    await stopRecordedProcess(this.#recordFile, this.#options.clock);
    this.#removeFolder();
  }

  get #recordFile(): string {
    return join(this.#options.dir, 'restore-trial.pid');
  }

  get #folder(): string {
    return join(this.#options.dir, 'restore-trial');
  }

  #removeFolder(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
