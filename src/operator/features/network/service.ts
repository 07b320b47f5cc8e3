import type { V1Service } from '@kubernetes/client-node';
import { willRequireAuth } from '../../api/cluster/users.ts';
import { warn } from '../../api/cluster/warnings.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { findObject, type Observed } from '../../core/observed.ts';
import type { Reporter } from '../../core/step.ts';
import { clientServiceName } from '../../resources/names.ts';

/** Warns of a Service that opens an unprotected cluster to the outside. */
export const unprotectedService: Reporter = ({ cluster }, _, status) => {
  const { spec } = cluster;
  const exposure = spec.service?.type ?? 'ClusterIP';
  const isProtected =
    willRequireAuth({ ...cluster, status }) || spec.tls?.client?.clientCertAuth === true;
  const warning =
    `spec.service.type is ${exposure}, and every client that reaches it may read and write all ` +
    'keys: set spec.auth or spec.tls.client.clientCertAuth';
  return {
    warnings: exposure === 'ClusterIP' || isProtected ? [] : warn('UnprotectedService', warning),
  };
};

export function presentService(cluster: EtcdCluster, observed: Observed): V1Service | undefined {
  return findObject(observed, 'Service', clientServiceName(cluster))?.content;
}

const externalDns = 'external-dns.alpha.kubernetes.io/hostname';

/** The names that ExternalDNS gives the client Service. */
export function publishedHosts({ spec }: EtcdCluster): readonly string[] {
  return spec.service?.annotations?.[externalDns]?.split(',') ?? [];
}

/** The names and addresses by which the client Service is reached from outside Kubernetes. */
export function externalHosts(cluster: EtcdCluster, observed: Observed): readonly string[] {
  const assigned = presentService(cluster, observed)?.status?.loadBalancer?.ingress ?? [];
  const published = publishedHosts(cluster);
  return [...assigned.flatMap(({ hostname = '', ip = '' }) => [hostname, ip]), ...published]
    .map((host) => host.trim().replace(/\.$/, ''))
    .filter((host) => /^[\w*.:-]+$/.test(host))
    .sort();
}
