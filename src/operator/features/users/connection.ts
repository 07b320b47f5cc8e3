import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';
import type { ObservedAccess } from '../../core/observed/users.ts';
import type { Observed } from '../../core/observed.ts';
import { readCertificates } from '../../resources/certificate-text.ts';
import { tlsFiles } from '../../resources/tls-names.ts';
import { type DesiredUser, desiredAccess } from './desired-access.ts';
import { revocationsOf } from './revocations.ts';

/** The inputs that determine whether the client ports use TLS. */
export type ClientPorts = Pick<Observed, 'tls' | 'workloads'>;

/**
 * A merge patch of a Secret's keys: null removes a key, and undefined leaves an unknown key as it
 * is.
 */
type Texts = Readonly<Record<string, string | null | undefined>>;

/** All that one EtcdUser's application needs to connect. */
export type UserConnection = {
  readonly user: EtcdUser;
  readonly secretName: string;
  readonly texts: Texts;
  /**
   * Whether the connection works. The Secret is created only then, because pods wait only until it
   * exists.
   */
  readonly isComplete: boolean;
};

export function connectionsOf(
  cluster: EtcdCluster,
  access: ObservedAccess,
  ports: ClientPorts,
  passwordOf: (user: DesiredUser) => string | undefined,
): readonly UserConnection[] {
  const endpoints = cluster.status?.endpoints.client ?? '';
  const url = URL.parse(endpoints);
  if (url === null) return [];
  const { users } = desiredAccess(cluster, [], access.users);
  const revoked = revocationsOf(cluster, access.found);
  return users.flatMap((wanted) => {
    const { by: user, name: username, secret } = wanted;
    if (user === undefined || user.metadata.isBeingDeleted) return [];
    const files = tlsTexts(cluster, ports, wanted, users);
    const texts: Texts = {
      endpoints,
      host: url.hostname,
      port: url.port,
      username,
      password: secret === undefined ? null : passwordOf(wanted),
      ...(secret === undefined ? unlessRevoked(files, revoked.get(username)) : files),
    };
    const isComplete =
      access.found?.users.has(username) === true && !Object.values(texts).includes(undefined);
    return [{ user, secretName: connectionSecretName(user), texts, isComplete }];
  });
}

export function connectionSecretName({ clusterRef, metadata }: EtcdUser): string {
  return `${clusterRef}-${metadata.name}-connection`;
}

/** A later user with the same name waits for its own certificate, and never gets a revoked one. */
function unlessRevoked(texts: Texts, beforeSeconds: number | undefined): Texts {
  if (beforeSeconds === undefined) return texts;
  const [own] = readCertificates(texts[tlsFiles.certificate] ?? '');
  if (own === undefined || own.validFromDate.getTime() >= beforeSeconds * 1_000) return texts;
  return { ...texts, [tlsFiles.certificate]: undefined, [tlsFiles.key]: undefined };
}

function tlsTexts(
  { spec, status }: EtcdCluster,
  { tls, workloads }: ClientPorts,
  user: DesiredUser,
  declared: readonly DesiredUser[],
): Texts {
  const copy = (secretName: string | undefined, file: string): Texts => {
    if (secretName === undefined) return { [file]: null };
    const source = tls?.secrets.find(({ name, isOurs }) => name === secretName && isOurs);
    return { [file]: source && (source.data[file] ?? null) };
  };
  const shared = status?.endpoints.secret;
  const isWanted = spec.tls?.client?.clientCertAuth === true;
  const isDemanded = isWanted || workloads.some((one) => one.tls?.clientCertAuth);
  const own = tls?.users?.wanted.find(({ userName }) => userName === user.name)?.secretName;
  // The user's certificate is no longer issued, but stays while any member asks for it.
  if (shared && isDemanded && !isWanted && user.secret === undefined) {
    return copy(shared, tlsFiles.caBundle);
  }
  const pem = copy(shared, tlsFiles.certificate)[tlsFiles.certificate] ?? '';
  const named = /^CN=(.*)/m.exec(readCertificates(pem)[0]?.subject ?? '')?.[1];
  // A request without a token acts as the user that the client certificate names. So the shared
  // certificate is handed out only if that user has no role beyond this user's. cert-manager
  // requires some common name and gets the Secret's name, which counts as naming no user.
  const addsNoRole = (one: DesiredUser) =>
    one.name === named && one.roles.every((role) => user.roles.includes(role));
  const lent =
    named === undefined || named === shared || declared.some(addsNoRole) ? shared : undefined;
  // Without a password the shared certificate would log the application in as another user.
  const pair = shared && isDemanded ? (user.secret === undefined ? own : lent) : undefined;
  return {
    ...copy(shared, tlsFiles.caBundle),
    ...copy(pair, tlsFiles.certificate),
    ...copy(pair, tlsFiles.key),
  };
}
