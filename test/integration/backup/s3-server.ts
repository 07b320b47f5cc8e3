/** A real S3 server on loopback, and a proxy that injects faults. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { CertificateFiles } from '../../support/network/certificates.ts';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import {
  type CommandSurroundings,
  RunningCommand,
} from '../../support/processes/running-command.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';

const program = join(repositoryRoot, '.cache/versitygw/versitygw');

/** For node:test's `skip`. */
export function missingS3(): string | false {
  return existsSync(program) ? false : 'needs an S3 server: run ".ci/run --long backup" (needs Go)';
}

export const bucket = 'backups';
const keys = { id: 'test-id', secret: 'test-secret' };

export class S3Server {
  readonly folder: string;
  readonly port: number;
  readonly #child: ChildProcess;

  /** Serves HTTPS if certificates are given. */
  static async start(t: TestContext, world: DbWorld, tls?: CertificateFiles): Promise<S3Server> {
    const folder = world.path('s3');
    mkdirSync(join(folder, bucket), { recursive: true });
    mkdirSync(world.path('metadata'), { recursive: true });
    const port = await freePort();
    const secured = tls === undefined ? [] : ['--cert', tls.cert, '--key', tls.key];
    const served = ['posix', '--sidecar', world.path('metadata'), folder];
    const to = ['--access', keys.id, '--secret', keys.secret, '--port', `127.0.0.1:${port}`];
    const stdio = ['ignore', 'ignore', 'pipe'] as const;
    const child = spawn(program, [...to, ...secured, ...served], { stdio: [...stdio] });
    let said = '';
    child.stderr?.on('data', (chunk: Buffer) => (said += chunk.toString()));
    const kill = (): boolean => child.kill('SIGKILL');
    process.on('exit', kill);
    t.after(() => {
      process.off('exit', kill);
      kill();
    });
    await until('the S3 server listens or ends', async () => {
      return child.exitCode !== null || (await isListening(port));
    });
    if (child.exitCode !== null) throw new Error(`the S3 server ended: ${said}`);
    return new S3Server(folder, port, child);
  }

  private constructor(folder: string, port: number, child: ChildProcess) {
    this.folder = folder;
    this.port = port;
    this.#child = child;
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Lists the complete objects in the bucket. */
  objects(prefix: string): readonly string[] {
    const folder = join(this.folder, bucket, prefix);
    return existsSync(folder) ? readdirSync(folder).sort() : [];
  }

  /** Lists the uploads that were neither completed nor aborted. */
  uploads(): readonly string[] {
    const folder = join(this.folder, bucket, '.sgwtmp/multipart');
    if (!existsSync(folder)) return [];
    return readdirSync(folder).flatMap((key) => readdirSync(join(folder, key)));
  }
}

export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => resolve(true));
    socket.once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });
}

/** Intercepts a request; returning undefined lets it through. */
export type Fault = (request: IncomingMessage, answer: ServerResponse) => true | undefined;

/** Starts a proxy that forwards requests unless `fault` handles them. Returns its port. */
export async function faultyFront(t: TestContext, server: S3Server, fault: Fault): Promise<number> {
  const front = createServer((asked, answer) => {
    asked.on('error', () => {});
    if (fault(asked, answer) === true) return;
    const { method, url, headers } = asked;
    const { expect: _, ...rest } = headers;
    const to = { host: '127.0.0.1', port: server.port, method, path: url, headers: rest };
    const onward = request(to, (answered) => {
      answer.writeHead(answered.statusCode ?? 500, answered.headers);
      answered.pipe(answer);
    });
    onward.on('error', () => answer.destroy());
    asked.pipe(onward);
  });
  const port = await freePort();
  await new Promise<void>((resolve) => front.listen(port, '127.0.0.1', resolve));
  t.after(() => {
    front.close();
    front.closeAllConnections();
  });
  return port;
}

/** Runs `etcd-ts backup` with the test credentials, isolated from the machine's AWS settings. */
export function backupCommand(
  world: DbWorld,
  args: readonly string[],
  env: CommandSurroundings['env'] = {},
): RunningCommand {
  const surroundings = { ...s3Variables(world), ...env };
  const options = { cwd: world.folder, env: surroundings };
  return new RunningCommand(etcdTs, ['backup', ...args], options);
}

/** The test credentials, with the machine's AWS settings disabled. */
export function s3Variables(world: DbWorld) {
  return {
    AWS_ACCESS_KEY_ID: keys.id,
    AWS_SECRET_ACCESS_KEY: keys.secret,
    AWS_CONFIG_FILE: world.path('no-config'),
    AWS_SHARED_CREDENTIALS_FILE: world.path('no-credentials'),
    AWS_EC2_METADATA_DISABLED: 'true',
    TMPDIR: world.folder,
  };
}

export type Ended = { readonly code: number; readonly output: string };

/** Progress lines appear only on slow machines, so they are filtered out. */
const progress = /^[a-z ]+: (?:\d+%, )?[\d.,]+ [a-zA-Z]+(?: of .*)?\n/gm;

export async function ended(command: RunningCommand): Promise<Ended> {
  await using running = command;
  const code = await running.ended();
  return { code, output: running.output.replace(progress, '') };
}
