/**
 * A real member, started from its pod's spec. It has no container, so its mounts become folders,
 * and it listens on the pod's address instead of on all.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { httpGet } from '../../src/base/net/http-get.ts';
import { ports } from '../../src/operator/resources/names.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { type Container, type ContainerStart, mountsOf } from './container.ts';
import { nameOf } from './control-plane.ts';

/** As in a kubelet's first back-off. */
const RESTART_MS = 10_000;
/** The pod's readiness probe. */
const PROBE = { periodMs: 1_000, timeoutMs: 2_000, failuresMax: 2 };

export class RealMember implements Container {
  isReady = false;
  restarts = 0;
  readonly #start: ContainerStart;
  readonly #spawn: () => ChildProcess;
  readonly #probing: NodeJS.Timeout;
  #restarting: NodeJS.Timeout | undefined;
  #child: ChildProcess | undefined;
  #failures = 0;
  #isEnded = false;

  private constructor(start: ContainerStart, spawnIt: () => ChildProcess) {
    this.#start = start;
    this.#spawn = spawnIt;
    this.#probing = setInterval(() => void this.#probe(), PROBE.periodMs);
    this.#run();
  }

  /** `folder` gets its log and its volumes. A new pod on the same node finds the same volumes. */
  static async start(start: ContainerStart, folder: string, program = etcdTs): Promise<RealMember> {
    const { pod, address } = start;
    const { namespace, name } = nameOf(pod);
    const own = join(folder, namespace, `${name}@${pod.spec?.nodeName}`);
    const mounts = mountsOf(pod);
    for (const mount of mounts) {
      mkdirSync(join(own, mount.name), { recursive: true, mode: 0o700 });
      const files = mount.secret === undefined ? {} : await start.secret(mount.secret);
      for (const [file, text] of Object.entries(files)) {
        writeFileSync(join(own, mount.name, file), text);
      }
    }
    const here = (text: string): string =>
      mounts
        .reduce((soFar, mount) => soFar.replace(mount.path, join(own, mount.name)), text)
        .replaceAll('//0.0.0.0:', `//${address}:`);
    const variables = Object.entries(start.env).map(([key, text]) => [key, here(text)] as const);
    const env = { PATH: process.env['PATH'], ...Object.fromEntries(variables) };
    const log = openSync(join(own, 'log'), 'a');
    return new RealMember(start, () =>
      spawn(program, start.args.map(here), { env, stdio: ['ignore', log, log] }),
    );
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  async stop(): Promise<void> {
    const child = this.#end('SIGTERM');
    if (child !== undefined) await once(child, 'exit');
  }

  kill(): void {
    this.#end('SIGKILL');
  }

  #end(signal: NodeJS.Signals): ChildProcess | undefined {
    this.#isEnded = true;
    clearInterval(this.#probing);
    clearTimeout(this.#restarting);
    this.#child?.kill(signal);
    return this.#child;
  }

  #run(): void {
    this.#child = this.#spawn();
    this.#child.once('exit', () => {
      this.#child = undefined;
      this.isReady = false;
      if (this.#isEnded) return;
      this.#start.onChange();
      this.#restarting = setTimeout(() => {
        this.restarts += 1;
        this.#run();
        this.#start.onChange();
      }, RESTART_MS);
    });
  }

  async #probe(): Promise<void> {
    const url = new URL(`http://${this.#start.address}:${ports.metrics}/readyz`);
    const answer = await httpGet(url, AbortSignal.timeout(PROBE.timeoutMs), 65_536).catch(() => {});
    this.#failures = answer?.ok ? 0 : this.#failures + 1;
    const isReady = this.#failures === 0 || (this.isReady && this.#failures < PROBE.failuresMax);
    if (isReady === this.isReady) return;
    this.isReady = isReady;
    this.#start.onChange();
  }
}
