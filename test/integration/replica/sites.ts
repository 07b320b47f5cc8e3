/** A source and its replica as real processes. All that starts here ends with the test. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { credentials } from '@grpc/grpc-js';
import { methods } from '../../../src/etcd/proto/generated/descriptors.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { freePort } from '../../support/network/ports.ts';
import { etcdctlPatience } from '../../support/processes/etcdctl-patience.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import {
  type ClusterTls,
  etcdctlTls,
  ProcessCluster,
  tlsFlags,
} from '../../support/processes/process-cluster.ts';
import { type CommandResult, tryProgram } from '../../support/processes/run-program.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';

export type SiteOptions = {
  /** 1 unless given. */
  readonly size?: number;
  /** Mutual TLS, with an authority of the site's own. */
  readonly hasTls?: boolean;
  /** Further server flags, for every member. */
  readonly flags?: readonly string[];
};

export type SourceOptions = SiteOptions & {
  /** etcd-ts unless given. */
  readonly kind?: ServerKind;
  /** Enables authentication, with `rootLogin` and `appLogin`. */
  readonly hasUsers?: boolean;
};

export type Sites = { readonly source: Site; readonly replica: Site };
/** Commands need only the source's flags, so a proxy can stand for it. */
type NamedSites = { readonly source: Pick<Site, 'flags'>; readonly replica: Site };

/** The fields of `replica status -w json` that tests read. */
export type ReplicaStatus = {
  readonly role: 'replica' | 'stopped' | 'promoted';
  readonly revision: number;
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  readonly verifiedRevision?: number;
  readonly unverified?: string;
  readonly usersMatch?: boolean;
  readonly stopReason?: string;
  readonly promotedRevision?: number;
  readonly latePuts?: readonly { readonly revision: number; readonly key: string }[];
};

type Method<Request, Response> = {
  readonly path: string;
  encodeRequest(request: Request): Uint8Array;
  decodeResponse(bytes: Uint8Array): Response;
};

const rootPassword = 'root-secret';
export const rootLogin = `root:${rootPassword}`;
/** This user may read and write the keys under `app/`. */
export const appLogin = 'app:app-secret';

/** Logins are cheap, and members join without waiting five seconds. */
const quickFlags = ['--bcrypt-cost=4', '--strict-reconfig-check=false'];

/** A client that acts as root: by its certificate, or else by a login when one is demanded. */
export class RootClient extends EtcdClient {
  /** Any unary method of `methods`. */
  async ask<Request, Response>(
    method: Method<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const bytes = method.encodeRequest(request);
    return await this.call(method.path, bytes, (answer) => method.decodeResponse(answer));
  }

  override async call<T>(path: string, request: Uint8Array, decode: (b: Uint8Array) => T) {
    try {
      return await super.call(path, request, decode);
    } catch (error) {
      const needsLogin = /user name is empty|invalid auth token|auth store/.test(String(error));
      if (!needsLogin || path.endsWith('/Authenticate')) throw error;
      this.token = undefined;
      await this.login('root', rootPassword);
      return await super.call(path, request, decode);
    }
  }
}

export class Site {
  readonly cluster: ProcessCluster;
  readonly tls: ClusterTls | undefined;
  readonly hasUsers: boolean;
  readonly #clients = new Map<MemberProcess, RootClient>();

  constructor(t: TestContext, cluster: ProcessCluster, tls?: ClusterTls, hasUsers = false) {
    this.cluster = cluster;
    this.tls = tls;
    this.hasUsers = hasUsers;
    t.after(async () => {
      if (!t.passed) for (const member of cluster.members) t.diagnostic(member.logTail(8));
      for (const client of this.#clients.values()) client.close();
      await cluster.close();
    });
  }

  get urls(): string {
    return this.cluster.members.map((member) => member.clientUrl).join(',');
  }

  /** etcdctl's flags for this site. */
  flags({ urls = this.urls, login = rootLogin } = {}): readonly string[] {
    const secured = this.tls === undefined ? [] : etcdctlTls(this.tls.caFile, this.tls.client);
    return [`--endpoints=${urls}`, ...secured, ...(this.hasUsers ? [`--user=${login}`] : [])];
  }

  /** A client of this member, or else of the first one that runs. */
  client(
    member = this.cluster.members.find((one) => one.isRunning) ?? this.cluster.member(0),
  ): RootClient {
    let client = this.#clients.get(member);
    if (client === undefined) {
      const { caFile, client: files } = this.tls ?? {};
      const [ca, key, cert] = [caFile, files?.key, files?.cert].map((path) =>
        path === undefined ? undefined : readFileSync(path),
      );
      client = new RootClient(
        member.endpoint,
        undefined,
        ca && credentials.createSsl(ca, key, cert),
      );
      this.#clients.set(member, client);
    }
    return client;
  }

  /** Runs the real etcdctl as root; throws with its output unless it ends with code 0. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return outputOf(await this.cluster.run('etcdctl', [...this.flags(), ...args]));
  }

  async revision(member?: MemberProcess): Promise<number> {
    return (await this.client(member).status()).header?.revision ?? 0;
  }

  /** Unlike the cluster's own method, it also works with users and without TLS. */
  leader(): Promise<MemberProcess> {
    return until('a member leads', async () => {
      for (const member of this.cluster.members.filter((one) => one.isRunning)) {
        const { leader, header } = await this.client(member).status();
        if (leader === header?.memberId) return member;
      }
      return undefined;
    });
  }

  /** Each lease's id and granted TTL, sorted. */
  async leases(member?: MemberProcess): Promise<readonly string[]> {
    const client = this.client(member);
    const found: string[] = [];
    for (const { ID } of (await client.ask(methods.Lease.LeaseLeases, {})).leases) {
      const { grantedTTL } = await client.ask(methods.Lease.LeaseTimeToLive, { ID });
      found.push(`${ID.toString(16)} for ${grantedTTL} s`);
    }
    return found.sort();
  }

  /** Each member's revision, compacted revision and hash, from the real etcdctl. */
  async hashes(): Promise<readonly string[]> {
    type Hash = { header: { revision: number }; compact_revision?: number; hash: number };
    const all = JSON.parse(await this.etcdctl('endpoint', 'hashkv', '-w', 'json')) as {
      HashKV: Hash;
    }[];
    return all.map(
      ({ HashKV: { header, compact_revision, hash } }) =>
        `revision ${header.revision}, compacted ${compact_revision}, hash ${hash}`,
    );
  }
}

export async function startSource(t: TestContext, options: SourceOptions = {}): Promise<Site> {
  const { kind = 'etcd-ts', size = 1, hasTls, hasUsers, flags = [] } = options;
  const tls = hasTls ? makeTls(t) : undefined;
  const cluster = await ProcessCluster.start({ kind, size, tls, flags: [...quickFlags, ...flags] });
  const source = new Site(t, cluster, tls, hasUsers);
  if (hasUsers) await addUsers(source.client());
  return source;
}

/** Seeds the first member, and lets the others join. It starts no follower. */
export async function startReplica(
  t: TestContext,
  source: Pick<Site, 'flags' | 'hasUsers'>,
  options: SiteOptions = {},
): Promise<Site> {
  const tls = options.hasTls ? makeTls(t) : undefined;
  const flags = [...quickFlags, ...(options.flags ?? [])];
  const cluster = await ProcessCluster.start({ kind: 'etcd-ts', size: 0, tls, flags });
  const replica = new Site(t, cluster, tls, source.hasUsers);
  const [name, dataDir] = ['seeded', join(cluster.folder, 'seeded')];
  const first = new MemberProcess({
    ...{ kind: 'etcd-ts', name, dataDir, logPath: `${dataDir}.log` },
    ...{ clientPort: await freePort(), peerPort: await freePort() },
    flags: [...flags, ...tlsFlags(tls)],
    isSecured: tls !== undefined,
  });
  const own = [`--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${first.peerUrl}`];
  outputOf(await replicaCommand('seed', ...source.flags(), `--name=${name}`, ...own));
  cluster.members.push(first);
  await cluster.restart(first);
  if (source.hasUsers && tls === undefined) await cluster.client(first).login('root', rootPassword);
  while (cluster.members.length < (options.size ?? 1)) await cluster.addMember('voter');
  return replica;
}

/** The flags that name both sides. */
export function flagsOf({ source, replica }: NamedSites): readonly string[] {
  const { tls, urls } = replica;
  const secured = tls === undefined ? [] : etcdctlTls(tls.caFile, tls.client);
  const own = [`--endpoints=${urls}`, ...secured].map((flag) => flag.replace('--', '--replica-'));
  return [...source.flags(), ...own];
}

/** Disposing of it is a kill -9. */
export function startFollower(t: TestContext, sites: NamedSites, ...flags: readonly string[]) {
  const args = ['replica', 'follow', ...flagsOf(sites), ...flags];
  const follower = new RunningCommand(etcdTs, args, {
    env: { ...etcdctlPatience(args), ...process.env },
  });
  t.after(async () => {
    if (!t.passed) t.diagnostic(`--- output of a follower\n${follower.output.slice(-3_000)}`);
    await follower[Symbol.asyncDispose]();
  });
  return follower;
}

/** Runs `etcd-ts replica` with exactly these arguments; never throws for its exit code. */
export function replicaCommand(...args: readonly string[]): Promise<CommandResult> {
  const env = { ...etcdctlPatience(args), ...process.env };
  return tryProgram(etcdTs, ['replica', ...args], { env });
}

/** Runs a command such as `promote` with the flags of both sides. */
export function runReplica(sites: NamedSites, ...args: readonly string[]): Promise<CommandResult> {
  return replicaCommand(...args, ...flagsOf(sites));
}

export async function replicaStatus(sites: NamedSites): Promise<ReplicaStatus> {
  const { stdout, stderr } = await runReplica(sites, 'status', '-w', 'json');
  assert.notEqual(stdout, '', stderr);
  return JSON.parse(stdout) as ReplicaStatus;
}

/** A planned promotion. A write that was on its way at the cut may make it refuse, so it repeats. */
export async function promote(sites: NamedSites): Promise<string> {
  const result = await until('the source stands still', async () => {
    const tried = await runReplica(sites, 'promote');
    if (tried.code !== 0 && tried.stderr.includes('still writes')) throw new Error(tried.stderr);
    return tried;
  });
  return outputOf(result);
}

/** Waits until the replica has the revision that the source has now. */
export async function caughtUp({ source, replica }: Sites): Promise<void> {
  const request = { key: Uint8Array.of(0), countOnly: true };
  const { header } = await until('a read of the source', () => source.client().range(request));
  const revision = header?.revision ?? 0;
  await until(`the replica has revision ${revision}`, async () => {
    return (await replica.revision()) >= revision;
  });
}

/** Waits until all members of both sides have the same hash, leases and granted TTLs. */
export async function assertEqualSites({ source, replica }: Sites): Promise<void> {
  const compare = async (): Promise<true> => {
    const hashes = [...(await source.hashes()), ...(await replica.hashes())];
    assert.equal(new Set(hashes).size, 1, hashes.join('\n'));
    const leases = await source.leases();
    for (const member of replica.cluster.members)
      assert.deepEqual(await replica.leases(member), leases);
    return true;
  };
  await until('the replica equals its source', compare, { pauseMs: 250 });
}

/** Throws with the command's output unless it ended with code 0. */
export function outputOf({ code, stdout, stderr }: CommandResult): string {
  assert.equal(code, 0, `${stderr}${stdout}`);
  return stdout;
}

function makeTls(t: TestContext): ClusterTls {
  const folder = mkdtempSync(join(tmpdir(), 'replica-tls-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const server = authority.issue('server', 'server', ['localhost', '127.0.0.1']);
  return { caFile: authority.file, server, client: authority.issue('client', 'root', []) };
}

async function addUsers(client: RootClient): Promise<void> {
  const { UserAdd, RoleAdd, UserGrantRole, RoleGrantPermission, AuthEnable } = methods.Auth;
  for (const login of [rootLogin, appLogin]) {
    const [name = '', password = ''] = login.split(':');
    await client.ask(UserAdd, { name, password, options: { noPassword: false } });
    await client.ask(RoleAdd, { name });
    await client.ask(UserGrantRole, { user: name, role: name });
  }
  const readWrite = 2;
  const perm = { permType: readWrite, key: Buffer.from('app/'), rangeEnd: Buffer.from('app0') };
  await client.ask(RoleGrantPermission, { name: 'app', perm });
  await client.ask(AuthEnable, {});
}
