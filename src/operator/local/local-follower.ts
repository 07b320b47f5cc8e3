import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type FollowerReport, parseFollowerReport } from '../../base/reports/follower-report.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { isReplica } from '../api/cluster/replica.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { lastExitReason } from '../core/pod-state.ts';
import { followerFlags } from '../features/replica/follower-deployment.ts';
import type { FollowerAction, ObservedFollower } from '../features/replica/observed.ts';
import { serverSecretName } from '../resources/tls-names.ts';
import { recordFileOf } from './process-record.ts';
import { Supervisor, type SupervisorOptions } from './supervisor.ts';

type Options = SupervisorOptions & { readonly dir: string; readonly program: readonly string[] };

/** No member can have this name, because it has no ordinal. */
const name = 'follower';

/**
 * Runs the follower, which replays a source cluster's changes on a replica cluster, as a local
 * process in place of a Deployment. The next `etcd-ts up` starts it anew.
 */
export class LocalFollower {
  readonly #options: Options;
  readonly #folderOf: (secretName: string) => string;
  readonly #statusFile: string;
  #running: { readonly supervisor: Supervisor; readonly hash: string } | undefined;

  constructor(options: Options, folderOf: (secretName: string) => string) {
    this.#options = options;
    this.#folderOf = folderOf;
    this.#statusFile = join(options.dir, `${name}.json`);
  }

  get observed(): ObservedFollower | undefined {
    if (this.#running === undefined) return undefined;
    const pod = this.#running.supervisor.observed();
    const report = pod.container.state === 'running' ? this.#report() : undefined;
    const blocker = report ? '' : lastExitReason(pod);
    return { uid: name, hash: this.#running.hash, blocker, report };
  }

  async execute(cluster: EtcdCluster, action: FollowerAction): Promise<void> {
    await this.stop();
    if (action.kind === 'stop-follower') return;
    const { dir, program } = this.#options;
    const { follower, hash } = action;
    const [command = '', ...leading] = program;
    const flags = followerFlags(follower, {
      tls: this.#folderOf(serverSecretName(cluster)),
      password: follower.password ? this.#folderOf(follower.password.name) : '',
    });
    const plan = {
      memberName: name,
      templateHash: hash,
      command,
      args: [...leading, 'replica', 'follow', ...flags, `--status-file=${this.#statusFile}`],
      logFile: join(dir, `${name}.log`),
      recordFile: recordFileOf(dir, name),
    };
    this.#running = { supervisor: new Supervisor(plan, this.#options), hash };
    if (!isReplica(cluster)) return;
    const check = `etcd-ts replica check ${flags.map(inShell).join(' ')}`;
    this.#options.onEvent(`before a switchover, compare both sides: ${check}`);
  }

  async stop(): Promise<void> {
    await this.#running?.supervisor.stop();
    this.#running = undefined;
    rmSync(this.#statusFile, { force: true });
  }

  kill(): void {
    this.#running?.supervisor.kill();
  }

  #report(): FollowerReport | undefined {
    try {
      return parseFollowerReport(readFileSync(this.#statusFile, 'utf8'));
    } catch {
      return undefined; // It has only just started.
    }
  }
}
