/** A cluster run by `etcd-ts up`: the controller's own processes, found through its status.json. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import {
  closeSync,
  cpSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { EtcdClient } from '../etcd-client.ts';
import { freePorts } from '../network/ports.ts';
import { until } from '../until.ts';
import { etcdTs } from './launcher.ts';
import { releasedProgram } from './released.ts';

export type UpMember = {
  readonly name: string;
  readonly pid: number | null;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  readonly role: string;
};

export type UpClientFiles = {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly passwordFile?: string;
  readonly command: string;
};

export type UpStatus = {
  readonly phase: string;
  readonly endpoints: readonly string[];
  /** The clients' credential files; undefined for an open cluster. */
  readonly client?: UpClientFiles;
  readonly leader: string | null;
  readonly members: readonly UpMember[];
};

export class UpCluster {
  readonly folder: string;
  readonly manifestPath: string;
  readonly #env: Readonly<Record<string, string>>;
  #child: ChildProcess | undefined;
  #exited: Promise<unknown> = Promise.resolve();
  /** The first member's port, kept across runs. The others follow in steps of ten. */
  #port: number | undefined;

  /** Starts `etcd-ts up` with `size` members and waits until each says its role. */
  static async start(options: {
    readonly size: number;
    readonly args?: readonly string[];
    /** Extra lines for the manifest's spec. */
    readonly spec?: readonly string[];
    /** The version of the release that makes the first run. */
    readonly release?: string;
    readonly port?: number;
    /** The folder of an earlier run, which is copied. */
    readonly from?: string;
    /** Extra environment variables for every run. */
    readonly env?: Readonly<Record<string, string>>;
  }): Promise<UpCluster> {
    const cluster = new UpCluster(options.env ?? {});
    cluster.writeManifest(options.size, options.spec);
    cluster.#port = options.port;
    if (options.from)
      cpSync(options.from, cluster.#dir, { recursive: true, verbatimSymlinks: true });
    const program = options.release === undefined ? etcdTs : releasedProgram(options.release);
    await cluster.run(options.args ?? [], program);
    try {
      await cluster.settled(options.size);
    } catch (error) {
      const log = cluster.outputTail();
      await cluster.close();
      throw new Error(`etcd-ts up did not come up:\n${log}`, { cause: error });
    }
    return cluster;
  }

  private constructor(env: Readonly<Record<string, string>>) {
    this.#env = env;
    this.folder = mkdtempSync(join(tmpdir(), 'etcd-ts-up-'));
    this.manifestPath = join(this.folder, 'cluster.yaml');
    process.on('exit', this.#killAll);
  }

  writeManifest(size: number, spec: readonly string[] = []): void {
    const lines = [
      'apiVersion: etcd-ts.dev/v1alpha1',
      'kind: EtcdCluster',
      'metadata:',
      '  name: up',
      'spec:',
      `  size: ${size}`,
      ...spec.map((line) => `  ${line}`),
      '',
    ];
    writeFileSync(this.manifestPath, lines.join('\n'));
  }

  /** Starts the program, reusing the data of any earlier run. */
  async run(args: readonly string[], program = etcdTs): Promise<void> {
    this.#port ??= await freePorts(50);
    const log = openSync(join(this.folder, 'output.log'), 'a');
    const own = ['up', '-f', this.manifestPath, '--dir', this.#dir, '--port', String(this.#port)];
    const child = spawn(program, [...own, ...args], {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...this.#env },
    });
    closeSync(log);
    this.#child = child;
    this.#exited = new Promise((resolve) => child.once('exit', resolve));
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  status(): UpStatus {
    return JSON.parse(readFileSync(join(this.#dir, 'status.json'), 'utf8')) as UpStatus;
  }

  /** Waits until there are `size` running members, one of them leader and the others followers. */
  async settled(size: number): Promise<UpStatus> {
    return await until(`${size} members with their roles`, () => {
      const status = this.status();
      const roles = status.members.map(({ role }) => role).sort();
      const wanted = [...Array<string>(size - 1).fill('follower'), 'leader'];
      const isSettled =
        roles.join() === wanted.join() && status.members.every(({ pid }) => pid !== null);
      if (!isSettled) throw new Error(JSON.stringify(status));
      return status;
    });
  }

  /** Ctrl-C: stops the program, which stops its members. */
  async stop(): Promise<void> {
    this.#child?.kill('SIGTERM');
    await this.#exited;
  }

  outputTail(lines = 20): string {
    const text = readFileSync(join(this.folder, 'output.log'), 'utf8');
    return text.trimEnd().split('\n').slice(-lines).join('\n');
  }

  async close(): Promise<void> {
    const timer = setTimeout(this.#killAll, 15_000);
    await this.stop();
    clearTimeout(timer);
    this.#killAll();
    process.off('exit', this.#killAll);
    if (process.env['KEEP_DATA'] === '1') return;
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }

  get #dir(): string {
    return join(this.folder, 'data');
  }

  /** Members outlive a killed program, so they are ended by the pids it wrote down. */
  readonly #killAll = (): void => {
    this.#child?.kill('SIGKILL');
    let members: readonly UpMember[] = [];
    try {
      members = this.status().members;
    } catch {
      return; // No status file was written.
    }
    for (const { pid } of members) {
      try {
        if (pid !== null && isOurs(pid, this.#dir)) process.kill(pid, 'SIGKILL');
      } catch {
        // Already gone.
      }
    }
  };
}

/** Runs `body` on a fresh cluster; on failure the program's last lines go to the report. */
export async function withUp(
  size: number,
  body: (up: UpCluster) => Promise<void>,
  spec: readonly string[] = [],
): Promise<void> {
  const up = await UpCluster.start({ size, spec });
  try {
    await body(up);
  } catch (error) {
    throw new Error(`etcd-ts up said:\n${up.outputTail()}`, { cause: error });
  } finally {
    await up.close();
  }
}

/** The EtcdCluster's status, as `up` has last saved it. */
export function statusOf(up: UpCluster): EtcdClusterStatus {
  const text = readFileSync(join(up.folder, 'data/up-state.json'), 'utf8');
  return (JSON.parse(text) as { readonly status: EtcdClusterStatus }).status;
}

export async function withClient<T>(
  up: UpCluster,
  body: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  // Retry in case the leader changes, or that member is replaced; the commands are idempotent.
  const { answer } = await until('the cluster answers', async () => {
    const client = new EtcdClient(new URL(up.status().endpoints[0] ?? '').host, 10_000);
    try {
      return { answer: await body(client) };
    } finally {
      client.close();
    }
  });
  return answer;
}

/** Guards against a recorded pid having been reused by another process. */
function isOurs(pid: number, dir: string): boolean {
  const command =
    process.platform === 'linux'
      ? readFileSync(`/proc/${pid}/cmdline`)
      : execFileSync('ps', ['-ww', '-o', 'args=', '-p', String(pid)]);
  return command.includes(dir);
}
