import {
  defaultClientTls,
  defaultPeerTls,
  type PortTls,
  type TlsPort,
} from '../../api/cluster/tls.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import {
  caSecretName,
  clientSecretName,
  issuedSecretName,
  peerSecretName,
  serverSecretName,
} from '../../resources/tls-names.ts';

type MountedSecret = { readonly name: string; readonly isForMembers: boolean };

/** The Secrets of the parties that connect to each other over one port. */
export function mountedSecrets(cluster: EtcdCluster, port: TlsPort): readonly MountedSecret[] {
  if (port === 'peer') return [{ name: peerSecretName(cluster), isForMembers: true }];
  return [
    { name: serverSecretName(cluster), isForMembers: true },
    { name: clientSecretName(cluster), isForMembers: false },
  ];
}

/** Whether the manifest leaves peer TLS to the operator (default-peers.ts). */
export function isPeerUnspecified({ spec: { tls } }: EtcdCluster): boolean {
  return tls?.peer === undefined && !tls?.isPeerDisabled;
}

/** The cluster with the default peer TLS applied. */
export function withPeerTls<Cluster extends EtcdCluster>(
  cluster: Cluster,
  peer = defaultPeerTls,
): Cluster {
  return isPeerUnspecified(cluster) ? withPorts(cluster, { peer }) : cluster;
}

/** Whether the manifest leaves client TLS to the operator (default-clients.ts). */
export function isClientUnspecified({ spec: { tls } }: EtcdCluster): boolean {
  return tls?.client === undefined && !tls?.isClientDisabled;
}

/** The cluster with the default client TLS applied. */
export function withClientTls<Cluster extends EtcdCluster>(
  cluster: Cluster,
  namesHttps: boolean,
): Cluster {
  const client = { ...defaultClientTls, ...(!namesHttps && { keepsHttpAddresses: true as const }) };
  return isClientUnspecified(cluster) ? withPorts(cluster, { client }) : cluster;
}

function withPorts<Cluster extends EtcdCluster>(
  cluster: Cluster,
  ports: Partial<Record<TlsPort, PortTls>>,
): Cluster {
  return { ...cluster, spec: { ...cluster.spec, tls: { ...cluster.spec.tls, ...ports } } };
}

/** The cluster with the defaults that its status shows, for programs that observe no member. */
export function withRecordedTls<Cluster extends EtcdCluster>(given: Cluster): Cluster {
  const { tlsStages, defaultClientTLS } = given.status ?? {};
  const cluster = (tlsStages?.peer ?? 'plain') === 'plain' ? given : withPeerTls(given);
  return defaultClientTLS ? withClientTls(cluster, defaultClientTLS === 'Advertised') : cluster;
}

export function securedPorts({ spec }: EtcdCluster): readonly (readonly [TlsPort, PortTls])[] {
  return (['peer', 'client'] as const).flatMap((port) => {
    const found = spec.tls?.[port];
    return found === undefined ? [] : [[port, found] as const];
  });
}

/** The Secrets that a port's certificates are copied from, or signed with. */
export function sourceSecrets(cluster: EtcdCluster, port: TlsPort): readonly string[] {
  const source = cluster.spec.tls?.[port]?.source;
  if (source === undefined) return [];
  if (source.kind === 'secret') return [source.name];
  if (source.kind === 'auto') return [source.authoritySecret ?? caSecretName(cluster, port)];
  return mountedSecrets(cluster, port).map(({ name }) => issuedSecretName(name));
}

/**
 * The Secrets to observe, which is empty for a cluster that wants no TLS. Whether the default TLS
 * applies is decided only later in the reconcile pass, so the defaults' Secrets are included. While
 * any member still uses TLS, the operator needs the mounted Secrets to reach or recreate it,
 * whatever the spec says now.
 */
export function secretNames(given: EtcdCluster, hasSecuredMembers: boolean): readonly string[] {
  const mayBegin = !given.status?.clusterID && (given.spec.auth?.enabled || hasSecuredMembers);
  const cluster = withPeerTls(mayBegin ? withClientTls(given, true) : withRecordedTls(given));
  const names = securedPorts(cluster).flatMap(([port]) => [
    ...mountedSecrets(cluster, port).map(({ name }) => name),
    ...sourceSecrets(cluster, port),
  ]);
  const inUse = [serverSecretName(cluster), peerSecretName(cluster), clientSecretName(cluster)];
  return [...new Set([...names, ...(hasSecuredMembers ? inUse : [])])];
}
