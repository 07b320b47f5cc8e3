/**
 * What is compared: `etcd-ts up` with and without its failover, with TLS and users, and Go etcd
 * under a supervisor.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { type UpClientFiles, UpCluster } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

export type Subject = {
  readonly title: string;
  readonly operatorPid?: number | undefined;
  readonly endpoints: readonly string[];
  /** Undefined without TLS and users. */
  readonly files: UpClientFiles | undefined;
  pidAt(endpoint: string): number | undefined;
  /** Starts a member that has ended, where no operator does that. */
  restart?(endpoint: string): Promise<void>;
  close(): Promise<void>;
};

const size = 3;

const secured = ['tls: { peer: {}, client: { clientCertAuth: true } }', 'auth: { enabled: true }'];

const titles = {
  failover: 'etcd-ts',
  secured: 'etcd-ts, TLS and users',
  plain: 'etcd-ts, no failover',
};

/** With `isCallAlone` the members run without `--fast-failover`, and only the operator acts. */
export async function upSubject(kind: keyof typeof titles, isCallAlone = false): Promise<Subject> {
  const isPlain = kind === 'plain';
  const spec = kind === 'secured' ? secured : [];
  const env = isCallAlone ? { ETCDTS_FAST_FAILOVER: 'false' } : {};
  const up = await UpCluster.start({ size, args: isPlain ? ['--no-failover'] : [], spec, env });
  if (kind === 'secured') {
    await until('authentication is on', () => up.status().client?.passwordFile !== undefined);
  }
  const endpoints = up.status().members.map(({ clientUrl }) => new URL(clientUrl).host);
  return {
    title: titles[kind],
    operatorPid: up.pid,
    endpoints,
    files: up.status().client,
    pidAt: (endpoint) => {
      const pid = up.status().members.find(({ clientUrl }) => clientUrl.endsWith(endpoint))?.pid;
      return pid && existsSync(`/proc/${pid}`) ? pid : undefined;
    },
    close: () => up.close(),
  };
}

export async function goSubject(kind: 'open' | 'secured'): Promise<Subject> {
  const folder = mkdtempSync(join(tmpdir(), 'failover-'));
  const ca = new CertificateAuthority(folder);
  const server = ca.issue('server', 'server', ['localhost', '127.0.0.1']);
  const client = ca.issue('client', 'client', []);
  const tls = kind === 'secured' ? { caFile: ca.file, server, client } : undefined;
  const cluster = await ProcessCluster.start({ size, kind: 'etcd', tls });
  const files = tls && {
    cacert: ca.file,
    ...client,
    passwordFile: join(folder, 'root'),
    command: '',
  };
  if (files !== undefined) {
    writeFileSync(files.passwordFile, 'secret');
    await cluster.etcdctl('user', 'add', 'root:secret');
    await cluster.etcdctl('auth', 'enable');
  }
  const endpoints = cluster.members.map((member) => member.endpoint);
  const at = (endpoint: string) => cluster.member(endpoints.indexOf(endpoint));
  return {
    title: tls === undefined ? 'Go etcd' : 'Go etcd, TLS and users',
    endpoints,
    files,
    pidAt: (endpoint) => at(endpoint).pid,
    restart: async (endpoint) => {
      await at(endpoint).exited();
      await cluster.restart(at(endpoint));
    },
    close: async () => {
      await cluster.close();
      rmSync(folder, { recursive: true });
    },
  };
}
