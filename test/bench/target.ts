import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { credentials } from '@grpc/grpc-js';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { encodeRangeRequest, type StatusResponse } from '../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { CertificateAuthority, type CertificateFiles } from '../support/network/certificates.ts';
import { freePort } from '../support/network/ports.ts';
import { MemberProcess } from '../support/processes/member-process.ts';
import { MemoryGroup } from '../support/processes/memory-group.ts';
import { SmallVolume } from '../support/storage/small-volume.ts';
import { until } from '../support/until.ts';
import type { Contender } from './contender.ts';
import { GrpcConnection } from './load/grpc-connection.ts';
import { serverVariables } from './pod/member-pod.ts';
import { PodTraffic } from './pod/pod-traffic.ts';

/** All other flags are left at their defaults. */
type Settings = {
  readonly members: number;
  readonly quotaGib: number;
  readonly isSecured?: boolean;
  readonly isMutual?: boolean;
  readonly isPod?: boolean;
  readonly hasVolumes?: boolean;
  /** A memory limit for each member. */
  readonly memberMib?: number;
  readonly flags?: readonly string[];
  /** Environment variables as `NAME=value`, given the target's folder. */
  readonly variables?: (folder: string) => readonly string[];
};

/** The members' ports that ask for a client certificate, and the files of such a client. */
type MutualTls = CertificateFiles & { readonly ca: string; readonly urls: readonly string[] };

const startTimeoutMs = 300_000;

/** A server under measurement: one member or three, with its data in a folder of its own. */
export class Target {
  readonly contender: Contender;
  readonly folder: string;
  readonly members: readonly MemberProcess[];
  /** One for each member, or none. */
  volumes: readonly SmallVolume[] = [];
  readonly podTraffic = new PodTraffic();
  readonly #mutualClients: EtcdClient[] = [];
  #client: EtcdClient | undefined;
  #group: MemoryGroup | undefined;
  #limited: readonly MemoryGroup[] = [];
  #mutualTls: MutualTls | undefined;
  #isPaused = false;
  readonly #securedPort: number | undefined;

  static async start(contender: Contender, settings: Settings): Promise<Target> {
    const { members: size, quotaGib, isSecured, isPod, memberMib, flags = [] } = settings;
    const limited = Array.from({ length: memberMib ? size : 0 }, () => new MemoryGroup());
    for (const one of limited) one.limit(memberMib ?? 0);
    const group = MemoryGroup.isPossible() ? new MemoryGroup() : undefined;
    const folder = mkdtempSync(join(tmpdir(), 'bench-'));
    const securedPort = isSecured ? await freePort() : undefined;
    const mutual = settings.isMutual || isPod ? await issueMutualTls(folder, size) : undefined;
    const variables = [...(isPod ? serverVariables : []), ...(settings.variables?.(folder) ?? [])];
    const volumes = Array.from({ length: settings.hasVolumes ? size : 0 }, () => new SmallVolume());
    const metricsPorts: number[] = [];
    const members: MemberProcess[] = [];
    for (let i = 1; i <= size; i += 1) {
      const clientPort = await freePort();
      if (isPod) metricsPorts.push(await freePort());
      const runBy = (limited[i - 1] ?? group)?.runBy;
      members.push(
        new MemberProcess({
          kind: contender.launcher === undefined ? 'etcd' : 'etcd-ts',
          flags: [
            `--quota-backend-bytes=${quotaGib * 2 ** 30}`,
            ...securedFlags(folder, clientPort, securedPort),
            ...(mutual ? mutualFlags(mutual, clientPort, i - 1) : []),
            ...(isPod ? [`--listen-metrics-urls=http://127.0.0.1:${metricsPorts.at(-1)}`] : []),
            ...flags,
          ],
          isSecured: mutual !== undefined,
          runBy: variables.length > 0 ? ['env', ...variables, ...(runBy ?? [])] : runBy,
          launcher: contender.launcher,
          name: `m${i}`,
          dataDir: join(volumes[i - 1]?.folder ?? folder, `m${i}`),
          logPath: join(folder, `m${i}.log`),
          clientPort,
          peerPort: await freePort(),
        }),
      );
    }
    const target = new Target(contender, folder, members, securedPort);
    target.volumes = volumes;
    target.#group = group;
    target.#limited = limited;
    target.#mutualTls = mutual;
    for (const member of members) member.start(target.#initialCluster(), 'new');
    try {
      await Promise.all(members.map((member) => member.ready()));
      await target.leader();
      if (isPod) await target.#startPodTraffic(metricsPorts);
    } catch (error) {
      await target.close();
      throw error;
    }
    return target;
  }

  private constructor(
    contender: Contender,
    folder: string,
    members: readonly MemberProcess[],
    securedPort: number | undefined,
  ) {
    this.#securedPort = securedPort;
    this.contender = contender;
    this.folder = folder;
    this.members = members;
    process.on('exit', this.#removeFolder);
  }

  /** The first member's client address. */
  get endpoint(): string {
    return this.#member(0).endpoint;
  }

  /** The same member over TLS; its certificate names this address. */
  get securedEndpoint(): string {
    if (this.#securedPort === undefined)
      throw new Error(`${this.contender.name} has no https port`);
    return `https://127.0.0.1:${this.#securedPort}`;
  }

  get mutualTls(): MutualTls {
    if (this.#mutualTls === undefined) throw new Error(`${this.contender.name} has no mutual TLS`);
    return this.#mutualTls;
  }

  /** A client of the first member, with time for large answers. */
  get client(): EtcdClient {
    this.#client ??= new EtcdClient(this.endpoint, 120_000);
    return this.#client;
  }

  /** The mutual TLS port of the member with this plain endpoint, and what its clients need. */
  mutualPort(endpoint: string) {
    const { urls, ca, cert, key } = this.mutualTls;
    const url = urls[this.members.findIndex((member) => member.endpoint === endpoint)] as string;
    const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
    return { host: new URL(url).host, tls };
  }

  /** Connects to that port, until `close`. */
  mutualClient(endpoint: string): EtcdClient {
    const { host, tls } = this.mutualPort(endpoint);
    const client = new EtcdClient(
      host,
      undefined,
      credentials.createSsl(tls.ca, tls.key, tls.cert),
    );
    this.#mutualClients.push(client);
    return client;
  }

  /** The newest revision that any member has applied, which covers every response so far. */
  async revision(): Promise<number> {
    const statuses = await Promise.all(this.members.map((member) => statusOf(member)));
    return Math.max(...statuses.map((status) => status.header?.revision ?? 0));
  }

  /** The endpoint of the leader that all members name. */
  async leader(): Promise<string> {
    return await until('all members name one leader', async () => {
      const leaders = new Set<bigint>();
      let leading: MemberProcess | undefined;
      for (const member of this.members) {
        const status = await statusOf(member);
        leaders.add(status.leader);
        if (status.leader === status.header?.memberId) leading = member;
      }
      return leaders.size === 1 ? leading?.endpoint : undefined;
    });
  }

  /** Stops a single member's process while the other server is measured; three need their timers. */
  async pause(): Promise<void> {
    if (this.members.length > 1 || this.#isPaused) return;
    this.#isPaused = true;
    await this.#member(0).kill('SIGSTOP');
  }

  async resume(): Promise<void> {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    await this.#member(0).kill('SIGCONT');
    await this.leader();
  }

  /** Milliseconds from starting the process on its data to the first linearizable answer. */
  async restart(): Promise<number> {
    const member = this.#member(0);
    await member.stop();
    const startMs = performance.now();
    member.start(this.#initialCluster(), 'new');
    const ready = member.ready(startTimeoutMs);
    ready.catch(() => {}); // Awaited below, when it has answered or not.
    while (!(await firstAnswer(member.endpoint))) {
      if (!member.isRunning) await ready;
      if (performance.now() - startMs > startTimeoutMs) throw new Error('no answer in time');
      await setTimeout(2);
    }
    const milliseconds = performance.now() - startMs;
    await ready;
    return milliseconds;
  }

  /** Processor time of the members' threads so far, which the scheduler counts in nanoseconds. */
  cpuSeconds(members = this.members): number {
    let [nanoseconds, ticks] = [0, 0];
    for (const { pid } of members) {
      nanoseconds += sumOverThreads(pid, 'schedstat', /^(\d+)/);
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      ticks += Number(fields[11]) + Number(fields[12]);
    }
    // Only the coarse count of ticks includes threads that have ended.
    return Math.max(nanoseconds / 1e9, ticks / 100);
  }

  /** How often the members' threads have gone to sleep so far: their voluntary context switches. */
  wakeUps(members = this.members): number {
    const field = /^voluntary_ctxt_switches:\s+(\d+)/m;
    return members.reduce((sum, { pid }) => sum + sumOverThreads(pid, 'status', field), 0);
  }

  /** Memory of all members together. The kernel cannot drop anonymous memory: no file backs it. */
  memory(): { readonly anonMib: number; readonly workingSetMib?: number } {
    let kib = 0;
    for (const { pid } of this.members) {
      kib += Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
    }
    return {
      anonMib: kib / 1024,
      ...(this.#group && { workingSetMib: this.#group.workingSetMib() }),
    };
  }

  /** What has reached a member's volume so far, on average over these members. */
  writtenToDisk(members = this.members): { readonly writes: number; readonly bytes: number } {
    const volumes = members.map((member) => this.volumes[this.members.indexOf(member)]);
    const all = volumes.flatMap((volume) => volume?.written() ?? []);
    const mean = (name: 'writes' | 'bytes') =>
      all.reduce((sum, one) => sum + one[name], 0) / all.length;
    return { writes: mean('writes'), bytes: mean('bytes') };
  }

  logTail(): string {
    return this.members.map((member) => member.logTail(8)).join('\n');
  }

  async close(): Promise<void> {
    await this.podTraffic[Symbol.asyncDispose]();
    for (const client of [this.#client, ...this.#mutualClients]) client?.close();
    await Promise.all(this.members.map((member) => member.kill('SIGKILL')));
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
    for (const volume of this.volumes) volume.remove();
    for (const group of [this.#group, ...this.#limited]) await group?.remove();
  }

  async #startPodTraffic(metricsPorts: readonly number[]): Promise<void> {
    const { urls, ...files } = this.mutualTls;
    const members = this.members.map(({ name, peerUrl }, at) => ({
      name,
      peerUrl,
      clientUrl: urls[at] as string,
    }));
    const clusterId = (await statusOf(this.#member(0))).header?.clusterId;
    const isOurs = this.contender.launcher !== undefined;
    await this.podTraffic.start(
      metricsPorts,
      isOurs ? { ...files, clusterId, members } : undefined,
    );
  }

  #member(index: number): MemberProcess {
    return this.members[index] as MemberProcess;
  }

  #initialCluster(): string {
    return this.members.map((member) => `${member.name}=${member.peerUrl}`).join(',');
  }

  readonly #removeFolder = (): void => {
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  };
}

function sumOverThreads(pid: number | undefined, file: string, field: RegExp): number {
  const read = (thread: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
  const values = readdirSync(`/proc/${pid}/task`).map((thread) => field.exec(read(thread))?.[1]);
  return values.reduce((sum, value) => sum + Number(value), 0);
}

async function statusOf(member: MemberProcess): Promise<StatusResponse> {
  const client = new EtcdClient(member.endpoint);
  try {
    return await client.status();
  } finally {
    client.close();
  }
}

/** Sends one linearizable Range on a new connection. Returns false if the port is not open yet. */
async function firstAnswer(endpoint: string): Promise<boolean> {
  let answered: () => void = () => {};
  const answer = new Promise<void>((resolve) => (answered = resolve));
  const connection = new GrpcConnection(endpoint, '/etcdserverpb.KV/Range', {
    message: () => {},
    done: () => answered(),
  });
  try {
    connection.call(encodeRangeRequest({ key: utf8Bytes('none') }), true);
    await Promise.race([answer, connection.failed]);
    return true;
  } catch {
    return false;
  } finally {
    connection.close();
  }
}

/** One certificate serves all members, and their client. */
async function issueMutualTls(folder: string, size: number): Promise<MutualTls> {
  const authority = new CertificateAuthority(folder);
  const urls: string[] = [];
  while (urls.length < size) urls.push(`https://127.0.0.1:${await freePort()}`);
  return {
    urls,
    ca: authority.file,
    ...authority.issue('member', 'member', ['127.0.0.1', 'localhost']),
  };
}

/** The flags that kubeadm gives. Loading and checking the store use a plain port. */
function mutualFlags({ urls, ca, cert, key }: MutualTls, plainPort: number, at: number): string[] {
  const files = [`cert-file=${cert}`, `key-file=${key}`, `trusted-ca-file=${ca}`];
  return [
    `--listen-client-urls=http://127.0.0.1:${plainPort},${urls[at]}`,
    `--advertise-client-urls=${urls[at]}`,
    ...[...files, 'client-cert-auth=true'].flatMap((flag) => [`--${flag}`, `--peer-${flag}`]),
  ];
}

/** Adds an https client URL. Loading and checking the store still use the plain one. */
function securedFlags(
  folder: string,
  clientPort: number,
  securedPort: number | undefined,
): readonly string[] {
  if (securedPort === undefined) return [];
  const { cert, key } = new CertificateAuthority(folder).issue('server', 'm1', ['127.0.0.1']);
  const urls = `http://127.0.0.1:${clientPort},https://127.0.0.1:${securedPort}`;
  return [`--listen-client-urls=${urls}`, `--cert-file=${cert}`, `--key-file=${key}`];
}
