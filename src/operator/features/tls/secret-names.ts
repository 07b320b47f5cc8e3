import { defaultPeerTls, type PortTls, type TlsPort } from '../../api/cluster/tls.ts';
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

/** The cluster as it is once the default applies. */
export function withPeerTls<Cluster extends EtcdCluster>(
  cluster: Cluster,
  peer = defaultPeerTls,
): Cluster {
  if (!isPeerUnspecified(cluster)) return cluster;
  const { clusterDomain, client } = cluster.spec.tls ?? {};
  return { ...cluster, spec: { ...cluster.spec, tls: { clusterDomain, client, peer } } };
}

/** The same if the status shows that it applies, for programs that do not observe the members. */
export function withRecordedPeerTls<Cluster extends EtcdCluster>(cluster: Cluster): Cluster {
  return (cluster.status?.tlsStages?.peer ?? 'plain') === 'plain' ? cluster : withPeerTls(cluster);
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
 * The Secrets to observe, which is empty for a cluster that wants no TLS. Only the pass knows
 * whether the default applies, so its Secrets are among them. While any member still uses TLS, the
 * operator needs the mounted Secrets to reach or recreate it, whatever the spec says now.
 */
export function secretNames(given: EtcdCluster, hasSecuredMembers: boolean): readonly string[] {
  const cluster = withPeerTls(given);
  const names = securedPorts(cluster).flatMap(([port]) => [
    ...mountedSecrets(cluster, port).map(({ name }) => name),
    ...sourceSecrets(cluster, port),
  ]);
  const inUse = [serverSecretName(cluster), peerSecretName(cluster), clientSecretName(cluster)];
  return [...new Set([...names, ...(hasSecuredMembers ? inUse : [])])];
}
