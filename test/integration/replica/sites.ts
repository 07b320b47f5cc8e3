/**
 * A source and its replica as real processes. The source is a distant site: it has TLS, users and
 * 5,000 leases, and the replica's commands reach it over a link of 100 ms and 20 Mbit/s. The test's
 * own clients reach both sides directly. All that starts here ends with the test.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { CertificateAuthority, type CertificateFiles } from '../../support/network/certificates.ts';
import { DistantLink } from '../../support/network/distant-link.ts';
import { freePort } from '../../support/network/ports.ts';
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

/** The parts of a distant site that a test does without, each with its reason. */
export type Without = { readonly [part in 'link' | 'tls' | 'users' | 'leases']?: string };

type SiteOptions = {
  /** 1 unless given. */
  readonly size?: number;
  /** Further server flags, for every member. */
  readonly flags?: readonly string[];
};

export type SourceOptions = SiteOptions & {
  /** etcd-ts unless given. */
  readonly kind?: ServerKind;
  readonly without?: Without;
};

/** A replica has TLS and users if its source has them. */
export type ReplicaOptions = SiteOptions & {
  /** Gives it a link of its own, for a test in which it becomes a source. */
  readonly hasLink?: boolean;
  /** Its certificates are of another authority than the source's. */
  readonly hasOwnAuthority?: boolean;
};

/** Mutual TLS. `client` names root, and `guest` no user. */
type SiteTls = ClusterTls & { readonly guest: CertificateFiles };

type SiteParts = {
  readonly tls: SiteTls | undefined;
  readonly hasUsers: boolean;
  readonly link: DistantLink | undefined;
};

export type Sites = { readonly source: Site; readonly replica: Site };
/** Commands need only flags, so a proxy can stand for a side. */
type NamedSites = {
  readonly source: Pick<Site, 'flags'>;
  readonly replica: Pick<Site, 'urls' | 'tlsFlags'>;
};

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

export const rootPassword = 'root-secret';
export const rootLogin = `root:${rootPassword}`;
/** This user may read and write the keys under `app/`. */
export const appLogin = 'app:app-secret';

const standingLeaseCount = 5_000;
const standingTtlSeconds = 7_200;
const callsAtOnce = 250;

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
  readonly tls: SiteTls | undefined;
  readonly hasUsers: boolean;
  readonly #link: DistantLink | undefined;
  readonly #clients = new Map<MemberProcess, RootClient>();

  constructor(t: TestContext, cluster: ProcessCluster, { tls, hasUsers, link }: SiteParts) {
    this.cluster = cluster;
    this.tls = tls;
    this.hasUsers = hasUsers;
    this.#link = link;
    t.after(async () => {
      if (!t.passed) for (const member of cluster.members) t.diagnostic(member.logTail(8));
      for (const client of this.#clients.values()) client.close();
      await cluster.close();
    });
  }

  get link(): DistantLink {
    return this.#link ?? assert.fail('this site has no link');
  }

  /** The members' own addresses. */
  get urls(): string {
    return this.cluster.members.map((member) => member.clientUrl).join(',');
  }

  /** Their addresses from the other site, which lead over the link if there is one. */
  get distantUrls(): string {
    return this.cluster.members.map((member) => member.advertisedUrl).join(',');
  }

  /** The certificate names no user, because root's would hide a call that has lost its token. */
  get tlsFlags(): readonly string[] {
    return this.tls === undefined ? [] : etcdctlTls(this.tls.caFile, this.tls.guest);
  }

  /** etcdctl's flags for this site, from the other one. */
  flags({ urls = this.distantUrls, login = rootLogin } = {}): readonly string[] {
    return [`--endpoints=${urls}`, ...this.tlsFlags, ...(this.hasUsers ? [`--user=${login}`] : [])];
  }

  /** The text of a member's `/metrics`. */
  async metrics(member = this.cluster.member(0)): Promise<string> {
    const { get } = this.tls === undefined ? http : https;
    const request = get(`${member.clientUrl}/metrics`, { ...this.#rootFiles(), agent: false });
    const [response] = (await once(request, 'response')) as [http.IncomingMessage];
    assert.equal(response.statusCode, 200);
    return await text(response);
  }

  /** How many calls of each gRPC method a member has begun. */
  async calls(member?: MemberProcess): Promise<ReadonlyMap<string, number>> {
    const series = /^grpc_server_started_total\{.*grpc_method="(\w+)".*\} (\S+)$/gm;
    const lines = (await this.metrics(member)).matchAll(series);
    return new Map(Array.from(lines, ([, method = '', count]) => [method, Number(count)]));
  }

  /** Root's certificate, for a client in this process. */
  get security(): ChannelCredentials | undefined {
    const files = this.#rootFiles();
    return files && credentials.createSsl(files.ca, files.key, files.cert);
  }

  #rootFiles() {
    if (this.tls === undefined) return undefined;
    const { caFile, client } = this.tls;
    return {
      ca: readFileSync(caFile),
      key: readFileSync(client.key),
      cert: readFileSync(client.cert),
    };
  }

  /** A client of this member, or else of the first one that runs. */
  client(
    member = this.cluster.members.find((one) => one.isRunning) ?? this.cluster.member(0),
  ): RootClient {
    let client = this.#clients.get(member);
    if (client === undefined) {
      client = new RootClient(member.endpoint, undefined, this.security);
      this.#clients.set(member, client);
    }
    return client;
  }

  /** Runs the real etcdctl as root; throws with its output unless it ends with code 0. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return outputOf(
      await this.cluster.run('etcdctl', [...this.flags({ urls: this.urls }), ...args]),
    );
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

  /** The keys that begin with `folder` and a slash. */
  async keysUnder(folder: string) {
    const range = { key: Buffer.from(`${folder}/`), rangeEnd: Buffer.from(`${folder}0`) };
    return (await this.client().range(range)).kvs;
  }

  /** Each lease's id and granted TTL, sorted. */
  async leases(member?: MemberProcess): Promise<readonly string[]> {
    const client = this.client(member);
    const { leases } = await client.ask(methods.Lease.LeaseLeases, {});
    const found = await forAll(leases, async ({ ID }) => {
      const { grantedTTL } = await client.ask(methods.Lease.LeaseTimeToLive, { ID });
      return `${ID.toString(16)} for ${grantedTTL} s`;
    });
    return found.toSorted();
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
  const { kind = 'etcd-ts', size = 1, without = {} } = options;
  const tls = without.tls === undefined ? makeTls(t) : undefined;
  const link = without.link === undefined ? openLink(t) : undefined;
  const flags = [...quickFlags, ...(options.flags ?? [])];
  const advertise = link?.leadTo.bind(link);
  const cluster = await ProcessCluster.start({ kind, size, tls, flags, advertise });
  const source = new Site(t, cluster, { tls, link, hasUsers: without.users === undefined });
  if (link !== undefined) {
    // The commands dial the addresses of the member list too, and must find no shorter way there.
    const { members } = await source.client().memberList();
    const advertised = members.flatMap(({ clientURLs }) => clientURLs);
    for (const url of advertised) assert.ok(source.distantUrls.split(',').includes(url), url);
  }
  if (without.leases === undefined) await grantLeases(source, standingLeaseCount);
  if (source.hasUsers) await addUsers(source.client());
  return source;
}

/** Grants leases that have no keys and outlast the test, and returns their ids. */
export async function grantLeases(site: Site, count: number): Promise<readonly bigint[]> {
  const ttls = Array.from({ length: count }, (_, at) => standingTtlSeconds + (at % 100));
  const granted = await forAll(ttls, (TTL) => site.client().ask(methods.Lease.LeaseGrant, { TTL }));
  return granted.map(({ ID }) => ID);
}

/** Makes a call for each item, many at a time, and returns the answers in order. */
export async function forAll<Item, Answer>(
  items: readonly Item[],
  ask: (item: Item) => Promise<Answer>,
): Promise<readonly Answer[]> {
  const answers: Answer[] = [];
  for (let at = 0; at < items.length; at += callsAtOnce)
    answers.push(...(await Promise.all(items.slice(at, at + callsAtOnce).map(ask))));
  return answers;
}

/** Seeds the first member, and lets the others join. It starts no follower. */
export async function startReplica(
  t: TestContext,
  source: Pick<Site, 'flags' | 'hasUsers' | 'tls'>,
  options: ReplicaOptions = {},
): Promise<Site> {
  const tls = options.hasOwnAuthority ? makeTls(t) : source.tls;
  const link = options.hasLink ? openLink(t) : undefined;
  const flags = [...quickFlags, ...(options.flags ?? [])];
  const advertise = link?.leadTo.bind(link);
  const cluster = await ProcessCluster.start({ kind: 'etcd-ts', size: 0, tls, flags, advertise });
  const replica = new Site(t, cluster, { tls, link, hasUsers: source.hasUsers });
  const [name, dataDir, clientPort] = ['seeded', join(cluster.folder, 'seeded'), await freePort()];
  const first = new MemberProcess({
    kind: 'etcd-ts',
    name,
    dataDir,
    logPath: `${dataDir}.log`,
    clientPort,
    advertisedPort: await advertise?.(clientPort),
    peerPort: await freePort(),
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

/** The flags that name both sides, for a command that runs beside the replica. */
export function flagsOf({ source, replica }: NamedSites): readonly string[] {
  const own = [`--endpoints=${replica.urls}`, ...replica.tlsFlags];
  return [...source.flags(), ...own.map((flag) => flag.replace('--', '--replica-'))];
}

/** It has the default timeouts, as all commands here. Disposing of it is a kill -9. */
export function startFollower(t: TestContext, sites: NamedSites, ...flags: readonly string[]) {
  const follower = new RunningCommand(etcdTs, ['replica', 'follow', ...flagsOf(sites), ...flags]);
  t.after(async () => {
    if (!t.passed) t.diagnostic(`--- output of a follower\n${follower.output.slice(-3_000)}`);
    await follower[Symbol.asyncDispose]();
  });
  return follower;
}

/** Runs `etcd-ts replica` with exactly these arguments; never throws for its exit code. */
export function replicaCommand(...args: readonly string[]): Promise<CommandResult> {
  return tryProgram(etcdTs, ['replica', ...args]);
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
  const result = await until('the source takes no writes', async () => {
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
    for (const member of replica.cluster.members) {
      const own = await replica.leases(member);
      // A list of thousands would hide the difference.
      const at = leases.findIndex((lease, i) => lease !== own[i]);
      assert.deepEqual([own.length, own[at]], [leases.length, leases[at]]);
    }
    return true;
  };
  await until('the replica equals its source', compare, { pauseMs: 250 });
}

/** Waits until the lease's remaining time rises, which only a renewal makes it do. */
export async function renewed(site: Site, ID: bigint): Promise<void> {
  let least = Number.POSITIVE_INFINITY;
  const hasRisen = async (): Promise<boolean> => {
    const left = (await site.client().ask(methods.Lease.LeaseTimeToLive, { ID })).TTL;
    least = Math.min(least, left);
    return left > least;
  };
  await until(`a renewal of lease ${ID.toString(16)}`, hasRisen, { pauseMs: 200 });
}

/** Throws with the command's output unless it ended with code 0. */
export function outputOf({ code, stdout, stderr }: CommandResult): string {
  assert.equal(code, 0, `${stderr}${stdout}`);
  return stdout;
}

function openLink(t: TestContext): DistantLink {
  const link = new DistantLink();
  t.after(() => link[Symbol.dispose]());
  return link;
}

function makeTls(t: TestContext): SiteTls {
  const folder = mkdtempSync(join(tmpdir(), 'replica-tls-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const server = authority.issue('server', 'server', ['localhost', '127.0.0.1']);
  const [client, guest] = [
    authority.issue('client', 'root', []),
    authority.issue('guest', 'guest', []),
  ];
  return { caFile: authority.file, server, client, guest };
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
