/** What the default for client TLS (features/tls/default-clients.ts) means for other parts. */
import type { TlsStage } from '../api/cluster/tls.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { clientSecretName } from '../resources/tls-names.ts';
import { securedUrl } from './member-plan.ts';

/**
 * The next `status.defaultClientTLS`, for a cluster whose spec has its defaults. It outlasts a
 * `tls.client` in the manifest, so that removing that field leads back to the default.
 */
export function clientDefaultOf({ spec, status }: EtcdCluster) {
  if (spec.tls?.client === undefined) return undefined;
  if (!spec.tls.client.isDefault) return status?.defaultClientTLS;
  return spec.tls.client.keepsHttpAddresses ? 'Accepted' : 'Advertised';
}

/**
 * Whether the operator dials a member with TLS. It does so on a port that accepts both, unless TLS
 * is being turned off: the certificates may be gone by then. A lost status does not show that.
 */
export function dialsTls({ spec, status }: EtcdCluster, stage: TlsStage | undefined): boolean {
  if (stage !== 'both') return stage === 'tls';
  if (spec.tls?.isClientDisabled) return false;
  return Boolean(spec.tls?.client ?? status?.defaultClientTLS) || !status?.clusterID;
}

/** Backups, followers and the plugin log in as root, so they use TLS even if clients get http. */
export function ownEndpoints(cluster: EtcdCluster): Partial<EtcdClusterStatus['endpoints']> {
  const { endpoints, defaultClientTLS } = cluster.status ?? {};
  if (endpoints === undefined || defaultClientTLS === undefined) return endpoints ?? {};
  const { client, members } = endpoints;
  const secret = clientSecretName(cluster);
  return { client: securedUrl(client), members: members.map(securedUrl), secret };
}
