/** A cluster of real member processes on loopback, with their data in a temporary folder. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import {
  encodeMemberAddRequest,
  encodeMemberPromoteRequest,
  encodeMemberRemoveRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../etcd-client.ts';
import type { CertificateFiles } from '../network/certificates.ts';
import { freePort } from '../network/ports.ts';
import { until } from '../until.ts';
import { etcdctlPatience } from './etcdctl-patience.ts';
import { etcdTs } from './launcher.ts';
import {
  kindUnderTest,
  type MemberConfig,
  MemberProcess,
  type ServerKind,
} from './member-process.ts';
import { type PeerProgram, peerProgram } from './peers.ts';

export type ClusterOptions = {
  readonly size: number;
  readonly kind?: ServerKind;
  /** One kind per member, for a mixed cluster; members added later are of `kind`. */
  readonly kinds?: readonly ServerKind[];
  /** Further server flags, for every member. */
  readonly flags?: readonly string[];
  /** See MemberConfig. */
  readonly runBy?: MemberConfig['runBy'];
  /** The parent of the cluster's temporary folder. */
  readonly under?: string;
  /** Enables mutual TLS on all connections. */
  readonly tls?: ClusterTls | undefined;
  /** https URLs, with certificates that `flags` name. */
  readonly isSecured?: boolean;
  /** Opens a proxy for a member's client port, and returns the port that the member advertises. */
  readonly advertise?: ((clientPort: number) => Promise<number>) | undefined;
};

export type ClusterTls = {
  readonly caFile: string;
  readonly server: CertificateFiles;
  readonly client: CertificateFiles;
};

export type CommandResult = {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
};

export class ProcessCluster {
  readonly folder: string;
  readonly members: MemberProcess[] = [];
  readonly #options: Required<ClusterOptions>;
  readonly #clients = new Map<string, EtcdClient>();
  #madeCount = 0;

  /** Starts all members and waits until each serves. */
  static async start(options: ClusterOptions): Promise<ProcessCluster> {
    const cluster = new ProcessCluster({
      kind: kindUnderTest,
      kinds: [],
      flags: [],
      tls: undefined,
      runBy: undefined,
      advertise: undefined,
      under: tmpdir(),
      isSecured: options.tls !== undefined,
      ...options,
    });
    for (let i = 0; i < options.size; i += 1) {
      cluster.members.push(await cluster.#makeMember(options.kinds?.[i]));
    }
    const initialCluster = cluster.initialCluster();
    for (const member of cluster.members) member.start(initialCluster, 'new');
    try {
      await Promise.all(cluster.members.map((member) => member.ready()));
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  private constructor(options: Required<ClusterOptions>) {
    this.#options = options;
    this.folder = mkdtempSync(join(options.under, `${options.kind}-cluster-`));
    process.on('exit', this.#removeFolder);
  }

  get endpoints(): string {
    return this.members.map((member) => member.endpoint).join(',');
  }

  initialCluster(): string {
    return this.members.map((member) => `${member.name}=${member.peerUrl}`).join(',');
  }

  member(index: number): MemberProcess {
    const member = this.members[index];
    if (member === undefined) throw new Error(`no member ${index}`);
    return member;
  }

  /** A client of one member; closed with the cluster. */
  client(member: MemberProcess): EtcdClient {
    let client = this.#clients.get(member.name);
    if (client === undefined) {
      client = new EtcdClient(member.endpoint, undefined, this.#credentials());
      this.#clients.set(member.name, client);
    }
    return client;
  }

  /** Starts a member again on its data, as a supervisor would, and waits until it serves. */
  async restart(member: MemberProcess): Promise<void> {
    member.start(this.initialCluster(), 'new');
    await member.ready();
  }

  /** Adds a member and starts it, with further `flags`; a learner serves without being promoted. */
  async addMember(
    kind: 'voter' | 'learner',
    server?: ServerKind,
    flags: readonly string[] = [],
  ): Promise<MemberProcess> {
    const member = await this.#makeMember(server, flags);
    const request = encodeMemberAddRequest({
      peerURLs: [member.peerUrl],
      isLearner: kind === 'learner',
    });
    await this.#change('MemberAdd', request, member, 'Peer URLs already exists');
    this.members.push(member);
    member.start(this.initialCluster(), 'existing');
    await member.ready();
    return member;
  }

  /**
   * Promotes a learner once it has caught up, then waits until it has applied the promotion. Until
   * then it still rejects requests as a learner.
   */
  async promote(learner: MemberProcess): Promise<void> {
    const id = (await this.client(learner).status()).header?.memberId ?? 0n;
    const request = encodeMemberPromoteRequest({ ID: id });
    await this.#change('MemberPromote', request, learner, 'can only promote a learner member');
    await until(`${learner.name} has applied its promotion`, async () => {
      return !(await this.client(learner).status()).isLearner;
    });
  }

  /** Removes a member from the cluster, and ends its process. */
  async removeMember(member: MemberProcess): Promise<void> {
    const id = (await this.client(member).status()).header?.memberId ?? 0n;
    await this.#change(
      'MemberRemove',
      encodeMemberRemoveRequest({ ID: id }),
      member,
      'member not found',
    );
    this.members.splice(this.members.indexOf(member), 1);
    await member.kill('SIGKILL');
  }

  /** The member that says it leads and that the running members agree on. */
  async leader(): Promise<MemberProcess> {
    return await until('all running members name one leader', async () => {
      const up = this.members.filter((member) => member.isRunning);
      const statuses = await Promise.all(up.map((member) => this.client(member).status()));
      const leaders = new Set(statuses.map((status) => status.leader));
      const [leader] = leaders;
      if (leaders.size !== 1 || leader === undefined || leader === 0n) return undefined;
      return up.find((_, i) => statuses[i]?.header?.memberId === leader);
    });
  }

  /** Transfers leadership to `member`, retrying until it leads. */
  async lead(member: MemberProcess): Promise<void> {
    const id = (await this.client(member).status()).header?.memberId ?? 0n;
    await until(`${member.name} leads`, async () => {
      const leader = await this.leader();
      if (leader !== member) await this.client(leader).moveLeader(id);
      return (await this.leader()) === member;
    });
  }

  /** Waits until all running members answer HashKV alike at one revision. */
  async assertSameState(): Promise<void> {
    const up = this.members.filter((member) => member.isRunning);
    await until('all members have the same HashKV', async () => {
      const seen = new Set<string>();
      for (const member of up) {
        const answer = await this.client(member).hashKv(0);
        seen.add(`${answer.header?.revision}/${answer.compactRevision}/${answer.hash}`);
      }
      if (seen.size !== 1) throw new Error(`revision/compacted/hash: ${[...seen].join(', ')}`);
      return true;
    });
  }

  /** Runs etcdctl against all members; throws with its output unless it ends with code 0. */
  etcdctl(...args: readonly string[]): Promise<string> {
    return this.#runClient('etcdctl', args);
  }

  /** The same with `etcd-ts ctl`, which needs no Go. */
  ctl(...args: readonly string[]): Promise<string> {
    return this.#runClient('ctl', args);
  }

  async #runClient(program: 'etcdctl' | 'ctl', args: readonly string[]): Promise<string> {
    const { tls } = this.#options;
    const secured = tls === undefined ? [] : etcdctlTls(tls.caFile, tls.client);
    const result = await this.run(program, [`--endpoints=${this.endpoints}`, ...secured, ...args]);
    if (result.code === 0) return result.stdout;
    throw new Error(`${program} ${args.join(' ')}: ${result.stderr}${result.stdout}`);
  }

  /**
   * Asks the other members in turn for a change that concerns `member`. They refuse it until they
   * have been connected for five seconds. `done` is the refusal after an answer that was lost.
   */
  async #change(method: string, request: Uint8Array, member: MemberProcess, done: string) {
    let turn = 0;
    await until(`${method} of ${member.name}`, async () => {
      const others = this.members.filter((one) => one !== member && one.isRunning);
      const client = this.client(others[turn++ % others.length] ?? member);
      return await client
        .call(`/etcdserverpb.Cluster/${method}`, request, () => true)
        .catch((error: unknown) => {
          if (!String(error).includes(done)) throw error;
          return true;
        });
    });
  }

  /** Runs one of etcd's programs, or our client; never throws for its exit code. */
  run(program: PeerProgram | 'ctl', args: readonly string[], input = ''): Promise<CommandResult> {
    return new Promise((resolve) => {
      const env = { ...etcdctlPatience(args), ...process.env };
      const options = { timeout: 180_000, maxBuffer: 64 * 1024 * 1024, cwd: this.folder, env };
      const [path, ...first] = program === 'ctl' ? [etcdTs, 'ctl'] : [peerProgram(program)];
      const child = execFile(path, [...first, ...args], options, (error, stdout, stderr) => {
        const code = error === null ? 0 : typeof error.code === 'number' ? error.code : 1;
        resolve({ code, stdout, stderr });
      });
      child.stdin?.on('error', () => {}); // The program may end without reading its input.
      child.stdin?.end(input);
    });
  }

  /** Stops everything and removes the data. Safe to call twice. */
  async close(): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
    await Promise.all(this.members.map((member) => member.kill('SIGKILL')));
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
  }

  #credentials(): ChannelCredentials {
    const { tls } = this.#options;
    if (tls === undefined) return credentials.createInsecure();
    const { cert, key } = tls.client;
    return credentials.createSsl(readFileSync(tls.caFile), readFileSync(key), readFileSync(cert));
  }

  readonly #removeFolder = (): void => {
    if (process.env['KEEP_DATA'] === '1') return;
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  };

  async #makeMember(
    kind = this.#options.kind,
    flags: readonly string[] = [],
  ): Promise<MemberProcess> {
    this.#madeCount += 1;
    const name = `m${this.#madeCount}`;
    const clientPort = await freePort();
    return new MemberProcess({
      kind,
      flags: [...this.#options.flags, ...tlsFlags(this.#options.tls), ...flags],
      isSecured: this.#options.isSecured,
      runBy: this.#options.runBy,
      name,
      dataDir: join(this.folder, name),
      logPath: join(this.folder, `${name}.log`),
      clientPort,
      advertisedPort: await this.#options.advertise?.(clientPort),
      peerPort: await freePort(),
    });
  }
}

/** etcdctl's certificate flags for https endpoints. */
export function etcdctlTls(caFile: string, { cert, key }: CertificateFiles): readonly string[] {
  return ['--insecure-transport=false', `--cacert=${caFile}`, `--cert=${cert}`, `--key=${key}`];
}

export function tlsFlags(tls: ClusterTls | undefined): readonly string[] {
  if (tls === undefined) return [];
  const { caFile, server } = tls;
  return ['', 'peer-'].flatMap((kind) => [
    `--${kind}cert-file=${server.cert}`,
    `--${kind}key-file=${server.key}`,
    `--${kind}trusted-ca-file=${caFile}`,
    `--${kind}client-cert-auth`,
  ]);
}

/** Runs `body` on a fresh cluster; on failure the members' last log lines go to the report. */
export async function withCluster(
  t: TestContext,
  options: ClusterOptions,
  body: (cluster: ProcessCluster) => Promise<void>,
): Promise<void> {
  const cluster = await ProcessCluster.start(options);
  try {
    await body(cluster);
  } catch (error) {
    for (const member of cluster.members) t.diagnostic(member.logTail());
    throw error;
  } finally {
    await cluster.close();
  }
}

/**
 * Starts one cluster for all tests of a file that destroy nothing; each uses keys of its own. Call
 * it at the file's top level.
 */
export function sharedCluster(options: ClusterOptions): () => Promise<ProcessCluster> {
  let starting: Promise<ProcessCluster> | undefined;
  after(async () => (await starting)?.close());
  return () => (starting ??= ProcessCluster.start(options));
}
