import { type ChildProcess, execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { SaveBackup } from '../core/action.ts';
import type { UpdateBackup } from '../core/observed/upgrades.ts';
import { fullRestoreError } from '../core/pod-state.ts';
import type { ClientAccess } from './client-access.ts';
import type { LocalTrialOptions } from './local-trial.ts';
import { inheritedEnvironment } from './supervisor.ts';

/** The same as the default timeout of an EtcdBackup. */
const TIMEOUT_MS = 3_600_000;

/**
 * Saves the backup that precedes an update. It runs a local process in place of an EtcdBackup. The
 * result is not persisted, so the next `etcd-ts up` repeats the command. `--once` ensures that the
 * repeated command does not save a second backup.
 */
export class LocalUpdateBackup {
  readonly #options: LocalTrialOptions;
  #child: ChildProcess | undefined;
  observed: UpdateBackup | undefined;

  constructor(options: LocalTrialOptions) {
    this.#options = options;
  }

  save({ name, place }: SaveBackup, access: Omit<ClientAccess, 'command'>): void {
    this.end();
    const [command = '', ...leading] = this.#options.program;
    const args = [
      ...leading,
      'backup',
      'save',
      '--verify',
      `--once=${name}`,
      place.replace(/\/*$/, '/'),
    ];
    const env = {
      // The user's own variables may name another cluster.
      ...inheritedEnvironment(),
      ETCDCTL_ENDPOINTS: access.endpoints.join(','),
      ETCDCTL_CACERT: access.cacert,
      ETCDCTL_CERT: access.cert,
      ETCDCTL_KEY: access.key,
      ETCDCTL_USER: access.user,
      ETCDCTL_PASSWORD: access.passwordFile && readFileSync(access.passwordFile, 'utf8'),
    };
    const child = execFile(command, args, { env, timeout: TIMEOUT_MS }, (error, _, output) => {
      if (this.#child !== child) return;
      const message = error
        ? fullRestoreError(output) || `it ended with ${error.signal ?? error.code}`
        : '';
      this.observed = { name, state: error ? 'failed' : 'verified', message };
      this.#options.onChange();
    });
    this.#child = child;
    this.observed = { name, state: 'running', message: '' };
  }

  end(): void {
    this.#child?.kill();
    this.#child = undefined;
  }
}
