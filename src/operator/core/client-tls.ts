/**
 * How the default client TLS (features/tls/default-clients.ts) affects the rest of the operator.
 */
import type { TlsStage } from '../api/cluster/tls.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { clientSecretName } from '../resources/tls-names.ts';
import { securedUrl } from './member-plan.ts';

/**
 * The next `status.defaultClientTLS`, for a cluster whose spec has its defaults applied. The value
 * is kept while the manifest has its own `tls.client`, so that removing that field brings the same
 * default back.
 */
export function clientDefaultOf({ spec, status }: EtcdCluster) {
  if (spec.tls?.client === undefined) return undefined;
  if (!spec.tls.client.isDefault) return status?.defaultClientTLS;
  return spec.tls.client.keepsHttpAddresses ? 'Accepted' : 'Advertised';
}

/**
 * Whether the operator dials a member with TLS. On a port that accepts both TLS and plain text it
 * does, unless TLS is being turned off, because the certificates may be gone by then. If the status
 * is lost, the operator cannot tell that TLS is being turned off, and uses TLS.
 */
export function dialsTls({ spec, status }: EtcdCluster, stage: TlsStage | undefined): boolean {
  if (stage !== 'both') return stage === 'tls';
  if (spec.tls?.isClientDisabled) return false;
  return Boolean(spec.tls?.client ?? status?.defaultClientTLS) || !status?.clusterID;
}

/**
 * The endpoints for backups, followers and the kubectl plugin. They log in as root, so they use TLS
 * even if the status gives http URLs to other clients.
 */
export function ownEndpoints(cluster: EtcdCluster): Partial<EtcdClusterStatus['endpoints']> {
  const { endpoints, defaultClientTLS } = cluster.status ?? {};
  if (endpoints === undefined || defaultClientTLS === undefined) return endpoints ?? {};
  const { client, members } = endpoints;
  const secret = clientSecretName(cluster);
  return { client: securedUrl(client), members: members.map(securedUrl), secret };
}
