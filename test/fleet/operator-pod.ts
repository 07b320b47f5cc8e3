/** One operator pod of the operator, run as the chart runs it, under a memory limit. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Container } from '@kubernetes/client-node';
import { readIfThere } from '../../src/base/system/read-if-there.ts';
import { freePort } from '../support/network/ports.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { MemoryGroup } from '../support/processes/memory-group.ts';

export type OperatorPodOptions = {
  readonly container: V1Container;
  readonly kubeconfig: string;
  /** Its working directory, which gets its log. */
  readonly folder: string;
  /** bin/etcd-ts derives Node's heap flags from it. */
  readonly limitMib: number;
  readonly flags: readonly string[];
};

export class OperatorPod {
  /** The largest working set that `check` has seen. */
  peakMib = 0;
  readonly #folder: string;
  readonly #group = new MemoryGroup();
  readonly #child: ChildProcess;

  private constructor(options: OperatorPodOptions, address: string) {
    const { container, kubeconfig, folder, limitMib, flags } = options;
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'kubeconfig'), kubeconfig);
    this.#group.limit(limitMib);
    const [program, ...prefix] = this.#group.runBy;
    const args = [
      ...prefix,
      etcdTs,
      'operator',
      ...(container.args ?? []),
      '--kubeconfig=kubeconfig',
      `--metrics-address=${address}`,
      `--health-address=${address}`,
      ...flags,
    ];
    const env = {
      ...Object.fromEntries((container.env ?? []).map(({ name, value }) => [name, value])),
      PATH: process.env['PATH'],
      NODE_OPTIONS: process.env['FLEET_NODE_OPTIONS'],
    };
    const log = openSync(join(folder, 'log'), 'a');
    this.#child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', log, log] });
  }

  static async start(options: OperatorPodOptions): Promise<OperatorPod> {
    return new OperatorPod(options, `127.0.0.1:${await freePort()}`);
  }

  /** Throws if it no longer runs, with the end of its log. */
  check(): void {
    this.peakMib = Math.max(this.peakMib, this.workingSetMib);
    const end = this.#child.exitCode ?? this.#child.signalCode;
    if (end === null) return;
    const log = readFileSync(join(this.#folder, 'log'), 'utf8').slice(-1_500);
    throw new Error(`the operator in ${this.#folder} has ended with ${end}\n${log}`);
  }

  get processorMs(): number {
    return processorMsOf(this.#child.pid as number);
  }

  /** As kubelet counts it, and as the limit does. */
  get workingSetMib(): number {
    return this.#group.workingSetMib();
  }

  async stop(): Promise<void> {
    if (this.#child.kill('SIGTERM')) await once(this.#child, 'exit');
    await this.#group.remove();
  }
}

/** The processor time of all threads of the processes that match `pid`. */
export function processorMsOf(pid: number | string): number {
  const nanosecondsOf = (file: string): number => Number.parseInt(readIfThere(file) ?? '0', 10);
  return globSync(`/proc/${pid}/task/*/schedstat`).reduce(
    (ms, file) => ms + nanosecondsOf(file) / 1e6,
    0,
  );
}
