/** Three members as examples/production.yaml has them, as processes on loopback. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { grpcTlsContext } from '../../../src/base/net/grpc-client.ts';
import { CallError } from '../../../src/client/call-error.ts';
import type { Method } from '../../../src/client/channel.ts';
import { Connection } from '../../../src/client/connection.ts';
import { quotaFor } from '../../../src/operator/resources/store-quota.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { prefixed } from '../../bench/bystander/application.ts';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { freePort } from '../../support/network/ports.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { MemoryGroup } from '../../support/processes/memory-group.ts';
import { etcdctlTls } from '../../support/processes/process-cluster.ts';
import { patienceMs } from '../../support/until.ts';

export const appPrefix = '/app/';
const memberMib = 1_024;
const volumeBytes = 8 * 2 ** 30;
const attemptMs = 5_000;

type User = 'root' | 'app';

export class ProductionCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'soak-'));
  readonly launcher: string;
  readonly members: MemberProcess[] = [];
  readonly #ca = new CertificateAuthority(this.folder);
  readonly #server = this.#ca.issue('server', 'member', ['127.0.0.1']);
  readonly #users = {
    root: this.#ca.issue('root', 'root', []),
    app: this.#ca.issue('app', 'app', []),
  };
  readonly #groups: MemoryGroup[] = [];

  constructor(launcher: string) {
    this.launcher = launcher;
    process.on('exit', () => {
      if (process.env['KEEP_DATA'] === '1') return;
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
    });
  }

  async start(historySeconds: number): Promise<void> {
    const compaction = [
      '--auto-compaction-mode=periodic',
      `--auto-compaction-retention=${historySeconds}s`,
    ];
    for (const name of ['m1', 'm2', 'm3'])
      this.members.push(await this.newMember(name, compaction));
    await Promise.all(this.members.map((member) => this.startMember(member)));
    const { Auth } = methods;
    const root = this.connect('root');
    const deadline = Date.now() + patienceMs;
    for (const name of ['root', 'app']) {
      await root.call(Auth.UserAdd, { name, options: { noPassword: true } }, deadline);
      await root.call(Auth.RoleAdd, { name }, deadline);
      await root.call(Auth.UserGrantRole, { user: name, role: name }, deadline);
    }
    const perm = { permType: 2, ...prefixed(appPrefix) };
    await root.call(Auth.RoleGrantPermission, { name: 'app', perm }, deadline);
    await root.call(Auth.AuthEnable, {}, deadline);
    root.close();
  }

  /** A member with these certificates and limits. It is not started, and not one of `members`. */
  async newMember(name: string, flags: readonly string[] = []): Promise<MemberProcess> {
    const group = new MemoryGroup();
    this.#groups.push(group);
    group.limit(memberMib);
    const tls = ['', 'peer-'].flatMap((kind) => [
      `--${kind}cert-file=${this.#server.cert}`,
      `--${kind}key-file=${this.#server.key}`,
      `--${kind}trusted-ca-file=${this.#ca.file}`,
      `--${kind}client-cert-auth`,
    ]);
    return new MemberProcess({
      kind: 'etcd-ts',
      launcher: this.launcher,
      name,
      dataDir: join(this.folder, name),
      logPath: join(this.folder, `${name}.log`),
      clientPort: await freePort(),
      peerPort: await freePort(),
      isSecured: true,
      runBy: group.runBy,
      flags: [
        ...tls,
        '--fast-failover',
        `--quota-backend-bytes=${quotaFor(volumeBytes)}`,
        ...flags,
      ],
    });
  }

  async startMember(member: MemberProcess, all = this.members): Promise<void> {
    member.start(all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(','), 'new');
    await member.ready();
  }

  /** A user logs in with its certificate. */
  connect(user: User, members: readonly MemberProcess[] = this.members): Connection {
    const { cert, key } = this.#users[user];
    const context = grpcTlsContext({
      certificate: readFileSync(cert),
      key: readFileSync(key),
      authorities: readFileSync(this.#ca.file),
    });
    return new Connection({
      endpoints: members.map(({ clientUrl }) => clientUrl),
      tls: { context },
      login: undefined,
      token: undefined,
      dialTimeoutMs: patienceMs,
      keepAliveMs: 30_000,
      keepAliveTimeoutMs: patienceMs,
      sendBytesMax: 2 ** 21,
      receiveBytesMax: 2 ** 30,
    });
  }

  /** One call as root to one member. */
  async ask<Q, R>(member: MemberProcess, method: Method<Q, R>, request: NoInfer<Q>): Promise<R> {
    const connection = this.connect('root', [member]);
    try {
      return await connection.call(method, request, Date.now() + patienceMs);
    } finally {
      connection.close();
    }
  }

  /** For `etcd-ts backup`. */
  get rootFlags(): readonly string[] {
    const endpoints = this.members.map(({ clientUrl }) => clientUrl).join(',');
    return [`--endpoints=${endpoints}`, ...etcdctlTls(this.#ca.file, this.#users.root)];
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill('SIGKILL')));
    for (const group of this.#groups) await group.remove();
  }
}

/** Repeats an attempt, at another member, until the cluster answers or refuses it. */
export async function persistently<R>(
  connection: Connection,
  attempt: (deadline: number) => Promise<R>,
): Promise<R> {
  for (const endMs = Date.now() + patienceMs; ; await sleep(100)) {
    try {
      return await attempt(Date.now() + attemptMs);
    } catch (error) {
      if (!(error instanceof CallError && error.isUnanswered) || Date.now() > endMs) throw error;
      await connection.leave();
    }
  }
}
