/**
 * What is compared: `etcd-ts up` with and without its failover, with TLS and users, and Go etcd
 * under a supervisor.
 */
import { EtcdClient } from '../../support/etcd-client.ts';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { UpCluster } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

export type Subject = {
  readonly title: string;
  /** The minimum time between kills, which keeps the run below the failover rate limit. */
  readonly paceMs: number;
  readonly endpoints: readonly string[];
  connect(endpoint: string, timeoutMs: number): EtcdClient;
  /** Sends the signal to the process behind the endpoint; something else restarts it. */
  kill(endpoint: string, signal: 'SIGKILL' | 'SIGTERM'): void;
  /** Resolves when every member has its process back and serves. */
  whole(): Promise<void>;
  close(): Promise<void>;
};

const size = 3;

/** Five failovers a minute are allowed, so that a flapping network makes no election storm. */
const failoverPaceMs = 12_500;

const secured = ['tls: { peer: {}, client: { clientCertAuth: true } }', 'auth: { enabled: true }'];

const titles = {
  failover: 'etcd-ts',
  secured: 'etcd-ts, TLS and users',
  plain: 'etcd-ts, no failover',
};

export async function upSubject(kind: keyof typeof titles): Promise<Subject> {
  const isPlain = kind === 'plain';
  const spec = kind === 'secured' ? secured : [];
  const up = await UpCluster.start({ size, args: isPlain ? ['--no-failover'] : [], spec });
  if (kind === 'secured') {
    await until('authentication is on', () => up.status().client?.passwordFile !== undefined);
  }
  const scheme = kind === 'secured' ? 'https' : 'http';
  const endpoints = up.status().members.map(({ clientUrl }) => new URL(clientUrl).host);
  return {
    title: titles[kind],
    paceMs: isPlain ? 0 : failoverPaceMs,
    endpoints,
    connect: (endpoint, timeoutMs) =>
      new SecuredClient(`${scheme}://${endpoint}`, timeoutMs, () => up.status().client),
    kill: (endpoint, signal) => {
      const member = up.status().members.find(({ clientUrl }) => clientUrl.endsWith(endpoint));
      if (member === undefined || member.pid === null) throw new Error(`no process at ${endpoint}`);
      process.kill(member.pid, signal);
    },
    whole: async () => {
      await up.settled(size);
    },
    close: () => up.close(),
  };
}

export async function goSubject(): Promise<Subject> {
  const cluster = await ProcessCluster.start({ size, kind: 'etcd' });
  let restarting: Promise<void> = Promise.resolve();
  return {
    title: 'Go etcd',
    paceMs: 0,
    endpoints: cluster.members.map((member) => member.endpoint),
    connect: (endpoint, timeoutMs) => new EtcdClient(endpoint, timeoutMs),
    kill: (endpoint, signal) => {
      const member = cluster.members.find((candidate) => candidate.endpoint === endpoint);
      if (member === undefined) throw new Error(`no member at ${endpoint}`);
      restarting = member.kill(signal).then(() => cluster.restart(member));
    },
    whole: async () => {
      await restarting;
      await cluster.leader();
    },
    close: async () => {
      await restarting.catch(() => {}); // A member that starts now must not outlive its folder.
      await cluster.close();
    },
  };
}

/** The endpoint of the member that all members call their leader; undefined while they differ. */
export async function findLeader({ endpoints, connect }: Subject): Promise<string | undefined> {
  const clients = endpoints.map((endpoint) => connect(endpoint, 2_000));
  try {
    const statuses = await Promise.all(clients.map((client) => client.status()));
    const [leader] = new Set(statuses.map((status) => status.leader));
    const isAgreed = statuses.every((status) => status.leader === leader);
    const at = statuses.findIndex((status) => status.header?.memberId === leader);
    return isAgreed && leader !== 0n ? endpoints[at] : undefined;
  } finally {
    for (const client of clients) client.close();
  }
}
