/**
 * Connects to members as root, through the API server. Credentials stay in this process's memory.
 */

import { type ClientTls, grpcTlsContext } from '../base/net/grpc-client.ts';
import { ownUserAgent } from '../base/reports/client-summary.ts';
import { messageOf } from '../base/text/error-text.ts';
import { keepAliveMsMin, type Method } from '../client/channel.ts';
import { Connection } from '../client/connection.ts';
import { parseEndpoint } from '../client/endpoint.ts';
import type { FoundCluster } from '../command-support/session/session.ts';
import { needsRootLogin, rootSecret, rootUser } from '../operator/api/cluster/users.ts';
import type { MemberStatus } from '../operator/api/etcd-cluster.ts';
import { ownEndpoints } from '../operator/core/client-tls.ts';
import { securedUrl } from '../operator/core/member-plan.ts';
import { hasOldPassword } from '../operator/features/takeover/inherited-spec.ts';
import { podHost, ports } from '../operator/resources/names.ts';
import { serverSecretName, tlsFiles } from '../operator/resources/tls-names.ts';
import { type Cluster, isReady, podsOf, readSecret } from './cluster.ts';
import type { CommandContext } from './command.ts';

/** A long command reads the certificates again for a new connection, at most this often. */
const REREAD_MS = 5_000;
/** gRPC's own limit. The members refuse what is too large for them. */
const sendBytesMax = 0x7fff_ffff;

export type RunningMember = MemberStatus & { readonly url: string; readonly isReady: boolean };

export type Members = Omit<FoundCluster, 'endpoints'> & {
  readonly running: readonly RunningMember[];
  /**
   * Why the tunnel to a member has failed, by its name. The etcd client sees only a closed port.
   */
  readonly failures: ReadonlyMap<string, string>;
};

export async function connectToMembers(call: CommandContext, cluster: Cluster): Promise<Members> {
  const [pods, tls, login] = await Promise.all([
    podsOf(call, cluster),
    tlsOf(call, cluster),
    loginOf(call, cluster),
  ]);
  const tunnels = new Map<string, string>();
  const failures = new Map<string, string>();
  const running: RunningMember[] = [];
  for (const member of cluster.status.members) {
    const { name, clientURL = `${podHost(cluster, name)}:${ports.client}` } = member;
    const url = tls ? securedUrl(clientURL) : clientURL;
    const pod = pods.get(name);
    if (pod?.status?.phase !== 'Running') continue;
    const local = await call.forward(pod.metadata?.name ?? '', ports.client, (why) =>
      failures.set(name, why),
    );
    tunnels.set(parseEndpoint(url).target, local);
    running.push({ ...member, url, isReady: isReady(pod) });
  }
  return { tls, login, tunnels, running, failures };
}

async function tlsOf(call: CommandContext, cluster: Cluster): Promise<ClientTls | undefined> {
  const { secret } = ownEndpoints(cluster);
  if (secret === undefined) return undefined;
  let context = await readContext(call, cluster, secret);
  let readMs = call.clock.monotonicMs();
  const reload = async () => {
    if (call.clock.monotonicMs() - readMs < REREAD_MS) return context;
    readMs = call.clock.monotonicMs();
    context = await readContext(call, cluster, secret).catch(() => context);
    return context;
  };
  return { context, reload };
}

async function readContext(call: CommandContext, cluster: Cluster, secret: string) {
  let files = await readSecret(call, secret);
  // Not every provider gives clients a certificate. Use the members' certificate then, as backups
  // do.
  if (!(tlsFiles.key in files)) files = await readSecret(call, serverSecretName(cluster));
  const {
    [tlsFiles.caBundle]: authorities,
    [tlsFiles.certificate]: certificate,
    [tlsFiles.key]: key,
  } = files;
  if (authorities === undefined) throw new Error(`Secret ${secret} has no ${tlsFiles.caBundle}`);
  return grpcTlsContext({ authorities, certificate, key });
}

async function loginOf(call: CommandContext, cluster: Cluster): Promise<Members['login']> {
  if (!cluster.spec.auth && !needsRootLogin(cluster) && !hasOldPassword(cluster)) return undefined;
  const { name, key } = rootSecret(cluster);
  const reload = async () => (await readSecret(call, name))[key]?.toString();
  const password = await reload();
  return password === undefined ? undefined : { user: rootUser, password, reload };
}

export function connectionTo(
  members: Members,
  endpoints: readonly string[],
  limitMs: number,
): Connection {
  return new Connection({
    ...members,
    endpoints,
    token: undefined,
    dialTimeoutMs: limitMs,
    keepAliveMs: keepAliveMsMin,
    keepAliveTimeoutMs: limitMs,
    sendBytesMax,
    receiveBytesMax: -1,
    userAgent: ownUserAgent,
  });
}

export type MemberRpc = <Q, R>(method: Method<Q, R>, request: NoInfer<Q>) => Promise<R>;

/**
 * Logs in at one member. Its connection lasts as long as the program; `limitMs` bounds each call.
 */
export async function logIn(
  { clock }: CommandContext,
  members: Members,
  { name, url }: RunningMember,
  limitMs: number,
): Promise<MemberRpc> {
  const connection = connectionTo(members, [url], limitMs);
  const explain = (error: unknown): never => {
    throw new Error(members.failures.get(name) ?? `${name}: ${messageOf(error)}`);
  };
  await connection.login().catch(explain);
  return (method, request) =>
    connection.call(method, request, clock.wallMs() + limitMs).catch(explain);
}
