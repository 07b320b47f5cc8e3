/**
 * A kube-apiserver on a free loopback port: no node, no controllers, no root. It is the lab's, or
 * the program that K8S_APISERVER names.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { resolve as absolute, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../../support/network/ports.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';

type Answer = { readonly code: number; readonly text: string };

/** A binary that holds several of Kubernetes' programs runs the one that it is called by. */
const name = 'kube-apiserver';
const other = process.env['K8S_APISERVER'] ?? '';

function program(): string {
  if (other !== '') return absolute(other);
  const script = '. test/e2e/lab/env.sh && printf %s "$BIN/kube-apiserver"';
  return execFileSync('bash', ['-c', script], { cwd: repositoryRoot }).toString();
}

/** False when it was built, else the reason. */
export function missingKubeApiserver(): string | false {
  if (existsSync(program())) return false;
  if (other !== '') return `needs kube-apiserver: K8S_APISERVER names ${other}, which is missing`;
  return 'needs kube-apiserver: run "test/e2e/lab/build.sh kube" (needs Go)';
}

/** Such as `kube-apiserver v1.36.3`. */
export function kubeApiserverVersion(): string {
  const { stdout } = spawnSync(program(), ['--version'], { argv0: name, encoding: 'utf8' });
  return stdout.trim().replace('Kubernetes', name);
}

export class KubeApiserver implements AsyncDisposable {
  /** The value of `performance.now()` when the process was started. */
  readonly startMs: number;
  readonly #folder: string;
  readonly #port: number;
  readonly #token = randomUUID();
  /** Without a bound, each request of a backlog would add a TLS handshake to it. */
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 20 });
  readonly #process: RunningCommand;
  #ca: Buffer | undefined;

  /** Returns before it serves: see `answers`. `flags` name its etcd; its files go into `folder`. */
  static async start(folder: string, flags: readonly string[]): Promise<KubeApiserver> {
    return new KubeApiserver(folder, await freePort(), flags);
  }

  private constructor(folder: string, port: number, flags: readonly string[]) {
    this.#folder = folder;
    this.#port = port;
    const [tokens, key] = [join(folder, 'tokens'), join(folder, 'key')];
    writeFileSync(tokens, `${this.#token},admin,admin,system:masters\n`);
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    const link = join(folder, name);
    if (!existsSync(link)) symlinkSync(program(), link);
    this.#process = new RunningCommand(link, [
      `--cert-dir=${folder}`,
      `--token-auth-file=${tokens}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      `--secure-port=${port}`,
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=10.0.0.0/24',
      `--service-account-key-file=${key}`,
      `--service-account-signing-key-file=${key}`,
      '--service-account-issuer=https://kubernetes.default.svc',
      ...flags,
    ]);
    this.startMs = performance.now();
  }

  /** Waits until a GET of the path succeeds. */
  async answers(path: string): Promise<void> {
    await until(
      `the API server answers ${path}`,
      async () => {
        const answer = await this.send('GET', path).catch(() => undefined);
        if (answer?.code === 200) return true;
        // A file that was read while it was being written would never do.
        if (answer === undefined) this.#ca = undefined;
        throw new Error(this.#process.output.slice(-2_000));
      },
      { pauseMs: 50 },
    );
  }

  async send(method: string, path: string, body?: object): Promise<Answer> {
    const response = await this.open(method, path, body);
    return { code: response.statusCode ?? 0, text: await text(response) };
  }

  /** Resolves with the response's head. */
  open(method: string, path: string, body?: object): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      this.#ca ??= readFileSync(join(this.#folder, 'apiserver.crt'));
      const to = { host: '127.0.0.1', port: this.#port, agent: this.#agent, ca: this.#ca };
      const headers = {
        authorization: `Bearer ${this.#token}`,
        'content-type': 'application/json',
      };
      request({ ...to, method, path, headers }, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    await this.#process[Symbol.asyncDispose]();
  }
}
